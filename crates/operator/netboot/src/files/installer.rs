//! The kexec installer of nixos-images, which also boots from the network.

use std::fs::{self, File};
use std::io::{self, Cursor};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use cpio::NewcBuilder;
use flate2::Compression;
use flate2::write::GzEncoder;
use futures::{Stream, StreamExt, stream};
use tokio::sync::Semaphore;

use super::{Source, cache};
use crate::error::Error;

/// The size of the pieces in which a file is sent. A connection holds at most two of them.
pub(crate) const CHUNK_SIZE: usize = 32 << 10;

/// Limits the threads that wait for the disk.
static READS: Semaphore = Semaphore::const_new(4);

const FILES: [(&str, &str); 3] = [
    ("kexec/bzImage", "kernel"),
    ("kexec/initrd", "initrd"),
    ("kexec/run", "run"),
];

/// The three parts of one download. The command line names a store path inside this very initrd.
#[derive(Debug)]
pub(crate) struct Installer {
    pub(crate) kernel: Blob,
    pub(crate) initrd: Blob,
    pub(crate) command_line: String,
}

/// An open file, which stays readable if the cache is deleted.
#[derive(Debug)]
pub(crate) struct Blob {
    file: Arc<File>,
    pub(crate) length: u64,
}

impl Installer {
    pub(super) async fn load(source: Source, cache: PathBuf) -> Result<Self, Error> {
        let directory = cache::unpack(&source, &cache, &FILES).await?;
        let script = directory.join("run");
        let script = fs::read_to_string(&script).map_err(Error::file(&script))?;
        Ok(Self {
            kernel: Blob::open(&directory.join("kernel"))?,
            initrd: Blob::open(&directory.join("initrd"))?,
            command_line: command_line(&script)
                .ok_or_else(|| source.invalid("kexec/run does not set init and kernelParams"))?,
        })
    }
}

impl Blob {
    fn open(path: &Path) -> Result<Self, Error> {
        let file = File::open(path).map_err(Error::file(path))?;
        let length = file.metadata().map_err(Error::file(path))?.len();
        Ok(Self {
            file: Arc::new(file),
            length,
        })
    }

    pub(crate) fn stream(&self) -> impl Stream<Item = io::Result<Bytes>> + use<> {
        let (file, length) = (self.file.clone(), self.length);
        stream::iter((0..length).step_by(CHUNK_SIZE)).then(move |offset| {
            let file = file.clone();
            async move {
                let _turn = READS.acquire().await;
                let mut chunk = vec![0; (length - offset).min(CHUNK_SIZE as u64) as usize];
                tokio::task::spawn_blocking(move || {
                    file.read_exact_at(&mut chunk, offset)
                        .map(|()| chunk.into())
                })
                .await?
            }
        })
    }
}

/// Reads the kernel's command line from the script that would start the installer with kexec.
fn command_line(script: &str) -> Option<String> {
    let value = |name: &str| {
        let mut lines = script.lines();
        lines.find_map(|line| {
            line.strip_prefix(name)?
                .strip_prefix("=\"")?
                .strip_suffix('"')
        })
    };
    let parameters = value("kernelParams")?.replace('\'', "");
    Some(format!("init={} {parameters}", value("init")?))
}

/// The archive that is appended to the initrd, and lets NICO log in as root.
///
/// The installer copies host keys and JSON files from it, and stops booting if there are none, so it has an empty file
/// of each kind. It is compressed, because Linux finds an uncompressed archive only at an aligned offset.
pub(crate) fn authorization(public_key: &str) -> Bytes {
    let key = format!("{public_key}\n");
    let entries = [
        ("ssh", 0o040_700, ""),
        ("ssh/authorized_keys", 0o100_600, &key),
        ("ssh/ssh_host_none", 0o100_600, ""),
        ("none.json", 0o100_600, ""),
    ];
    let entries = entries
        .map(|(name, mode, content)| (NewcBuilder::new(name).mode(mode), Cursor::new(content)));
    let archive = cpio::write_cpio(
        entries.into_iter(),
        GzEncoder::new(Vec::new(), Compression::default()),
    );
    archive
        .and_then(GzEncoder::finish)
        .expect("a vector accepts every write")
        .into()
}

#[cfg(test)]
mod tests;
