//! Lists of a collection (GET).

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use nico_objects::label_selector::LabelSelector;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::codec;
use crate::registry::Kind;
use crate::request::field_selector::FieldSelector;
use crate::request::options::{ListOptions, VersionMatch};
use crate::response::Answer;
use crate::state::Scope;
use crate::status::Status;
use nico_apiserver_storage::{Page, Revision, Storage, StorageError};

use super::list_items::Items;
use super::watch;

/// How many objects are read at once, at least, to find those that a selector wants.
const SELECTED_PAGE: usize = 500;

/// Which objects of a collection are wanted.
#[derive(Clone, Debug, Default)]
pub(super) struct Selection {
    /// By labels.
    pub labels: LabelSelector,
    /// By fields.
    pub fields: FieldSelector,
}

impl Selection {
    /// Reads the selectors.
    ///
    /// # Errors
    /// 400.
    pub(super) fn read(options: &ListOptions, kind: &Kind) -> Result<Self, Status> {
        Ok(Self {
            labels: LabelSelector::parse(&options.labels).map_err(Status::bad_request)?,
            fields: FieldSelector::parse(&options.fields, kind)?,
        })
    }

    /// Whether everything is wanted.
    pub(super) fn is_empty(&self) -> bool {
        self.labels.is_empty() && self.fields.is_empty()
    }

    /// Whether an object is wanted.
    pub(super) fn matches(&self, object: &Value) -> bool {
        self.labels
            .matches(|it| object["metadata"]["labels"][it].as_str())
            && self.fields.matches(object)
    }
}

/// Where a list goes on.
#[derive(Debug, Deserialize)]
struct Continue {
    /// The revision of the first part; none to go on with what is there now.
    rv: Option<Revision>,
    /// The last key of the previous part.
    start: String,
}

impl Continue {
    fn encode(&self) -> String {
        BASE64_URL_SAFE_NO_PAD.encode(json!({"rv": self.rv, "start": self.start}).to_string())
    }
}

/// Lists, or watches if the options or the path say so.
pub(super) async fn list_or_watch(scope: &Scope<'_>) -> Result<Answer, Status> {
    let options = ListOptions::read(&scope.request.query, scope.path.watch)?;
    let mut selection = Selection::read(&options, &scope.kind)?;
    if let Some(name) = &scope.path.name {
        selection.fields = selection.fields.and(FieldSelector::name(name));
    }
    if options.watch {
        return watch::watch(scope, options, selection).await;
    }
    list(scope, &options, &selection).await
}

async fn list(
    scope: &Scope<'_>,
    options: &ListOptions,
    selection: &Selection,
) -> Result<Answer, Status> {
    let wanted = scope.request.wanted()?;
    let mut items = Items::new(&scope.kind, wanted);
    let metadata = page(scope, options, selection, |object| items.push(object)).await?;
    Ok(items.answer(&metadata))
}

/// Takes what is selected, as much as the options allow, and returns the metadata of the list.
pub(super) async fn page(
    scope: &Scope<'_>,
    options: &ListOptions,
    selection: &Selection,
    mut take: impl FnMut(Value),
) -> Result<Value, Status> {
    let (kind, storage) = (&scope.kind, &*scope.api.storage);
    let (mut at, mut after) = start(scope, options).await?;
    let only = only_key(scope, options, selection);
    let prefix = kind.collection_prefix(scope.namespace());
    let mut taken = 0;
    // With a selector, few of many may be wanted.
    let size = options.limit.map(|limit| {
        if selection.is_empty() {
            limit
        } else {
            limit.max(SELECTED_PAGE)
        }
    });
    let (revision, remaining) = loop {
        let page = match &only {
            Some(key) => read_one(storage, key, at).await,
            None => storage.list(&prefix, after.as_deref(), at, size).await,
        };
        let page = page.map_err(|error| match (error, after.take()) {
            (StorageError::Compacted { .. }, Some(after)) => expired(after),
            (error, _) => error.into(),
        })?;
        let full = |taken: usize| options.limit.is_some_and(|limit| taken >= limit);
        let mut entries = page.entries.iter();
        while let Some(stored) = (!full(taken)).then(|| entries.next()).flatten() {
            let object = codec::decode(kind, stored)?;
            if selection.matches(&object) {
                take(object);
                taken += 1;
            }
            after = Some(stored.key.to_string());
        }
        if full(taken) || page.remaining == 0 {
            break (page.revision, page.remaining + entries.len());
        }
        at = Some(page.revision);
    };
    let mut metadata = json!({"resourceVersion": revision.to_string()});
    match after {
        Some(start) if remaining > 0 => {
            let token = Continue {
                rv: Some(revision),
                start,
            };
            metadata["continue"] = token.encode().into();
            if selection.is_empty() {
                metadata["remainingItemCount"] = remaining.into();
            }
        }
        _ if kind.custom().is_some() => metadata["continue"] = "".into(),
        _ => {}
    }
    Ok(metadata)
}

