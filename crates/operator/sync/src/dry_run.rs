//! Applies the admission rules to manifests, and lets the API server check their writes without storing them.

use std::collections::BTreeSet;
use std::sync::Arc;

use kube::api::ListParams;
use kube::core::{DynamicObject, ObjectList, Request, Status};
use kube::{Client, ResourceExt};
use nico_api::GitSync;
use nico_yaml::Manifest;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::admission::{Rules, Violation};
use crate::manifests::{self, File};
use crate::object::{self, Key, Kind, Objects};
use crate::observed::Change;
use crate::repository::Failure;
use crate::{execute, patch};

const PAGE_SIZE: u32 = 100;

/// The effect of manifests that have no error.
pub(crate) struct DryRun {
    pub(crate) inventory: BTreeSet<Key>,
    pub(crate) changes: Vec<Change>,
    /// The objects in the namespace after the changes. They are copied only if there are any changes.
    pub(crate) after: Arc<Objects>,
}

/// An object without the large fields that a sync does not need. They are dropped while a list is parsed, so that
/// those of all its items are never in memory at once.
#[derive(Clone, Deserialize)]
#[serde(from = "DynamicObject")]
struct Trimmed(DynamicObject);

impl From<DynamicObject> for Trimmed {
    fn from(mut object: DynamicObject) -> Self {
        object.metadata.managed_fields = None;
        if let Some(Value::Object(status)) = object.data.get_mut("status") {
            status.shift_remove("nixFacterResult");
            status.shift_remove("conditions");
            if let Some(facts) = status.get_mut("hardwareFacts") {
                *facts = json!({"os": facts["os"]});
            }
        }
        Self(object)
    }
}

impl Trimmed {
    /// Adds the type, which the items of a list can lack.
    fn with_type(self, kind: Kind) -> Value {
        let (mut object, resource) = (json!(self.0), kind.resource());
        (object["apiVersion"], object["kind"]) =
            (resource.api_version.into(), resource.kind.into());
        object
    }
}

/// Returns the objects in the namespace of `sync`.
pub(crate) async fn list(client: &Client, sync: &GitSync) -> Result<Arc<Objects>, Failure> {
    let mut objects = Objects::new();
    for kind in Kind::ALL {
        let api = kind.api(client, &sync.namespace().unwrap_or_default());
        let failure = |error| execute::failure(&format!("list the {kind:?} objects"), &error);
        let mut page = ListParams::default().limit(PAGE_SIZE);
        loop {
            let request = Request::new(api.resource_url()).list(&page);
            let request = request
                .map_err(kube::Error::BuildRequest)
                .map_err(failure)?;
            let list: ObjectList<Trimmed> = client.request(request).await.map_err(failure)?;
            objects.extend(
                list.items
                    .into_iter()
                    .map(|it| (Key::new(kind, &it.0.name_any()), it.with_type(kind))),
            );
            page.continue_token = list.metadata.continue_.filter(|it| !it.is_empty());
            if page.continue_token.is_none() {
                break;
            }
        }
    }
    Ok(Arc::new(objects))
}

/// Checks `manifests`, which were read from `files`.
pub(crate) async fn run(
    client: &Client,
    rules: &Rules<'_>,
    files: &[File],
    manifests: Vec<Manifest>,
) -> Result<DryRun, Failure> {
    let (sync, live, commit) = (rules.sync, rules.live, rules.commit);
    let (desired, mut violations) = rules.admit(manifests);
    let (namespace, mut changes, mut after) = (
        sync.namespace().unwrap_or_default(),
        Vec::new(),
        live.clone(),
    );
    for (key, desired) in &desired {
        let current = live.get(key);
        // An object that is being deleted is recreated once it is gone.
        let write = patch::write(key.kind, &desired.object, current)
            .filter(|_| !current.is_some_and(object::is_being_deleted));
        let Some(write) = write else { continue };
        match execute::write(client, &namespace, key, &write, true).await {
            Ok(result) => {
                let result = Trimmed::from(result).with_type(key.kind);
                let fields = current.map(|current| patch::differences(current, &result, &write));
                if fields.as_ref().is_none_or(|fields| !fields.is_empty()) {
                    changes.push(Change {
                        key: key.clone(),
                        write,
                        fields,
                    });
                    Arc::make_mut(&mut after).insert(key.clone(), result);
                }
            }
            Err(kube::Error::Api(status)) if [400, 413, 422].contains(&status.code) => {
                violations.extend(
                    causes(key.kind, &status)
                        .into_iter()
                        .map(|(field, problem)| Violation {
                            origin: desired.origin.clone(),
                            field,
                            message: format!("{key}: {problem}"),
                        }),
                );
            }
            Err(error) => return Err(execute::failure(&format!("dry-run {key}"), &error)),
        }
    }
    if !violations.is_empty() {
        let located = violations
            .into_iter()
            .map(|it| (manifests::locate(files, &it.origin, &it.field), it.message));
        let mut errors = Vec::from_iter(located);
        errors.sort();
        let errors = errors
            .iter()
            .map(|(origin, message)| format!("{origin}: {message}"));
        return Err(Failure::invalid(commit, errors.collect()));
    }
    Ok(DryRun {
        inventory: desired.into_keys().collect(),
        changes,
        after,
    })
}

/// Returns the path and the description of each field that the API server rejected. The server's messages quote
/// values, or even the whole patch, so they are not used for a Secret.
fn causes(kind: Kind, status: &Status) -> Vec<(String, String)> {
    let message = status
        .message
        .rsplit_once("strict decoding error")
        .map(|(_, rest)| rest.replace('\\', ""));
    let unknown = message
        .iter()
        .flat_map(|it| it.split("unknown field \"").skip(1));
    let unknown = unknown.filter_map(|rest| rest.split('"').next());
    let mut causes =
        Vec::from_iter(unknown.map(|field| (field.to_owned(), format!("unknown field {field}"))));
    if causes.is_empty() {
        // A cause without a field only says that further rules were skipped.
        let details = status.details.iter().flat_map(|it| &it.causes);
        let details = details.filter(|it| {
            !it.message
                .contains("some validation rules were not checked")
        });
        causes.extend(details.map(|cause| {
            let problem = match kind {
                Kind::Secret => format!("the API server rejects this field ({})", cause.reason),
                _ => cause.message.clone(),
            };
            (cause.field.clone(), format!("{}: {problem}", cause.field))
        }));
    }
    if causes.is_empty() {
        causes.push((
            String::new(),
            match kind {
                Kind::Secret => format!(
                    "the API server rejects it ({}); check the types of its fields",
                    status.reason
                ),
                _ => status.message.clone(),
            },
        ));
    }
    causes
}
