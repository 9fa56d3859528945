//! `k3s server`: starts etcd, the API server and a kubelet, each of which can fail by itself.

use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tokio::process::Child;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::balancer::Balancer;
use super::certificates::{self, Authority, Kind, kubeconfig};
use super::data::Data;
use super::etcd::{self, End, Etcd, Gateway};
use super::kubelet::Kubelet;
use super::listener::{Listener, serve_component_health};
use super::membership::Member;
use super::options::Options;
use super::program::{API_PORT, Program, program};
use super::proxy::Api;
use super::remote::ANSWER;
use super::static_pods::Service;
use super::supervisor::Supervisor;
use super::token::{Token, bootstrap_key};
use super::{
    K3sError, Node, agent, api_server, containers, flags, internal, io, log, nodes, rotation,
};

const LOCAL: &str = "127.0.0.1:6443";

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The processes that are parts of k3s.
#[derive(Default)]
struct Parts {
    etcd: Option<Etcd>,
    api: Option<Child>,
}

/// Serves until it is told to stop, which is a failure too.
pub(super) async fn run(
    options: &Options,
    node: Node,
    token: &str,
    stop: &CancellationToken,
) -> Result<(), K3sError> {
    let (mut parts, service) = (Parts::default(), Service::new(stop)?);
    let ended = tokio::select! {
        ended = serve(options, node, token, &service, &mut parts) => ended,
        () = stop.cancelled() => Err(K3sError::Stopped),
    };
    if let Some(mut api) = parts.api {
        // It may have ended already.
        let _ = api.kill().await;
    }
    if let Some(etcd) = parts.etcd {
        etcd.stop().await;
    }
    ended
}

async fn serve(
    options: &Options,
    node: Node,
    token: &str,
    service: &Service,
    parts: &mut Parts,
) -> Result<(), K3sError> {
    let (token, password) = Token::of_server(token)?;
    let data = Data::new();
    let start = data.prepare(options, &token, &password).await?;
    let clients = Authority::keep(&data.tls, Kind::Clients).map_err(internal)?;
    let servers = Authority::keep(&data.tls, Kind::Servers).map_err(internal)?;
    etcd::write_certificates(&data.tls, &etcd::K3S, node.address).map_err(internal)?;
    let serving = servers.server(names(options, &node)).map_err(internal)?;
    // The real k3s exits on an unknown flag, which is easy to notice. This one fails as kubeadm does:
    // the port stays closed, while the unit, the etcd member and the Node all look healthy.
    let api_flags = flags::check_api_server(&options.kube_apiserver_arg);
    let client_ca = clients.certificate.clone();
    let bind = async |port| Listener::bind(port, &serving, &client_ca).await;
    let api_listener = match &api_flags {
        Ok(()) => Some(bind(API_PORT).await.map_err(internal)?),
        Err(_) => None,
    };
    serve_component_health(&serving, &clients.certificate)
        .await
        .map_err(internal)?;
    let supervisor = Arc::new(Supervisor {
        password: password.clone(),
        etcd: Gateway::local(&data.tls, &etcd::K3S).map_err(internal)?,
        data: data.clone(),
        api: OnceLock::new(),
        servers,
        clients,
    });
    let administrator = write_kubeconfig(&supervisor)?;

    let key = bootstrap_key(&password);
    let work = async {
        let started = containers::start(program().name(), node.address).await;
        started.map_err(K3sError::Containers)?;
        let member = data.member_name(&node.name)?;
        let etcd = data.start_etcd(&start, &supervisor.etcd, &member, &node);
        let etcd = parts.etcd.insert(etcd.await?);
        let components = async {
            let members = wait_for_vote(&supervisor.etcd).await;
            let others = other_servers(&members, &member);
            let controllers = match &api_flags {
                Ok(()) => {
                    let file = data.root.join("cred/api.kubeconfig");
                    let (api, kubeconfig) = api_server::start(&file, &data.tls, &etcd::K3S).await?;
                    parts.api = Some(api);
                    open_api(&supervisor, &kubeconfig, &node).await?;
                    Balancer::new(&kubeconfig, api_server::ADDRESS, &[]).await
                }
                Err(error) => {
                    log::error(format!("apiserver exited: {error}"));
                    Balancer::new(&administrator, LOCAL, &others).await
                }
            };
            let controllers = controllers.map_err(internal)?;
            super::check_kubelet_flags(options)?;
            supervisor.write_tokens(&password)?;
            // RKE2 waits for its API server's Pod, for longer than any test runs.
            if api_flags.is_ok() || program() == Program::K3s {
                log::info(format!("{} is up and running", program()));
                service.set_ready();
            }
            let kubelet =
                async || run_kubelet(&supervisor, node.clone(), member.clone(), &others).await;
            tokio::select! {
                ended = after_api(parts.api.as_mut()) => ended,
                ended = rotation::follow(&supervisor.etcd, &data.key, &key) => ended,
                ended = service.while_running(kubelet) => ended,
                () = nodes::manage(controllers, &supervisor.etcd) => Ok(()),
            }
        };
        tokio::select! {
            ended = after_etcd(etcd, &data, service) => ended,
            ended = components => ended,
        }
    };
    let api = async {
        match api_listener {
            Some(listener) => supervisor.clone().serve(listener, API_PORT).await,
            None => std::future::pending().await,
        }
    };
    let own = async || {
        let port = program().supervisor_port();
        let listener = bind(port).await.map_err(internal)?;
        supervisor
            .clone()
            .serve(listener, port)
            .await
            .map_err(io("serve"))
    };
    tokio::select! {
        ended = api => ended.map_err(io("serve")),
        ended = service.while_running(own), if program() == Program::Rke2 => ended,
        ended = work => ended,
    }
}

