//! The ports of a server: certificates for joining nodes, and the Kubernetes API. k3s serves both at
//! one port, and RKE2 at two.
//!
//! After `pkg/server/handlers/router.go` and `pkg/etcd/etcd.go` of k3s-io/k3s.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use axum::Router;
use axum::body::Body;
use axum::extract::{ConnectInfo, Request, State};
use axum::response::{IntoResponse, Response};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{HeaderMap, StatusCode};
use serde_json::json;

use super::certificates::{self, Authority, Kind};
use super::data::Data;
use super::etcd::Gateway;
use super::listener::{Caller, Listener};
use super::membership::Info;
use super::nodes;
use super::program::{Program, program};
use super::proxy::Api;
use super::rotation::{self, Rotation};
use super::token::long_form;
use crate::state::StateError;

/// The headers with which a node asks for its certificate.
pub(super) const NODE_NAME: &str = "k3s-Node-Name";
pub(super) const NODE_PASSWORD: &str = "k3s-Node-Password";

/// What a server knows about itself.
pub(super) struct Supervisor {
    /// The password that this server accepts. A rotation does not change it before the next start.
    pub(super) password: String,
    pub(super) data: Data,
    pub(super) servers: Authority,
    pub(super) clients: Authority,
    pub(super) etcd: Gateway,
    /// The Kubernetes API, once it is ready. Until then only `/db/info` is answered.
    pub(super) api: OnceLock<Api>,
}

/// The users that know the password of the cluster (`passwd` in `pkg/daemons/control/deps`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum User {
    Server,
    Node,
}

impl Supervisor {
    /// Serves at one port, which for RKE2 is either its own or that of its API server.
    pub(super) async fn serve(
        self: Arc<Self>,
        listener: Listener,
        port: u16,
    ) -> std::io::Result<()> {
        let router = match port == program().supervisor_port() {
            true => Router::new().fallback(answer),
            false => Router::new().fallback(pass_on),
        };
        let router: Router = router.with_state(self);
        axum::serve(
            listener,
            router.into_make_service_with_connect_info::<Caller>(),
        )
        .await
    }

    /// Writes the long forms of the token to their files.
    pub(super) fn write_tokens(&self, password: &str) -> Result<(), StateError> {
        for (file, user) in [("token", "server"), ("node-token", "node")] {
            let token = long_form(&self.servers.certificate, user, password);
            certificates::write(&self.data.root.join(file), &format!("{token}\n"))?;
        }
        Ok(())
    }

    /// Lists the etcd members, for other servers and for any client on this host.
    async fn members(&self, caller: &Caller, headers: &HeaderMap) -> Result<Response, StatusCode> {
        if !caller.is_local {
            self.check(headers, User::Server)?;
        }
        let members = self.etcd.members().await;
        let members = members.map_err(|_| StatusCode::INTERNAL_SERVER_ERROR)?;
        let text = json!(Info { members }).to_string();
        Ok(([(CONTENT_TYPE, "application/json")], text).into_response())
    }

    /// Takes another token for the cluster, and writes it to its file.
    async fn rotate(&self, body: Body) -> Result<String, StatusCode> {
        let bytes = axum::body::to_bytes(body, 4096).await;
        let rotation = bytes.ok().and_then(|it| serde_json::from_slice(&it).ok());
        let rotation: Rotation = rotation.ok_or(StatusCode::BAD_REQUEST)?;
        let old = self
            .data
            .password()
            .ok_or(StatusCode::INTERNAL_SERVER_ERROR)?;
        let rotated = rotation::rotate(&self.etcd, &old, &rotation).await;
        let password = rotated.map_err(|error| {
            super::log::error(&error);
            StatusCode::INTERNAL_SERVER_ERROR
        })?;
        let written = self.data.store_password(&password);
        let written = written.and_then(|()| self.write_tokens(&password));
        written.map_err(|_| StatusCode::INTERNAL_SERVER_ERROR)?;
        Ok(String::new())
    }

