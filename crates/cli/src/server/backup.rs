//! `nico server backup` and `nico server restore`.

use std::fs;
use std::path::PathBuf;

use anyhow::{Context, bail, ensure};
use clap::Args;
use nico_files::write_private;
use nico_server::{BACKUP_PATH, Backup, restore};

use super::{Data, Keys};
use crate::connection::{Connection, Management};
use crate::output::Screen;

/// Back up the NICO server to a file.
///
/// The backup contains the complete state of `nico server`, including all private keys. It is encrypted with age if
/// the server has an age key, or if you pass one.
#[derive(Args)]
pub(crate) struct BackupArguments {
    /// File to write, or `-` for standard output. An existing file is replaced only once the backup is complete.
    file: PathBuf,
    /// Back up the data directory of a stopped server. By default, the backup is downloaded from the server in the
    /// kubeconfig.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    #[command(flatten)]
    keys: Keys,
    #[command(flatten)]
    connection: Connection,
}

/// Restore the NICO server from a backup.
///
/// Restores into the data directory of a stopped or new server. The server then starts with the operator
/// paused: you can inspect all resources, but nothing is reconciled until you run `nico server resume`.
#[derive(Args)]
pub(crate) struct RestoreArguments {
    /// A file written by `nico server backup`, or one from the `backups` subdirectory of a data directory.
    file: PathBuf,
    #[command(flatten)]
    data: Data,
    /// Restore even if the data directory already contains objects. They are moved to `backups`.
    #[arg(long)]
    force: bool,
    /// Revoke all kubeconfigs and ServiceAccount tokens, even if the backup is restored into the data directory that
    /// it came from. A restore into any other directory revokes them by default.
    #[arg(long, hide = true)]
    revoke_kubeconfigs: bool,
    /// Keep the backup's kubeconfigs and ServiceAccount tokens valid in a new data directory. Those that were
    /// revoked after the backup then work again.
    #[arg(long, conflicts_with = "revoke_kubeconfigs")]
    keep_kubeconfigs: bool,
}

pub(crate) async fn back_up(arguments: BackupArguments) -> anyhow::Result<()> {
    let keys = arguments.keys.read()?;
    let encode = |backup: Backup| {
        (
            backup.encode_with(&keys),
            format!("{} objects", backup.objects()),
        )
    };
    let (content, what) = match &arguments.data {
        Some(folder) if !folder.exists() => bail!("directory {} does not exist", folder.display()),
        Some(folder) => encode(arguments.keys.open(folder)?.backup().await?),
        None => match download(&arguments.connection.open().await?).await? {
            encrypted if Backup::is_encrypted(&encrypted) => match keys.is_empty() {
                true => (encrypted, "the server".to_owned()),
                false => encode(Backup::decode_with(&encrypted, &keys).context(
                    "the server encrypts backups with its own age key; pass that key, or omit --age-key-file",
                )?),
            },
            plain => encode(Backup::decode(&plain)?),
        },
    };
    if arguments.file.as_os_str() == "-" {
        return Ok(Screen::new().write(str::from_utf8(&content)?)?);
    }
    let file = arguments.file.display();
    write_private(&arguments.file, &content).with_context(|| format!("cannot write {file}"))?;
    let advice = match Backup::is_encrypted(&content) {
        true => "The file is encrypted: you need the age key to restore it.",
        false => "The file contains all private keys: store it securely.",
    };
    Ok(Screen::new().say(&format!("Backed up {what} to {file}. {advice}"))?)
}

pub(super) async fn download(
    Management { client, url, .. }: &Management,
) -> anyhow::Result<Vec<u8>> {
    match client
        .request_text(http::Request::get(BACKUP_PATH).body(Vec::new())?)
        .await
    {
        Ok(text) => Ok(text.into_bytes()),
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
    let keys = arguments.data.keys.read()?;
    let read = || anyhow::Ok(Backup::decode_with(&fs::read(&arguments.file)?, &keys)?);
    let mut backup =
        read().with_context(|| format!("cannot restore {}", arguments.file.display()))?;
    let folder = arguments.data.open()?;
    ensure!(
        arguments.force || !folder.has_objects(),
        "the data directory already contains objects; choose another with --data, or move them to `backups` with --force"
    );
    restore::prepare(&mut backup);
    let is_known = folder.has_objects() && folder.knows_revocations_of(&backup);
    let note = if arguments.revoke_kubeconfigs || !(is_known || arguments.keep_kubeconfigs) {
        restore::revoke_kubeconfigs(&mut backup);
        "\nAll its kubeconfigs are revoked. The server writes a new admin.kubeconfig when it starts."
    } else if is_known {
        ""
    } else {
        "\nKubeconfigs that were revoked since then are valid again."
    };
    folder.restore(&backup)?;
    Ok(Screen::new().say(&format!(
        "Restored the backup from {:.0}.{note}\nStart `nico server`. The operator stays paused until you run `nico server resume`.",
        backup.created()
    ))?)
}
