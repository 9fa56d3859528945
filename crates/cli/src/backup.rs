//! `nico backup` and `nico restore`.

use std::fs;
use std::path::PathBuf;

use anyhow::{Context, bail, ensure};
use clap::Args;
use nico_runtime::files::write_private;
use nico_server::{BACKUP_PATH, Backup, DataDirectory, restore};

use crate::connection::{Connection, Management};
use crate::output::Screen;
use crate::server::Data;

/// Back up the NICO server to a file.
///
/// The backup contains the complete state of `nico server`, including all private keys, unencrypted.
#[derive(Args)]
pub(crate) struct BackupArguments {
    /// File to write, or `-` for standard output. An existing file is replaced only once the backup is complete.
    file: PathBuf,
    /// Back up the data directory of a stopped server. By default, the backup is downloaded from the server in the
    /// kubeconfig.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    #[command(flatten)]
    connection: Connection,
}

/// Restore the NICO server from a backup.
///
/// Restores into the data directory of a stopped or new server. The server then starts with the operator
/// paused: you can inspect all resources, but nothing is reconciled until you run `nico server resume`.
#[derive(Args)]
pub(crate) struct RestoreArguments {
    /// A file written by `nico backup`, or one from the `backups` subdirectory of a data directory.
    file: PathBuf,
    #[command(flatten)]
    data: Data,
    /// Restore even if the data directory already contains objects. They are moved to `backups`.
    #[arg(long)]
    force: bool,
}

pub(crate) async fn back_up(arguments: BackupArguments) -> anyhow::Result<()> {
    let backup = match &arguments.data {
        Some(folder) if !folder.exists() => bail!("directory {} does not exist", folder.display()),
        Some(folder) => DataDirectory::open(folder)?.backup().await?,
        None => download(&arguments.connection.open().await?).await?,
    };
    if arguments.file.as_os_str() == "-" {
        return Ok(Screen::new().write(str::from_utf8(&backup.encode())?)?);
    }
    let file = arguments.file.display();
    write_private(&arguments.file, &backup.encode())
        .with_context(|| format!("cannot write {file}"))?;
    Ok(Screen::new().say(&format!(
        "Backed up {} objects to {file}. The file contains all private keys: store it securely.",
        backup.objects()
    ))?)
}

async fn download(Management { client, url, .. }: &Management) -> anyhow::Result<Backup> {
    match client
        .request_text(http::Request::get(BACKUP_PATH).body(Vec::new())?)
        .await
    {
        Ok(text) => Ok(Backup::decode(text.as_bytes())?),
        Err(kube::Error::Api(status)) if status.code == 404 => {
            bail!(
                "{url} is not a NICO server; see docs/guide/backup.md for backing up other management clusters"
            )
        }
        Err(error) => Err(error).context(format!(
            "cannot download a backup from {url}; use --data if the server is stopped"
        )),
    }
}

pub(crate) fn restore(arguments: &RestoreArguments) -> anyhow::Result<()> {
    let read = || anyhow::Ok(Backup::decode(&fs::read(&arguments.file)?)?);
    let mut backup =
        read().with_context(|| format!("cannot restore {}", arguments.file.display()))?;
    let folder = arguments.data.open()?;
    ensure!(
        arguments.force || !folder.has_objects(),
        "the data directory already contains objects; choose another with --data, or move them to `backups` with --force"
    );
    restore::prepare(&mut backup);
    folder.restore(&backup)?;
    Ok(Screen::new().say(&format!(
        "Restored the backup from {:.0}.\nStart `nico server`. The operator stays paused until you run `nico server resume`.",
        backup.created()
    ))?)
}
