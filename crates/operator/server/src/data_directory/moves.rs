//! The data directory at either end of a move.

use std::path::Path;

use nico_runtime::server_status::MOVED_FILE;

use super::DataDirectory;
use super::files::{discard, read, write};
use crate::backup::Backup;
use crate::error::Error;
use crate::moving::{ARRIVAL_FILE, prepare_arrival};

impl DataDirectory {
    /// Stores the data of a server that is leaving another host. It takes effect with [`Self::receive`].
    pub fn expect(&self, backup: Option<&[u8]>) -> Result<(), Error> {
        let file = self.path.join(ARRIVAL_FILE);
        let Some(backup) = backup else {
            return discard(&file);
        };
        Backup::decode_with(backup, &self.keys)?;
        write(&file, backup)
    }

    /// Replaces the objects with those that a move has brought, if there are any. The operator starts paused, unless the old
    /// server `has_left`.
    pub fn receive(&self, has_left: bool) -> Result<(), Error> {
        let file = self.path.join(ARRIVAL_FILE);
        let Some(content) = read(&file)? else {
            return Ok(());
        };
        let mut backup = Backup::decode_with(&content, &self.keys)?;
        prepare_arrival(&mut backup, has_left);
        self.restore(&backup)?;
        discard(&file)
    }

    /// Records that the server runs at `url` from now on, and deletes its objects. The backups stay.
    pub(crate) fn retire(&self, url: &str) -> Result<(), Error> {
        write(&self.path.join(MOVED_FILE), url.as_bytes())?;
        // Commands on this host go on finding the server through this file.
        let kubeconfig = read_text(&self.kubeconfig())?.unwrap_or_default();
        if let Some(redirected) =
            nico_enrolment::kubeconfig::redirect(&kubeconfig, &kubeconfig, url)
        {
            self.save_kubeconfig(&redirected)?;
        }
        discard(&self.path.join("objects"))
    }

    /// Fails if the server has moved away, and finishes an interrupted [`Self::retire`].
    pub(crate) fn ensure_not_moved(&self) -> Result<(), Error> {
        match read_text(&self.path.join(MOVED_FILE))? {
            Some(url) => self.retire(&url).and(Err(Error::Moved(url))),
            None => Ok(()),
        }
    }
}

fn read_text(file: &Path) -> Result<Option<String>, Error> {
    Ok(read(file)?.map(|it| String::from_utf8_lossy(&it).trim().to_owned()))
}
