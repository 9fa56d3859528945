//! The client of the access API.

use std::time::Duration;

use axum::http::{Method, Request, header};
use kube::Client;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::protocol::{
    Created, KUBECONFIGS, LAUNCH, LOGINS, Launch, NewKubeconfig, NewLink, NewRevocation,
    REVOCATIONS, Revocation,
};
use crate::error::Error;
use crate::kubeconfigs::Issued;
use crate::login::{Logins, Role};

/// Manages the kubeconfigs and logins of a running server. All methods fail if the API is not a
/// NICO server, or refuses the request.
pub struct AccessClient {
    client: Client,
    url: String,
}

impl AccessClient {
    /// Uses the server that `client` reaches at `url`. New kubeconfigs and links contain that URL.
    pub fn new(client: Client, url: &str) -> Self {
        Self {
            client,
            url: url.trim_end_matches('/').to_owned(),
        }
    }

    /// Issues a kubeconfig.
    pub async fn create(
        &self,
        name: &str,
        role: Role,
        lifetime: Duration,
    ) -> Result<Created, Error> {
        let new = NewKubeconfig {
            name: name.to_owned(),
            role,
            seconds: lifetime.as_secs(),
            url: self.url.clone(),
        };
        self.send(Method::POST, KUBECONFIGS, Some(new)).await
    }

    /// Lists all kubeconfigs, including expired and revoked ones.
    pub async fn list(&self) -> Result<Vec<Issued>, Error> {
        self.send(Method::GET, KUBECONFIGS, None::<()>).await
    }

    /// Revokes a kubeconfig. `cascade` also revokes those that were created with it, and all
    /// ServiceAccount tokens.
    pub async fn revoke(&self, name: &str, cascade: bool) -> Result<Revocation, Error> {
        let name = name.to_owned();
        let new = NewRevocation { name, cascade };
        self.send(Method::POST, REVOCATIONS, Some(new)).await
    }

    /// Reads how the server was started.
    pub async fn launch(&self) -> Result<Launch, Error> {
        self.send(Method::GET, LAUNCH, None::<()>).await
    }

    /// Creates a single-use login link for the web UI.
    pub async fn link(&self, role: Role) -> Result<String, Error> {
        let url = self.url.clone();
        let new = NewLink { role, url };
        match self.send(Method::POST, LOGINS, Some(new)).await {
            Err(error) if needs_secrets(&error) => Ok(self.logins().link(&self.url, role).await?),
            link => link,
        }
    }

    /// Revokes all login links and sessions.
    pub async fn log_out(&self) -> Result<(), Error> {
        match self.send(Method::DELETE, LOGINS, None::<()>).await {
            Err(error) if needs_secrets(&error) => Ok(self.logins().revoke_all().await?),
            done => done,
        }
    }

    fn logins(&self) -> Logins {
        Logins::new(self.client.clone())
    }

    async fn send<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<impl Serialize>,
    ) -> Result<T, Error> {
        let body = body.map(|it| serde_json::to_vec(&it).expect("a request is serializable"));
        let request = Request::builder()
            .method(method)
            .uri(path)
            .header(header::CONTENT_TYPE, "application/json")
            .body(body.unwrap_or_default().into());
        let response = self.client.send(request.expect("the request is valid"));
        let (head, body) = response.await?.into_parts();
        let body = body.collect_bytes().await?;
        if head.status.is_success() {
            return serde_json::from_slice(&body).map_err(|_| Error::NotAServer);
        }
        let status: serde_json::Value = serde_json::from_slice(&body).unwrap_or_default();
        Err(match (head.status.as_u16(), status["message"].as_str()) {
            (404, _) => Error::NotAServer,
            (code, message) => Error::Refused {
                code,
                message: message.map_or_else(|| head.status.to_string(), str::to_owned),
            },
        })
    }
}

/// Whether the client has a token instead of a certificate.
fn needs_secrets(error: &Error) -> bool {
    matches!(error, Error::Refused { code: 412, .. })
}
