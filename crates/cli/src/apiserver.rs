//! `nico apiserver`: the embedded Kubernetes API server as a process.

use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use clap::{Args, ValueEnum};
use nico_apiserver::Authorization;
use nico_apiserver_storage::{Durable, Etcd, EtcdOptions, Storage};
use nico_files::write_private;
use nico_runtime::shutdown::{self, SecondSignal};
use nico_runtime::telemetry;

use crate::duration::duration;
use crate::faults;

#[derive(Args)]
pub(crate) struct Arguments {
    /// Address and port to listen on. Use port 0 to pick a free port.
    #[arg(long, value_name = "ADDR:PORT", default_value = "127.0.0.1:6443")]
    listen: SocketAddr,
    /// Write the admin kubeconfig to this file, atomically, once the server is ready.
    #[arg(long, value_name = "FILE")]
    kubeconfig_out: Option<PathBuf>,
    /// Authorization mode. `AlwaysAllow` gives every authenticated user full access; `RBAC` enforces roles and
    /// their bindings.
    #[arg(long, value_enum, value_name = "MODE", default_value_t = Mode::AlwaysAllow)]
    authorization_mode: Mode,
    /// File with static bearer tokens, one user per line: token,user,uid,"group1,group2".
    #[arg(long, value_name = "FILE")]
    token_auth_file: Option<PathBuf>,
    /// PEM file with the P-256 private key that signs ServiceAccount tokens. All servers of a cluster need the same
    /// key. By default, a key is generated at startup.
    #[arg(long, value_name = "FILE")]
    service_account_signing_key_file: Option<PathBuf>,
    /// Append an audit log to this file: one JSON line per request, with the user, the request, the authorization
    /// decision and the rule behind it.
    #[arg(long, value_name = "FILE")]
    audit_log_path: Option<PathBuf>,
    /// File with an admin bearer token, which is accepted in addition to the admin certificate.
    #[arg(long, value_name = "FILE")]
    token_file: Option<PathBuf>,
    /// Additional host name or IP address for the serving certificate. Can be repeated.
    #[arg(long, value_name = "NAME")]
    advertise_name: Vec<String>,
    /// YAML or JSON file with fault injection rules: error responses, latency, dropped connections, stale reads and
    /// broken watches. It is read at startup and on SIGHUP.
    #[arg(long, value_name = "FILE")]
    faults: Option<PathBuf>,
    /// How long to keep an Event after its last update.
    #[arg(long, value_name = "TIME", default_value = "1h", value_parser = duration)]
    event_ttl: Duration,
    /// How long a Node with a Lease can miss heartbeats before it is marked Unknown.
    #[arg(long, value_name = "TIME", default_value = "50s", value_parser = duration)]
    node_monitor_grace_period: Duration,
    /// Simulate a scheduler and kubelets: workloads create Pods, and Pods on Ready Nodes run and terminate.
    #[arg(long)]
    simulate_workloads: bool,
    /// Directory in which to persist objects and certificates. It is created if it does not exist.
    #[arg(long, value_name = "DIR", conflicts_with = "etcd")]
    data: Option<PathBuf>,
    /// Store objects in the etcd cluster with these endpoints. Can be repeated.
    #[arg(long, value_name = "URL", value_delimiter = ',')]
    etcd: Vec<String>,
    /// Prefix for all keys in etcd.
    #[arg(
        long,
        value_name = "PREFIX",
        default_value = "/nico/registry",
        requires = "etcd"
    )]
    etcd_prefix: String,
    /// File with the CA certificates for HTTPS connections to etcd.
    #[arg(long, value_name = "FILE", requires = "etcd")]
    etcd_cacert: Option<PathBuf>,
    /// File with the client certificate for etcd.
    #[arg(long, value_name = "FILE", requires = "etcd_key")]
    etcd_cert: Option<PathBuf>,
    /// File with the private key for --etcd-cert.
    #[arg(long, value_name = "FILE", requires = "etcd_cert")]
    etcd_key: Option<PathBuf>,
    /// Directory in which to persist certificates, shared by all servers that use the same etcd. Defaults to
    /// `certificates` in the data directory, if there is one.
    #[arg(long, value_name = "DIR")]
    cert_dir: Option<PathBuf>,
}

