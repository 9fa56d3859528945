//! Both ends of a join: the API for controllers at port 9443 (`cmd/api/api.go`,
//! `pkg/token/joinclient.go`), and the bootstrap of a kubelet at the Kubernetes API.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::{ConnectInfo, Request, State};
use axum::response::Response;
use axum::routing::{get, post};
use http::header::AUTHORIZATION;
use http::{HeaderMap, StatusCode};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::PKI;
use super::token::{self, JoinToken, Role};
use crate::k3s::certificates::{self, Authority, Kind, Pair};
use crate::k3s::etcd::Gateway;
use crate::k3s::listener::{Caller, Listener};
use crate::k3s::proxy::Api;
use crate::k3s::remote::{Remote, RemoteError};
use crate::k3s::{API_CERTIFICATES, log};

const AUTHORITY: &str = "/v1beta1/ca";
const MEMBERS: &str = "/v1beta1/etcd/members";
/// Stands for a CertificateSigningRequest and its approval.
const KUBELET_CERTIFICATE: &str = "/bootstrap/kubelet";

const RETRY_DELAY: Duration = Duration::from_secs(1);
const ATTEMPTS: u32 = 4;
/// etcd refuses a new member until the others have been connected for five seconds.
const ETCD_ATTEMPTS: u32 = 20;

/// The contents of files in the PKI directory, by name.
type Files = BTreeMap<String, String>;

#[derive(Deserialize, Serialize)]
struct NewMember {
    node: String,
    peer_url: String,
}

#[derive(Deserialize, Serialize)]
struct Membership {
    initial_cluster: String,
    authority: Files,
}

/// A controller, as its clients see it.
pub(super) struct Server {
    pub(super) api: Api,
    pub(super) authority: Authority,
    pub(super) etcd: Gateway,
    /// The version that the API server reports.
    pub(super) version: String,
}

impl Server {
    /// Serves the Kubernetes API and the join API until one of them fails.
    pub(super) async fn serve(
        self: Arc<Self>,
        api: Listener,
        join: Listener,
    ) -> std::io::Result<()> {
        let api_router = Router::new()
            .route(KUBELET_CERTIFICATE, post(issue_kubelet_certificate))
            .route("/version", get(send_version))
            .fallback(pass_on)
            .with_state(self.clone());
        let join_router = Router::new()
            .route(AUTHORITY, get(send_authority))
            .route(MEMBERS, post(add_member))
            .with_state(self);
        let api_service = api_router.into_make_service_with_connect_info::<Caller>();
        tokio::select! {
            ended = axum::serve(api, api_service).into_future() => ended,
            ended = axum::serve(join, join_router).into_future() => ended,
        }
    }

    async fn authorize(&self, headers: &HeaderMap, role: Role) -> Result<(), StatusCode> {
        let header = headers.get(AUTHORIZATION).and_then(|it| it.to_str().ok());
        let bearer = header.and_then(|it| it.strip_prefix("Bearer "));
        let bearer = bearer.ok_or(StatusCode::UNAUTHORIZED)?;
        let name = token::secret_name(bearer).ok_or(StatusCode::UNAUTHORIZED)?;
        let client = self.api.administrator.clone();
        let secrets = kube::Api::<Secret>::namespaced(client, "kube-system");
        match secrets.get(&name).await {
            Ok(secret) if token::allows(&secret, bearer, role, Timestamp::now()) => Ok(()),
            _ => Err(StatusCode::UNAUTHORIZED),
        }
    }
}

async fn pass_on(
    State(server): State<Arc<Server>>,
    ConnectInfo(caller): ConnectInfo<Caller>,
    request: Request,
) -> Response {
    server.api.pass_on(&caller, request).await
}

async fn send_version(
    State(server): State<Arc<Server>>,
    ConnectInfo(caller): ConnectInfo<Caller>,
) -> Result<String, StatusCode> {
    caller.user.ok_or(StatusCode::UNAUTHORIZED)?;
    let version = server.api.administrator.apiserver_version().await;
    let mut version = version.map_err(failed)?;
    version.git_version.clone_from(&server.version);
    let minor = server.version.split('.').nth(1);
    minor.unwrap_or_default().clone_into(&mut version.minor);
    serde_json::to_string_pretty(&version).map_err(failed)
}

async fn issue_kubelet_certificate(
    State(server): State<Arc<Server>>,
    headers: HeaderMap,
    body: String,
) -> Result<String, StatusCode> {
    server.authorize(&headers, Role::Worker).await?;
    let node: String = serde_json::from_str(&body).map_err(failed)?;
    let user = format!("system:node:{node}");
    let pair = server.authority.client(&user, "system:nodes");
    let pair = pair.map_err(failed)?;
    Ok(json!([pair.certificate, pair.key]).to_string())
}

