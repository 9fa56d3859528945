//! `nico kubeconfig`: merges the kubeconfig of a cluster into that of the person.

mod users;

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::Context;
use clap::Args;
use nico_enrolment::kubeconfig;
use nico_files::write_private;

use crate::connection::{Connection, cluster_name};
use crate::output::Screen;

/// Fetch a kubeconfig of a workload cluster, or revoke one.
///
/// The kubeconfig is merged into `~/.kube/config`, which is written with mode 0600. If a current context is
/// set, it is not changed.
///
/// The admin kubeconfig cannot be revoked. With `--user`, the command creates one that has a role, expires, and can be
/// revoked. It works while NICO is down.
#[derive(Args)]
pub(crate) struct Arguments {
    /// Name of the cluster. Defaults to the only one in the namespace.
    #[arg(value_name = "CLUSTER", value_parser = cluster_name)]
    cluster: Option<String>,
    #[command(flatten)]
    destination: Destination,
    #[command(flatten)]
    users: users::Arguments,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Args)]
struct Destination {
    /// Merge into this file instead, or print the kubeconfig with `-`.
    #[arg(long, value_name = "FILE")]
    file: Option<PathBuf>,
    /// Name of the new context. Defaults to the name of the cluster, or to USER@CLUSTER.
    #[arg(long)]
    name: Option<String>,
    /// Replace an existing entry of the same name that belongs to another cluster.
    #[arg(long)]
    force: bool,
}

pub(crate) async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let management = match arguments.users.changes_something() {
        true => arguments.connection.open_for_changes().await?,
        false => arguments.connection.open().await?,
    };
    let name = management.named_or_only(arguments.cluster).await?;
    let cluster = management.cluster(&name).await?;
    let published = kubeconfig::fetch(&management.client, &cluster).await?;
    let (users, destination) = (arguments.users, arguments.destination);
    match users.is_used() {
        true => {
            users
                .run(&management, &cluster, published, &destination)
                .await
        }
        false => destination.deliver(&published.text(), &name),
    }
}

impl Destination {
    fn is_standard_output(&self) -> bool {
        self.file.as_deref() == Some(Path::new("-"))
    }

    fn deliver(&self, text: &str, default_name: &str) -> anyhow::Result<()> {
        let name = self.name.as_deref().unwrap_or(default_name);
        if self.is_standard_output() {
            return Ok(Screen::new().write(&kubeconfig::merge("", text, name, false)?)?);
        }
        let file = self.file.clone().or_else(default_file);
        let file = file.context("cannot find the home directory; use --file")?;
        let merge = || {
            let own = match fs::read_to_string(&file) {
                Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
                own => own?,
            };
            let merged = kubeconfig::merge(&own, text, name, self.force)?;
            fs::create_dir_all(file.with_file_name(""))?;
            anyhow::Ok(write_private(&file, merged.as_bytes())?)
        };
        let file = file.display();
        merge().with_context(|| format!("cannot merge into {file}"))?;
        Ok(Screen::new().say(&format!(
            "Merged the kubeconfig. To use it:\n  kubectl --kubeconfig {file} --context {name} get nodes"
        ))?)
    }
}

fn default_file() -> Option<PathBuf> {
    Some(std::env::home_dir()?.join(".kube/config"))
}

/// Removes a deleted cluster from `~/.kube/config`, where its context would slow down or misdirect later commands.
pub(crate) fn forget(published: &str) -> anyhow::Result<()> {
    let own = default_file().and_then(|file| Some((fs::read_to_string(&file).ok()?, file)));
    if let Some((own, file)) = own
        && let Some((rest, contexts)) = kubeconfig::forget(&own, published)
    {
        let (contexts, shown) = (contexts.join(", "), file.display());
        match write_private(&file, rest.as_bytes()) {
            Ok(()) => {
                Screen::new().say(&format!("Removed the context {contexts} from {shown}."))?;
            }
            Err(error) => Screen::remark(&format!(
                "warning: cannot remove the context {contexts} from {shown}: {error}"
            )),
        }
    }
    Ok(())
}
