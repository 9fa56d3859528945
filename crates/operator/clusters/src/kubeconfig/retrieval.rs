//! Reads the kubeconfig from a control plane node and verifies that it works.

use std::sync::LazyLock;
use std::time::Duration;

use k8s_openapi::api::core::v1::Node;
use kube::api::ListParams;
use kube::{Api, Client};
use nico_api::Machine;
use nico_api::kubernetes_cluster::Endpoint;
use nico_api::names::MachineName;
use nico_api::reason::ClusterReason;
use nico_distribution::script;
use nico_runtime::category::{Categorized, Category};
use nico_runtime::kubeconfig::CheckedKubeconfig;

use super::certificate::{self, CertificateNameError};
use super::hosts::{HostError, Hosts, Script};
use super::{DocumentError, Found, Kubeconfig};

/// Timeout for connecting to the workload cluster's API server, and for each response.
const API_TIMEOUT: Duration = Duration::from_secs(5);

static FIND: LazyLock<String> = LazyLock::new(script::read_kubeconfig);

/// The error returned when no working kubeconfig can be retrieved from a machine.
#[derive(Debug, thiserror::Error)]
pub enum RetrievalError {
    /// The script could not be run on the machine.
    #[error("cannot read the kubeconfig from {machine}")]
    Host {
        /// The machine.
        machine: MachineName,
        /// The underlying error.
        source: HostError,
    },
    /// The machine has no kubeconfig.
    #[error("{machine} has no kubeconfig in any known location yet")]
    NotFound {
        /// The machine.
        machine: MachineName,
    },
    /// The kubeconfig that the flake names does not exist.
    #[error("{machine} has no kubeconfig at {path} yet, the path in its kubeconfig-path")]
    NotWritten {
        /// The machine.
        machine: MachineName,
        /// The path that the flake names.
        path: String,
    },
    /// The script failed.
    #[error(
        "cannot read the kubeconfig from {machine}: the script exited with code {status}: {stderr}"
    )]
    Failed {
        /// The machine.
        machine: MachineName,
        /// The script's exit code.
        status: u32,
        /// The script's standard error.
        stderr: String,
    },
    /// The kubeconfig is invalid.
    #[error("the kubeconfig at {path} on {machine} is invalid")]
    Invalid {
        /// The machine.
        machine: MachineName,
        /// Location of the kubeconfig on the machine.
        path: String,
        /// The underlying error.
        source: DocumentError,
    },
    /// The API server's certificate could not be verified.
    #[error("cannot verify the API server in the kubeconfig from {machine}")]
    Server {
        /// The machine.
        machine: MachineName,
        /// The underlying error.
        source: CertificateNameError,
    },
    /// A test request with the kubeconfig failed.
    #[error("a test request with the kubeconfig from {machine} failed")]
    NotProven {
        /// The machine.
        machine: MachineName,
        /// The underlying error.
        source: ConnectError,
    },
}

