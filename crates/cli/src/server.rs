//! `nico server`: API server, operator and web UI in one process.

pub(crate) mod backup;
mod flags;
mod kubeconfigs;
mod moving;
mod names;
mod recovery;
mod stick;
mod warnings;

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, ensure};
use clap::{Args, Subcommand};
use k8s_openapi::api::core::v1::Namespace;
use kube::api::{ListParams, Patch, PatchParams};
use kube::{Api, ResourceExt};
use nico_api::KubernetesCluster;
use nico_runtime::leader::{Fence, Timing};
use nico_runtime::namespaces::Namespaces;
use nico_runtime::shutdown::{self, SecondSignal};
use nico_server::login::Role;
use nico_server::{AgeKeys, DataDirectory, Options, Server, restore};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::connection::Connection;
use crate::operator::{self, Operator};
use crate::output::Screen;
use kubeconfigs::access;

/// Twice the number of connections that the API server accepts.
const OPEN_FILES: u64 = 8192;

/// The exit code of a server that has moved to another host. Its unit is not restarted then.
const MOVED: u8 = 4;

/// Run the NICO server: API server, operator and web UI.
///
/// All three run in one process and keep their state in a data directory, so you do not need a management
/// cluster. Exits with code 4 if the server of that directory has moved to another host.
#[derive(Args)]
#[command(args_conflicts_with_subcommands = true, args_override_self = true)]
#[group(skip)]
pub(crate) struct Arguments {
    // This field is first, because the others take their values away.
    #[command(flatten)]
    given: flags::Given,
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    data: Data,
    /// Address and port of the API server and the web UI. The address can be a host name, or empty for all.
    #[arg(long, value_name = "ADDR:PORT", default_value = "0.0.0.0:6443", value_parser = names::listen_address)]
    listen: SocketAddr,
    /// Host name or IP address that clients use to reach the server. Can be repeated; the first is used in the
    /// kubeconfig and in login links. Defaults to the IP address and host name of this host.
    #[arg(long, value_name = "NAME", value_parser = names::parse)]
    advertise_name: Vec<String>,
    /// PEM file with a certificate chain that browsers trust. It is read at startup.
    #[arg(long, value_name = "FILE", requires = "tls_key_file")]
    tls_cert_file: Option<PathBuf>,
    /// PEM file with the private key for --tls-cert-file.
    #[arg(long, value_name = "FILE", requires = "tls_cert_file")]
    tls_key_file: Option<PathBuf>,
    /// Do not print a login link at startup. Use this if the output goes to a log.
    #[arg(long)]
    no_login_link: bool,
    /// After each change, also store the server's own backup in the S3 bucket of this cluster, encrypted with the key of
    /// the cluster's etcd backups.
    #[arg(long, env = "NICO_BACKUP_TO", value_name = "[NAMESPACE/]CLUSTER")]
    backup_to: Option<String>,
    #[command(flatten)]
    recovery: recovery::Arguments,
    #[command(flatten, next_help_heading = "Operator options")]
    operator: operator::Arguments,
}

#[derive(Args)]
pub(crate) struct Data {
    /// Data directory. Defaults to /var/lib/nico/server for root and `~/.local/share/nico/server` for other users.
    #[arg(long, env = "NICO_DATA", value_name = "DIR")]
    data: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) keys: Keys,
}

#[derive(Args)]
pub(crate) struct Keys {
    /// File with an age key that encrypts the data directory and the backups. Can be repeated to change the key: the
    /// first key encrypts, and all of them decrypt.
    #[arg(long, env = "NICO_AGE_KEY_FILE", value_name = "FILE")]
    age_key_file: Vec<PathBuf>,
}

#[derive(Subcommand)]
enum Command {
    /// Print a login link for the web UI.
    ///
    /// The link can be used once and expires after 15 minutes.
    Login {
        /// Grant read-only access, without access to kubeconfigs.
        #[arg(long)]
        view: bool,
        #[command(flatten)]
        connection: Connection,
    },
    /// Revoke all web UI sessions and login links.
    Logout(Connection),
    /// Create, list and revoke kubeconfigs for the server.
    #[command(subcommand)]
    Kubeconfig(kubeconfigs::Command),
    Backup(backup::BackupArguments),
    Restore(backup::RestoreArguments),
    Move(moving::Arguments),
    /// Resume the operator after a restore from a backup, or cancel an interrupted move.
    Resume(Connection),
    Stick(stick::Arguments),
}

impl Data {
    pub(crate) fn open(&self) -> anyhow::Result<DataDirectory> {
        self.keys.open(&self.path())
    }

    fn path(&self) -> PathBuf {
        self.data.clone().unwrap_or_else(default_directory)
    }
}

impl Keys {
    pub(crate) fn read(&self) -> anyhow::Result<AgeKeys> {
        Ok(AgeKeys::read(&self.age_key_file)?)
    }