/// The key of the only object that can be selected, if its name is required.
fn only_key(scope: &Scope<'_>, options: &ListOptions, selection: &Selection) -> Option<String> {
    let name = selection.fields.required("metadata.name")?;
    let is_one_place = scope.namespace().is_some() || !scope.kind.namespaced;
    (is_one_place && options.continue_from.is_none()).then(|| scope.key(name))
}

/// A page with the object of a key, if there is one.
async fn read_one(
    storage: &dyn Storage,
    key: &str,
    at: Option<Revision>,
) -> Result<Page, StorageError> {
    let mut page = storage.list(key, None, at, Some(1)).await?;
    // The keys of longer names begin in the same way and come later.
    page.entries.retain(|stored| *stored.key == *key);
    page.remaining = 0;
    Ok(page)
}

/// The first part of a list is too long ago. The client may go on with what is there now.
fn expired(start: String) -> Status {
    let mut status = Status::expired(
        "The provided continue parameter is too old to display a consistent list result. You can \
         start a new list without the continue parameter, or use the continue token in this \
         response to retrieve the remainder of the results. Continuing with the provided token \
         results in an inconsistent list - objects that were created, modified, or deleted \
         between the time the first chunk was returned and now may show up in the list.",
    );
    status.details.continue_from = Continue { rv: None, start }.encode();
    status
}

/// The revision and the key at which to begin.
async fn start(
    scope: &Scope<'_>,
    options: &ListOptions,
) -> Result<(Option<Revision>, Option<String>), Status> {
    if let Some(token) = &options.continue_from {
        let invalid =
            || Status::bad_request("invalid continue token: continue key is not valid".to_owned());
        let bytes = BASE64_URL_SAFE_NO_PAD
            .decode(token)
            .map_err(|_| invalid())?;
        let token: Continue = serde_json::from_slice(&bytes).map_err(|_| invalid())?;
        return Ok((token.rv, Some(token.start)));
    }
    let Some(version) = options.resource_version.filter(|version| *version != 0) else {
        return Ok((None, None));
    };
    // A page at a version without a match is meant exactly, from before there was a match.
    let exact = options.version_match == Some(VersionMatch::Exact)
        || options.version_match.is_none() && options.limit.is_some();
    if exact {
        return Ok((Some(version), None));
    }
    let current = scope.api.storage.revision().await?;
    if version > current {
        return Err(Status::too_large_resource_version(version, current));
    }
    Ok((None, None))
}

#[cfg(test)]
mod tests {
    use super::*;
    use nico_apiserver_storage::{Expected, Memory};

    #[tokio::test]
    async fn a_page_of_one_key_has_nothing_behind_it() {
        let storage = Memory::default();
        for key in ["things/a", "things/ab"] {
            let value = Some("{}".into());
            let written = storage.write(key, Expected::Absent, value).await;
            written.unwrap();
        }
        for (key, expected) in [("things/a", 1), ("things/ab", 1), ("things/", 0)] {
            let page = read_one(&storage, key, None).await.unwrap();
            assert_eq!((page.entries.len(), page.remaining), (expected, 0), "{key}");
        }
    }
}
