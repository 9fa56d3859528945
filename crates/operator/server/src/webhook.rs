//! The webhook with which GitHub, GitLab, Gitea and Forgejo start a sync.
//!
//! The payload is authenticated but never parsed: a request only makes the controller read the repository.

use axum::Router;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use axum::routing::post;
use futures::StreamExt;
use kube::{Api, Client};
use nico_api::GitSync;
use nico_api::names::MachineName;
use nico_enrolment::edits;
use nico_runtime::causes::chain;
use ring::hmac;

/// The largest payload that GitHub and GitLab send. A payload is hashed as it arrives, and is not kept in memory.
const MAX_BODY_BYTES: usize = 25 << 20;

/// The headers that contain the HMAC-SHA256 of the payload in hexadecimal, and the prefix of each.
const SIGNATURE_HEADERS: [(&str, &str); 3] = [
    ("x-hub-signature-256", "sha256="),
    ("x-forgejo-signature", ""),
    ("x-gitea-signature", ""),
];

/// The header in which GitLab sends the secret itself.
const TOKEN_HEADER: &str = "x-gitlab-token";

type Reply = (StatusCode, &'static str);

/// Also the reply for a GitSync that does not exist, so that anonymous clients cannot discover names.
const UNAUTHORIZED: Reply = (
    StatusCode::UNAUTHORIZED,
    "cannot authenticate the request; use the URL and secret that `nico sync webhook` prints, and the content type application/json\n",
);

const UNAVAILABLE: Reply = (
    StatusCode::SERVICE_UNAVAILABLE,
    "cannot request a sync; see the server's log\n",
);

/// Returns the route `POST /hook/{namespace}/{name}`, which needs no client certificate.
pub(crate) fn router(client: Client) -> Router {
    Router::new()
        .route("/hook/{namespace}/{name}", post(receive))
        .with_state(client)
}

async fn receive(
    State(client): State<Client>,
    Path((namespace, name)): Path<(String, String)>,
    headers: HeaderMap,
    body: Body,
) -> Result<Reply, Reply> {
    // Both become part of a URL that is requested with an administrator's rights.
    let is_name = |text: &str| text.parse::<MachineName>().is_ok();
    let proof = Proof::of(&headers)
        .filter(|_| is_name(&namespace) && is_name(&name))
        .ok_or(UNAUTHORIZED)?;
    let api: Api<GitSync> = Api::namespaced(client.clone(), &namespace);
    let unavailable = |error: String| {
        tracing::warn!(namespace, sync = name, error, "cannot handle a webhook");
        UNAVAILABLE
    };
    let token = match api
        .get_opt(&name)
        .await
        .map_err(|error| unavailable(chain(&error)))?
    {
        Some(sync) => nico_sync::webhook_token(&client, &sync).await.ok(),
        None => None,
    };
    // The body is read in any case, so that its size does not reveal whether the GitSync exists.
    let is_valid = proof
        .is_valid(token.as_deref().unwrap_or_default(), body)
        .await?;
    if !is_valid || token.is_none() {
        return Err(UNAUTHORIZED);
    }
    edits::reconcile(&api, &name)
        .await
        .map_err(|error| unavailable(chain(&error)))?;
    Ok((StatusCode::ACCEPTED, "sync requested\n"))
}

/// The evidence that the sender knows the secret.
enum Proof<'a> {
    Signature(&'a [u8]),
    Token(&'a [u8]),
}

impl<'a> Proof<'a> {
    fn of(headers: &'a HeaderMap) -> Option<Self> {
        let signature = SIGNATURE_HEADERS.iter().find_map(|(name, prefix)| {
            headers
                .get(*name)?
                .as_bytes()
                .strip_prefix(prefix.as_bytes())
        });
        let token = || {
            headers
                .get(TOKEN_HEADER)
                .map(|it| Self::Token(it.as_bytes()))
        };
        signature.map(Self::Signature).or_else(token)
    }

    async fn is_valid(&self, secret: &str, body: Body) -> Result<bool, Reply> {
        let key = hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes());
        let (mut digest, mut size, mut chunks) =
            (hmac::Context::with_key(&key), 0, body.into_data_stream());
        while let Some(chunk) = chunks.next().await {
            let chunk =
                chunk.map_err(|_| (StatusCode::BAD_REQUEST, "cannot read the payload\n"))?;
            size += chunk.len();
            if size > MAX_BODY_BYTES {
                return Err((
                    StatusCode::PAYLOAD_TOO_LARGE,
                    "the payload is larger than 25 MiB\n",
                ));
            }
            digest.update(&chunk);
        }
        let (presented, expected) = match self {
            Self::Token(token) => (token, secret.to_owned()),
            Self::Signature(signature) => (signature, hex::encode(digest.sign().as_ref())),
        };
        // `verify` compares in constant time, and hashing both sides also hides their lengths.
        Ok(hmac::verify(
            &key,
            presented,
            hmac::sign(&key, expected.as_bytes()).as_ref(),
        )
        .is_ok())
    }
}

#[cfg(test)]
mod tests {
    use axum::http::HeaderValue;

    use super::*;

    /// The test values in GitHub's guide "Validating webhook deliveries".
    const SECRET: &str = "It's a Secret to Everybody";
    const PAYLOAD: &str = "Hello, World!";
    const SIGNATURE: &str = "757107ea0eb2509fc211221cce984b8a37570b6d7586c22c46f4379c8b043e17";

    async fn check(
        header: &'static str,
        value: &str,
        body: impl Into<Body>,
    ) -> Result<bool, Reply> {
        let mut headers = HeaderMap::new();
        headers.insert(header, HeaderValue::from_str(value).unwrap());
        match Proof::of(&headers) {
            Some(proof) => proof.is_valid(SECRET, body.into()).await,
            None => Ok(false),
        }
    }

    #[tokio::test]
    async fn each_git_server_is_authenticated_by_its_own_header() {
        let prefixed = format!("sha256={SIGNATURE}");
        for (header, value, payload, expected) in [
            ("x-hub-signature-256", prefixed.as_str(), PAYLOAD, true),
            ("x-gitea-signature", SIGNATURE, PAYLOAD, true),
            ("x-forgejo-signature", SIGNATURE, PAYLOAD, true),
            ("x-gitlab-token", SECRET, "{}", true),
            ("x-hub-signature-256", &prefixed, "Hello, World?", false),
            ("x-hub-signature-256", "sha256=", PAYLOAD, false),
            ("x-hub-signature", &prefixed, PAYLOAD, false),
            ("x-gitea-signature", &SIGNATURE[..62], PAYLOAD, false),
            ("x-gitea-signature", SECRET, PAYLOAD, false),
            ("x-gitlab-token", &SECRET[..10], PAYLOAD, false),
            ("x-gitlab-token", "", PAYLOAD, false),
        ] {
            assert_eq!(
                check(header, value, payload).await,
                Ok(expected),
                "{header}: {value}"
            );
        }
    }

    #[tokio::test]
    async fn an_oversized_payload_is_refused() {
        let reply = check("x-gitlab-token", SECRET, vec![0; MAX_BODY_BYTES + 1]).await;
        assert_eq!(reply.unwrap_err().0, StatusCode::PAYLOAD_TOO_LARGE);
    }
}
