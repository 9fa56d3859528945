//! `nico server --recover-from`: brings back a server whose node is lost, from the copies of its backups.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use clap::Args;
use nico_enrolment::Destination;
use nico_runtime::kubeconfig::CheckedKubeconfig;
use nico_server::moving::RECOVERY_KEY_FILE;
use nico_server::{AgeKeys, Backup, DataDirectory, copies, restore};

use crate::connection;
use crate::output::Screen;

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Args)]
#[group(skip)]
pub(super) struct Arguments {
    /// Start with the last backup of a server whose node is lost, and take its clusters over. SOURCE is another node, as
    /// `[USER@]HOST[:PORT]` for your own `ssh`, or `s3://BUCKET/[PREFIX/]NAMESPACE/CLUSTER`.
    #[arg(long, value_name = "SOURCE")]
    recover_from: Option<String>,
    /// File with the key of that backup. Defaults to the one that `nico server move` has left in the data directory.
    #[arg(long, value_name = "FILE", requires = "recover_from")]
    recovery_key_file: Option<PathBuf>,
}

/// Restores the server and its etcd backups, if the user has asked for that. Returns whether it has.
pub(super) async fn run(
    arguments: Arguments,
    directory: &DataDirectory,
    etcd_backups: &Path,
) -> anyhow::Result<bool> {
    let Some(source) = arguments.recover_from else {
        return Ok(false);
    };
    ensure!(
        !directory.has_objects(),
        "{} already has a server; start it without --recover-from, or choose another directory with --data",
        directory.path().display()
    );
    ensure!(
        !responds(&directory.kubeconfig()).await.unwrap_or(false),
        "the server still runs, and has newer data than its backups; use `nico server move --here`"
    );
    let key =
        (arguments.recovery_key_file).unwrap_or_else(|| directory.path().join(RECOVERY_KEY_FILE));
    let keys = AgeKeys::read(std::slice::from_ref(&key))
        .context("name the key of the cluster's backups with --recovery-key-file")?;
    let file = match source.strip_prefix("s3://") {
        Some(location) => nico_backups::fetch_server_backup(location)
            .await
            .map_err(Into::into),
        None => tokio::task::block_in_place(|| fetch_from_node(&source, etcd_backups)),
    };
    let file = file.with_context(|| format!("cannot read the backups from {source}"))?;
    let mut backup = Backup::decode_with(&file, &keys).map_err(|error| match error {
        nico_server::Error::WrongKey(_) => anyhow!(
            "{} does not open the backup; name its key with --recovery-key-file",
            key.display()
        ),
        error => error.into(),
    })?;
    restore::prepare(&mut backup);
    restore::revoke_kubeconfigs(&mut backup);
    directory.restore(&backup)?;
    Screen::new().say(&format!(
        "Restored the server's backup from {:.0}. All its kubeconfigs are revoked.",
        backup.created()
    ))?;
    Ok(true)
}

async fn responds(kubeconfig: &Path) -> anyhow::Result<bool> {
    let config = CheckedKubeconfig::parse(&fs::read_to_string(kubeconfig)?)?
        .config()
        .await?;
    let client = connection::client(config)?;
    Ok(
        tokio::time::timeout(RESPONSE_TIMEOUT, client.apiserver_version())
            .await?
            .is_ok(),
    )
}

/// Unpacks the node's copies into `etcd_backups`, and returns that of the server.
fn fetch_from_node(source: &str, etcd_backups: &Path) -> anyhow::Result<Vec<u8>> {
    let Destination { user, host, port } = source.parse().map_err(anyhow::Error::msg)?;
    let sudo = if user == "root" { "" } else { "sudo -n " };
    let mut ssh = Command::new("ssh")
        .args(["-p", &port.to_string(), "-l", &user, "--", &host])
        .arg(format!(
            "{sudo}tar -C {} -cf - .",
            nico_backups::COPIES_DIRECTORY
        ))
        .stdout(Stdio::piped())
        .spawn()
        .context("cannot run ssh")?;
    let mut archive = tar::Archive::new(ssh.stdout.take().context("ssh has no output")?);
    let mut unpack = || {
        fs::create_dir_all(etcd_backups)?;
        for entry in archive.entries()? {
            let mut entry = entry?;
            if entry.header().entry_type().is_file() {
                entry.unpack_in(etcd_backups)?;
            }
        }
        anyhow::Ok(())
    };
    let unpacked = unpack();
    // `tar` fails if it cannot write the padding at the end.
    std::io::copy(&mut archive.into_inner(), &mut std::io::sink())?;
    ensure!(
        ssh.wait()?.success(),
        "ssh has failed; name a control plane node that accepts your SSH key"
    );
    unpacked?;
    let file = etcd_backups.join(copies::SERVER_FILE);
    let content = fs::read(&file).context("the node has no backup of the server")?;
    fs::remove_file(file)?;
    Ok(content)
}
