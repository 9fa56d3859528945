//! Streams a snapshot of etcd into an encrypted file. The plain text, which has all Secrets, is never on disk.

use std::io::{self, Write};
use std::path::PathBuf;
use std::pin::Pin;
use std::task::{Context, Poll};

use nico_files::PARTIAL;
use nico_talos_api::Client;
use nico_talos_repository::Encryption;
use tokio::io::AsyncWrite;
use zeroize::Zeroizing;

use super::error::Error;

/// The snapshots of etcd that a run writes and reads.
#[derive(Default)]
pub struct Backups {
    /// Where the snapshot before an upgrade goes; `None` for none.
    pub snapshots: Option<Snapshots>,
    /// The data with which a new etcd begins; `None` for an empty one.
    pub recovery: Option<Zeroizing<Vec<u8>>>,
}

/// The place and the recipients of snapshots.
#[derive(Clone, Debug)]
pub struct Snapshots {
    /// The folder, which is made if it is missing.
    pub folder: PathBuf,
    /// The age keys of the repository.
    pub encryption: Encryption,
}

impl Snapshots {
    /// Gives the file, which is there whole or not at all.
    pub(super) async fn take(&self, client: &Client, cluster: &str) -> Result<PathBuf, Error> {
        let time = jiff::Timestamp::now().strftime("%Y%m%dT%H%M%SZ");
        let cluster = cluster.replace(|it: char| !it.is_alphanumeric() && it != '-', "_");
        let path = self.folder.join(format!("{cluster}-{time}.db.age"));
        let failed = |source| Error::Snapshot {
            path: path.clone(),
            source,
        };
        std::fs::create_dir_all(&self.folder).map_err(failed)?;
        let file = tempfile::Builder::new()
            .prefix(PARTIAL)
            .tempfile_in(&self.folder);
        let mut writer = Blocking(
            self.encryption
                .encrypt(file.map_err(failed)?)
                .map_err(failed)?,
        );
        client.etcd_snapshot(&mut writer).await?;
        let file = writer.0.finish().map_err(failed)?;
        file.as_file().sync_all().map_err(failed)?;
        file.persist(&path).map_err(|error| failed(error.error))?;
        Ok(path)
    }
}

/// A local file, whose writes end soon enough.
struct Blocking<W>(W);

impl<W: Write + Unpin> AsyncWrite for Blocking<W> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Poll::Ready(self.0.write(bytes))
    }

    fn poll_flush(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(self.0.flush())
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_flush(context)
    }
}
