//! Errors of Git mirrors.

use std::path::PathBuf;

use nico_api::names::InvalidName;
use nico_api::reason::ConfigurationReason;
use nico_git::{GitError, LargeFileError};
use nico_process::ProgramError;
use nico_runtime::category::{Categorized, Category};

/// An error while resolving, fetching or exporting a commit.
#[derive(Debug, thiserror::Error)]
pub enum MirrorError {
    /// `file` URLs are disabled.
    #[error(
        "{url} is a file URL, which the operator does not allow; use https or ssh, or start the operator with NIO_ALLOW_FILE_URLS=true"
    )]
    FileUrlNotAllowed {
        /// The repository.
        url: String,
    },
    /// The Git server returned an error or is unreachable.
    #[error(transparent)]
    Remote(#[from] GitError),
    /// The commit does not exist or is not reachable from a branch or tag.
    #[error(
        "{url} has no commit {commit} that is reachable from a branch or tag; push it, or \
         correct spec.ref"
    )]
    CommitNotFound {
        /// The repository.
        url: String,
        /// The requested commit.
        commit: String,
    },
    /// A submodule has no entry in `.gitmodules`.
    #[error(
        "commit {commit} of {url} has a submodule at {path:?} without a URL; correct .gitmodules"
    )]
    SubmoduleNotNamed {
        /// The repository.
        url: String,
        /// The commit.
        commit: String,
        /// The path of the submodule.
        path: String,
    },
    /// A submodule has an invalid URL.
    #[error("the submodule {path:?} of {url} has an invalid URL: {source}")]
    SubmoduleUrl {
        /// The repository.
        url: String,
        /// The path of the submodule.
        path: String,
        /// The problem.
        source: InvalidName,
    },
    /// A submodule could not be fetched.
    #[error("cannot fetch the submodule {path:?} of {url}: {source}")]
    Submodule {
        /// The repository.
        url: String,
        /// The path of the submodule.
        path: String,
        /// The underlying error.
        source: Box<MirrorError>,
    },
    /// Git LFS files could not be fetched.
    #[error("cannot fetch {files} of {url} from Git LFS: {source}")]
    LargeFiles {
        /// The repository.
        url: String,
        /// The files.
        files: String,
        /// The underlying error.
        source: LargeFileError,
    },
    /// Git LFS files were transformed by an LFS extension.
    #[error(
        "cannot read {files} of {url}: Git LFS extensions are not supported; store the content \
         without an extension (see git lfs ext)"
    )]
    LargeFileExtension {
        /// The repository.
        url: String,
        /// The files.
        files: String,
    },
    /// The URL of the Git LFS server is invalid.
    #[error("lfs.url in .lfsconfig of {url} is invalid: {source}")]
    LargeFileServer {
        /// The repository.
        url: String,
        /// The problem.
        source: InvalidName,
    },
    /// The operator is shutting down.
    #[error("the operator is shutting down")]
    ShuttingDown,
    /// `git` failed on the local mirror.
    #[error("cannot {task} the mirror of {url}: {source}")]
    Mirror {
        /// The operation, worded to follow "cannot".
        task: &'static str,
        /// The repository.
        url: String,
        /// The underlying error.
        source: ProgramError,
    },
    /// A write to the operator's disk failed.
    #[error("cannot write {}: {source}", path.display())]
    Storage {
        /// The file or directory.
        path: PathBuf,
        /// The I/O error.
        source: std::io::Error,
    },
}

impl MirrorError {
    /// Returns whether a corrupt mirror, rather than the server, could be the cause. When a mirror is
    /// corrupt, `git` prints various errors, some of which suggest that the repository is missing.
    pub(super) fn may_be_corruption(&self) -> bool {
        matches!(
            self,
            Self::Mirror {
                source: ProgramError::Failed { .. },
                ..
            } | Self::Remote(GitError::Failed { .. } | GitError::RepositoryNotFound { .. })
        )
    }

    /// Returns the condition reason for this error.
    pub fn reason(&self) -> ConfigurationReason {
        match self {
            Self::FileUrlNotAllowed { .. } => ConfigurationReason::FileUrlNotAllowed,
            Self::CommitNotFound { .. } => ConfigurationReason::ReferenceNotFound,
            Self::SubmoduleNotNamed { .. }
            | Self::SubmoduleUrl { .. }
            | Self::LargeFileServer { .. } => ConfigurationReason::RepositoryNotFound,
            Self::Submodule { source, .. } => source.reason(),
            Self::LargeFileExtension { .. } => ConfigurationReason::NotSupported,
            Self::Mirror { .. } | Self::Storage { .. } | Self::ShuttingDown => {
                ConfigurationReason::GitFailed
            }
            Self::LargeFiles { source, .. } => match source {
                LargeFileError::Remote(error) => reason(error),
                LargeFileError::ProgramMissing | LargeFileError::ContentMissing => {
                    ConfigurationReason::GitFailed
                }
            },
            Self::Remote(error) => reason(error),
        }
    }
}

/// Returns the condition reason for an error from the Git server or the connection to it.
fn reason(error: &GitError) -> ConfigurationReason {
    match error {
        GitError::PasswordInUrl { .. } => ConfigurationReason::InvalidSpec,
        GitError::RepositoryNotFound { .. } => ConfigurationReason::RepositoryNotFound,
        GitError::ReferenceNotFound { .. } | GitError::Empty { .. } => {
            ConfigurationReason::ReferenceNotFound
        }
        GitError::AuthenticationFailed { .. }
        | GitError::UnusableCredentials { .. }
        | GitError::HostKeyRejected { .. }
        | GitError::CertificateRejected { .. }
        | GitError::Login(_)
        | GitError::PrivateKey { .. } => ConfigurationReason::GitAuthenticationFailed,
        GitError::Unreachable { .. } | GitError::TimedOut { .. } => {
            ConfigurationReason::GitUnreachable
        }
        GitError::Failed { .. }
        | GitError::Agent(_)
        | GitError::Start(_)
        | GitError::KnownHosts(_) => ConfigurationReason::GitFailed,
    }
}

impl Categorized for MirrorError {
    /// Returns the category, which decides whether the error is retried. A missing repository, reference
    /// or permission is retried, because it can be added on the server without any change to the object.
    /// Only input that the operator itself rejects is not retried.
    fn category(&self) -> Category {
        match self {
            Self::CommitNotFound { .. } => Category::Waiting,
            // Only a different spec or commit can fix these.
            Self::FileUrlNotAllowed { .. }
            | Self::SubmoduleNotNamed { .. }
            | Self::SubmoduleUrl { .. }
            | Self::LargeFileExtension { .. }
            | Self::LargeFileServer { .. } => Category::InvalidInput,
            Self::Submodule { source, .. } => source.category(),
            Self::Mirror { .. } | Self::Storage { .. } | Self::ShuttingDown => Category::Transient,
            Self::LargeFiles { source, .. } => retryable(source.category()),
            Self::Remote(error) => retryable(error.category()),
        }
    }
}

/// Makes a rejection by the server retryable, because the server's state can change.
fn retryable(category: Category) -> Category {
    match category {
        Category::InvalidInput => Category::Waiting,
        category => category,
    }
}
