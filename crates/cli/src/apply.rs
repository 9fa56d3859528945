//! `nico apply`: applies manifests where there is no `kubectl`.

use std::path::PathBuf;

use anyhow::{Context, ensure};
use clap::Args;
use kube::ResourceExt;
use nico_enrolment::manifests;

use crate::connection::Connection;
use crate::output::Screen;

/// Apply manifests to the management cluster.
///
/// Equivalent to `kubectl apply --server-side --force-conflicts`. No objects are deleted.
#[derive(Args)]
pub(crate) struct Arguments {
    /// A YAML or JSON file, a directory of such files, or `-` for standard input.
    #[arg(required_unless_present = "filename", value_name = "PATH")]
    paths: Vec<PathBuf>,
    /// Same as PATH, for compatibility with `kubectl`.
    #[arg(long, short, value_name = "PATH")]
    filename: Vec<PathBuf>,
    #[command(flatten)]
    connection: Connection,
}

pub(crate) async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let mut objects = Vec::new();
    for path in arguments.paths.iter().chain(&arguments.filename) {
        objects.extend(manifests::read(path)?);
    }
    ensure!(!objects.is_empty(), "no objects to apply");
    let management = arguments.connection.open().await?;
    for object in &objects {
        let what = format!(
            "{} {}",
            object.types.clone().unwrap_or_default().kind,
            object.name_any()
        );
        let applied = manifests::apply(&management.client, &management.namespace, object).await;
        applied.with_context(|| format!("cannot apply {what} at {}", management.url))?;
        Screen::new().say(&format!("{what} applied"))?;
    }
    Ok(())
}