    /// Opens a data directory with these keys.
    pub(crate) fn open(&self, path: &Path) -> anyhow::Result<DataDirectory> {
        let keys = self.read()?;
        let directory = DataDirectory::open(path)?.with_keys(keys);
        for file in &self.age_key_file {
            ensure!(
                !file
                    .canonicalize()
                    .is_ok_and(|file| file.starts_with(directory.path())),
                "cannot use the age key {}: it is in the data directory that it should protect; move it elsewhere",
                file.display()
            );
        }
        Ok(directory)
    }
}

fn default_directory() -> PathBuf {
    let home = std::env::home_dir().filter(|_| !rustix::process::geteuid().is_root());
    home.map_or_else(|| "/var/lib".into(), |home| home.join(".local/share"))
        .join("nico/server")
}

/// The data directory in which commands look for a server.
fn searched_directory() -> PathBuf {
    std::env::var_os("NICO_DATA").map_or_else(default_directory, PathBuf::from)
}

pub(crate) async fn run(mut arguments: Arguments) -> anyhow::Result<ExitCode> {
    let result = match arguments.command.take() {
        Some(command) => run_command(command).await,
        None => Box::pin(serve(arguments)).await,
    };
    match result {
        Err(error) if matches!(error.downcast_ref(), Some(nico_server::Error::Moved(_))) => {
            Screen::remark(&format!("error: {error}"));
            Ok(MOVED.into())
        }
        result => result.map(|()| ExitCode::SUCCESS),
    }
}

async fn run_command(command: Command) -> anyhow::Result<()> {
    let answer = match command {
        Command::Move(arguments) => return Box::pin(moving::run(arguments)).await,
        Command::Backup(arguments) => return backup::back_up(arguments).await,
        Command::Restore(arguments) => return backup::restore(&arguments),
        Command::Kubeconfig(command) => return kubeconfigs::run(&command).await,
        Command::Stick(arguments) => stick::run(&arguments).await?,
        Command::Login { view, connection } => {
            let management = connection.open().await?;
            let failed = format!("cannot create a login link at {}", management.url);
            let role = if view { Role::View } else { Role::Admin };
            access(management).link(role).await.context(failed)?
        }
        Command::Logout(connection) => {
            let access = access(connection.open_for_changes().await?);
            access
                .log_out()
                .await
                .context("cannot revoke the sessions")?;
            "Revoked all sessions and login links.".to_owned()
        }
        Command::Resume(connection) => {
            match restore::resume(&connection.open_for_changes().await?.client).await? {
                true => "Resumed the operator. Follow its progress with `nico status --watch`."
                    .to_owned(),
                false => "The operator is not paused.".to_owned(),
            }
        }
    };
    Ok(Screen::new().say(&answer)?)
}

async fn serve(arguments: Arguments) -> anyhow::Result<()> {
    let mut settings = arguments.operator;
    if let Some(settings) = settings.boot.dnsmasq()? {
        return Ok(Screen::new().write(&settings)?);
    }
    let has_netboot = settings.boot.netboot.is_some();
    settings.process.start_log()?;
    let stop = shutdown::on_signal(SecondSignal::EndsAtOnce)?;
    let read = |file: PathBuf| {
        fs::read_to_string(&file).with_context(|| format!("cannot read {}", file.display()))
    };
    let (certificate, key) = (
        arguments.tls_cert_file.map(read).transpose()?,
        arguments.tls_key_file.map(read).transpose()?,
    );
    let is_self_signed = certificate.is_none();
    let options = Options {
        listen: arguments.listen,
        names: match arguments.advertise_name {
            given if given.is_empty() => names::of_this_computer(arguments.listen.ip()),
            given => given,
        },
        public_certificate: certificate.zip(key),
        clusters: settings.clusters(),
        launch: arguments.given.launch(),
    };
    let folder = arguments.data.open()?;
    // Commands find the server by themselves, unless --data names another directory.
    let is_found = searched_directory()
        .canonicalize()
        .is_ok_and(|it| it == folder.path());
    let other_directory = (!is_found).then(|| folder.path().to_owned());
    let sync_directory = folder.work().join("sync");
    settings.process.follow_address(arguments.listen.ip());
    raise_open_file_limit();
    settings
        .base_config_path
        .get_or_insert_with(|| folder.work());
    let etcd_backups = (settings.backup_directory)
        .get_or_insert_with(|| folder.etcd_backups())
        .clone();
    let is_recovered = recovery::run(arguments.recovery, &folder, &etcd_backups).await?;
    let admin_kubeconfig = folder.kubeconfig();
    // The folder is locked, so the one before has ended, and its Lease need not run out.
    settings
        .process
        .identity
        .get_or_insert_with(|| "nico-server".to_owned());
    let mut server = Server::start(folder, options).await?;
    if is_recovered {
        restore::resume(&server.client()).await?;
        let files = Connection::default().kubeconfig_files();
        moving::redirect_all(&files, &fs::read_to_string(admin_kubeconfig)?, server.url());
    }
    let namespace = settings.namespace.clone().unwrap_or("default".to_owned());
    let ssh = nico_ssh::Access::new(
        server.client(),
        &namespace,
        settings.backups().allow_cross_namespace_secrets,
    );
    server.copy_backups_to_nodes(ssh.for_changes(&Fence::open()));
    if let Some(cluster) = arguments.backup_to.as_deref().filter(|it| !it.is_empty()) {
        let (namespace, name) = cluster.split_once('/').unwrap_or(("default", cluster));
        server.back_up_to(namespace, name);
    }
    let is_held = prepare_namespace(&server, &namespace).await?;
    let mut operator = Operator::start(settings, server.client(), Namespaces::ALL, stop).await?;
    operator.sync_directory = Some(sync_directory);
    operator.url = Some(server.url().to_owned());
    let warnings = warnings::show(&server, std::mem::take(&mut operator.warnings));
    let (mut status, readiness) = (server.status(), operator.readiness.clone());
    tokio::spawn(async move {
        status.mark_changed();
        while status.changed().await.is_ok() {
            readiness.set(status.borrow_and_update().failure.is_none());
        }
    });
    let link = match arguments.no_login_link {
        true => format!(
            "{}/ui/ (run `nico server login` for a login link)",
            server.url()
        ),
        false => server.login_link().await?,
    };
    let fingerprint = is_self_signed.then(|| server.fingerprint());
    let clusters = Api::<KubernetesCluster>::all(server.client());
    let clusters = clusters
        .list_metadata(&ListParams::default().limit(1))
        .await?;
    let start = match (is_held, clusters.items.is_empty(), has_netboot) {
        (true, ..) => Start::Restored,
        (false, false, _) => Start::WithClusters,
        (false, true, true) => Start::WithNetboot,
        (false, true, false) => Start::Empty,
    };
    Screen::new().say(&greeting(
        &link,
        fingerprint.as_deref(),
        other_directory.as_deref(),
        start,
    ))?;
    // While this API is silent, nobody else can take the Lease either: a slow disk must not cut off an installation.
    let timing = Timing {
        renew_deadline: Duration::MAX,
        ..Timing::default()
    };
    let ended = tokio::select! {
        ended = operator.lead(timing) => ended.map(|()| None),
        url = server.moved() => Ok(Some(url)),
        never = warnings => match never {},
    };
    let Ok(Some(url)) = &ended else {
        server.shutdown().await;
        return ended.map(drop);
    };
    server.retire(url).await?;
    Ok(Screen::new().say(&format!("The server has moved to {url}."))?)
}

