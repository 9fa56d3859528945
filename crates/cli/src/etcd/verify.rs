//! `nico etcd verify`.

use std::fs::File;
use std::io::BufReader;
use std::path::PathBuf;

use anyhow::Context;
use clap::Args;
use nico_server::AgeKeys;
use nico_terminal::text::printable;

use crate::output::Screen;

/// Check the file of an etcd backup.
///
/// Decrypts the whole file, and checks the hash of its snapshot. Needs neither a server nor a host.
#[derive(Args)]
pub(super) struct Arguments {
    /// The backup, a `.tar.age` file.
    file: PathBuf,
    /// File with the age key of the backup. Can be repeated.
    #[arg(long, required = true, value_name = "FILE")]
    age_key_file: Vec<PathBuf>,
}

pub(super) fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let (keys, path) = (
        AgeKeys::read(&arguments.age_key_file)?,
        arguments.file.display(),
    );
    let backup = File::open(&arguments.file)
        .and_then(|it| nico_backups::verify_file(BufReader::new(it), keys.identities()))
        .with_context(|| format!("cannot verify {path}"))?;
    let mut lines = vec![format!("{path} is intact.")];
    for (title, value) in [
        ("Cluster", Some(backup.cluster)),
        ("Incarnation", backup.incarnation),
        ("Taken", Some(format!("{:.0}", backup.time))),
        ("Kubernetes", backup.kubernetes_version),
        ("Commit", backup.commit),
        ("Machines", Some(backup.machines.join(", "))),
    ] {
        lines.extend(value.map(|it| format!("  {title:<13}{}", printable(&it))));
    }
    Ok(Screen::new().say(&lines.join("\n"))?)
}
