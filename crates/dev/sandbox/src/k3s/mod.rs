//! A stand-in for k3s that is as strict as the real one, with Debian's etcd and the embedded API server
//! inside.
//!
//! It refuses, forgets and leaves behind the same things as k3s: each module names the source that it
//! follows. It runs no Pods.
//!
//! It also simulates RKE2, whose differences are in [`program`](mod@program) and [`options`]. Its etcd and
//! API server outlive its service: see [`static_pods`].
//!
//! - [`server`], [`agent`]: the course of the two commands
//! - [`data`], [`etcd`], [`api_server`]: the parts of a server
//! - [`rotation`]: another token for a running cluster; [`reset`]: a lost quorum, and snapshots
//! - [`options`], [`flags`], [`token`], [`membership`]: the decisions, pure; [`address`]: where a node is found
//! - [`supervisor`], with [`listener`] and [`proxy`]: what a server serves at its ports
//! - [`nodes`]: what the leading server does with Nodes
//! - [`kubelet`], [`containers`]: a node as the cluster sees it, and as its host does

pub(crate) mod address;
mod agent;
pub(crate) mod api_server;
pub(crate) mod balancer;
pub(crate) mod certificates;
pub(crate) mod containers;
mod data;
pub(crate) mod etcd;
pub(crate) mod flags;
pub(crate) mod kubelet;
pub(crate) mod listener;
pub(crate) mod log;
pub(crate) mod membership;
mod nodes;
mod options;
mod program;
pub(crate) mod proxy;
pub(crate) mod remote;
mod reset;
mod rotation;
pub(crate) mod server;
mod static_pods;
mod supervisor;
mod token;

use std::io::{self, Write};
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use nico_runtime::shutdown::{self, SecondSignal};

use crate::state::StateError;
use address::AddressError;
use options::{Options, OptionsError, Role};
use program::{Program, program};
use token::TokenError;

/// The file with the certificates of the API server, below the folder of those of k3s.
pub(crate) const API_CERTIFICATES: &str = "api/certificates.pem";

/// Between two looks for the file with the token (`pkg/util/file.go`).
const TOKEN_PERIOD: Duration = Duration::from_secs(2);