/// The error returned when a request with a kubeconfig fails.
#[derive(Debug, thiserror::Error)]
pub enum ConnectError {
    /// No client can be created from the kubeconfig.
    #[error("cannot create a client: {0}")]
    Client(String),
    /// The server rejected the request, or is unreachable.
    #[error(transparent)]
    Request(#[from] kube::Error),
    /// The server did not respond in time.
    #[error("no response within {} s", API_TIMEOUT.as_secs())]
    TimedOut,
}

impl RetrievalError {
    /// Returns the reason for the `KubeconfigAvailable` condition.
    pub fn reason(&self) -> ClusterReason {
        match self {
            Self::NotFound { .. } | Self::NotWritten { .. } | Self::Host { .. } => {
                ClusterReason::KubeconfigNotFound
            }
            Self::Failed { .. } | Self::Invalid { .. } => ClusterReason::KubeconfigInvalid,
            Self::Server { .. } | Self::NotProven { .. } => ClusterReason::KubeconfigNotProven,
        }
    }
}

impl Categorized for RetrievalError {
    fn category(&self) -> Category {
        match self {
            Self::Host { source, .. } => source.category(),
            Self::NotFound { .. } | Self::NotWritten { .. } => Category::Waiting,
            Self::Invalid { .. } => Category::InvalidInput,
            Self::Failed { .. } | Self::Server { .. } | Self::NotProven { .. } => {
                Category::Transient
            }
        }
    }
}

/// Retrieves the kubeconfig from the first of `machines` that has a working one. The server address is
/// rewritten so that the operator can reach it, and the kubeconfig is then verified with a request.
///
/// # Errors
/// Returns the error of the last machine, or `None` if `machines` is empty.
pub async fn retrieve(
    hosts: &dyn Hosts,
    cluster_name: &str,
    endpoint: Option<&Endpoint>,
    machines: &[(MachineName, &Machine)],
) -> Result<Kubeconfig, Option<RetrievalError>> {
    retrieve_best(hosts, cluster_name, endpoint, machines, &|_| true).await
}

/// Like [`retrieve`], but continues until a kubeconfig satisfies `best`. If none does, returns the
/// first one that works.
///
/// # Errors
/// See [`retrieve`].
pub(crate) async fn retrieve_best(
    hosts: &dyn Hosts,
    cluster_name: &str,
    endpoint: Option<&Endpoint>,
    machines: &[(MachineName, &Machine)],
    best: &(dyn Fn(&Kubeconfig) -> bool + Sync),
) -> Result<Kubeconfig, Option<RetrievalError>> {
    let mut first = None;
    let mut last_error = None;
    for (name, machine) in machines {
        match retrieve_from(hosts, cluster_name, endpoint, name, machine).await {
            Ok(kubeconfig) if best(&kubeconfig) => return Ok(kubeconfig),
            Ok(kubeconfig) => {
                first.get_or_insert(kubeconfig);
            }
            Err(error) => last_error = Some(error),
        }
    }
    first.ok_or(last_error)
}

async fn retrieve_from(
    hosts: &dyn Hosts,
    cluster_name: &str,
    endpoint: Option<&Endpoint>,
    name: &MachineName,
    machine: &Machine,
) -> Result<Kubeconfig, RetrievalError> {
    let found = find(hosts, name, machine).await?;
    let address = machine.address().unwrap_or(name.as_str());
    let (host, port) = found.reachable_at(endpoint, address);
    let server_name =
        certificate::server_name(found.certificate_authority(), &host, port, API_TIMEOUT)
            .await
            .map_err(|source| RetrievalError::Server {
                machine: name.clone(),
                source,
            })?;
    let kubeconfig = found.rewrite(cluster_name, &(host, port), server_name);
    verify(&kubeconfig)
        .await
        .map_err(|source| RetrievalError::NotProven {
            machine: name.clone(),
            source,
        })?;
    Ok(kubeconfig)
}

async fn find(
    hosts: &dyn Hosts,
    name: &MachineName,
    machine: &Machine,
) -> Result<Found, RetrievalError> {
    let output =
        hosts
            .run(machine, Script(&FIND))
            .await
            .map_err(|source| RetrievalError::Host {
                machine: name.clone(),
                source,
            })?;
    let text = String::from_utf8_lossy(&output.stdout);
    let (path, document) = text.split_once('\n').unwrap_or((&text, ""));
    match output.status {
        0 => {}
        script::NO_KUBECONFIG if path.starts_with('/') => {
            return Err(RetrievalError::NotWritten {
                machine: name.clone(),
                path: path.to_owned(),
            });
        }
        script::NO_KUBECONFIG => {
            return Err(RetrievalError::NotFound {
                machine: name.clone(),
            });
        }
        status => {
            return Err(RetrievalError::Failed {
                machine: name.clone(),
                status,
                stderr: String::from_utf8_lossy(&output.stderr).trim().to_owned(),
            });
        }
    }
    Found::parse(document, name).map_err(|source| RetrievalError::Invalid {
        machine: name.clone(),
        path: path.to_owned(),
        source,
    })
}

/// Creates a client from a kubeconfig.
///
/// # Errors
/// Returns [`ConnectError::Client`] if the kubeconfig is invalid, or names a program or a file.
pub async fn connect(text: &str) -> Result<Client, ConnectError> {
    let unusable = |error: &dyn std::error::Error| ConnectError::Client(error.to_string());
    let checked = CheckedKubeconfig::parse(text).map_err(|error| unusable(&error))?;
    let mut config = checked.config().await.map_err(|error| unusable(&error))?;
    config.connect_timeout = Some(API_TIMEOUT);
    config.read_timeout = Some(API_TIMEOUT);
    config.default_retry = false;
    Client::try_from(config).map_err(|error| unusable(&error))
}

/// Verifies a kubeconfig with a request that requires authentication.
async fn verify(kubeconfig: &Kubeconfig) -> Result<(), ConnectError> {
    let client = connect(kubeconfig.text()).await?;
    let nodes: Api<Node> = Api::all(client);
    let request = ListParams::default().limit(1);
    tokio::time::timeout(API_TIMEOUT, nodes.list_metadata(&request))
        .await
        .map_err(|_| ConnectError::TimedOut)??;
    Ok(())
}
