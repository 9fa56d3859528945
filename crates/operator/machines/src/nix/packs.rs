//! Compresses each store path once for all hosts, in the format of `nix-store --export`.
//!
//! That format is a list: the number 1 before each path, and 0 at the end. Each entry becomes a zstd frame, and any sequence of
//! frames is a valid stream.

use std::collections::HashMap;
use std::fs::File;
use std::io::{self, BufReader, BufWriter, Read, Seek, Write};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::process::{Command, Stdio};
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::{StreamExt, stream};
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::sync::Mutex;
use tokio::task::spawn_blocking;
use tokio_util::io::StreamReader;

use super::local::Nix;

const CHUNK_BYTES: usize = 64 << 10;

/// A frame with the number 0, which ends the list.
const END: &[u8] = b"\x28\xb5\x2f\xfd\x20\x08\x41\0\0\0\0\0\0\0\0\0\0";

/// The time for which frames are kept for hosts whose systems are still being built.
const RETENTION: Duration = Duration::from_mins(2);

/// A store path with the size of its NAR.
pub(super) type SizedPath = (String, u64);

/// A part of a file without a name, which is freed with its last frame.
pub(super) struct Frame(Arc<File>, Range<u64>);

/// The frames that are in use, by store path.
#[derive(Default)]
pub(super) struct Packs(Mutex<HashMap<String, Weak<Frame>>>);

impl Nix {
    /// Returns the frames of `paths`, in the same order.
    pub(super) async fn pack(&self, paths: &[SizedPath]) -> io::Result<Vec<Arc<Frame>>> {
        let mut known = self.packs.0.lock().await;
        known.retain(|_, it| it.strong_count() > 0);
        let mut frames = HashMap::<_, _>::from_iter(
            paths
                .iter()
                .filter_map(|(path, _)| Some((path.clone(), known.get(path)?.upgrade()?))),
        );
        let new = Vec::from_iter(
            paths
                .iter()
                .map(|it| &it.0)
                .filter(|it| !frames.contains_key(*it)),
        );
        if !new.is_empty() {
            let (file, (reader, writer)) = (
                Arc::new(tempfile::tempfile_in(&self.settings.work)?),
                io::pipe()?,
            );
            let _export = self
                .command("nix-store")
                .arg("--export")
                .args(new)
                .stdout(writer)
                .kill_on_drop(true)
                .spawn()?;
            let new = spawn_blocking(move || {
                compress(BufReader::with_capacity(CHUNK_BYTES, reader), &file)
            })
            .await??;
            known.extend(
                new.iter()
                    .map(|(path, frame)| (path.clone(), Arc::downgrade(frame))),
            );
            frames.extend(new.clone());
            tokio::spawn(async move {
                tokio::time::sleep(RETENTION).await;
                drop(new);
            });
        }
        paths
            .iter()
            .map(|it| {
                frames
                    .remove(&it.0)
                    .ok_or_else(|| io::Error::other("a path was not exported"))
            })
            .collect()
    }
}

/// Returns the stream for `zstd -d | nix-store --import`.
pub(super) fn stream(frames: &[Arc<Frame>]) -> impl AsyncRead + Send + Unpin + use<> {
    let chunks = frames.iter().flat_map(|frame| {
        frame
            .1
            .clone()
            .step_by(CHUNK_BYTES)
            .map(|start| (Arc::clone(frame), start))
    });
    let reads = stream::iter(Vec::from_iter(chunks)).then(|(frame, start)| async move {
        let mut chunk = vec![0; CHUNK_BYTES.min((frame.1.end - start) as usize)];
        spawn_blocking(move || {
            frame
                .0
                .read_exact_at(&mut chunk, start)
                .map(|()| io::Cursor::new(chunk))
        })
        .await?
    });

    StreamReader::new(reads.boxed()).chain(END)
}

fn compress(mut export: impl Read, file: &Arc<File>) -> io::Result<Vec<(String, Arc<Frame>)>> {
    let (mut frames, mut output) = (vec![], &**file);
    while Copier(&mut export, io::sink()).number()? == 1 {
        let (start, (reader, writer)) = (output.stream_position()?, io::pipe()?);
        let mut zstd = Command::new("zstd")
            .arg("-3")
            .stdin(reader)
            .stdout(file.try_clone()?)
            .stderr(Stdio::null())
            .spawn()?;
        let path = Copier(&mut export, BufWriter::with_capacity(CHUNK_BYTES, writer)).entry();
        if !zstd.wait()?.success() {
            return Err(io::Error::other("zstd has failed"));
        }
        frames.push((
            path?,
            Arc::new(Frame(Arc::clone(file), start..output.stream_position()?)),
        ));
    }
    Ok(frames)
}

/// Copies what it parses.
struct Copier<R, W>(R, W);

impl<R: Read, W: Write> Copier<R, W> {
    fn number(&mut self) -> io::Result<u64> {
        let mut bytes = [0; 8];
        self.0.read_exact(&mut bytes)?;
        self.1.write_all(&bytes)?;
        Ok(u64::from_le_bytes(bytes))
    }

    /// Returns the start of a string, which is enough for a keyword or a store path.
    fn string(&mut self) -> io::Result<Vec<u8>> {
        let length = self.number()?;
        let mut start = vec![0; length.min(512) as usize];
        self.0.read_exact(&mut start)?;
        self.1.write_all(&start)?;
        io::copy(
            &mut self
                .0
                .by_ref()
                .take(length.next_multiple_of(8) - start.len() as u64),
            &mut self.1,
        )?;
        Ok(start)
    }

    /// Copies a NAR, a magic number, the path, its references, its deriver and an absent signature. Returns the path.
    fn entry(mut self) -> io::Result<String> {
        self.1.write_all(&1_u64.to_le_bytes())?;
        let mut depth = 0;
        loop {
            match &self.string()?[..] {
                b"(" => depth += 1,
                b")" if depth == 1 => break,
                b")" => depth -= 1,
                b"name" | b"contents" | b"target" => drop(self.string()?),
                _ => {}
            }
        }
        self.number()?;
        let path = String::from_utf8(self.string()?).map_err(io::Error::other)?;
        for _ in 0..=self.number()? {
            self.string()?;
        }
        self.number()?;
        self.1.flush().map(|()| path)
    }
}