/// Why k3s ended, in its own words.
#[derive(Debug, thiserror::Error)]
pub enum K3sError {
    /// The options.
    #[error(transparent)]
    Options(#[from] OptionsError),
    /// The token.
    #[error(transparent)]
    Token(#[from] TokenError),
    /// `--cluster-reset`.
    #[error(transparent)]
    Reset(#[from] reset::ResetError),
    /// How the token is changed.
    #[error("usage: {} token rotate [--token OLD --new-token NEW]", program())]
    Usage,
    /// There is no token.
    #[error("--token is required")]
    NoToken,
    /// Nothing says which cluster this is.
    #[error("--server is required")]
    NoServer,
    /// The stand-in has no other datastore than etcd.
    #[error("there is no data, and neither --cluster-init nor --server")]
    NoDatastore,
    /// The node has no address.
    #[error(transparent)]
    Address(#[from] AddressError),
    /// The server that is to be joined does not let this one in.
    #[error("starting kubernetes: preparing server: {0}")]
    Preparing(String),
    /// The etcd that is to be joined does not let this one in.
    #[error("etcd cluster join failed: {0}")]
    Join(String),
    /// The data are those of another cluster.
    #[error("bootstrap data already found and encrypted with different token")]
    OtherCluster,
    /// A file differs from its copy in the datastore and was written after it.
    #[error(
        "{} newer than datastore and could cause a cluster outage. Remove the file(s) from disk and restart to be recreated from datastore.",
        .0.display()
    )]
    NewerThanDatastore(PathBuf),
    /// The etcd member of this server was removed, and there is no server to join again.
    #[error(
        "tombstone file has been detected but --server is empty: backup and delete ${{datadir}}/server/db to create a new cluster, or set --server to rejoin the cluster"
    )]
    Tombstone,
    /// What lies on the host besides k3s cannot be made.
    #[error("failed to start containerd: {0}")]
    Containers(String),
    /// A part ended.
    #[error("{part} exited: {how}")]
    Ended {
        /// Which one.
        part: &'static str,
        /// What is known of it.
        how: String,
    },
    /// SIGTERM: a normal stop looks like a failure.
    #[error("leaderelection lost for {}", program())]
    Stopped,
    /// A file.
    #[error(transparent)]
    File(#[from] StateError),
    /// A process or a socket.
    #[error("cannot {what}: {source}")]
    Io {
        /// What was tried.
        what: &'static str,
        /// What the system said.
        source: io::Error,
    },
    /// Certificates, clients and the like.
    #[error("{0}")]
    Internal(String),
}

impl K3sError {
    /// The exit code of the process.
    pub fn code(&self) -> u8 {
        match self {
            // A panic in Go.
            Self::OtherCluster => 2,
            _ => 1,
        }
    }
}

/// Who this node is.
#[derive(Clone)]
struct Node {
    name: String,
    address: IpAddr,
    /// As the kubelet reports it, such as `v1.32.4+k3s1`.
    version: String,
}

/// Runs `k3s` with these arguments until SIGTERM; an agent then ends well. `release` is the version that
/// it says it has, such as `1.32.4+k3s1`.
///
/// # Errors
/// Whatever else ends it. It has been logged, and has an [exit code](K3sError::code).
pub async fn k3s(release: &str, arguments: &[String]) -> Result<(), K3sError> {
    let result = run(release, arguments).await;
    match &result {
        Ok(()) => {}
        Err(error @ K3sError::OtherCluster) => log::fatal(format!("panic: {error}")),
        Err(error) => log::fatal(error),
    }
    result
}

/// Like [`k3s`], for `rke2` with a version such as `1.32.4+rke2r1`. A process can run only one of the two.
///
/// # Errors
/// As for [`k3s`].
pub async fn rke2(release: &str, arguments: &[String]) -> Result<(), K3sError> {
    Program::Rke2.select();
    k3s(release, arguments).await
}

async fn run(release: &str, arguments: &[String]) -> Result<(), K3sError> {
    if let [command, rest @ ..] = arguments
        && command == "token"
    {
        return rotation::command(rest).await;
    }
    if arguments == ["--version"] {
        return writeln!(io::stdout(), "{} version v{release}", program()).map_err(io("print"));
    }
    let stop = shutdown::on_signal(SecondSignal::EndsAtOnce).map_err(io("listen for signals"))?;
    let configs = configuration_files();
    let options = Options::parse(program(), arguments, configs.iter().map(String::as_str))?;
    let data = data::Data::new();
    reset::check(
        &options,
        data.reset_flag().exists(),
        data.root.join("token").exists(),
    )?;
    log::info(format!("Starting {} v{release}", program()));
    let token = tokio::select! {
        token = read_token(&options) => token?,
        () = stop.cancelled() => return Err(K3sError::Stopped),
    };
    let addresses = address::parse(&options.node_ip)?;
    let node = Node {
        name: node_name(options.node_name.as_deref())?,
        // Of two families the first is the one that others use.
        address: match addresses.first() {
            Some(address) => *address,
            None => address::of_default_route()?,
        },
        version: format!("v{release}"),
    };
    match options.role {
        Role::Server if options.cluster_reset => tokio::select! {
            ended = reset::run(&options, &node, &token) => ended,
            () = stop.cancelled() => Err(K3sError::Stopped),
        },
        Role::Server if program() == Program::Rke2 && !static_pods::is_detached() => {
            let manifests = token::bootstrap_key(&format!("{release} {arguments:?} {token}"));
            tokio::select! {
                Err(error) = static_pods::serve(&manifests) => Err(error),
                () = stop.cancelled() => Err(K3sError::Stopped),
            }
        }
        Role::Server => server::run(&options, node, &token, &stop).await,
        Role::Agent => tokio::select! {
            ended = agent::run(&options, node, &token) => ended,
            () = stop.cancelled() => Ok(()),
        },
    }
}

/// The texts of `config.yaml` and of the files in `config.yaml.d`, in the order in which they apply.
fn configuration_files() -> Vec<String> {
    let entries = std::fs::read_dir(program().etc("config.yaml.d"))
        .into_iter()
        .flatten();
    let mut files = Vec::from_iter(entries.flatten().map(|it| it.path()));
    files.sort();
    files.insert(0, program().etc("config.yaml"));
    Vec::from_iter(
        files
            .iter()
            .filter_map(|it| std::fs::read_to_string(it).ok()),
    )
}

/// The token, for whose file k3s waits.
async fn read_token(options: &Options) -> Result<String, K3sError> {
    let Some(file) = &options.token_file else {
        return options.token.clone().ok_or(K3sError::NoToken);
    };
    loop {
        match std::fs::read_to_string(file) {
            Ok(token) => return Ok(token.trim().to_owned()),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                log::info(format!("Waiting for {} to be available", file.display()));
            }
            Err(source) => return Err(io("read the token")(source)),
        }
        tokio::time::sleep(TOKEN_PERIOD).await;
    }
}

/// The given name, else the host name as the kernel has it, in lower case.
pub(crate) fn node_name(given: Option<&str>) -> Result<String, K3sError> {
    let name = match given {
        Some(name) => name.to_owned(),
        None => std::fs::read_to_string(Path::new("/proc/sys/kernel/hostname"))
            .map_err(io("read the host name"))?,
    };
    Ok(name.trim().to_lowercase())
}

/// The kubelet reads its flags late: a server already votes in etcd by then, and has no Node yet.
fn check_kubelet_flags(options: &Options) -> Result<(), K3sError> {
    flags::check_kubelet(&options.kubelet_arg).map_err(|error| K3sError::Ended {
        part: "kubelet",
        how: format!("failed to parse kubelet flag: {error}"),
    })
}

pub(crate) fn internal(error: impl std::error::Error + 'static) -> K3sError {
    K3sError::Internal(nico_runtime::causes::chain(&error))
}

pub(crate) fn io(what: &'static str) -> impl FnOnce(io::Error) -> K3sError {
    move |source| K3sError::Io { what, source }
}
