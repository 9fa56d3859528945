//! The files of a chart: out of an archive or a folder, and into an archive. Nothing is written to disk.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Read};
use std::path::Path;

use flate2::Compression;
use flate2::read::MultiGzDecoder;
use flate2::write::GzEncoder;

pub(super) type Files = BTreeMap<String, Vec<u8>>;

/// The size of an unpacked chart that Helm accepts (`MaxDecompressedChartSize`). Here, subcharts count.
pub(crate) const LARGEST_CHART: u64 = 100 << 20;
/// The depth of folders. It ends circles of links.
const DEEPEST: usize = 32;
/// The bytes that a file takes in an archive besides its content.
const HEADER: u64 = 512;

/// The bytes that may still be unpacked.
pub(super) struct Room(pub(super) u64);

impl Room {
    fn take(&mut self, bytes: u64) -> io::Result<()> {
        self.0 = self.0.checked_sub(bytes).ok_or_else(too_large)?;
        Ok(())
    }
}

fn too_large() -> io::Error {
    let limit = LARGEST_CHART >> 20;
    io::Error::other(format!("it is larger than {limit} MiB when unpacked"))
}

/// The files of an archive, without the folder that they are all in.
pub(super) fn unpack(archive: &[u8], room: &mut Room) -> io::Result<Files> {
    if !archive.starts_with(&[0x1f, 0x8b]) {
        return Err(io::Error::other("it is not a gzip archive"));
    }
    // As a whole, so that the limit also holds for headers, and the checksum at the end is read.
    let mut plain = Vec::new();
    let mut unzipped = MultiGzDecoder::new(archive).take(room.0 + 1);
    let read = unzipped.read_to_end(&mut plain);
    read.map_err(|error| {
        io::Error::other(format!("the archive is truncated or corrupt ({error})"))
    })?;
    room.take(plain.len() as u64)?;

    let mut files = Files::new();
    for entry in tar::Archive::new(plain.as_slice()).entries()? {
        let mut entry = entry?;
        if !entry.header().entry_type().is_file() {
            continue;
        }
        // Archives that were made on Windows have backslashes.
        let name = String::from_utf8_lossy(&entry.path_bytes()).replace('\\', "/");
        let below = name.split_once('/').map_or("", |(_, below)| below);
        let parts = Vec::from_iter(below.split('/').filter(|part| !matches!(*part, "" | ".")));
        if parts.is_empty() || parts.contains(&"..") || below.starts_with('/') {
            let problem = format!("its file {name} is outside the chart's directory");
            return Err(io::Error::other(problem));
        }
        let mut content = Vec::new();
        entry.read_to_end(&mut content)?;
        files.insert(parts.join("/"), content);
    }
    Ok(files)
}

/// Adds the files below a folder, as `PREFIX` + their path. Links are followed, as by Helm.
pub(super) fn read(
    folder: &Path,
    prefix: &str,
    room: &mut Room,
    files: &mut Files,
) -> io::Result<()> {
    if prefix.matches('/').count() > DEEPEST {
        let problem = format!("its directories are nested more than {DEEPEST} levels deep");
        return Err(io::Error::other(problem));
    }
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let (path, name) = (entry.path(), entry.file_name());
        // Helm leaves out hidden files among the templates, such as those of editors.
        if name == ".git" || prefix == "templates/" && name.as_encoded_bytes().starts_with(b".") {
            continue;
        }
        let name = format!("{prefix}{}", name.display());
        let named = |error: io::Error| io::Error::other(format!("{name}: {error}"));
        let metadata = fs::metadata(&path).map_err(named)?;
        room.take(HEADER + metadata.len())?;
        if metadata.is_dir() {
            read(&path, &format!("{name}/"), room, files)?;
        } else if metadata.is_file() {
            let content = fs::read(&path).map_err(named)?;
            files.insert(name, content);
        }
    }
    Ok(())
}

/// An archive that Helm reads. The same files give the same bytes.
pub(super) fn pack(files: &Files) -> io::Result<Vec<u8>> {
    let mut archive = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::fast()));
    for (path, content) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        header.set_mode(0o644);
        archive.append_data(&mut header, format!("chart/{path}"), content.as_slice())?;
    }
    archive.into_inner()?.finish()
}
