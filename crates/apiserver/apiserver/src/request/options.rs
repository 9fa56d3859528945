//! The query parameters of requests, validated.

use nico_objects::{Cause, field_managers};

use crate::status::Status;

pub(crate) use super::query::Query;

/// What to do about unknown and duplicate fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FieldValidation {
    /// Nothing.
    Ignore,
    /// A warning.
    Warn,
    /// An error.
    Strict,
}

/// Options of creations, updates and patches.
#[derive(Clone, Debug)]
pub(crate) struct WriteOptions {
    /// Do everything but the write.
    pub dry_run: bool,
    /// Unknown and duplicate fields.
    pub field_validation: FieldValidation,
    /// Who writes, as managed fields name it.
    pub field_manager: Option<String>,
    /// Whether an apply takes fields from others.
    pub force: Option<bool>,
}

impl WriteOptions {
    /// Reads the options; `kind` is `CreateOptions` or `UpdateOptions`.
    ///
    /// # Errors
    /// 422 with all problems.
    pub(crate) fn read(query: &Query, kind: &str) -> Result<Self, Status> {
        Self::read_unless(Vec::new(), query, kind)
    }

    /// Reads the options of a patch. Whoever applies must say who that is, and only they can force
    /// anything.
    ///
    /// # Errors
    /// 422 with all problems.
    pub(crate) fn of_patch(query: &Query, is_apply: bool) -> Result<Self, Status> {
        let mut causes = Vec::new();
        if is_apply && query.get("fieldManager").is_none() {
            let why = "is required for apply patch";
            causes.push(Cause::required("fieldManager", why));
        }
        if !is_apply && query.has("force") {
            let why = "may not be specified for non-apply patch";
            causes.push(Cause::forbidden("force", why));
        }
        Self::read_unless(causes, query, "PatchOptions")
    }

    /// Reads the options, unless they have problems: those that are known already, or others.
    fn read_unless(mut causes: Vec<Cause>, query: &Query, kind: &str) -> Result<Self, Status> {
        causes.extend(dry_run_problems(query));
        let field_validation = match query.get("fieldValidation") {
            None | Some("Warn") => FieldValidation::Warn,
            Some("Ignore") => FieldValidation::Ignore,
            Some("Strict") => FieldValidation::Strict,
            Some(other) => {
                let known = ["", "Ignore", "Strict", "Warn"];
                causes.push(Cause::not_supported(
                    "fieldValidation",
                    &other.into(),
                    &known,
                ));
                FieldValidation::Warn
            }
        };
        let field_manager = query.get("fieldManager");
        let problems = |manager| field_managers::problems(manager, "fieldManager");
        causes.extend(field_manager.map_or_default(problems));
        if !causes.is_empty() {
            return Err(Status::invalid_options(kind, causes));
        }
        Ok(Self {
            dry_run: query.has("dryRun"),
            field_validation,
            field_manager: field_manager.map(str::to_owned),
            force: query.flag("force"),
        })
    }
}

/// `dryRun` knows one value.
pub(crate) fn dry_run_problems(query: &Query) -> Vec<Cause> {
    let values = query.all("dryRun");
    if values.iter().all(|value| *value == "All") {
        return Vec::new();
    }
    let values = serde_json::json!(values);
    vec![Cause::not_supported("dryRun", &values, &["All"])]
}

/// How a list's or a watch's resourceVersion is meant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum VersionMatch {
    /// As it was then.
    Exact,
    /// As it was then or later.
    NotOlderThan,
}

/// The parameter that says how a list's or a watch's resourceVersion is meant.
const VERSION_MATCH: &str = "resourceVersionMatch";

/// Options of lists and watches.
#[derive(Clone, Debug, Default)]
pub(crate) struct ListOptions {
    /// `labelSelector`, still text.
    pub labels: String,
    /// `fieldSelector`, still text.
    pub fields: String,
    /// How many items to return at most.
    pub limit: Option<usize>,
    /// Where an earlier list ended.
    pub continue_from: Option<String>,
    /// A version, 0 for any.
    pub resource_version: Option<u64>,
    /// How the version is meant.
    pub version_match: Option<VersionMatch>,
    /// Watch instead of list.
    pub watch: bool,
    /// Begin a watch with what is there.
    pub send_initial_events: Option<bool>,
    /// Send bookmarks.
    pub bookmarks: bool,
    /// End a watch after this many seconds.
    pub timeout_seconds: Option<u64>,
}

