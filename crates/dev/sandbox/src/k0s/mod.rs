//! A simulated k0s, made of the etcd, the API server and the kubelet of the [simulated k3s](mod@crate::k3s).
//!
//! Each module names the source in k0sproject/k0s that it follows. It runs no Pods, has no other
//! storage than etcd, and gives up a join after seconds, where k0s retries for minutes.
//!
//! - [`controller`], [`worker`]: the two long-running commands
//! - [`options`], [`config`], [`token`]: flags, `k0s.yaml` and join tokens, pure
//! - [`join`]: both ends of the join API at port 9443, and of a kubelet's bootstrap
//! - [`members`]: the `EtcdMember` objects; [`restore`]: `k0s restore`
//! - [`status`]: the files by which other commands find a running k0s

mod config;
mod controller;
mod join;
mod members;
mod options;
mod profile;
mod restore;
mod status;
mod token;
mod worker;

use std::io::{self, Write};
use std::path::Path;

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::Secret;
use kube::api::{Api, PostParams};
use nico_runtime::shutdown::{self, SecondSignal};

use crate::k3s::{K3sError, internal, io, log};
use crate::{command, stack};
use options::{Command, NodeOptions};
use status::Status;
use token::{JoinToken, Role};

const PKI: &str = "/var/lib/k0s/pki";
const ADMIN_KUBECONFIG: &str = "/var/lib/k0s/pki/admin.conf";

/// Why k0s exited, in its own words.
#[derive(Debug, thiserror::Error)]
pub enum K0sError {
    /// The command line.
    #[error("{0}")]
    Usage(String),
    /// `k0s.yaml`.
    #[error("invalid node config: {0}")]
    Config(String),
    /// A controller was refused.
    #[error("failed to join controller: {0}")]
    Join(String),
    /// A worker was refused.
    #[error("failed to bootstrap kubelet client configuration: {0}")]
    Bootstrap(String),
    /// The command needs a k0s that has started.
    #[error("failed to get k0s status: {0}")]
    NotRunning(io::Error),
    /// The command needs k0s to be stopped.
    #[error("another k0s process is still running")]
    StillRunning,
    /// Only a controller creates tokens.
    #[error(
        "failed to read cluster CA from \"{PKI}/ca.crt\": {0}; check if the control plane is initialized on this node"
    )]
    NoAuthority(io::Error),
    /// A component or a file.
    #[error(transparent)]
    Component(#[from] K3sError),
}

/// Runs `k0s` with these arguments. `release` is the version that it reports, such as `1.34.3+k0s.0`.
///
/// # Errors
/// Whatever ends it other than SIGTERM. The error has been printed.
pub async fn k0s(release: &str, arguments: &[String]) -> Result<(), K0sError> {
    let result = run(release, arguments).await;
    result.inspect_err(|error| log::line(&format!("Error: {error}")))
}

async fn run(release: &str, arguments: &[String]) -> Result<(), K0sError> {
    match Command::parse(arguments).map_err(K0sError::Usage)? {
        Command::Run(role, options) => run_node(release, role, &options).await,
        Command::CreateToken { role, expiry } => print(&create_token(role, expiry).await?),
        Command::Status => print(&format!("Role: {}", Status::ask()?.role.name())),
        Command::Reset => {
            let _lock = status::lock()?;
            command::run("sh", &["-c", include_str!("reset.sh")]).map_err(internal)?;
            Ok(())
        }
        Command::Restore(archive) => restore::run(&archive),
        Command::Version => print(&format!("v{release}")),
    }
}

async fn run_node(release: &str, role: Role, options: &NodeOptions) -> Result<(), K0sError> {
    let stop = shutdown::on_signal(SecondSignal::EndsAtOnce).map_err(io("listen for signals"))?;
    let _lock = status::lock()?;
    match role {
        Role::Controller => controller::run(release, options, &stop).await,
        Role::Worker => tokio::select! {
            ended = worker::run(release, options) => ended,
            () = stop.cancelled() => Ok(()),
        },
    }
}

/// After `cmd/token/create.go`.
async fn create_token(role: Role, expiry: SignedDuration) -> Result<String, K0sError> {
    let status = Status::ask()?;
    let authority = std::fs::read_to_string(Path::new(PKI).join("ca.crt"));
    let authority = authority.map_err(K0sError::NoAuthority)?;
    let server = match role {
        Role::Controller => status.join_url,
        Role::Worker => status.api_url,
    };
    let token = JoinToken::generate(role, server, authority);
    let expires = expiry.is_positive().then(|| Timestamp::now() + expiry);
    let client = stack::client(Path::new(ADMIN_KUBECONFIG)).await;
    let secrets = Api::<Secret>::namespaced(client.map_err(internal)?, "kube-system");
    let (parameters, secret) = (PostParams::default(), token.secret(expires));
    let created = secrets.create(&parameters, &secret).await;
    created.map_err(internal)?;
    Ok(token.encode().map_err(io("encode the token"))?)
}

/// The version of the components, which lacks the number of the k0s release: `v1.34.3+k0s`.
fn kubernetes_version(release: &str) -> String {
    let (kubernetes, _) = release.split_once('+').unwrap_or((release, ""));
    format!("v{kubernetes}+k0s")
}

fn print(line: &str) -> Result<(), K0sError> {
    Ok(writeln!(io::stdout(), "{line}").map_err(io("write to standard output"))?)
}
