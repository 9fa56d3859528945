//! A USB stick with iPXE that boots from the NICO server, for machines and networks without PXE.

use std::fs::{self, File};
use std::io::{self, Cursor, ErrorKind, Read, Write};
use std::os::unix::fs::{FileTypeExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use fatfs::{FileSystem, FsOptions};
use rustix::fs::{OFlags, major, minor};

use crate::error::Error;
use crate::files::{IPXE_RELEASE, Source};
use crate::script;

/// The script that iPXE runs from its image.
const SCRIPT: &str = "autoexec.ipxe";

const MAX_IMAGE_BYTES: u64 = 64 << 20;

/// The space at the end of a disk in which a backup of its partition table can be.
const BACKUP_TABLE_BYTES: u64 = 1 << 20;

/// Returns iPXE's USB image with a script that boots from `url`.
///
/// # Errors
/// If the image cannot be fetched, or is not one of iPXE.
pub async fn image(source: Option<Source>, url: &str, token: &str) -> Result<Vec<u8>, Error> {
    let source = source.unwrap_or(Source::url(format!("{IPXE_RELEASE}/ipxe.usb"), None));
    let mut image = Vec::new();
    let read = source
        .open(&std::env::temp_dir())
        .await?
        .take(MAX_IMAGE_BYTES)
        .read_to_end(&mut image);
    let edited = read.and_then(|_| replace_script(&mut image, &script::of_stick(url, token)));
    edited.map_err(|error| {
        source.invalid(format!("it is not ipxe.usb of iPXE 2.0 or newer ({error})"))
    })?;
    Ok(image)
}

/// The offset of the file system. Images after iPXE 2.0.0 have a partition table.
fn offset_of_fat(image: &mut [u8]) -> usize {
    let table = image.get(446..510).unwrap_or_default().chunks(16);
    let starts = table.map(|it| {
        (u32::from_le_bytes([it[8], it[9], it[10], it[11]]) as usize).saturating_mul(512)
    });
    let starts = Vec::from_iter([0].into_iter().chain(starts));
    let is_fat = |start: &usize| {
        image
            .get_mut(*start..)
            .is_some_and(|it| FileSystem::new(Cursor::new(it), FsOptions::new()).is_ok())
    };
    starts.into_iter().find(is_fat).unwrap_or_default()
}

fn replace_script(image: &mut [u8], script: &str) -> io::Result<()> {
    let offset = offset_of_fat(image);
    let image = &mut image[offset..];
    let length = image.len() as u64;
    let filesystem = FileSystem::new(Cursor::new(image), FsOptions::new())?;
    let statistics = filesystem.stats()?;
    if length < u64::from(statistics.total_clusters()) * u64::from(statistics.cluster_size()) {
        return Err(io::Error::other("it is truncated"));
    }
    let mut file = filesystem.root_dir().open_file(SCRIPT)?;
    file.truncate()?;
    file.write_all(script.as_bytes())?;
    file.flush()?;
    drop(file);
    filesystem.unmount()
}

/// The disk or file that gets the image. No other program can mount a disk while it is open here.
#[derive(Debug)]
pub struct Target {
    path: PathBuf,
    /// `None` for a file that does not exist yet.
    file: Option<File>,
    /// The directory of a disk in sysfs.
    disk: Option<PathBuf>,
}

impl Target {
    /// Opens a target without changing it.
    ///
    /// # Errors
    /// If it is a disk that is in use, a partition, or neither a disk nor a file.
    pub fn open(path: &Path) -> Result<Self, Error> {
        let refuse = |cause: &str| Error::Target {
            path: path.to_owned(),
            cause: cause.to_owned(),
        };
        let metadata = match fs::metadata(path) {
            Err(error) if error.kind() == ErrorKind::NotFound && path.starts_with("/dev") => {
                return Err(refuse("there is no such disk; `lsblk` lists them"));
            }
            Err(error) if error.kind() == ErrorKind::NotFound => {
                return Ok(Self {
                    path: path.to_owned(),
                    file: None,
                    disk: None,
                });
            }
            metadata => metadata.map_err(Error::file(path))?,
        };
        let is_disk = metadata.file_type().is_block_device();
        let disk = is_disk.then(|| {
            PathBuf::from(format!(
                "/sys/dev/block/{}:{}",
                major(metadata.rdev()),
                minor(metadata.rdev())
            ))
        });
        if !is_disk && !metadata.is_file() {
            return Err(refuse("it is neither a disk nor a file"));
        }
        if disk
            .as_ref()
            .is_some_and(|it| it.join("partition").exists())
        {
            return Err(refuse("it is a partition; name the whole disk"));
        }
        // The kernel refuses exclusive access to a disk if anything is mounted from it, swaps to it or is built on it.
        let flags = if is_disk {
            OFlags::EXCL
        } else {
            OFlags::empty()
        };
        let file = File::options()
            .write(true)
            .custom_flags(flags.bits().cast_signed())
            .open(path);
        let file = file.map_err(|error| match error.kind() {
            ErrorKind::ResourceBusy => {
                refuse("it is in use; `lsblk` shows by what; unmount it if it is the right disk")
            }
            ErrorKind::PermissionDenied if is_disk => {
                refuse("permission denied; let your user write to it with `sudo chown $USER DISK`")
            }
            _ => Error::file(path)(error),
        })?;
        Ok(Self {
            path: path.to_owned(),
            file: Some(file),
            disk,
        })
    }

    /// Whether writing would overwrite something.
    pub fn exists(&self) -> bool {
        self.file.is_some()
    }

    /// The model and the size in bytes of a disk.
    pub fn disk(&self) -> Option<(String, u64)> {
        let directory = self.disk.as_ref()?;
        let read = |name| {
            fs::read_to_string(directory.join(name))
                .unwrap_or_default()
                .trim()
                .to_owned()
        };
        Some((
            read("device/model"),
            read("size").parse::<u64>().unwrap_or_default() * 512,
        ))
    }

    /// Writes the image, and returns once it is on the disk.
    ///
    /// # Errors
    /// If the disk is too small, or cannot be written.
    pub fn write(self, image: &[u8]) -> Result<(), Error> {
        let size = self.disk().map(|it| it.1);
        if size.is_some_and(|it| it < image.len() as u64) {
            return Err(Error::Target {
                path: self.path,
                cause: "it is too small, or has no medium".to_owned(),
            });
        }
        let write = || {
            // The image contains the token.
            let create = || {
                File::options()
                    .write(true)
                    .create_new(true)
                    .mode(0o600)
                    .open(&self.path)
            };
            let file = self.file.map_or_else(create, Ok)?;
            match size {
                // A firmware would restore an earlier GPT from its backup.
                Some(size) => {
                    let zeros = vec![0; BACKUP_TABLE_BYTES.min(size) as usize];
                    std::os::unix::fs::FileExt::write_all_at(
                        &file,
                        &zeros,
                        size - zeros.len() as u64,
                    )?;
                }
                None => file.set_len(0)?,
            }
            (&file).write_all(image)?;
            file.sync_all()
        };
        write().map_err(Error::file(&self.path))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn published(script: &str) -> Vec<u8> {
        let mut image = Cursor::new(vec![0; 1 << 20]);
        fatfs::format_volume(&mut image, fatfs::FormatVolumeOptions::new()).unwrap();
        let filesystem = FileSystem::new(&mut image, FsOptions::new()).unwrap();
        filesystem
            .root_dir()
            .create_file(script)
            .unwrap()
            .write_all(&[b'#'; 5000])
            .unwrap();
        filesystem.unmount().unwrap();
        image.into_inner()
    }

    #[test]
    fn the_script_is_replaced_only_in_a_complete_image_of_ipxe() {
        let mut image = published(SCRIPT);
        assert!(replace_script(&mut image[..500_000], "new").is_err());
        assert!(replace_script(&mut published("other"), "new").is_err());
        assert!(replace_script(&mut [0; 4096], "new").is_err());
        let mut partitioned = [vec![0; 32 * 512], image].concat();
        partitioned[446 + 3 * 16 + 8] = 32;
        replace_script(&mut partitioned[32 * 512..], "bare").unwrap();
        replace_script(&mut partitioned, "new").unwrap();
        let image = partitioned.split_off(32 * 512);
        let filesystem = FileSystem::new(Cursor::new(image), FsOptions::new()).unwrap();
        let script = io::read_to_string(filesystem.root_dir().open_file(SCRIPT).unwrap());
        assert_eq!(script.unwrap(), "new");
    }

    #[test]
    fn a_mistyped_disk_does_not_become_a_file_and_a_new_file_is_private() {
        for (path, cause) in [
            ("/dev/sdzzz", "no such disk"),
            ("/dev/null", "neither a disk nor a file"),
        ] {
            let error = Target::open(Path::new(path)).unwrap_err().to_string();
            assert!(error.contains(cause), "{error}");
        }
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("stick.img");
        for (exists, content) in [(false, "longer"), (true, "short")] {
            let target = Target::open(&path).unwrap();
            assert_eq!(target.exists(), exists);
            target.write(content.as_bytes()).unwrap();
            assert_eq!(fs::read_to_string(&path).unwrap(), content);
        }
        assert_eq!(fs::metadata(&path).unwrap().mode() & 0o777, 0o600);
    }
}