async fn send_authority(
    State(server): State<Arc<Server>>,
    headers: HeaderMap,
) -> Result<String, StatusCode> {
    server.authorize(&headers, Role::Controller).await?;
    let [certificate, key] = Kind::K0s.files();
    Ok(json!(read(&[certificate, key, API_CERTIFICATES])?).to_string())
}

/// Adds a learner, or a voter before 1.35.5. Unlike k3s, k0s does not recognize a member that an earlier attempt has added.
async fn add_member(
    State(server): State<Arc<Server>>,
    headers: HeaderMap,
    body: String,
) -> Result<String, StatusCode> {
    server.authorize(&headers, Role::Controller).await?;
    let NewMember { node, peer_url } = serde_json::from_str(&body).map_err(failed)?;
    let members = server.etcd.members().await.map_err(failed)?;
    let numbers = server
        .version
        .split(['v', '.', '+'])
        .filter_map(|it| it.parse::<u32>().ok());
    server
        .etcd
        .add_member(&peer_url, numbers.ge([1, 35, 5]))
        .await
        .map_err(failed)?;
    let mut cluster = vec![format!("{node}={peer_url}")];
    for member in members {
        let urls = member.peer_urls.iter();
        cluster.extend(urls.map(|url| format!("{}={url}", member.name)));
    }
    let membership = Membership {
        initial_cluster: cluster.join(","),
        authority: read(&Kind::K0sEtcd.files())?,
    };
    Ok(json!(membership).to_string())
}

fn read(names: &[&str]) -> Result<Files, StatusCode> {
    let read = |name: &&str| {
        let text = fs::read_to_string(Path::new(PKI).join(name)).map_err(failed)?;
        Ok(((*name).to_owned(), text))
    };
    names.iter().map(read).collect()
}

fn failed(error: impl std::fmt::Display) -> StatusCode {
    log::error(error);
    StatusCode::INTERNAL_SERVER_ERROR
}

/// Stores the CAs of the token's cluster and adds an etcd member. Returns etcd's `--initial-cluster`.
pub(super) async fn as_controller(
    token_file: &Path,
    node: &str,
    peer_url: &str,
) -> Result<String, String> {
    let (token, remote) = open(token_file, Role::Controller)?;
    let via = format!("existing cluster via {}", token.server);
    log::info(format!("Joining {via}"));
    let files = retry(ATTEMPTS, async || remote.get(AUTHORITY, &[]).await).await;
    write(files.map_err(|error| format!("failed to join {via}: {error}"))?)?;
    let member = NewMember {
        node: node.to_owned(),
        peer_url: peer_url.to_owned(),
    };
    let added = retry(ETCD_ATTEMPTS, async || remote.post(MEMBERS, &member).await).await;
    let added: Membership =
        added.map_err(|error| format!("failed to synchronize etcd config with {via}: {error}"))?;
    write(added.authority)?;
    Ok(added.initial_cluster)
}

/// Exchanges a token for the kubeconfig of a kubelet.
pub(super) async fn as_worker(token_file: &Path, node: &str) -> Result<String, String> {
    let (token, remote) = open(token_file, Role::Worker)?;
    let request = async || remote.post(KUBELET_CERTIFICATE, &node).await;
    let (certificate, key): (String, String) = retry(ATTEMPTS, request).await?;
    let client = Pair { certificate, key };
    Ok(certificates::kubeconfig(
        &token.server,
        &token.authority,
        &client,
    ))
}

fn open(token_file: &Path, role: Role) -> Result<(JoinToken, Remote), String> {
    let text = fs::read_to_string(token_file);
    let text = text.map_err(|error| format!("failed to read token file: {error}"))?;
    let token = JoinToken::decode(&text, role)?;
    let remote = Remote::with_bearer(&token.server, &token.authority, &token.bearer);
    Ok((token, remote))
}

fn write(files: Files) -> Result<(), String> {
    for (name, text) in files {
        let written = certificates::write(&Path::new(PKI).join(name), &text);
        written.map_err(|error| error.to_string())?;
    }
    Ok(())
}

async fn retry<T: DeserializeOwned>(
    mut attempts: u32,
    request: impl AsyncFn() -> Result<String, RemoteError>,
) -> Result<T, String> {
    loop {
        attempts -= 1;
        match request().await {
            Ok(answer) => return serde_json::from_str(&answer).map_err(|it| it.to_string()),
            Err(error) if attempts == 0 => return Err(error.to_string()),
            Err(_) => tokio::time::sleep(RETRY_DELAY).await,
        }
    }
}
