//! Logs the changes that clients make through the Kubernetes API.

use std::net::IpAddr;

use axum::extract::Request;
use axum::response::Response;
use nico_apiserver::Mutation;
use tracing::info;

use super::caller::Caller;
use crate::audit::{self, TARGET, brief};

/// Logs a request that could change something. A client that disconnects gets no response, although
/// its change may be stored, so the request is logged on drop too.
pub(super) struct Entry {
    user: String,
    address: IpAddr,
    /// Whether the client has a certificate. Other clients must not be able to flood the log.
    is_verified: bool,
    /// The method and path. `None` once the response has been handled.
    unanswered: Option<String>,
}

impl Entry {
    /// Returns `None` for a request that only reads.
    pub(super) fn of(request: &Request, user: &str, address: IpAddr) -> Option<Self> {
        (!request.method().is_safe()).then(|| Self {
            user: brief(user),
            address,
            is_verified: request.extensions().get::<Caller>().is_some(),
            unanswered: Some(format!("{} {}", request.method(), request.uri().path())),
        })
    }

    pub(super) fn finish(entry: Option<Self>, response: Response) -> Response {
        let Some(mut entry) = entry else {
            return response;
        };
        entry.unanswered = None;
        let Some(change) = response.extensions().get::<Mutation>() else {
            return response;
        };
        let (verb, resource) = (&*change.verb, brief(&change.resource));
        let (namespace, name) = (brief(&change.namespace), brief(&change.name));
        let (user, address, code) = (&entry.user, entry.address, response.status().as_u16());
        // Reviews change nothing, and an Event only describes a change.
        let is_noise = verb == "create" && (resource == "events" || resource.ends_with("reviews"));
        if code == 403 {
            let reason = format!("{user} may not {verb} {resource} {namespace}/{name}");
            audit::refusal("change refused", address, &reason);
        } else if code < 400 && !is_noise {
            info!(target: TARGET, user, %address, verb, resource, namespace, name, "object changed");
        }
        response
    }
}

impl Drop for Entry {
    fn drop(&mut self) {
        let (Some(request), user, address) = (&self.unanswered, &self.user, self.address) else {
            return;
        };
        match self.is_verified {
            true => {
                info!(target: TARGET, user, %address, request = brief(request), "change interrupted");
            }
            false => audit::refusal("change interrupted", address, &format!("{user}: {request}")),
        }
    }
}
