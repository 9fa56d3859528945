//! Where a file comes from.

use std::convert::Infallible;
use std::fs::{self, File};
use std::io::Seek;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::Duration;

use crate::error::Error;

const MAX_DOWNLOAD_BYTES: u64 = 4 << 30;
const DOWNLOAD_TIMEOUT: Duration = Duration::from_hours(2);

/// A local path, or an HTTP or HTTPS URL.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Source {
    location: String,
    /// The hash that the file must have.
    pub(super) sha256: Option<&'static str>,
}

impl FromStr for Source {
    type Err = Infallible;

    fn from_str(text: &str) -> Result<Self, Infallible> {
        Ok(Self {
            location: text.to_owned(),
            sha256: None,
        })
    }
}

impl Source {
    pub(crate) fn url(location: String, sha256: Option<&'static str>) -> Self {
        Self { location, sha256 }
    }

    pub(super) fn path(&self) -> Option<&Path> {
        let is_url = ["http://", "https://"]
            .iter()
            .any(|it| self.location.starts_with(it));
        (!is_url).then(|| Path::new(&self.location))
    }

    /// A text that changes if a local file is replaced.
    pub(super) fn identity(&self) -> String {
        let file = self.path().and_then(|it| fs::metadata(it).ok());
        let real = self.path().and_then(|it| it.canonicalize().ok());
        let version: Option<(PathBuf, _)> = real.zip(file.map(|it| (it.len(), it.modified().ok())));
        format!("{} {version:?}", self.location)
    }

    /// Opens the file. A download goes to a file in `directory` that has no name, and so leaves nothing behind.
    pub(crate) async fn open(&self, directory: &Path) -> Result<File, Error> {
        if let Some(path) = self.path() {
            return File::open(path).map_err(Error::file(path));
        }
        let mut file = tempfile::tempfile_in(directory).map_err(Error::file(directory))?;
        let environment = std::env::vars_os().filter_map(|(name, value)| {
            Some((name.into_string().ok()?, value.into_string().ok()?))
        });
        let client = nico_http::Client::new(environment.collect(), DOWNLOAD_TIMEOUT);
        tracing::info!(url = self.name(), "downloading");
        let cause = match client
            .download_to(&self.location, MAX_DOWNLOAD_BYTES, &file)
            .await
        {
            Ok(status) if status.is_success() => {
                return file.rewind().map(|()| file).map_err(Error::file(directory));
            }
            Ok(status) => format!("the server responds with {status}"),
            Err(error) => error.to_string(),
        };
        Err(Error::Download {
            url: self.name(),
            cause,
        })
    }

    pub(crate) fn invalid(&self, cause: impl Into<String>) -> Error {
        Error::Invalid {
            name: self.name(),
            cause: cause.into(),
        }
    }

    /// The location without the parts of a URL that may be secret.
    pub(super) fn name(&self) -> String {
        let Some((scheme, rest)) = self
            .location
            .split_once("://")
            .filter(|_| self.path().is_none())
        else {
            return self.location.clone();
        };
        let rest = rest.split('?').next().unwrap_or_default();
        format!("{scheme}://{}", rest.rsplit('@').next().unwrap_or_default())
    }
}
