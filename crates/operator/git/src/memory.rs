//! Secrets for programs that read them from a file, in memory that has no name.

use std::fs::File;
use std::io::{self, Write};
use std::os::fd::AsRawFd;

use rustix::fs::{MemfdFlags, SealFlags, fcntl_add_seals, memfd_create};

/// A text in memory. Gone when it is dropped.
///
/// Only processes of the operator's own user can open it; nothing of it is in a file, an argument
/// or a variable.
pub struct Memory(File);

impl Memory {
    /// Writes the text down. Nobody can change it afterwards.
    ///
    /// # Errors
    /// What the operating system says.
    pub fn new(text: &str) -> io::Result<Self> {
        let flags = MemfdFlags::CLOEXEC | MemfdFlags::ALLOW_SEALING;
        let mut memory = File::from(memfd_create("nico-secret", flags)?);
        memory.write_all(text.as_bytes())?;
        fcntl_add_seals(
            &memory,
            SealFlags::WRITE | SealFlags::GROW | SealFlags::SHRINK | SealFlags::SEAL,
        )?;
        Ok(Self(memory))
    }

    /// Where other programs find it.
    pub fn path(&self) -> String {
        format!("/proc/{}/fd/{}", std::process::id(), self.0.as_raw_fd())
    }
}