/// Writes the administrator's certificate and kubeconfig, long before the API is ready, and returns the
/// kubeconfig.
fn write_kubeconfig(supervisor: &Supervisor) -> Result<String, K3sError> {
    let client = supervisor.clients.client("system:admin", "system:masters");
    let client = client.map_err(internal)?;
    let tls = &supervisor.data.tls;
    certificates::write(&tls.join("client-admin.crt"), &client.certificate)?;
    certificates::write(&tls.join("client-admin.key"), &client.key)?;
    let url = format!("https://{LOCAL}");
    let text = kubeconfig(&url, &supervisor.servers.certificate, &client);
    let file = program().etc(&format!("{}.yaml", program()));
    certificates::write(&file, &text)?;
    Ok(text)
}

/// Waits until etcd exits. If the other members have removed this one, k3s keeps running without a
/// datastore, and leaves a tombstone for its next start.
async fn after_etcd(etcd: &mut Etcd, data: &Data, service: &Service) -> Result<(), K3sError> {
    match etcd.ended().await.map_err(io("wait for etcd"))? {
        End::Removed => {
            data.write_tombstone()?;
            log::info(
                "This node has been removed from the cluster - please restart k3s to rejoin the cluster",
            );
            service.stopped().await;
            Err(K3sError::Stopped)
        }
        End::Other(status) => Err(K3sError::Ended {
            part: "etcd",
            how: status.to_string(),
        }),
    }
}

/// Waits until the API server exits, if one was started.
pub(crate) async fn after_api(api: Option<&mut Child>) -> Result<(), K3sError> {
    let Some(api) = api else {
        return std::future::pending().await;
    };
    let status = api.wait().await.map_err(io("wait for the API server"))?;
    Err(K3sError::Ended {
        part: "apiserver",
        how: status.to_string(),
    })
}

/// Waits until the local member votes and knows a leader, and returns all members.
pub(crate) async fn wait_for_vote(etcd: &Gateway) -> Vec<Member> {
    let mut logged = String::new();
    loop {
        let reason = match etcd.status().await {
            Ok(status) if status.is_learner => {
                "this server has not yet been promoted from learner to voting member".to_owned()
            }
            Ok(status) if status.has_leader() => match etcd.members().await {
                Ok(members) => {
                    log::info("etcd data store connection OK");
                    return members;
                }
                Err(error) => error.to_string(),
            },
            Ok(_) => "etcdserver: no leader".to_owned(),
            Err(error) => error.to_string(),
        };
        if reason != logged {
            log::info(format!("Failed to test data store connection: {reason}"));
            logged = reason;
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// The addresses, as `host:port`, of the servers whose member is not `own`.
fn other_servers(members: &[Member], own: &str) -> Vec<String> {
    let others = members.iter().filter(|member| member.name != own);
    let peers = others.flat_map(|member| &member.peer_urls);
    peers
        .filter_map(|url| url.strip_prefix("https://")?.parse::<SocketAddr>().ok())
        .map(|peer| SocketAddr::new(peer.ip(), API_PORT).to_string())
        .collect()
}

/// Lets the supervisor pass requests on to the API server, and stores the password of this node.
async fn open_api(supervisor: &Supervisor, kubeconfig: &str, node: &Node) -> Result<(), K3sError> {
    let api = Api::new(kubeconfig).await;
    let api = api.map_err(|error| K3sError::Internal(error.to_string()))?;
    let api = supervisor.api.get_or_init(|| api);
    log::info("Kube API server is now running");
    // A server has checked its password itself, so a mismatch is only logged
    // (`verifyLocalPassword` in `pkg/nodepassword/validate.go`).
    let password = agent::node_password()?;
    let stored = nodes::ensure_password(&api.administrator, &node.name, &password);
    let error = match timeout(ANSWER, stored).await {
        Ok(Ok(())) => return Ok(()),
        Ok(Err(error)) => error.to_string(),
        Err(error) => error.to_string(),
    };
    log::warn(format!(
        "Deferred node password secret validation failed: {error}"
    ));
    Ok(())
}

/// Runs the kubelet of a server. It uses the local API server, and the `others` when that one fails.
async fn run_kubelet(
    supervisor: &Supervisor,
    node: Node,
    member: String,
    others: &[String],
) -> Result<(), K3sError> {
    let user = format!("system:node:{}", node.name);
    let client = supervisor.clients.client(&user, "system:nodes");
    let client = client.map_err(internal)?;
    let url = format!("https://{LOCAL}");
    let kubeconfig = kubeconfig(&url, &supervisor.servers.certificate, &client);
    certificates::write(&program().data(agent::KUBECONFIG), &kubeconfig)?;
    let servers = Balancer::new(&kubeconfig, LOCAL, others).await;
    let kubelet = Kubelet {
        registration: nodes::registration(&node, Some(member)),
        name: node.name,
        address: node.address,
        version: node.version,
    };
    kubelet.run(servers.map_err(internal)?, async |_| {}).await;
    Ok(())
}

/// What the certificate of a server is good for.
fn names(options: &Options, node: &Node) -> Vec<String> {
    let usual = [
        "kubernetes",
        "kubernetes.default",
        "kubernetes.default.svc",
        "kubernetes.default.svc.cluster.local",
        "localhost",
        "10.43.0.1",
        "127.0.0.1",
    ];
    let mut names: Vec<String> = usual.map(str::to_owned).to_vec();
    names.push(node.name.clone());
    names.push(IpAddr::to_string(&node.address));
    names.extend(options.tls_san.iter().cloned());
    names.sort_unstable();
    names.dedup();
    names
}
