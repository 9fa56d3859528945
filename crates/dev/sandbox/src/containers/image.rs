//! Builds container images from binaries of this machine, so that no image is pulled.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use serde_json::json;
use sha2::{Digest, Sha256};
use tar::{Builder, EntryType, Header};

use super::ContainersError;
use crate::command;
use crate::state::{StateError, file_error};

/// An image with one layer. Its default command sleeps, which is all that a Pod sandbox has to do.
#[derive(Debug, Default)]
pub(crate) struct Image {
    /// By absolute path in the image.
    entries: BTreeMap<PathBuf, Entry>,
    entrypoint: Option<&'static str>,
}

#[derive(Debug)]
enum Entry {
    /// The content of this file of the machine.
    File(PathBuf),
    Link(PathBuf),
}

impl Image {
    /// Adds BusyBox with a link for each of its commands.
    pub(crate) fn add_busybox(&mut self, busybox: &Path) -> Result<(), ContainersError> {
        for name in command::run(&busybox.to_string_lossy(), &["--list"])?.lines() {
            self.add_link(&format!("/bin/{name}"), "busybox");
        }
        self.add_binary(busybox, "/bin/busybox")
    }

    /// Adds a binary with its shared libraries.
    pub(crate) fn add_binary(&mut self, binary: &Path, path: &str) -> Result<(), ContainersError> {
        self.entries
            .insert(path.into(), Entry::File(binary.to_owned()));
        self.add_libraries_of(binary)
    }

    /// Adds the shared libraries that a binary or library needs, at their paths on this machine.
    pub(crate) fn add_libraries_of(&mut self, binary: &Path) -> Result<(), ContainersError> {
        // The exit code is 1 for a static binary.
        let output = command::raw_output(std::process::Command::new("ldd").arg(binary), &[])?;
        let listed = String::from_utf8_lossy(&output.stdout);
        for library in listed.split_whitespace().filter(|it| it.starts_with('/')) {
            self.add_file(Path::new(library));
        }
        Ok(())
    }

    /// Adds a file at its path on this machine.
    pub(crate) fn add_file(&mut self, path: &Path) {
        self.entries
            .insert(path.to_owned(), Entry::File(path.to_owned()));
    }

    pub(crate) fn add_link(&mut self, path: &str, target: &str) {
        self.entries.insert(path.into(), Entry::Link(target.into()));
    }

    /// Lets the image run this script, as another user than root.
    pub(crate) fn set_entrypoint(&mut self, script: &'static str) {
        self.entrypoint = Some(script);
    }

    /// Writes an archive in the format of `docker save`.
    pub(crate) fn write(&self, archive: &Path, tags: &[String]) -> Result<(), StateError> {
        let layer = self.layer()?;
        let digest = hex::encode(Sha256::digest(&layer));
        let architecture = match std::env::consts::ARCH {
            "x86_64" => "amd64",
            "aarch64" => "arm64",
            other => other,
        };
        let mut config = json!({
            "architecture": architecture,
            "os": "linux",
            "config": {"Env": ["PATH=/usr/local/bin:/bin"], "Cmd": ["sleep", "2147483647"]},
            "rootfs": {"type": "layers", "diff_ids": [format!("sha256:{digest}")]},
        });
        if self.entrypoint.is_some() {
            config["config"] =
                json!({"Env": ["PATH=/bin"], "Entrypoint": ["/entrypoint"], "User": "65532"});
        }
        let manifest =
            json!([{"Config": "config.json", "RepoTags": tags, "Layers": ["layer.tar"]}]);
        let write = || {
            let mut tar = Builder::new(fs::File::create(archive)?);
            append(&mut tar, "manifest.json", manifest.to_string().as_bytes())?;
            append(&mut tar, "config.json", config.to_string().as_bytes())?;
            append(&mut tar, "layer.tar", &layer)?;
            tar.finish()
        };
        write().map_err(file_error("write", archive))
    }

    fn layer(&self) -> Result<Vec<u8>, StateError> {
        let mut tar = Builder::new(Vec::new());
        for (path, entry) in &self.entries {
            let name = path.strip_prefix("/").unwrap_or(path);
            match entry {
                Entry::File(source) => fs::read(source)
                    .and_then(|content| append(&mut tar, name, &content))
                    .map_err(file_error("add to an image", source))?,
                Entry::Link(target) => tar
                    .append_link(&mut header(EntryType::Symlink, 0), name, target)
                    .map_err(file_error("add to an image", path))?,
            }
        }
        if let Some(script) = self.entrypoint {
            let name = Path::new("entrypoint");
            append(&mut tar, name, script.as_bytes())
                .map_err(file_error("add to an image", name))?;
        }
        tar.into_inner()
            .map_err(file_error("finish", Path::new("layer.tar")))
    }
}

fn append(
    tar: &mut Builder<impl io::Write>,
    name: impl AsRef<Path>,
    content: &[u8],
) -> io::Result<()> {
    let mut header = header(EntryType::Regular, content.len());
    tar.append_data(&mut header, name, content)
}

fn header(kind: EntryType, size: usize) -> Header {
    let mut header = Header::new_gnu();
    header.set_entry_type(kind);
    header.set_size(size as u64);
    header.set_mode(0o755);
    header.set_uid(0);
    header.set_gid(0);
    header
}
