//! `nico backup` and `nico restore`.

use std::fs;
use std::path::PathBuf;

use anyhow::{Context, bail, ensure};
use clap::Args;
use nico_runtime::files::write_private;
use nico_server::{BACKUP_PATH, Backup, DataFolder, hold};

use crate::connection::{Connection, Management};
use crate::output::Screen;
use crate::server::Data;

/// Write everything that `nico server` keeps into one file. It holds all keys, unencrypted.
#[derive(Args)]
pub(crate) struct BackupArguments {
    /// The file, or `-` for standard output. One that exists is replaced when the new one is complete.
    file: PathBuf,
    /// The data folder of a server that is stopped. Without it, the server of the kubeconfig is asked.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    #[command(flatten)]
    connection: Connection,
}

/// Restore a backup into the data folder of a stopped or new `nico server`.
///
/// The server then starts held: it shows everything, and does nothing until `nico server resume`.
#[derive(Args)]
pub(crate) struct RestoreArguments {
    /// A file of `nico backup`, or one from `backups` in a data folder.
    file: PathBuf,
    #[command(flatten)]
    data: Data,
    /// Restore although the folder has objects. They are moved to `backups`.
    #[arg(long)]
    force: bool,
}

pub(crate) async fn back_up(arguments: BackupArguments) -> anyhow::Result<()> {
    let backup = match &arguments.data {
        Some(folder) if !folder.exists() => bail!("there is no folder {}", folder.display()),
        Some(folder) => DataFolder::open(folder)?.backup().await?,
        None => download(&arguments.connection.open().await?).await?,
    };
    if arguments.file.as_os_str() == "-" {
        return Ok(Screen::new().write(str::from_utf8(&backup.encode())?)?);
    }
    let file = arguments.file.display();
    write_private(&arguments.file, &backup.encode())
        .with_context(|| format!("cannot write {file}"))?;
    Ok(Screen::new().say(&format!(
        "{file} has {} objects and all keys: keep it private.",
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
                "{url} is no nico server; docs/guide/backup.md says how to back up another management cluster"
            )
        }
        Err(error) => Err(error).context(format!(
            "cannot get a backup from {url}; for a server that is stopped, give --data"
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
        "the data folder has objects: restore into another one with --data, or set them aside with --force"
    );
    hold::prepare(&mut backup);
    folder.restore(&backup)?;
    Ok(Screen::new().say(&format!(
        "Restored the backup of {:.0}.\nStart `nico server`. It changes nothing until you run `nico server resume`.",
        backup.created()
    ))?)
}