    /// Whether these are the credentials of a node, or of a server, which may do more.
    fn check(&self, headers: &HeaderMap, wanted: User) -> Result<(), StatusCode> {
        let header = headers.get(AUTHORIZATION).and_then(|it| it.to_str().ok());
        let encoded = header.and_then(|header| header.strip_prefix("Basic "));
        let decoded = encoded.and_then(|encoded| BASE64_STANDARD.decode(encoded).ok());
        let text = decoded.and_then(|bytes| String::from_utf8(bytes).ok());
        let (user, password) = text
            .as_deref()
            .and_then(|text| text.split_once(':'))
            .ok_or(StatusCode::UNAUTHORIZED)?;
        let user = match user {
            "server" => User::Server,
            "node" => User::Node,
            _ => return Err(StatusCode::UNAUTHORIZED),
        };
        if password != self.password {
            return Err(StatusCode::UNAUTHORIZED);
        }
        if wanted == User::Server && user != User::Server {
            return Err(StatusCode::FORBIDDEN);
        }
        Ok(())
    }

    /// The files with which another server becomes one of this cluster, by their names.
    fn bootstrap(&self) -> std::io::Result<String> {
        let names = Kind::ALL.iter().flat_map(|kind| kind.files());
        let files = names
            .chain([super::API_CERTIFICATES])
            .map(|name| Ok((name, std::fs::read_to_string(self.data.tls.join(name))?)))
            .collect::<std::io::Result<BTreeMap<_, _>>>()?;
        Ok(json!(files).to_string())
    }

    /// The certificate of a node that proves itself by its password, with its key.
    async fn node_certificate(&self, api: &Api, headers: &HeaderMap) -> Result<String, StatusCode> {
        let header = |name: &str| headers.get(name)?.to_str().ok();
        let (Some(name), Some(password)) = (header(NODE_NAME), header(NODE_PASSWORD)) else {
            return Err(StatusCode::BAD_REQUEST);
        };
        let name = name.to_lowercase();
        nodes::ensure_password(&api.administrator, &name, password)
            .await
            .map_err(|error| {
                super::log::error(&error);
                error.status()
            })?;
        let client = self
            .clients
            .client(&format!("system:node:{name}"), "system:nodes");
        let client = client.map_err(|_| StatusCode::INTERNAL_SERVER_ERROR)?;
        Ok(format!("{}{}", client.certificate, client.key))
    }
}

/// RKE2's API server, which answers a node that tries to join there with 401.
async fn pass_on(
    State(supervisor): State<Arc<Supervisor>>,
    ConnectInfo(caller): ConnectInfo<Caller>,
    request: Request,
) -> Response {
    match supervisor.api.get() {
        Some(api) => api.pass_on(&caller, request).await,
        None => StatusCode::SERVICE_UNAVAILABLE.into_response(),
    }
}

async fn answer(
    State(supervisor): State<Arc<Supervisor>>,
    ConnectInfo(caller): ConnectInfo<Caller>,
    request: Request,
) -> Response {
    if request.uri().path() == "/db/info" {
        let (head, _) = request.into_parts();
        return supervisor
            .members(&caller, &head.headers)
            .await
            .into_response();
    }
    let Some(api) = supervisor.api.get() else {
        return (StatusCode::SERVICE_UNAVAILABLE, "starting").into_response();
    };
    let path = request.uri().path().to_owned();
    let endpoint = path.strip_prefix(&program().endpoint(""));
    let wanted = match (path.as_str(), endpoint) {
        ("/ping", _) => return "pong".into_response(),
        ("/cacerts", _) => return supervisor.servers.certificate.clone().into_response(),
        (_, Some("server-bootstrap" | rotation::ENDPOINT)) => User::Server,
        (_, Some("apiservers" | "client-kubelet.crt")) => User::Node,
        _ if program() == Program::Rke2 => return StatusCode::NOT_FOUND.into_response(),
        _ => return api.pass_on(&caller, request).await,
    };
    if let Err(status) = supervisor.check(request.headers(), wanted) {
        return status.into_response();
    }
    let unavailable = |_| StatusCode::INTERNAL_SERVER_ERROR;
    let text = match endpoint {
        Some("server-bootstrap") => supervisor.bootstrap().map_err(unavailable),
        Some(rotation::ENDPOINT) => supervisor.rotate(request.into_body()).await,
        Some("apiservers") => match nodes::servers(&api.administrator).await {
            Ok(servers) => Ok(json!(servers).to_string()),
            Err(_) => Err(StatusCode::INTERNAL_SERVER_ERROR),
        },
        _ => supervisor.node_certificate(api, request.headers()).await,
    };
    match text {
        Ok(text) => ([(CONTENT_TYPE, "text/plain")], Body::from(text)).into_response(),
        Err(status) => status.into_response(),
    }
}
