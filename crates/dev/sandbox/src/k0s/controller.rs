//! `k0s controller`, after `cmd/controller/controller.go` and `pkg/component/controller/etcd.go`.

use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tokio::process::Child;
use tokio_util::sync::CancellationToken;

use super::config::{API_PORT, Config, JOIN_PORT};
use super::join::{self, Server};
use super::members::Controller;
use super::options::NodeOptions;
use super::status::Status;
use super::token::Role;
use super::{ADMIN_KUBECONFIG, K0sError, PKI, kubernetes_version, profile, worker};
use crate::k3s::certificates::{self, Authority, Kind, kubeconfig};
use crate::k3s::etcd::{self, Etcd, Gateway, peer_url};
use crate::k3s::kubelet::Registration;
use crate::k3s::listener::{Listener, serve_component_health};
use crate::k3s::proxy::Api;
use crate::k3s::{K3sError, address, api_server, flags, internal, io, log, node_name, server};

const CONFIG: &str = "/etc/k0s/k0s.yaml";
pub(super) const ETCD_DATA: &str = "/var/lib/k0s/etcd";
const LOCAL_URL: &str = "https://localhost:6443";

/// The delay with which k0s restarts a component.
const RESPAWN: Duration = Duration::from_secs(5);

/// The time after which k0s exits if a component is not ready.
const START_TIMEOUT: Duration = Duration::from_secs(120);

/// The settings of this controller, with their defaults.
struct Settings<'a> {
    release: &'a str,
    options: &'a NodeOptions,
    config: Config,
    node: String,
    member: String,
    address: IpAddr,
    peer_address: IpAddr,
}

/// Runs until it is told to stop, even after it has left etcd.
pub(super) async fn run(
    release: &str,
    options: &NodeOptions,
    stop: &CancellationToken,
) -> Result<(), K0sError> {
    let config = read_config(options)?;
    let or_default = |it: Option<IpAddr>| it.map_or_else(address::of_default_route, Ok);
    let settings = Settings {
        release,
        options,
        node: node_name(options.kubelet_flag("hostname-override"))?,
        member: node_name(config.member.as_deref())?,
        address: or_default(config.address).map_err(internal)?,
        peer_address: or_default(config.peer_address).map_err(internal)?,
        config,
    };
    let (mut etcd, mut api) = (None, None);
    let ended = tokio::select! {
        ended = serve(&settings, &mut etcd, &mut api) => ended,
        () = stop.cancelled() => Ok(()),
    };
    drop(api);
    if let Some(etcd) = etcd {
        etcd.stop().await;
    }
    ended?;
    log::info("Awaiting process shutdown");
    stop.cancelled().await;
    Ok(())
}

fn read_config(options: &NodeOptions) -> Result<Config, K0sError> {
    let file = options.config.as_deref().unwrap_or(Path::new(CONFIG));
    if options.config.is_none() && !file.exists() {
        return Ok(Config::default());
    }
    let text = std::fs::read_to_string(file).map_err(io("read the configuration"))?;
    Config::parse(&text).map_err(K0sError::Config)
}

/// Returns when the member has left etcd.
async fn serve(
    settings: &Settings<'_>,
    etcd: &mut Option<Etcd>,
    api: &mut Option<Child>,
) -> Result<(), K0sError> {
    let (member, address) = (&settings.member, settings.peer_address);
    let (data, pki, url) = (Path::new(ETCD_DATA), Path::new(PKI), peer_url(address));
    let cluster = match &settings.options.token_file {
        _ if data.join("member/snap/db").exists() => None,
        Some(file) => {
            let joined = join::as_controller(file, member, &url).await;
            Some((joined.map_err(K0sError::Join)?, "existing"))
        }
        // Nothing tells a controller without a token that there is a cluster already.
        None => Some((format!("{member}={url}"), "new")),
    };
    let authority = Authority::keep(pki, Kind::K0s).map_err(internal)?;
    write_credentials(&authority, settings)?;
    // k0s unpacks its components here.
    std::fs::create_dir_all("/var/lib/k0s/bin").map_err(io("unpack etcd"))?;
    let _ = std::os::unix::fs::symlink("/usr/bin/etcd", "/var/lib/k0s/bin/etcd");
    let start = || {
        let cluster = cluster.as_ref().map(|(all, state)| (&**all, *state));
        Etcd::start(member, address, data, pki, &etcd::K0S, cluster).map_err(io("start etcd"))
    };
    tokio::select! {
        ended = supervise(etcd.insert(start()?), start) => Ok(ended?),
        ended = run_components(settings, authority, api) => ended,
    }
}

