//! The places that charts come from.

use std::fmt;
use std::path::PathBuf;

use nico_terminal::text::printable;

use crate::url::without_secrets;

/// The place of all versions of one chart. It is shown without the password and the query of a URL.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Source {
    /// A repository of an OCI registry.
    Oci {
        /// `oci://HOST/PATH/CHART`, without a tag.
        url: String,
        /// True for plain HTTP, as `spec.insecure` of Flux's sources.
        insecure: bool,
    },
    /// A Helm repository.
    Repository {
        /// The URL of the folder with `index.yaml`.
        url: String,
        /// The name of the chart in the index.
        chart: String,
    },
    /// A folder with archives as `helm pull` names them, or with unpacked charts; or one such chart.
    Folder {
        /// The folder.
        path: PathBuf,
        /// The name of the chart.
        chart: String,
    },
}

impl Source {
    /// The name of the chart.
    pub fn chart(&self) -> &str {
        match self {
            Self::Oci { url, .. } => {
                let url = url.trim_end_matches('/');
                url.rsplit('/').next().unwrap_or(url)
            }
            Self::Repository { chart, .. } | Self::Folder { chart, .. } => chart,
        }
    }
}

impl fmt::Display for Source {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(&printable(&match self {
            Self::Oci { url, .. } => without_secrets(url),
            Self::Repository { url, chart } => format!("{chart} in {}", without_secrets(url)),
            Self::Folder { path, chart } => format!("{chart} in {}", path.display()),
        }))
    }
}

impl fmt::Debug for Source {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Source({self})")
    }
}
