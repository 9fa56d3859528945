//! Performs the actions of a plan in order. Each is idempotent, and the first failure stops the rest.

use kube::api::{
    DeleteParams, DynamicObject, ListParams, Patch, PatchParams, PostParams, Preconditions,
};
use kube::{Api, Client, ResourceExt};
use nico_api::reason::SyncReason;
use nico_api::{GitSync, labels};
use nico_runtime::causes::chain;
use nico_runtime::context::Context;
use nico_runtime::status;
use serde_json::json;

use crate::object::{Key, Kind};
use crate::patch::{self, Write};
use crate::plan::Action;
use crate::repository::Failure;

/// Performs `actions`. The status of `sync` is kept up to date, also if an action fails.
pub(crate) async fn execute(
    context: &Context,
    sync: &mut GitSync,
    actions: Vec<Action>,
) -> Result<(), Failure> {
    let (client, namespace) = (&context.client, sync.namespace().unwrap_or_default());
    for action in actions {
        match action {
            Action::SetStatus(mut status) => {
                // That field belongs to the server's previews.
                status.previews.clear();
                let written = status::apply(client, labels::SYNC_CONTROLLER, sync, status).await;
                sync.status = written
                    .map_err(|error| failure("update the status", &error))?
                    .status;
            }
            Action::Write(key, change) => {
                let written = write(client, &namespace, &key, &change, false).await;
                written.map_err(|error| failure(&format!("apply {key}"), &error))?;
            }
            Action::DeleteSecret { name, uid } => {
                let preconditions = Preconditions {
                    uid: Some(uid),
                    resource_version: None,
                };
                let parameters = DeleteParams::default().preconditions(preconditions);
                let deleted = Kind::Secret
                    .api(client, &namespace)
                    .delete(&name, &parameters)
                    .await;
                deleted.map_err(|error| failure(&format!("delete Secret/{name}"), &error))?;
            }
            Action::ClearApproval => {
                let api: Api<GitSync> = Api::namespaced(client.clone(), &namespace);
                let patch = Patch::Merge(
                    json!({"metadata": {"annotations": {labels::APPROVED_ERASURES: null}}}),
                );
                let patched = api.patch(&sync.name_any(), &parameters(), &patch).await;
                patched.map_err(|error| failure("remove the approval", &error))?;
            }
            Action::Publish(event) => context.events.publish(sync, event).await,
        }
    }
    Ok(())
}

/// Sends a write. Unknown fields are errors.
pub(crate) async fn write(
    client: &Client,
    namespace: &str,
    key: &Key,
    write: &Write,
    dry_run: bool,
) -> Result<DynamicObject, kube::Error> {
    let api = key.kind.api(client, namespace);
    match write {
        Write::Patch(patch) => {
            let parameters = PatchParams {
                dry_run,
                ..parameters()
            }
            .validation_strict();
            api.patch(&key.name, &parameters, &Patch::Merge(patch))
                .await
        }
        Write::Create(object) => {
            // `Api::create` can neither request strict validation nor keep unknown metadata.
            let parameters = PostParams {
                dry_run,
                field_manager: parameters().field_manager,
            };
            let request = kube::core::Request::new(api.resource_url())
                .create(&parameters, object.to_string().into_bytes());
            let mut request = request.map_err(kube::Error::BuildRequest)?;
            let uri = format!("{}&fieldValidation=Strict", request.uri());
            *request.uri_mut() = uri
                .parse()
                .expect("a valid URI stays valid with another parameter");
            client.request(request).await
        }
    }
}

/// Makes all objects of a GitSync independent of it.
pub(crate) async fn release_all(client: &Client, sync: &GitSync) -> Result<(), kube::Error> {
    let selector = ListParams::default().labels(&format!("{}={}", labels::SYNC, sync.name_any()));
    for kind in Kind::ALL {
        let api = kind.api(client, &sync.namespace().unwrap_or_default());
        for object in api.list_metadata(&selector).await? {
            api.patch(
                &object.name_any(),
                &parameters(),
                &Patch::Merge(patch::release()),
            )
            .await?;
        }
    }
    Ok(())
}

fn parameters() -> PatchParams {
    PatchParams {
        field_manager: Some(labels::SYNC_CONTROLLER.to_owned()),
        ..PatchParams::default()
    }
}

/// Describes a failed request. A message about invalid content is omitted, because it can quote a Secret.
pub(crate) fn failure(task: &str, error: &kube::Error) -> Failure {
    let cause = match error {
        kube::Error::Api(status) if [400, 422].contains(&status.code) => {
            format!("the API server rejects it ({})", status.reason)
        }
        kube::Error::Api(status) => status.message.clone(),
        other => chain(other),
    };
    Failure::new(SyncReason::ApplyFailed, format!("cannot {task}: {cause}"))
}
