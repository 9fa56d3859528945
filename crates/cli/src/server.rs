//! `nico server`: API server, operator and web page in one process.

mod names;

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};
use clap::{Args, Subcommand};
use k8s_openapi::api::core::v1::Namespace;
use kube::api::{Patch, PatchParams};
use kube::{Api, ResourceExt};
use nico_runtime::leader::Timing;
use nico_runtime::shutdown::{self, SecondSignal};
use nico_server::login::{Logins, Role};
use nico_server::{DataDirectory, Options, Server, restore};

use crate::connection::Connection;
use crate::operator::{self, Operator};
use crate::output::Screen;

/// Run the NICO server: API server, operator and web UI.
///
/// All three run in one process and keep their state in a data directory, so you do not need a management
/// cluster.
#[derive(Args)]
#[command(args_conflicts_with_subcommands = true)]
#[group(skip)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    data: Data,
    /// Address and port of the API server and the web UI.
    #[arg(long, value_name = "ADDR:PORT", default_value = "0.0.0.0:6443")]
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
    #[command(flatten, next_help_heading = "Operator options")]
    operator: operator::Arguments,
}

#[derive(Args)]
pub(crate) struct Data {
    /// Data directory. Defaults to /var/lib/nico/server for root and `~/.local/share/nico/server` for other users.
    #[arg(long, env = "NICO_DATA", value_name = "DIR")]
    data: Option<PathBuf>,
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
    /// Resume the operator after a restore from a backup.
    Resume(Connection),
}

impl Data {
    pub(crate) fn open(&self) -> anyhow::Result<DataDirectory> {
        let home = std::env::home_dir().filter(|_| !rustix::process::geteuid().is_root());
        let usual = home
            .map_or_else(|| "/var/lib".into(), |home| home.join(".local/share"))
            .join("nico/server");
        Ok(DataDirectory::open(self.data.as_ref().unwrap_or(&usual))?)
    }
}

pub(crate) async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let answer = match &arguments.command {
        None => return serve(arguments).await,
        Some(Command::Login { view, connection }) => {
            let management = connection.open().await?;
            let role = if *view { Role::View } else { Role::Admin };
            let link = Logins::new(management.client)
                .link(&management.url, role)
                .await;
            link.with_context(|| format!("cannot create a login link at {}", management.url))?
        }
        Some(Command::Logout(connection)) => {
            Logins::new(connection.open().await?.client)
                .revoke_all()
                .await?;
            "Revoked all sessions and login links.".to_owned()
        }
        Some(Command::Resume(connection)) => {
            match restore::resume(&connection.open().await?.client).await? {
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
    };
    let folder = arguments.data.open()?;
    let kubeconfig = folder.kubeconfig();
    settings
        .base_config_path
        .get_or_insert_with(|| folder.work());
    // The folder is locked, so the one before has ended, and its Lease need not run out.
    settings
        .process
        .identity
        .get_or_insert_with(|| "nico-server".to_owned());
    let server = Server::start(folder, options).await?;
    let is_held =
        prepare_namespace(&server, settings.namespace.as_deref().unwrap_or("default")).await?;
    let operator = Operator::start(settings, server.client(), stop).await?;
    let link = match arguments.no_login_link {
        true => format!(
            "{}/ui/ (run `nico server login` for a login link)",
            server.url()
        ),
        false => {
            Logins::new(server.client())
                .link(server.url(), Role::Admin)
                .await?
        }
    };
    let fingerprint = is_self_signed.then(|| server.fingerprint());
    Screen::new().say(&greeting(
        &link,
        fingerprint.as_deref(),
        &kubeconfig,
        is_held,
    ))?;
    // While this API is silent, nobody else can take the Lease either: a slow disk must not cut off an installation.
    let ended = operator
        .lead(Timing {
            renew_deadline: Duration::MAX,
            ..Timing::default()
        })
        .await;
    server.shutdown().await;
    ended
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

fn greeting(link: &str, fingerprint: Option<&str>, kubeconfig: &Path, is_held: bool) -> String {
    let warning = fingerprint.map(|it| {
        format!("The certificate is self-signed, so your browser will show a warning. SHA-256 fingerprint:\n  {it}\n")
    });
    let steps: &[&str] = match is_held {
        true => &[
            "nico status                 # the operator is paused after a restore and changes nothing",
            "nico server resume          # once the old server is shut down",
        ],
        false => &[
            "nico machines add ADDRESS   # for each machine; then accept them in the web UI",
            "nico init clusters          # create a flake for them and print the next steps",
        ],
    };
    format!(
        "\nWeb UI (a login link works once and expires after 15 minutes):\n  {link}\n{}\n\
         Next, in another terminal:\n  export KUBECONFIG={}\n  {}\n",
        warning.unwrap_or_default(),
        kubeconfig.display(),
        steps.join("\n  ")
    )
}
