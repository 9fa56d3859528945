//! The servers of a cluster as an agent knows them: it asks one, and another when that does not answer.
//!
//! After `pkg/agent/loadbalancer` of k3s-io/k3s, which keeps them in the same file.

use std::path::Path;

use kube::config::{KubeConfigOptions, Kubeconfig, KubeconfigError};
use kube::{Client, Config};
use serde::{Deserialize, Serialize};

use super::certificates;
use super::remote::{ANSWER, Remote};

const FILE: &str = "/var/lib/rancher/k3s/agent/etc/k3s-agent-load-balancer.json";

/// The servers, the one that is asked first.
pub(super) struct Balancer {
    config: Config,
    client: Client,
    addresses: Vec<String>,
}

/// How an agent discovers servers.
pub(super) struct Discovery<'a> {
    /// The value of `--server`.
    pub(super) server: &'a str,
    /// The password of the cluster.
    pub(super) password: &'a str,
}

#[derive(Deserialize, Serialize)]
struct File {
    #[serde(rename = "ServerURL")]
    server: String,
    #[serde(rename = "ServerAddresses")]
    addresses: Vec<String>,
}

/// Why the servers cannot be used.
#[derive(Debug, thiserror::Error)]
pub(super) enum BalancerError {
    #[error(transparent)]
    Kubeconfig(#[from] KubeconfigError),
    #[error(transparent)]
    Client(#[from] kube::Error),
}

/// The addresses that an agent knew before its start. It drops them for good when `--server` has changed
/// (`updateConfig` in `config.go`).
pub(super) fn remembered(server: &str) -> Vec<String> {
    let text = std::fs::read_to_string(FILE).unwrap_or_default();
    match serde_json::from_str::<File>(&text) {
        Ok(file) if file.server == server => file.addresses,
        _ => {
            remember(server, &[]);
            Vec::new()
        }
    }
}

fn remember(server: &str, addresses: &[String]) {
    let file = File {
        server: server.to_owned(),
        addresses: addresses.to_vec(),
    };
    let text = serde_json::to_string(&file).unwrap_or_default();
    if let Err(error) = certificates::write(Path::new(FILE), &text) {
        super::log::warn(error);
    }
}

impl Balancer {
    /// Starts with the server at `address`, which is `host:port` and is named in the kubeconfig.
    pub(super) async fn new(
        kubeconfig: &str,
        address: &str,
        others: &[String],
    ) -> Result<Self, BalancerError> {
        let mut addresses = vec![address.to_owned()];
        addresses.extend(others.iter().filter(|other| *other != address).cloned());
        let kubeconfig = Kubeconfig::from_yaml(kubeconfig)?;
        let options = KubeConfigOptions::default();
        let mut config = Config::from_custom_kubeconfig(kubeconfig, &options).await?;
        config.default_retry = false;
        config.connect_timeout = Some(ANSWER);
        config.read_timeout = Some(ANSWER);
        config.reset_reader_on_write = true;
        Ok(Self {
            client: Client::try_from(config.clone())?,
            config,
            addresses,
        })
    }

    /// A client for the server that is asked now.
    pub(super) fn client(&self) -> &Client {
        &self.client
    }

    /// Asks another server from now on, if there is one.
    pub(super) fn next(&mut self) {
        self.addresses.rotate_left(1);
        let url = format!("https://{}", self.addresses[0]).parse();
        let made = url.ok().and_then(|url| {
            self.config.cluster_url = url;
            Client::try_from(self.config.clone()).ok()
        });
        if let Some(client) = made {
            self.client = client;
        }
    }

    /// Learns which servers there are now.
    pub(super) async fn refresh(&mut self, discovery: &Discovery<'_>) {
        let asked = &self.addresses[0];
        let remote = Remote::known_as(&format!("https://{asked}"), "node", discovery.password);
        let Ok(answer) = remote.get("/v1-k3s/apiservers", &[]).await else {
            return;
        };
        let mut addresses: Vec<String> = serde_json::from_str(&answer).unwrap_or_default();
        addresses.retain(|address| address != asked);
        addresses.insert(0, asked.clone());
        remember(discovery.server, &addresses);
        self.addresses = addresses;
    }
}
