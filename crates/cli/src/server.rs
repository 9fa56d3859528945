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
use nico_server::{DataFolder, Options, Server, hold};

use crate::connection::Connection;
use crate::operator::{self, Operator};
use crate::output::Screen;

/// Run NICO without a cluster: API server, operator and web page in one process, on a data folder.
#[derive(Args)]
#[command(args_conflicts_with_subcommands = true)]
#[group(skip)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    data: Data,
    /// Address and port of API and page.
    #[arg(long, value_name = "ADDR:PORT", default_value = "0.0.0.0:6443")]
    listen: SocketAddr,
    /// Name or address by which others reach this computer. May be repeated; the first is in the kubeconfig
    /// and in links. By default its address and its host name.
    #[arg(long, value_name = "NAME", value_parser = names::parse)]
    advertise_name: Vec<String>,
    /// A certificate chain that browsers trust, in PEM. Read at the start.
    #[arg(long, value_name = "FILE", requires = "tls_key_file")]
    tls_cert_file: Option<PathBuf>,
    /// The key of that certificate.
    #[arg(long, value_name = "FILE", requires = "tls_cert_file")]
    tls_key_file: Option<PathBuf>,
    /// Print no login link at the start, where the output goes into a log.
    #[arg(long)]
    no_login_link: bool,
    #[command(flatten, next_help_heading = "Options of the operator")]
    operator: operator::Arguments,
}

#[derive(Args)]
pub(crate) struct Data {
    /// The data folder. By default /var/lib/nico/server for root, else `~/.local/share/nico/server`.
    #[arg(long, env = "NICO_DATA", value_name = "DIR")]
    data: Option<PathBuf>,
}

#[derive(Subcommand)]
enum Command {
    /// Print a link to the page. It is good once, for 15 minutes.
    Login {
        /// For a guest, who can change nothing and gets no kubeconfig.
        #[arg(long)]
        view: bool,
        #[command(flatten)]
        connection: Connection,
    },
    /// End all sessions of the page, and all links.
    Logout(Connection),
    /// Let a server that was restored from a backup act.
    Resume(Connection),
}

impl Data {
    pub(crate) fn open(&self) -> anyhow::Result<DataFolder> {
        let home = std::env::home_dir().filter(|_| !rustix::process::geteuid().is_root());
        let usual = home
            .map_or_else(|| "/var/lib".into(), |home| home.join(".local/share"))
            .join("nico/server");
        Ok(DataFolder::open(self.data.as_ref().unwrap_or(&usual))?)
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
            link.with_context(|| format!("cannot make a link at {}", management.url))?
        }
        Some(Command::Logout(connection)) => {
            Logins::new(connection.open().await?.client)
                .revoke_all()
                .await?;
            "Everybody is logged out.".to_owned()
        }
        Some(Command::Resume(connection)) => match hold::resume(&connection.open().await?.client)
            .await?
        {
            true => "The operator resumes; `nico status --watch` shows what it does.".to_owned(),
            false => "The operator is not held.".to_owned(),
        },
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
        true => format!("{}/ui/ (`nico server login` prints a link)", server.url()),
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
        hold::held(&server.client())
            .await?
            .iter()
            .filter_map(ResourceExt::namespace),
    );
    if let Some(other) = held.first() {
        ensure!(
            held.iter().any(|it| it == namespace),
            "the backup is of another namespace: start with --namespace {other}"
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
        format!("Your browser warns once of the certificate. Its SHA-256 fingerprint:\n  {it}\n")
    });
    let steps: &[&str] = match is_held {
        true => &[
            "nico status                 # restored from a backup, and held: nothing is changed",
            "nico server resume          # when the old server is off",
        ],
        false => &[
            "nico machines add ADDRESS   # for each machine; then accept them on the page",
            "nico init clusters          # writes the flake for them, and says how to go on",
        ],
    };
    format!(
        "\nThe page (a login link is good once, for 15 minutes):\n  {link}\n{}\n\
         Next, in another terminal:\n  export KUBECONFIG={}\n  {}\n",
        warning.unwrap_or_default(),
        kubeconfig.display(),
        steps.join("\n  ")
    )
}
