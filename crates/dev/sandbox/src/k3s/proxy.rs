//! The way to the Kubernetes API behind a server: those with a certificate of the cluster are named to
//! it, and those without credentials get nothing.

use axum::body::Body;
use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use http::header::{AUTHORIZATION, CONNECTION, CONTENT_TYPE, HOST, TRANSFER_ENCODING};
use http::{HeaderValue, StatusCode};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Client, Config};
use serde_json::json;

use super::listener::Caller;

/// The largest body that is read, in bytes; the API server takes no larger one.
const BODY_LIMIT: usize = 3 * 1024 * 1024;

const USER: &str = "impersonate-user";
const GROUP: &str = "impersonate-group";

/// The API server of this host.
pub(crate) struct Api {
    /// May do everything.
    pub(crate) administrator: Client,
    /// Has no credentials, for requests that bring their own.
    anybody: Client,
}

impl Api {
    /// From the administrator's kubeconfig of the API server.
    pub(crate) async fn new(
        kubeconfig: &str,
    ) -> Result<Self, Box<dyn std::error::Error + Send + Sync>> {
        let kubeconfig = Kubeconfig::from_yaml(kubeconfig)?;
        let options = KubeConfigOptions::default();
        let mut config = Config::from_custom_kubeconfig(kubeconfig, &options).await?;
        config.default_retry = false;
        let administrator = Client::try_from(config.clone())?;
        config.auth_info = kube::config::AuthInfo::default();
        Ok(Self {
            administrator,
            anybody: Client::try_from(config)?,
        })
    }

    /// Has a request answered.
    pub(crate) async fn pass_on(&self, caller: &Caller, request: Request) -> Response {
        let (mut head, body) = request.into_parts();
        let client = match &caller.user {
            Some(user) => {
                head.headers.remove(AUTHORIZATION);
                // One that acts as somebody else is an administrator, who alone may.
                if !head.headers.contains_key(USER) {
                    let groups = caller.groups.iter().map(|group| (GROUP, group));
                    for (name, value) in std::iter::once((USER, user)).chain(groups) {
                        let Ok(value) = HeaderValue::from_str(value) else {
                            return refusal(StatusCode::BAD_REQUEST, "BadRequest");
                        };
                        head.headers.append(name, value);
                    }
                }
                &self.administrator
            }
            None if head.headers.contains_key(AUTHORIZATION) => &self.anybody,
            // `--anonymous-auth=false`, also for those who look whether the server is well.
            None => return refusal(StatusCode::UNAUTHORIZED, "Unauthorized"),
        };
        let Ok(body) = axum::body::to_bytes(body, BODY_LIMIT).await else {
            return refusal(StatusCode::PAYLOAD_TOO_LARGE, "RequestEntityTooLarge");
        };
        head.headers.remove(HOST);
        head.headers.remove(CONNECTION);
        head.headers.remove(TRANSFER_ENCODING);
        let mut onward = http::Request::new(kube::client::Body::from(body));
        *onward.method_mut() = head.method;
        *onward.uri_mut() = head.uri;
        *onward.headers_mut() = head.headers;
        match client.send(onward).await {
            Ok(answer) => {
                let mut answer = answer.map(Body::new);
                *answer.version_mut() = http::Version::HTTP_11;
                answer.headers_mut().remove(CONNECTION);
                answer.headers_mut().remove(TRANSFER_ENCODING);
                answer
            }
            Err(error) => {
                tracing::debug!(%error, "the API server does not answer");
                refusal(StatusCode::SERVICE_UNAVAILABLE, "ServiceUnavailable")
            }
        }
    }
}

fn refusal(status: StatusCode, reason: &str) -> Response {
    let message = status.canonical_reason().unwrap_or(reason);
    let body = json!({
        "kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure",
        "message": message, "reason": reason, "code": status.as_u16(),
    });
    let json = [(CONTENT_TYPE, "application/json")];
    (status, json, body.to_string()).into_response()
}
