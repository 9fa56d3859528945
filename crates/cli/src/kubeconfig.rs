//! `nico kubeconfig`: merges the kubeconfig of a cluster into that of the person.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::Context;
use clap::Args;
use kube::Api;
use nico_enrolment::kubeconfig;
use nico_runtime::files::write_private;

use crate::connection::{Connection, Management, cluster_name};
use crate::output::Screen;

/// Merge the administrator's kubeconfig of a cluster into `~/.kube/config`, with mode 0600.
///
/// The current context stays, if there is one.
#[derive(Args)]
pub(crate) struct Arguments {
    /// Name of the cluster.
    #[arg(value_name = "CLUSTER", value_parser = cluster_name)]
    cluster: String,
    /// Another file to merge it into, or `-` to print it.
    #[arg(long, value_name = "FILE")]
    file: Option<PathBuf>,
    /// Name of the new context; by default that of the cluster.
    #[arg(long)]
    name: Option<String>,
    /// Replace another cluster of that name.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    connection: Connection,
}

pub(crate) async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let Management {
        client,
        namespace,
        url,
    } = arguments.connection.open().await?;
    let cluster = Api::namespaced(client.clone(), &namespace)
        .get(&arguments.cluster)
        .await;
    let cluster = cluster.with_context(|| format!("cannot read the cluster at {url}"))?;
    let published = kubeconfig::fetch(&client, &cluster).await?;
    let name = arguments.name.unwrap_or(arguments.cluster);
    let file = match arguments.file {
        Some(file) if file == Path::new("-") => {
            return Ok(Screen::new().write(&kubeconfig::merge("", &published, &name, false)?)?);
        }
        Some(file) => file,
        None => std::env::home_dir()
            .context("there is no home folder: give --file")?
            .join(".kube/config"),
    };
    let merge = || {
        let own = match fs::read_to_string(&file) {
            Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
            text => text?,
        };
        let merged = kubeconfig::merge(&own, &published, &name, arguments.force)?;
        fs::create_dir_all(file.with_file_name(""))?;
        anyhow::Ok(write_private(&file, merged.as_bytes())?)
    };
    let file = file.display();
    merge().with_context(|| format!("cannot merge into {file}"))?;
    Ok(Screen::new().say(&format!(
        "Merged. Try it:\n  kubectl --kubeconfig {file} --context {name} get nodes"
    ))?)
}