/// The names that kube-apiserver has for them.
#[derive(Clone, Copy, ValueEnum)]
enum Mode {
    #[value(name = "AlwaysAllow")]
    AlwaysAllow,
    #[value(name = "RBAC")]
    Rbac,
}

impl From<Mode> for Authorization {
    fn from(mode: Mode) -> Self {
        match mode {
            Mode::AlwaysAllow => Self::AlwaysAllow,
            Mode::Rbac => Self::Rbac,
        }
    }
}

pub(crate) fn run(arguments: Arguments) -> anyhow::Result<()> {
    telemetry::start(telemetry::LogFormat::Text, "info")?;
    tokio::runtime::Runtime::new()?.block_on(serve(arguments))
}

#[expect(clippy::print_stdout, reason = "the answer of a command-line program")]
async fn serve(arguments: Arguments) -> anyhow::Result<()> {
    let stop = shutdown::on_signal(SecondSignal::EndsAtOnce)?;
    let mut builder = nico_apiserver::Server::builder()
        .listen(arguments.listen)
        .event_ttl(arguments.event_ttl)
        .node_monitor_grace_period(arguments.node_monitor_grace_period)
        .simulate_workloads(arguments.simulate_workloads)
        .authorization(arguments.authorization_mode.into());
    if let Some(file) = &arguments.token_auth_file {
        let tokens = fs::read_to_string(file)
            .with_context(|| format!("cannot read the token file {}", file.display()))?;
        builder = builder
            .user_tokens(&tokens)
            .with_context(|| format!("cannot use the token file {}", file.display()))?;
    }
    if let Some(file) = &arguments.service_account_signing_key_file {
        let key = fs::read_to_string(file)
            .with_context(|| format!("cannot read the signing key {}", file.display()))?;
        builder = builder.service_account_key(key);
    }
    if let Some(file) = &arguments.audit_log_path {
        builder = builder.audit_log(file);
    }
    if let Some(file) = &arguments.token_file {
        let token = fs::read_to_string(file)
            .with_context(|| format!("cannot read the token file {}", file.display()))?;
        builder = builder.token(token.trim());
    }
    for name in &arguments.advertise_name {
        builder = builder.advertise_name(name);
    }
    if let Some(storage) = storage(&arguments).await? {
        builder = builder.storage(storage);
    }
    let beside_data = arguments
        .data
        .as_ref()
        .map(|data| data.join("certificates"));
    if let Some(directory) = arguments.cert_dir.as_ref().or(beside_data.as_ref()) {
        builder = builder.certificates(directory);
    }
    if let Some(file) = arguments.faults {
        builder = builder.faults(faults::follow(file)?);
    }
    let server = builder
        .start()
        .await
        .context("cannot start the API server")?;
    if let Some(file) = &arguments.kubeconfig_out {
        write_private(file, server.kubeconfig().as_bytes())
            .with_context(|| format!("cannot write the kubeconfig {}", file.display()))?;
    }
    tracing::info!(
        "this API server is for development and tests; use `nico server` for real clusters"
    );
    println!(
        "serving a Kubernetes API for development and tests on {}",
        server.url()
    );
    stop.cancelled().await;
    server.shutdown().await;
    Ok(())
}

/// Where the objects are kept; none for memory.
async fn storage(arguments: &Arguments) -> anyhow::Result<Option<Arc<dyn Storage>>> {
    if let Some(directory) = &arguments.data {
        let durable = Durable::open(directory).context("cannot use the --data directory")?;
        return Ok(Some(Arc::new(durable)));
    }
    if arguments.etcd.is_empty() {
        return Ok(None);
    }
    let read = |option: &str, file: &Option<PathBuf>| {
        let read = |file: &PathBuf| {
            fs::read_to_string(file)
                .with_context(|| format!("cannot read the {option} file {}", file.display()))
        };
        file.as_ref().map(read).transpose()
    };
    let certificate = read("--etcd-cert", &arguments.etcd_cert)?;
    let key = read("--etcd-key", &arguments.etcd_key)?;
    let options = EtcdOptions {
        endpoints: arguments.etcd.clone(),
        prefix: arguments.etcd_prefix.clone(),
        authority: read("--etcd-cacert", &arguments.etcd_cacert)?,
        identity: certificate.zip(key),
    };
    let etcd = Etcd::connect(options)
        .await
        .context("cannot use the --etcd endpoints")?;
    Ok(Some(Arc::new(etcd)))
}