impl ListOptions {
    /// Reads the options.
    ///
    /// # Errors
    /// 400 for what cannot be read, 422 for what does not go together.
    pub(crate) fn read(query: &Query, watch: bool) -> Result<Self, Status> {
        let watch = watch || query.flag("watch") == Some(true);
        let limit = query.number("limit")?;
        let timeout_seconds = query.number("timeoutSeconds")?;
        let causes = match watch {
            true => watch_problems(query),
            false => list_problems(query),
        };
        if !causes.is_empty() {
            return Err(Status::invalid_options("ListOptions", causes));
        }
        let resource_version = version(query).map_err(|status| match watch {
            true => status,
            false => Status::bad_request(format!("invalid resource version: {status}")),
        })?;
        let continue_from = query.get("continue").map(str::to_owned);
        if continue_from.is_some() && resource_version.is_some_and(|version| version != 0) {
            return Err(Status::bad_request(
                "specifying resource version is not allowed when using continue",
            ));
        }
        let positive = |number: i64| u64::try_from(number).ok().filter(|number| *number > 0);
        // Those who take whatever is in the cache get all of it, as that is not read in parts.
        let any = resource_version == Some(0) && continue_from.is_none();
        let limit = limit.and_then(positive).filter(|_| !any);
        Ok(Self {
            labels: query.get("labelSelector").unwrap_or_default().to_owned(),
            fields: query.get("fieldSelector").unwrap_or_default().to_owned(),
            limit: limit.map(|limit| usize::try_from(limit).unwrap_or(usize::MAX)),
            continue_from,
            resource_version,
            version_match: match query.get("resourceVersionMatch") {
                Some("Exact") => Some(VersionMatch::Exact),
                Some(_) => Some(VersionMatch::NotOlderThan),
                None => None,
            },
            watch,
            send_initial_events: query.flag("sendInitialEvents"),
            bookmarks: query.flag("allowWatchBookmarks") == Some(true),
            timeout_seconds: timeout_seconds.and_then(positive),
        })
    }
}

/// The `resourceVersion` of a read.
///
/// # Errors
/// 500 if it is not a number: a real server does not take this for a mistake of the client, but
/// in lists.
pub(crate) fn version(query: &Query) -> Result<Option<u64>, Status> {
    let Some(text) = query.get("resourceVersion") else {
        return Ok(None);
    };
    text.parse().map(Some).map_err(|_| {
        Status::failure(format!(
            "resourceVersion: Invalid value: {text:?}: strconv.ParseUint: parsing {text:?}: \
             invalid syntax"
        ))
    })
}

/// What does not go together in a list.
fn list_problems(query: &Query) -> Vec<Cause> {
    let mut causes = Vec::new();
    if let Some(matching) = query.get(VERSION_MATCH) {
        let version = query.get("resourceVersion");
        if version.is_none() {
            let why = "resourceVersionMatch is forbidden unless resourceVersion is provided";
            causes.push(Cause::forbidden(VERSION_MATCH, why));
        }
        causes.extend(match_of_continued_list(query));
        let known = ["Exact", "NotOlderThan", ""];
        if !known.contains(&matching) {
            causes.push(Cause::not_supported(
                VERSION_MATCH,
                &matching.into(),
                &known,
            ));
        }
        if matching == "Exact" && version == Some("0") {
            let why = "resourceVersionMatch \"exact\" is forbidden for resourceVersion \"0\"";
            causes.push(Cause::forbidden(VERSION_MATCH, why));
        }
    }
    if query.has("sendInitialEvents") {
        let why = "sendInitialEvents is forbidden for list";
        causes.push(Cause::forbidden("sendInitialEvents", why));
    }
    causes
}

