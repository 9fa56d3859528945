//! Authorizes requests and routes them to their handlers.

use std::sync::Arc;
use std::time::Instant;

use axum::response::Response;
use http::Method;

use crate::access::{Attributes, Resource};
use crate::identity::Identity;
use crate::metrics::Asked;
use crate::registry::Kind;
use crate::request::Request;
use crate::request::path::{self, ResourcePath, Target};
use crate::response::{self, Answer};
use crate::state::{Api, Scope};
use crate::status::Status;
use crate::{discovery, openapi, verbs};

/// The extension of a response to a request that tried to change a resource, for an audit log.
#[derive(Clone, Debug)]
pub struct Mutation {
    /// The user, after impersonation.
    pub identity: Arc<Identity>,
    /// The verb, such as `patch`.
    pub verb: String,
    /// The plural name of the resource, with its subresource after a slash.
    pub resource: String,
    /// The namespace, or empty.
    pub namespace: String,
    /// The name of the object. Empty for a collection, and for a creation that failed.
    pub name: String,
}

/// Answers a request.
pub(crate) async fn handle(api: &Arc<Api>, request: &Request) -> Response {
    let target = path::parse(&request.path);
    let answer = answer(api, request, &target).await;
    let mutation = mutation(request, &target, answer.as_ref().ok());
    let mut response = match answer {
        Ok(answer) => answer.respond(request),
        Err(status) => response::refusal(request, &status),
    };
    request.warnings.write(response.headers_mut());
    if let Some(mutation) = mutation {
        response.extensions_mut().insert(mutation);
    }
    response
}

fn mutation(request: &Request, target: &Target, answer: Option<&Answer>) -> Option<Mutation> {
    // The options in the body of a deletion take the place of its query.
    let is_dry_run = request.query.has("dryRun") && request.method != Method::DELETE;
    if request.method.is_safe() || is_dry_run {
        return None;
    }
    let Attributes::Resource(wanted) = Attributes::of(request, target) else {
        return None;
    };
    let name = match (wanted.name, answer) {
        ("", Some(Answer::Object { value, .. })) => value["metadata"]["name"].as_str(),
        (name, _) => Some(name),
    };
    Some(Mutation {
        identity: request.identity.clone(),
        verb: wanted.verb.to_owned(),
        resource: match wanted.subresource {
            "" => wanted.resource.to_owned(),
            subresource => format!("{}/{subresource}", wanted.resource),
        },
        namespace: wanted.namespace.to_owned(),
        name: name.unwrap_or_default().to_owned(),
    })
}

/// Answers a request that may be made, counts it and notes it in the log.
async fn answer(api: &Arc<Api>, request: &Request, target: &Target) -> Result<Answer, Status> {
    let attributes = Attributes::of(request, target);
    let kind = kind(api, target);
    let begun = Instant::now();
    let received = jiff::Timestamp::now();
    let decision = api.access.decide(&request.identity, &attributes);
    let answer = if decision.allowed {
        route(api, target, kind.clone(), request).await
    } else {
        Err(attributes.forbidden(&request.identity, &decision.reason))
    };
    let code = answer
        .as_ref()
        .map_or_else(|status| status.code, Answer::code);
    let asked = match (&attributes, target) {
        (Attributes::Resource(wanted), Target::Resource(path)) => {
            Asked::of(wanted.verb, Some(path), kind.as_deref())
        }
        (Attributes::Resource(Resource { verb, .. }) | Attributes::Path { verb, .. }, _) => {
            Asked::of(verb, None, None)
        }
    };
    api.metrics.count(asked, code, begun.elapsed());
    if let Some(audit) = api.access.audit() {
        audit.note(request, &attributes, &decision, code, received);
    }
    answer
}

/// The kind that is served under a path.
fn kind(api: &Api, target: &Target) -> Option<Arc<Kind>> {
    let Target::Resource(path) = target else {
        return None;
    };
    api.registry
        .find(&path.group, &path.version, &path.resource)
}

async fn route(
    api: &Arc<Api>,
    target: &Target,
    kind: Option<Arc<Kind>>,
    request: &Request,
) -> Result<Answer, Status> {
    match target {
        Target::Resource(path) => {
            let kind = kind.ok_or_else(Status::unknown_path)?;
            resource(api, path.clone(), kind, request).await
        }
        Target::Unknown => Err(Status::unknown_path()),
        target if request.method != Method::GET && request.method != Method::HEAD => {
            tracing::debug!(?target, "only resources can be written");
            Err(Status::method_not_allowed())
        }
        Target::Version => Ok(Answer::json(discovery::version())),
        Target::Health { endpoint, check } => {
            discovery::health(&*api.storage, endpoint, check.as_deref(), &request.query).await
        }
        Target::Metrics => api.metrics.show(&*api.storage).await,
        Target::OpenApiV2 => openapi::v2(&api.registry, request),
        Target::OpenApiV3Index => Ok(openapi::v3_index(&api.registry, request)),
        Target::OpenApiV3 { group, version } => openapi::v3(&api.registry, group, version, request),
        Target::TokenIssuer => Ok(discovery::openid::configuration(request)),
        Target::TokenKeys => Ok(discovery::openid::keys(&api.access)),
        target => discovery::document(&api.registry, target, request),
    }
}

async fn resource(
    api: &Arc<Api>,
    path: ResourcePath,
    kind: Arc<Kind>,
    request: &Request,
) -> Result<Answer, Status> {
    if path.namespace.is_some() && !kind.namespaced {
        return Err(Status::unknown_path());
    }
    verbs::answer(Scope {
        api,
        kind,
        path,
        request,
    })
    .await
}
