//! Delete options: in the query, or in a body of the kind `DeleteOptions`.

use k8s_openapi::apimachinery::pkg::apis::meta::v1 as meta;
use nico_objects::Cause;
use serde_json::{Value, json};

use crate::request::options::dry_run_problems;
use crate::request::{Request, body, media};
use crate::status::Status;
use crate::types::Type;

/// What becomes of dependents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Propagation {
    /// They go afterwards.
    Background,
    /// They go first.
    Foreground,
    /// They stay.
    Orphan,
}

/// Options of a deletion.
#[derive(Clone, Debug, Default)]
pub(crate) struct DeleteOptions {
    /// Do everything but the write.
    pub dry_run: bool,
    /// How long the object may take to end, in seconds.
    pub grace_period: Option<i64>,
    /// What becomes of dependents.
    pub propagation: Option<Propagation>,
    /// Whether the old `orphanDependents` says that they go.
    pub cascades: bool,
    /// The uid that the object must have.
    pub uid: Option<String>,
    /// The resourceVersion that the object must have.
    pub resource_version: Option<String>,
}

impl DeleteOptions {
    /// Reads the options: from the body if there is one, else from the query.
    ///
    /// # Errors
    /// 400 for what cannot be read, 422 for what does not go together.
    pub(crate) fn read(request: &Request) -> Result<Self, Status> {
        if !request.body.is_empty() {
            return Self::of_body(request);
        }
        let causes = dry_run_problems(&request.query);
        if !causes.is_empty() {
            return Err(Status::invalid_options("DeleteOptions", causes));
        }
        Ok(Self {
            dry_run: request.query.has("dryRun"),
            grace_period: request.query.number("gracePeriodSeconds")?,
            propagation: propagation(
                request.query.given("propagationPolicy"),
                request.query.flag("orphanDependents"),
            )?,
            cascades: request.query.flag("orphanDependents") == Some(false),
            uid: request.query.get("uid").map(str::to_owned),
            resource_version: request.query.get("resourceVersion").map(str::to_owned),
        })
    }

    fn of_body(request: &Request) -> Result<Self, Status> {
        let encoding = media::object_encoding(request.header(&http::header::CONTENT_TYPE))?;
        let document = body::parse(&request.body, encoding)
            .map_err(|error| Status::bad_request(format!("couldn't get version/kind; {error}")))?;
        let mut value = document.value;
        if value.is_null() {
            value = json!({});
        }
        if value["kind"]
            .as_str()
            .is_some_and(|kind| kind != "DeleteOptions")
        {
            return Err(Status::bad_request(format!(
                "the body of a DELETE is DeleteOptions, not {}",
                value["kind"]
            )));
        }
        Type::of::<meta::DeleteOptions>()
            .decode(&mut value)
            .map_err(|why| {
                Status::bad_request(format!(
                    "DeleteOptions cannot be handled as a DeleteOptions: {why}"
                ))
            })?;
        Self::of_value(&value)
    }

    /// Reads options that have the right types.
    ///
    /// # Errors
    /// 422 for what does not go together.
    pub(crate) fn of_value(value: &Value) -> Result<Self, Status> {
        let stages = value["dryRun"].as_array();
        let stages = stages.map_or_default(Vec::as_slice);
        if stages.iter().any(|stage| stage != "All") {
            let cause = Cause::not_supported("dryRun", &value["dryRun"], &["All"]);
            return Err(Status::invalid_options("DeleteOptions", vec![cause]));
        }
        let text = |value: &Value| value.as_str().map(str::to_owned);
        Ok(Self {
            dry_run: !stages.is_empty(),
            grace_period: value["gracePeriodSeconds"].as_i64(),
            propagation: propagation(
                value["propagationPolicy"].as_str(),
                value["orphanDependents"].as_bool(),
            )?,
            cascades: value["orphanDependents"] == false,
            uid: text(&value["preconditions"]["uid"]),
            resource_version: text(&value["preconditions"]["resourceVersion"]),
        })
    }
}

fn propagation(policy: Option<&str>, orphan: Option<bool>) -> Result<Option<Propagation>, Status> {
    let known = ["Foreground", "Background", "Orphan", "nil"];
    match (policy, orphan) {
        (Some("Background"), None) | (None, Some(false)) => Ok(Some(Propagation::Background)),
        (Some("Foreground"), None) => Ok(Some(Propagation::Foreground)),
        (Some("Orphan"), None) | (None, Some(true)) => Ok(Some(Propagation::Orphan)),
        (None, None) => Ok(None),
        (Some(_), Some(_)) => {
            let why = "orphanDependents and deletionPropagation cannot be both set";
            let cause = Cause::invalid("propagationPolicy", &json!(policy), why);
            Err(Status::invalid_options("DeleteOptions", vec![cause]))
        }
        (Some(other), None) => {
            let cause = Cause::not_supported("propagationPolicy", &other.into(), &known);
            Err(Status::invalid_options("DeleteOptions", vec![cause]))
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use http::{HeaderMap, Method};

    use super::*;
    use crate::request::options::Query;
    use crate::request::warnings::Warnings;

    fn read(query: &[(&str, &str)], body: &'static str) -> Result<DeleteOptions, Status> {
        let owned = |pair: &(&str, &str)| (pair.0.to_owned(), pair.1.to_owned());
        DeleteOptions::read(&Request {
            method: Method::DELETE,
            path: String::new(),
            query: Query(query.iter().map(owned).collect()),
            headers: HeaderMap::new(),
            body: body.into(),
            identity: Arc::default(),
            warnings: Warnings::default(),
        })
    }

    #[test]
    fn without_a_body_the_query_has_the_preconditions() {
        let query = [("uid", "1"), ("resourceVersion", "0")];
        let options = read(&query, "").unwrap();
        let preconditions = (options.uid.as_deref(), options.resource_version.as_deref());
        assert_eq!(preconditions, (Some("1"), Some("0")));
        for body in ["null", "{}"] {
            assert_eq!(read(&query, body).unwrap().uid, None, "{body}");
        }
    }

    #[test]
    fn options_without_a_value_are_refused() {
        for (name, code) in [("gracePeriodSeconds", 400), ("propagationPolicy", 422)] {
            assert_eq!(read(&[(name, "")], "").unwrap_err().code, code, "{name}");
        }
    }
}
