//! The servers of a cluster as an agent knows them: it asks one, and another when that does not answer.
//!
//! After `pkg/agent/loadbalancer` of k3s-io/k3s, which keeps them in the same file.

use std::path::PathBuf;

use kube::config::{KubeConfigOptions, Kubeconfig, KubeconfigError};
use kube::{Client, Config};
use serde::{Deserialize, Serialize};

use super::remote::{ANSWER, Remote};
use super::{certificates, program};

fn path() -> PathBuf {
    program().data(&format!("agent/etc/{}-agent-load-balancer.json", program()))
}

/// The servers, the one that is asked first.
pub(crate) struct Balancer {
    config: Config,
    client: Client,
    addresses: Vec<String>,
}

/// How an agent discovers servers.
pub(crate) struct Discovery<'a> {
    /// The value of `--server`.
    pub(crate) server: &'a str,
    /// The password of the cluster.
    pub(crate) password: &'a str,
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
pub(crate) enum BalancerError {
    #[error(transparent)]
    Kubeconfig(#[from] KubeconfigError),
    #[error(transparent)]
    Client(#[from] kube::Error),
}

/// The addresses that an agent knew before its start. It drops them for good when `--server` has changed
/// (`updateConfig` in `config.go`).
pub(crate) fn remembered(server: &str) -> Vec<String> {
    let text = std::fs::read_to_string(path()).unwrap_or_default();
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
    if let Err(error) = certificates::write(&path(), &text) {
        super::log::warn(error);
    }
}

impl Balancer {
    /// Starts with the server at `address`, which is `host:port` and is named in the kubeconfig.
    pub(crate) async fn new(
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
    pub(crate) fn client(&self) -> &Client {
        &self.client
    }

    /// Asks another server from now on, if there is one.
    pub(crate) fn next(&mut self) {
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
    pub(crate) async fn refresh(&mut self, discovery: &Discovery<'_>) {
        let supervisor = program().supervisor_beside(&self.addresses[0]);
        let remote = Remote::known_as(&supervisor, "node", discovery.password);
        let Ok(answer) = remote.get(&program().endpoint("apiservers"), &[]).await else {
            return;
        };
        self.replace(serde_json::from_str(&answer).unwrap_or_default());
        remember(discovery.server, &self.addresses);
    }

    /// Takes other servers, and keeps the one that is asked now.
    pub(crate) fn replace(&mut self, mut addresses: Vec<String>) {
        let asked = &self.addresses[0];
        addresses.retain(|address| address != asked);
        addresses.insert(0, asked.clone());
        self.addresses = addresses;
    }
}