/// Raises the soft limit, which is often 1024. The API server adapts its connection cap to the result.
fn raise_open_file_limit() {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let desired = maximum.unwrap_or(u64::MAX).min(OPEN_FILES);
    if current.is_some_and(|current| current < desired) {
        let current = Some(desired);
        setrlimit(Resource::Nofile, Rlimit { current, maximum }).ok();
    }
}

/// Makes the operator's namespace, and tells whether it is held there.
async fn prepare_namespace(server: &Server, namespace: &str) -> anyhow::Result<bool> {
    let held = Vec::from_iter(
        restore::paused_leases(&server.client())
            .await?
            .iter()
            .filter_map(ResourceExt::namespace),
    );
    if let Some(other) = held.first() {
        ensure!(
            held.iter().any(|it| it == namespace),
            "the backup belongs to another namespace; start the server with --namespace {other}"
        );
    }
    let mut wanted = Namespace::default();
    wanted.metadata.name = Some(namespace.to_owned());
    let namespaces: Api<Namespace> = Api::all(server.client());
    namespaces
        .patch(
            namespace,
            &PatchParams::apply("nico-server"),
            &Patch::Apply(wanted),
        )
        .await?;
    Ok(!held.is_empty())
}

/// The situation in which the server starts, which decides the next steps.
#[derive(Clone, Copy)]
enum Start {
    Restored,
    WithClusters,
    WithNetboot,
    Empty,
}

fn greeting(
    link: &str,
    fingerprint: Option<&str>,
    other_directory: Option<&Path>,
    start: Start,
) -> String {
    let warning = fingerprint.map(|it| {
        format!("The certificate is self-signed, so your browser will show a warning. SHA-256 fingerprint:\n  {it}\n")
    });
    let steps = match start {
        Start::Restored => {
            "nico status          # the operator is paused after a restore and changes nothing
  nico server resume   # once the old server is shut down"
        }
        Start::WithClusters => "nico status",
        Start::WithNetboot => {
            "nico machines invite   # then boot the machines from the network
  nico machines accept --all
  nico init clusters --repository URL"
        }
        Start::Empty => {
            "nico machines add ADDRESS...
  nico machines accept --all
  nico init clusters --repository URL"
        }
    };
    let export = other_directory.map(|it| {
        let quoted = it.to_string_lossy().replace('\'', r"'\''");
        format!("export NICO_DATA='{quoted}'\n  ")
    });
    format!(
        "\nWeb UI (a login link works once and expires after 15 minutes):\n  {link}\n{}\n\
         Next, in another terminal:\n  {}{steps}\n",
        warning.unwrap_or_default(),
        export.unwrap_or_default(),
    )
}
