//! Copies files between this host and machines. A file appears under its name only once it is whole.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use kube::api::ListParams;
use kube::{Api, Client, ResourceExt};
use nico_api::EtcdBackup;
use nico_files::PARTIAL;
use nico_process::{Redactor, tail};
use nico_ssh::{Session, quote};
use tokio::fs;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use crate::storage;

const TIMEOUT: Duration = Duration::from_hours(2);
/// The time for which a host may leave a ping unanswered.
const SILENCE: Duration = Duration::from_secs(30);
const PIPE_BYTES: usize = 1 << 18;

/// A host with files.
#[derive(Clone, Copy)]
pub enum Host<'a> {
    /// The host of this process.
    Local,
    /// A machine.
    Remote(&'a Session),
}

/// An etcd backup in the directory of a server.
pub struct LocalBackup {
    /// `NAMESPACE/CLUSTER`.
    pub cluster: PathBuf,
    /// The directory in which the server keeps the backups of that cluster.
    pub directory: PathBuf,
    /// The names of its files, in the order in which they have to be written.
    pub files: [String; 2],
}

/// Lists the successful etcd backups that are not in a bucket, the newest first.
pub async fn local_backups(client: &Client) -> kube::Result<Vec<LocalBackup>> {
    let mut all = Api::<EtcdBackup>::all(client.clone())
        .list(&ListParams::default())
        .await?
        .items;
    let now = nico_clock::now();
    all.sort_by_key(|it| it.rank(now));
    let local = all.iter().filter(|it| it.is_good()).filter_map(|backup| {
        let status = backup
            .status
            .as_ref()
            .filter(|it| it.storage.s3.is_none())?;
        Some(LocalBackup {
            cluster: Path::new(&backup.namespace()?).join(&backup.spec.cluster_ref.name),
            directory: Path::new(status.location.as_ref()?).parent()?.to_owned(),
            files: storage::files(&backup.name_any()),
        })
    });
    Ok(local.collect())
}

/// Runs a shell command as root, and returns its output.
pub async fn run(session: &Session, command: &str) -> io::Result<String> {
    let mut output = vec![];
    stream(session, command, tokio::io::empty(), &mut output).await?;
    Ok(String::from_utf8_lossy(&output).trim().to_owned())
}

async fn stream(
    session: &Session,
    command: &str,
    input: impl AsyncRead + Send + Unpin,
    output: impl AsyncWrite + Send + Unpin,
) -> io::Result<()> {
    let command = format!("sh -ec {}", quote(command));
    let ended = tokio::select! {
        ended = session.stream_as_root(&command, input, output, TIMEOUT) => ended.map_err(io::Error::other)?,
        () = session.silence(SILENCE) => return Err(io::Error::other("the host no longer responds")),
    };
    match ended.success() {
        true => Ok(()),
        false => Err(io::Error::other(tail(&ended.stderr, &Redactor::default()))),
    }
}

fn word(path: &Path) -> String {
    quote(&path.to_string_lossy())
}

/// Copies a file that never changes, unless the target has it.
pub async fn copy(from: (Host<'_>, &Path), to: (Host<'_>, &Path)) -> io::Result<()> {
    match to.0.size(to.1).await? {
        Some(size) if from.0.size(from.1).await? == Some(size) => Ok(()),
        _ => overwrite(from, to).await,
    }
}

/// Copies a file, whatever the target has.
pub(crate) async fn overwrite(from: (Host<'_>, &Path), to: (Host<'_>, &Path)) -> io::Result<()> {
    let missing = || io::Error::other(format!("{} does not exist", from.1.display()));
    let size = from.0.size(from.1).await?.ok_or_else(missing)?;
    let (writer, reader) = tokio::io::duplex(PIPE_BYTES);
    tokio::try_join!(from.0.read(from.1, writer), to.0.write(to.1, size, reader)).map(drop)
}

impl Host<'_> {
    /// Returns the size of a file; `None` if it does not exist.
    pub(crate) async fn size(self, path: &Path) -> io::Result<Option<u64>> {
        match self {
            Self::Local => Ok(fs::metadata(path).await.ok().map(|it| it.len())),
            Self::Remote(session) => {
                let size = run(session, &format!("[ ! -f {0} ] || wc -c <{0}", word(path))).await?;
                Ok(size.lines().last().and_then(|it| it.trim().parse().ok()))
            }
        }
    }

    async fn read(self, path: &Path, mut output: impl AsyncWrite + Send + Unpin) -> io::Result<()> {
        match self {
            Self::Local => tokio::io::copy(&mut fs::File::open(path).await?, &mut output)
                .await
                .map(drop)?,
            Self::Remote(session) => {
                stream(
                    session,
                    &format!("cat {}", word(path)),
                    tokio::io::empty(),
                    &mut output,
                )
                .await?;
            }
        }
        output.shutdown().await
    }

    /// Replaces a file with one that only its owner can read.
    pub async fn write(
        self,
        path: &Path,
        size: u64,
        input: impl AsyncRead + Send + Unpin,
    ) -> io::Result<()> {
        let (directory, partial) = (
            path.with_file_name(""),
            path.with_file_name(format!("{PARTIAL}copy")),
        );
        let Self::Remote(session) = self else {
            fs::DirBuilder::new()
                .recursive(true)
                .mode(0o700)
                .create(directory)
                .await?;
            let mut file = fs::File::options()
                .write(true)
                .create(true)
                .truncate(true)
                .mode(0o600)
                .open(&partial)
                .await?;
            if tokio::io::copy(&mut input.take(size + 1), &mut file).await? != size {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            file.sync_all().await?;
            return fs::rename(partial, path).await;
        };
        let [directory, partial, path] = [&directory, &partial, path].map(word);
        // The disk may be that of an etcd member, so twice the size has to stay free.
        let script = format!(
            "umask 077; mkdir -p {directory}; rm -f {partial}
            [ $(($(stat -f -c '%a * %S' {directory}) / 3)) -ge {size} ] || {{ echo 'the disk is almost full' >&2; exit 1; }}
            cat >{partial}; [ $(wc -c <{partial}) = {size} ]; sync {partial}; mv {partial} {path}; sync {directory}"
        );
        stream(session, &script, input, tokio::io::sink()).await
    }
}
