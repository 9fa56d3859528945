//! etcd's snapshot, as `Maintenance/Snapshot` streams it (server/etcdserver/api/v3rpc/maintenance.go).

use std::io::{self, Read};

use bytes::{Buf, Bytes};
use prost::Message;
use sha2::{Digest, Sha256};

/// etcd sends the hash of the database after it, in a response of its own.
const HASH_BYTES: u64 = 32;

/// etcd sends 32 KiB in each response.
const MAX_RESPONSE_BYTES: usize = 4 << 20;

#[derive(Clone, PartialEq, Message)]
pub(super) struct Response {
    /// The size of the database that follows this response, without the hash.
    #[prost(uint64, tag = "2")]
    pub(super) remaining_bytes: u64,
    #[prost(bytes = "bytes", tag = "3")]
    pub(super) blob: Bytes,
}

/// Reads the snapshot from a stream of gRPC responses. Fails if the stream ends early.
pub(super) struct Responses<R> {
    stream: R,
    blob: Bytes,
    /// The bytes that have not been read yet.
    size: u64,
}

impl<R: Read> Responses<R> {
    pub(super) fn start(mut stream: R) -> io::Result<Self> {
        let Response {
            remaining_bytes,
            blob,
        } = next(&mut stream)?;
        let size = remaining_bytes.saturating_add(blob.len() as u64 + HASH_BYTES);
        Ok(Self { stream, blob, size })
    }

    pub(super) fn size(&self) -> u64 {
        self.size
    }
}

impl<R: Read> Read for Responses<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.blob.is_empty() && self.size > 0 {
            self.blob = next(&mut self.stream)?.blob;
        }
        let length = buffer.len().min(self.blob.len());
        self.blob.copy_to_slice(&mut buffer[..length]);
        let size = self.size.checked_sub(length as u64);
        self.size =
            size.ok_or_else(|| io::Error::other("the snapshot is longer than etcd has announced"))?;
        if self.size == 0 {
            // The script reports its exit code only if it can write all its output.
            io::copy(&mut (&mut self.stream).take(HASH_BYTES), &mut io::sink())?;
        }
        Ok(length)
    }
}

fn next(stream: &mut impl Read) -> io::Result<Response> {
    let cut_off = |_| io::Error::other("the snapshot was cut off");
    let mut prefix = [0; 5];
    stream.read_exact(&mut prefix).map_err(cut_off)?;
    let [is_compressed, length @ ..] = prefix;
    let length = u32::from_be_bytes(length) as usize;
    if is_compressed != 0 || length > MAX_RESPONSE_BYTES {
        return Err(io::Error::other(
            "the host sent something other than a snapshot",
        ));
    }
    let mut message = vec![0; length];
    stream.read_exact(&mut message).map_err(cut_off)?;
    Response::decode(Bytes::from(message)).map_err(io::Error::other)
}

/// Checks the hash at the end of a snapshot of `size` bytes, and shows each chunk of its database to `inspect`.
pub(super) fn check_hash(
    size: u64,
    mut snapshot: impl Read,
    mut inspect: impl FnMut(&[u8]),
) -> io::Result<()> {
    let (mut hash, mut buffer) = (Sha256::new(), vec![0; 1 << 16]);
    let mut database = (&mut snapshot).take(size.saturating_sub(HASH_BYTES));
    while let length @ 1.. = database.read(&mut buffer)? {
        hash.update(&buffer[..length]);
        inspect(&buffer[..length]);
    }
    let mut expected = [0; HASH_BYTES as usize];
    snapshot.read_exact(&mut expected)?;
    match hash.finalize()[..] == expected {
        true => Ok(()),
        false => Err(io::Error::new(
            io::ErrorKind::InvalidData,
            "the snapshot does not match its hash",
        )),
    }
}