/// Restarts etcd whenever it exits, also after its member was removed.
async fn supervise(
    etcd: &mut Etcd,
    start: impl Fn() -> Result<Etcd, K3sError>,
) -> Result<(), K3sError> {
    loop {
        let end = etcd.ended().await.map_err(io("wait for etcd"))?;
        log::warn(format!("etcd exited ({end:?}), respawning in {RESPAWN:?}"));
        tokio::time::sleep(RESPAWN).await;
        *etcd = start()?;
    }
}

/// Writes certificates and kubeconfigs, which happens before etcd starts.
fn write_credentials(authority: &Authority, settings: &Settings<'_>) -> Result<(), K3sError> {
    let pki = Path::new(PKI);
    etcd::write_certificates(pki, &etcd::K0S, settings.peer_address).map_err(internal)?;
    let admin = authority.client("admin", "system:masters");
    let admin = admin.map_err(internal)?;
    certificates::write(&pki.join("admin.crt"), &admin.certificate)?;
    certificates::write(&pki.join("admin.key"), &admin.key)?;
    let text = kubeconfig(LOCAL_URL, &authority.certificate, &admin);
    certificates::write(Path::new(ADMIN_KUBECONFIG), &text)?;
    if settings.options.enable_worker {
        let user = format!("system:node:{}", settings.node);
        let kubelet = authority.client(&user, "system:nodes").map_err(internal)?;
        let text = kubeconfig(LOCAL_URL, &authority.certificate, &kubelet);
        certificates::write(Path::new(worker::KUBECONFIG), &text)?;
    }
    Ok(())
}

async fn run_components(
    settings: &Settings<'_>,
    authority: Authority,
    api: &mut Option<Child>,
) -> Result<(), K0sError> {
    let (pki, config) = (Path::new(PKI), &settings.config);
    let etcd = Gateway::local(pki, &etcd::K0S).map_err(internal)?;
    let voted = tokio::time::timeout(START_TIMEOUT, server::wait_for_vote(&etcd)).await;
    voted.map_err(|_| K3sError::Internal("etcd did not become ready in time".to_owned()))?;
    // k0s stays up, and restarts its API server.
    while let Err(error) = flags::check_api_server(&config.api_flags) {
        log::info(format!("Error: {error}"));
        tokio::time::sleep(RESPAWN).await;
    }
    let (child, kubeconfig) = api_server::start(&pki.join("api.conf"), pki, &etcd::K0S).await?;
    let child = api.insert(child);
    let api = Api::new(&kubeconfig).await;
    let api = api.map_err(|error| K3sError::Internal(error.to_string()))?;

    let serving = authority.server(names(settings)).map_err(internal)?;
    let bind = async |port| Listener::bind(port, &serving, &authority.certificate).await;
    let api_port = bind(API_PORT).await.map_err(internal)?;
    let join_port = bind(JOIN_PORT).await.map_err(internal)?;
    serve_component_health(&serving, &authority.certificate)
        .await
        .map_err(internal)?;
    let controller = Controller {
        client: api.administrator.clone(),
        etcd: etcd.clone(),
        node: &settings.node,
        member: &settings.member,
        peer_address: settings.peer_address,
        identity: format!("{:016x}", rand::random::<u64>()),
    };
    let status = Status {
        role: Role::Controller,
        api_url: config.url(settings.address, API_PORT),
        join_url: config.url(settings.address, JOIN_PORT),
    };
    let server = Arc::new(Server {
        api,
        authority,
        etcd,
        version: kubernetes_version(settings.release),
    });
    log::info("Controller has started");
    tokio::select! {
        ended = server.serve(api_port, join_port) => Ok(ended.map_err(io("serve"))?),
        ended = server::after_api(Some(child)) => Ok(ended?),
        Err(error) = status.serve() => Err(error),
        ended = run_kubelet(settings), if settings.options.enable_worker => Ok(ended?),
        () = profile::publish(&controller, config, settings.release) => Ok(()),
        () = controller.run() => Ok(()),
    }
}

async fn run_kubelet(settings: &Settings<'_>) -> Result<(), K3sError> {
    let labels = [
        ("node.k0sproject.io/role", "control-plane"),
        ("node-role.kubernetes.io/control-plane", "true"),
    ];
    let registration = Registration {
        labels: labels.map(|(key, it)| (key.into(), it.into())).into(),
        ..Registration::default()
    };
    let name = settings.node.clone();
    worker::run_kubelet(settings.release, settings.options, name, registration).await
}

/// The names in the certificate of the API server.
fn names(settings: &Settings<'_>) -> Vec<String> {
    let usual = ["kubernetes", "localhost", "127.0.0.1", "10.96.0.1"];
    let mut names = usual.map(str::to_owned).to_vec();
    names.push(settings.address.to_string());
    names.extend(settings.config.external_address.clone());
    names.extend(settings.config.sans.iter().cloned());
    names
}
