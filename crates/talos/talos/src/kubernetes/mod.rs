//! The Kubernetes API of a Talos cluster. It is reached at the control planes themselves, since the
//! virtual IP moves whenever its holder reboots or restarts its API server.

pub(crate) mod lease;
pub(crate) mod manifests;
pub(crate) mod nodes;
pub mod preflight;

use std::collections::BTreeMap;
use std::time::Duration;

use kube::{Client, Config};
use nico_runtime::causes::chain;
use nico_runtime::kubeconfig::{CheckedKubeconfig, Refusal};
use nico_talos_config::{Configuration, Role};
use nico_talos_plan::Note;
use nico_talos_plan::cluster::NodeObject;
use zeroize::Zeroizing;

use crate::machine::Reading;

/// How long one API server may take for one look.
const TIMEOUT: Duration = Duration::from_secs(20);

/// Makes a client, with the program's own habits about proxies.
pub type Connect = fn(Config) -> Result<Client, String>;

/// The way to the API.
pub enum Access {
    /// A kubeconfig that somebody has named.
    Given(Client),
    /// The kubeconfig that Talos gives to an administrator, in memory.
    ThroughTalos(Connect),
    /// None, for this reason.
    Missing(String),
    /// None on purpose: Nodes count as Ready and empty, and notes last as long as the process.
    Skipped,
}

/// The API, with the server that answered last.
pub struct Kubernetes {
    access: Access,
    /// Talos' kubeconfig, once a control plane has given it.
    config: Option<Config>,
    /// Its URL, and a client for it.
    current: Option<(String, Client)>,
    /// The notes by Node: as last read, or for [`Access::Skipped`] the only copy.
    notes: BTreeMap<String, Note>,
}

/// A control plane that may serve the API.
pub(crate) struct ControlPlane {
    pub(crate) node_name: String,
    pub(crate) client: nico_talos_api::Client,
    pub(crate) port: u16,
}

impl ControlPlane {
    /// The node of a reading, if it is a control plane that is not going down.
    pub(crate) fn of(
        reading: &Reading,
        client: &nico_talos_api::Client,
        active: Option<&Configuration>,
    ) -> Option<Self> {
        (reading.host.role == Role::ControlPlane && !reading.host.is_going_down()).then(|| Self {
            node_name: reading.node_name.clone(),
            client: client.clone(),
            port: active.map_or(6443, Configuration::api_server_port),
        })
    }
}

impl Kubernetes {
    /// Nothing is asked yet.
    pub fn new(access: Access) -> Self {
        Self {
            access,
            config: None,
            current: None,
            notes: BTreeMap::new(),
        }
    }

    /// The server that answered last.
    pub fn client(&self) -> Option<&Client> {
        self.current.as_ref().map(|(_, client)| client)
    }

    /// Its URL, with a client.
    pub(crate) fn server(&self) -> Option<&(String, Client)> {
        self.current.as_ref()
    }

    /// The notes by Node, if there is no API for them on purpose.
    pub(crate) fn notes_in_memory(&mut self) -> Option<&mut BTreeMap<String, Note>> {
        matches!(self.access, Access::Skipped).then_some(&mut self.notes)
    }

    /// All Nodes, from the first server that answers.
    pub(crate) async fn read(
        &mut self,
        control_planes: &[ControlPlane],
        readings: &[&Reading],
    ) -> Result<Vec<NodeObject>, String> {
        let servers = match &self.access {
            Access::Skipped => return Ok(nodes::assumed(readings, &self.notes)),
            Access::Missing(reason) => return Err(reason.clone()),
            Access::Given(client) => Ok(vec![(String::new(), client.clone())]),
            &Access::ThroughTalos(connect) => self.servers(control_planes, connect).await,
        };
        self.current = None;
        let mut failure = None;
        for (url, client) in servers? {
            let reason = match tokio::time::timeout(TIMEOUT, nodes::read(&client, readings)).await {
                Ok(Ok(objects)) => {
                    let noted = objects
                        .iter()
                        .filter_map(|it| Some((it.name.clone(), it.note.clone()?)));
                    self.notes = noted.collect();
                    self.current = Some((url, client));
                    return Ok(objects);
                }
                Ok(Err(error)) => match chain(&error) {
                    // For a server that stops, rustls has a long text with a link to its manual.
                    text if text.contains("without sending TLS close_notify") => {
                        "the server closed the connection".to_owned()
                    }
                    text => text,
                },
                Err(_) => "the request timed out".to_owned(),
            };
            failure.get_or_insert(reason);
        }
        Err(failure.unwrap_or_default())
    }

    /// The control planes that are not about to reboot, those that are, and the cluster's endpoint.
    async fn servers(
        &mut self,
        control_planes: &[ControlPlane],
        connect: Connect,
    ) -> Result<Vec<(String, Client)>, String> {
        let config = match &self.config {
            Some(config) => config,
            None => {
                let text = kubeconfig(control_planes).await?;
                self.config.insert(config_of(&text).await?)
            }
        };
        let current = self.current.as_ref();
        let urls = control_planes.iter().map(|it| {
            let host = it.client.address().host();
            let host = if host.contains(':') {
                format!("[{host}]")
            } else {
                host
            };
            let url = format!("https://{host}:{}/", it.port);
            let is_current = current.is_some_and(|(current, _)| *current == url);
            (self.notes.contains_key(&it.node_name), !is_current, url)
        });
        let mut urls = Vec::from_iter(urls);
        urls.sort();
        let urls = urls.into_iter().map(|(.., url)| url);
        let server = |url: String| {
            if let Some(current) = current.filter(|(current, _)| *current == url) {
                return Ok(current.clone());
            }
            let mut config = config.clone();
            config.cluster_url = url.parse().map_err(|error| format!("{url}: {error}"))?;
            config.connect_timeout = Some(Duration::from_secs(5));
            // Another server is asked instead, and the whole look is repeated soon.
            config.default_retry = false;
            Ok((url, connect(config)?))
        };
        urls.chain([config.cluster_url.to_string()])
            .map(server)
            .collect()
    }
}

/// A new kubeconfig of an administrator, from the first control plane that gives one.
pub(crate) async fn kubeconfig(
    control_planes: &[ControlPlane],
) -> Result<Zeroizing<String>, String> {
    let mut failure = "no control plane node responds".to_owned();
    for control_plane in control_planes {
        match control_plane.client.kubeconfig().await {
            Ok(text) => {
                let checked = CheckedKubeconfig::parse(&text).map_err(unusable)?;
                return Ok(checked.text().into());
            }
            Err(error) => failure = error.to_string(),
        }
    }
    Err(failure)
}

async fn config_of(kubeconfig: &str) -> Result<Config, String> {
    let checked = CheckedKubeconfig::parse(kubeconfig).map_err(unusable)?;
    checked.config().await.map_err(unusable)
}

fn unusable(refusal: Refusal) -> String {
    format!("cannot use the kubeconfig from Talos: {refusal}")
}
