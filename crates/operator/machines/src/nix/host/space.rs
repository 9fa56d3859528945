//! Measures the disk space of a host, and the files on its boot partition.

use std::collections::BTreeMap;

use nico_api::names::StorePath;
use nico_process::Redactor;
use nico_ssh::Session;

use super::{COMMAND_TIMEOUT, HostError, run_script};

pub(super) const SCRIPT: &str = include_str!("space.sh");

/// The result of a measurement.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Space {
    /// The file system of each measured directory that exists and has a size limit.
    pub file_systems: BTreeMap<String, FileSystem>,
    /// Whether Nix collects garbage by itself when space runs low (`min-free`).
    pub collects_garbage: bool,
    /// Whether Nix stores identical files only once (`auto-optimise-store`).
    pub deduplicates: bool,
    /// The files that boot loaders have copied to the measured directories.
    pub boot_files: Vec<BootFile>,
    /// The kernels and initrds of each generation of the system profile, as paths in the store.
    pub generations: BTreeMap<u64, Vec<String>>,
    /// The kernels and initrds of the running systems, the boot default and other profiles.
    pub in_use: Vec<String>,
    /// The kernel and initrd of the new system, with their sizes in bytes.
    pub new_files: BTreeMap<String, u64>,
}

/// A file system.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FileSystem {
    /// The bytes that root can still write.
    pub free: u64,
    /// The size in bytes.
    pub size: u64,
    /// The type, as `stat` names it.
    pub kind: String,
}

/// A file that a boot loader copied from the Nix store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct BootFile {
    /// The measured directory below which the file is.
    pub directory: String,
    /// The absolute path.
    pub path: String,
    /// The size in bytes.
    pub size: u64,
}

/// Measures the file systems of `directories`, and reads the Nix settings that affect them.
///
/// # Errors
/// [`HostError`].
pub(crate) async fn measure(session: &Session, directories: &[&str]) -> Result<Space, HostError> {
    run(session, &[&["store", ""], directories].concat()).await
}

/// Measures the boot partitions at `directories`, and lists the kernels on them. `system` is the
/// new system, which must already be on the host.
///
/// # Errors
/// [`HostError`].
pub(crate) async fn measure_boot(
    session: &Session,
    directories: &[&str],
    system: Option<&StorePath>,
) -> Result<Space, HostError> {
    let system = system.map_or("", StorePath::as_str);
    run(session, &[&["boot", system], directories].concat()).await
}

/// Removes files from a boot partition.
///
/// # Errors
/// [`HostError`].
pub(crate) async fn remove_boot_files(session: &Session, paths: &[&str]) -> Result<(), HostError> {
    let (task, script) = ("remove obsolete kernels", "exec rm -f -- \"$@\"\n");
    let redactor = Redactor::default();
    run_script(session, task, script, paths, COMMAND_TIMEOUT, &redactor).await?;
    Ok(())
}

async fn run(session: &Session, arguments: &[&str]) -> Result<Space, HostError> {
    let (task, redactor) = ("measure the disk space", Redactor::default());
    let stdout = run_script(session, task, SCRIPT, arguments, COMMAND_TIMEOUT, &redactor).await?;
    Ok(Space::read(&stdout))
}

impl Space {
    /// Parses the output of the script. Malformed lines are ignored.
    pub(crate) fn read(stdout: &str) -> Self {
        let mut space = Self::default();
        for line in stdout.lines() {
            space.add(&line.split('\t').collect::<Vec<_>>());
        }
        space
    }

    fn add(&mut self, fields: &[&str]) -> Option<()> {
        let number = |text: &str| text.parse::<u64>().ok();
        match *fields {
            ["space", free, all, block, kind, directory] if all != "0" => {
                let file_system = FileSystem {
                    free: number(free)?.saturating_mul(number(block)?),
                    size: number(all)?.saturating_mul(number(block)?),
                    kind: kind.to_owned(),
                };
                self.file_systems.insert(directory.to_owned(), file_system);
            }
            ["setting", "min-free"] => self.collects_garbage = true,
            ["setting", "auto-optimise-store"] => self.deduplicates = true,
            ["file", size, directory, path] => self.boot_files.push(BootFile {
                directory: directory.to_owned(),
                path: path.to_owned(),
                size: number(size)?,
            }),
            ["uses", "other", path] => self.in_use.push(path.to_owned()),
            ["uses", generation, path] => {
                let files = self.generations.entry(number(generation)?).or_default();
                files.push(path.to_owned());
            }
            ["needs", size, path] => {
                self.new_files.insert(path.to_owned(), number(size)?);
            }
            _ => {}
        }
        Some(())
    }
}
