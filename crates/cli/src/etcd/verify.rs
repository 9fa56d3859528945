//! `nico etcd verify`.

use std::fs::File;
use std::io::BufReader;
use std::path::PathBuf;

use anyhow::{Context, ensure};
use clap::Args;
use nico_backups::SshKey;
use nico_sops::Identity;
use nico_terminal::text::printable;

use super::ssh_key;
use crate::output::Screen;

/// Check the file of an etcd backup.
///
/// Decrypts the whole file, and checks the hash of its snapshot. Needs neither a server nor a host.
#[derive(Args)]
pub(super) struct Arguments {
    /// The backup, a `.tar.age` file.
    file: PathBuf,
    /// File with the age key of the backup. Can be repeated.
    #[arg(long, required_unless_present = "ssh_key", value_name = "FILE")]
    age_key_file: Vec<PathBuf>,
    /// A private SSH key that was root on the control plane, instead of an age key.
    #[arg(long, value_name = "FILE")]
    ssh_key: Option<PathBuf>,
}

pub(super) fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let mut keys = vec![];
    for file in &arguments.age_key_file {
        // The error omits the path, in whose place a user may have given the key itself.
        let text = std::fs::read(file).context("cannot read the file in --age-key-file")?;
        keys.extend(Identity::all(&nico_yaml::decode(&text)?));
    }
    let ssh_key = arguments
        .ssh_key
        .as_deref()
        .map(ssh_key::read)
        .transpose()?;
    let keys = keys.iter().map(Identity::as_age);
    let keys = Vec::from_iter(keys.chain(ssh_key.iter().map(SshKey::as_age)));
    ensure!(
        !keys.is_empty(),
        "the key file has no complete AGE-SECRET-KEY-… line, or is protected by a passphrase; pass an SSH key with --ssh-key"
    );
    let path = arguments.file.display();
    let backup = File::open(&arguments.file)
        .and_then(|it| nico_backups::verify_file(BufReader::new(it), &keys))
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
