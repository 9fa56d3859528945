//! Probes the API server of each control plane, independently of what NICO reports about it.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use http::Request;
use kube::{Client, Config};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::host::Host;

const INTERVAL: Duration = Duration::from_millis(500);
const TIMEOUT: Duration = Duration::from_secs(5);

/// Asks one API server for `/readyz`, without verifying its certificate.
struct ReadinessProbe(Client);

impl ReadinessProbe {
    /// `identity` names the files of a client certificate and its key; without it the probe is anonymous.
    fn new(server: SocketAddr, identity: Option<[String; 2]>) -> io::Result<Self> {
        let url = format!("https://{server}").parse();
        let mut config = Config::new(url.map_err(io::Error::other)?);
        config.accept_invalid_certs = true;
        // Otherwise each client loads the certificate authorities of the machine.
        config.root_cert = Some(Vec::new());
        config.default_retry = false;
        if let Some([certificate, key]) = identity {
            config.auth_info.client_certificate = Some(certificate);
            config.auth_info.client_key = Some(key);
        }
        Client::try_from(config).map(Self).map_err(io::Error::other)
    }

    async fn is_ready(&self) -> bool {
        let request = Request::get("/readyz").body(Vec::new());
        let response = self.0.request_text(request.expect("the path is valid"));
        matches!(timeout(TIMEOUT, response).await, Ok(Ok(_)))
    }
}

/// The results of the probes of one API server.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Probes {
    pub(super) passed: usize,
    pub(super) failed: usize,
    pub(super) is_ready: bool,
}

/// The administrator's certificate and key, on a host with k3s, which rejects anonymous requests.
fn k3s_identity(host: &Host) -> Option<[String; 2]> {
    let tls = host.disk().join("var/lib/rancher/k3s/server/tls");
    let file = |extension| format!("{}/client-admin.{extension}", tls.display());
    tls.exists().then(|| ["crt", "key"].map(file))
}

/// Probes `/readyz` until it is dropped.
pub(super) struct Availability {
    results: watch::Sender<BTreeMap<String, Probes>>,
    _tasks: JoinSet<()>,
}

impl Availability {
    pub(super) fn start(control_planes: &[&Host]) -> io::Result<Self> {
        let results = watch::Sender::new(BTreeMap::<String, Probes>::new());
        let mut tasks = JoinSet::new();
        for host in control_planes {
            let probe = ReadinessProbe::new((host.address(), 6443).into(), k3s_identity(host))?;
            let (name, results) = (host.name().to_owned(), results.clone());
            tasks.spawn(async move {
                loop {
                    let is_ready = probe.is_ready().await;
                    results.send_modify(|results| {
                        let probes = results.entry(name.clone()).or_default();
                        probes.is_ready = is_ready;
                        probes.passed += usize::from(is_ready);
                        probes.failed += usize::from(!is_ready);
                    });
                    tokio::time::sleep(INTERVAL).await;
                }
            });
        }
        Ok(Self {
            results,
            _tasks: tasks,
        })
    }

    /// The results so far by host, updated with each probe.
    pub(super) fn subscribe(&self) -> watch::Receiver<BTreeMap<String, Probes>> {
        self.results.subscribe()
    }

    /// The result of the last probe, by host.
    pub(super) fn readiness(&self) -> BTreeMap<String, bool> {
        let results = self.results.borrow();
        let last = results.iter().map(|(host, it)| (host.clone(), it.is_ready));
        last.collect()
    }
}