/// What does not go together in a watch.
fn watch_problems(query: &Query) -> Vec<Cause> {
    const ONLY: &str = "NotOlderThan";
    let mut matching = query.get(VERSION_MATCH);
    let mut initial = query.has("sendInitialEvents");
    // Who does not say where to begin has always got what is there.
    let anywhere = matches!(query.get("resourceVersion"), None | Some("0"));
    if anywhere && !initial && matching.is_none() {
        (matching, initial) = (Some(ONLY), true);
    }
    let mut causes = Vec::new();
    if initial && matching != Some(ONLY) {
        let why = "sendInitialEvents requires setting resourceVersionMatch to NotOlderThan";
        causes.push(Cause::forbidden(VERSION_MATCH, why));
    }
    let Some(matching) = matching else {
        return causes;
    };
    if !initial {
        let why =
            "resourceVersionMatch is forbidden for watch unless sendInitialEvents is provided";
        causes.push(Cause::forbidden(VERSION_MATCH, why));
    }
    if matching != ONLY {
        causes.push(Cause::not_supported(
            VERSION_MATCH,
            &matching.into(),
            &[ONLY],
        ));
    }
    causes.extend(match_of_continued_list(query));
    causes
}

/// Where a list goes on, its version is known.
fn match_of_continued_list(query: &Query) -> Option<Cause> {
    let why = "resourceVersionMatch is forbidden when continue is provided";
    query
        .get("continue")
        .map(|_| Cause::forbidden(VERSION_MATCH, why))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn query(text: &str) -> Query {
        let pairs = text.split('&').filter_map(|pair| pair.split_once('='));
        Query(pairs.map(|(k, v)| (k.to_owned(), v.to_owned())).collect())
    }

    #[test]
    fn what_is_no_number_or_no_duration_is_refused() {
        let code = |text: &str| {
            let query = query(text);
            let read = query.check_timeout();
            let read = read.and_then(|()| ListOptions::read(&query, false));
            read.map_or_else(|status| status.code.as_u16(), |_| 200)
        };
        for (text, expected) in [
            ("limit=1&timeoutSeconds=5&timeout=1m30s", 200),
            ("limit=", 400),
            ("timeoutSeconds=", 400),
            ("limit=99999999999999999999", 400),
            ("timeout=", 200),
            ("timeout=0", 200),
            ("timeout=5", 400),
            ("timeout=5 minutes", 400),
            ("resourceVersion=", 200),
            ("resourceVersion=x", 400),
            ("resourceVersion=x&watch=1", 500),
        ] {
            assert_eq!(code(text), expected, "{text}");
        }
    }

    #[test]
    fn all_problems_of_the_options_of_a_patch_are_told() {
        for (text, is_apply, expected) in [
            ("fieldManager=a&force=true", true, 0),
            ("fieldManager=", true, 1),
            ("dryRun=no&fieldValidation=no", true, 3),
            ("dryRun=All", false, 0),
            ("force=false&dryRun=no", false, 2),
        ] {
            let read = WriteOptions::of_patch(&query(text), is_apply);
            let told = read.map_or_else(
                |status| {
                    status.to_value()["details"]["causes"]
                        .as_array()
                        .map(Vec::len)
                },
                |_| Some(0),
            );
            assert_eq!(told, Some(expected), "{text}");
        }
    }

    #[test]
    fn options_that_do_not_go_together_are_all_told() {
        let problems = |text: &str| {
            ListOptions::read(&query(text), false).map_or_else(
                |status| {
                    status.to_value()["details"]["causes"]
                        .as_array()
                        .map_or(0, Vec::len)
                },
                |_| 0,
            )
        };
        for (query, expected) in [
            ("resourceVersion=5&resourceVersionMatch=Exact", 0),
            ("resourceVersionMatch=Exact", 1),
            ("resourceVersionMatch=Exact&continue=c", 2),
            (
                "resourceVersionMatch=Exact&continue=c&sendInitialEvents=true",
                3,
            ),
            ("watch=1&resourceVersionMatch=NotOlderThan", 1),
            ("watch=1&resourceVersionMatch=Exact", 2),
            ("watch=1&continue=c", 1),
            ("watch=1&continue=c&resourceVersion=5", 0),
            ("watch=1&sendInitialEvents=false", 1),
            (
                "watch=1&sendInitialEvents=true&resourceVersionMatch=Exact",
                2,
            ),
            (
                "watch=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan",
                0,
            ),
            (
                "watch=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&continue=c",
                1,
            ),
        ] {
            assert_eq!(problems(query), expected, "{query}");
        }
    }
}
