//! The verbs of resources: create, get, list, watch, update, patch, delete, and subresources.

mod addresses;
mod apply;
pub(crate) mod budgets;
mod classes;
mod create;
mod decode;
mod delete;
mod delete_options;
mod escalation;
mod get;
mod list;
mod list_items;
mod patch;
mod pod_admission;
mod priorities;
mod reviews;
mod running;
mod scale;
mod scheduling;
mod strictness;
mod subresources;
mod system_fields;
mod token;
mod topology;
mod unchanged;
mod update;
mod watch;
mod write;

use http::Method;

use crate::objects;
use crate::registry::Kind;
use crate::request::media;
use crate::response::Answer;
use crate::state::Scope;
use crate::status::Status;

pub(crate) use delete::delete_object;
pub(crate) use delete_options::{DeleteOptions, Propagation};
pub(crate) use scale::replicas;
#[cfg(feature = "simulation")]
pub(crate) use write::is_ready_to_go;
pub(crate) use write::modify;

/// Answers a request for a resource.
///
/// # Errors
/// The Status to send instead.
pub(crate) async fn answer(scope: Scope<'_>) -> Result<Answer, Status> {
    let accept = scope
        .request
        .header(&http::header::ACCEPT)
        .map(str::to_owned);
    if scope.path.watch && scope.request.method != Method::GET {
        return Err(Status::method_not_allowed());
    }
    let is_watch = scope.path.watch || scope.request.query.flag("watch") == Some(true);
    if !is_watch {
        scope.request.query.check_timeout()?;
    }
    scope.request.warnings.extend(deprecation(&scope.kind));
    match (&scope.path.name, &scope.path.subresource) {
        (None, _) => {
            check_verb(&scope, None)?;
            media::negotiate(accept.as_deref())?;
            collection(scope).await
        }
        (Some(_), None) => {
            check_verb(&scope, None)?;
            media::negotiate(accept.as_deref())?;
            object(scope).await
        }
        (Some(_), Some(subresource)) => {
            let subresource = subresource.clone();
            check_verb(&scope, Some(&subresource))?;
            media::negotiate(accept.as_deref())?;
            subresources::answer(scope, &subresource).await
        }
    }
}

/// What those are told who use a version of a kind that will go away.
fn deprecation(kind: &Kind) -> Option<String> {
    match kind.custom() {
        Some(custom) => custom.deprecation.clone(),
        None => objects::warnings::of_kind(kind).map(str::to_owned),
    }
}

async fn collection(scope: Scope<'_>) -> Result<Answer, Status> {
    match scope.request.method {
        Method::POST if scope.kind.is("", "Binding") => scheduling::create_binding(&scope).await,
        Method::POST if !scope.kind.verbs.is_stored() => reviews::answer(&scope).await,
        Method::POST => create::create(&scope).await,
        Method::DELETE => delete::collection(&scope).await,
        _ => list::list_or_watch(&scope).await,
    }
}

async fn object(scope: Scope<'_>) -> Result<Answer, Status> {
    let name = scope.path.name.clone().unwrap_or_default();
    match scope.request.method {
        Method::POST => create::create(&scope).await,
        Method::PUT => update::update(&scope, &name, None).await,
        Method::PATCH => patch::patch(&scope, &name, None).await,
        Method::DELETE => delete::delete(&scope, &name).await,
        _ if scope.path.watch => list::list_or_watch(&scope).await,
        _ => get::get(&scope, &name).await,
    }
}

/// 404 for subresources that do not exist, 405 for verbs that they or the resource do not have.
fn check_verb(scope: &Scope<'_>, subresource: Option<&str>) -> Result<(), Status> {
    let named = scope.path.name.is_some();
    let verb = match (&scope.request.method, named) {
        (&Method::GET | &Method::HEAD, true) => "get",
        (&Method::GET | &Method::HEAD, false) => "list",
        (&Method::POST, _) => "create",
        (&Method::PUT, _) => "update",
        (&Method::PATCH, _) => "patch",
        (&Method::DELETE, true) => "delete",
        (&Method::DELETE, false) => "deletecollection",
        _ => return Err(Status::method_not_allowed()),
    };
    let is_custom = scope.kind.custom().is_some();
    let verbs = match subresource {
        Some(name) => match scope.kind.subresource(name) {
            Some(subresource) => subresource.verbs,
            None if is_custom => {
                let object = scope.path.name.as_deref().unwrap_or_default();
                return Err(Status::not_found(scope.kind.resource_name(), object));
            }
            None => return Err(Status::unknown_path()),
        },
        None => scope.kind.verbs.names(),
    };
    let without_namespace = scope.kind.namespaced && scope.namespace().is_none();
    let wrong_place = subresource.is_none()
        && match verb {
            // The name in the path of a new custom resource is passed over.
            "create" => without_namespace || named && !is_custom,
            "update" | "patch" => !named,
            "deletecollection" => without_namespace,
            _ => false,
        };
    // Reviews without a namespace are cluster-wide questions; their kinds are not namespaced.
    let unnamespaced = without_namespace && scope.kind.verbs.is_stored();
    // Across all namespaces, custom resources can only be listed and watched.
    if unnamespaced && (named || is_custom && verb != "list") {
        return Err(Status::unknown_path());
    }
    if wrong_place || !verbs.contains(&verb) {
        // A real server has routes for what is built in, and one handler for all else.
        return Err(match (subresource, verb) {
            (Some(_), _) if is_custom => {
                Status::verb_not_supported(scope.kind.resource_name(), verb)
            }
            (None, "update" | "patch") if is_custom && !named => {
                Status::bad_request("name must be provided")
            }
            _ => Status::method_not_allowed(),
        });
    }
    Ok(())
}

/// Makes an object on the server's own behalf.
///
/// # Errors
/// 409 if the name is taken, 422 if the object is not valid.
pub(crate) async fn create_object(
    api: &std::sync::Arc<crate::state::Api>,
    kind: &Kind,
    namespace: Option<&str>,
    object: serde_json::Value,
) -> Result<serde_json::Value, Status> {
    let created = write::create(api, kind, namespace, object, None, false).await?;
    Ok(created.object)
}
