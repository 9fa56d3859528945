//! The paths and messages of the access API.

use serde::{Deserialize, Serialize};

use crate::kubeconfigs::Issued;
use crate::login::Role;

/// `GET` lists the kubeconfigs, and `POST` takes a [`NewKubeconfig`].
pub(super) const KUBECONFIGS: &str = "/nico/kubeconfigs";
/// `POST` takes a [`NewRevocation`].
pub(super) const REVOCATIONS: &str = "/nico/revocations";
/// `POST` takes a [`NewLink`] and returns the link. `DELETE` revokes all links and sessions.
pub(super) const LOGINS: &str = "/nico/logins";
/// `GET` returns the [`Launch`].
pub(super) const LAUNCH: &str = "/nico/launch";

/// The build of a server and the flags with which it was started, which a move repeats on another host.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Launch {
    /// The Git commit of the binary, or `unknown`.
    pub commit: String,
    /// The long name and the value of each flag that was given, as an argument or in the environment.
    pub flags: Vec<(String, String)>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct NewKubeconfig {
    pub(super) name: String,
    pub(super) role: Role,
    pub(super) seconds: u64,
    /// The URL at which the client reached the server.
    pub(super) url: String,
}

#[derive(Serialize, Deserialize)]
pub(super) struct NewRevocation {
    pub(super) name: String,
    pub(super) cascade: bool,
}

#[derive(Serialize, Deserialize)]
pub(super) struct NewLink {
    pub(super) role: Role,
    /// The URL at which the client reached the server.
    pub(super) url: String,
}

/// A new kubeconfig.
#[derive(Serialize, Deserialize)]
#[non_exhaustive]
pub struct Created {
    /// Its entry in the server's list.
    pub issued: Issued,
    /// The content of the file. The server keeps no copy of its private key.
    pub kubeconfig: String,
}

/// The result of revoking a kubeconfig.
#[derive(Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Revocation {
    /// The names of the revoked kubeconfigs.
    pub revoked: Vec<String>,
    /// The names of the kubeconfigs that were created with the revoked one, and are still valid.
    pub remaining: Vec<String>,
    /// Whether a revoked kubeconfig had the role `admin`.
    pub admin: bool,
    /// The number of web UI sessions and login links that ended.
    pub logins: usize,
    /// Whether the server has replaced its `admin.kubeconfig`.
    pub replaced: bool,
    /// The reason why the revocation is not on disk yet. It is in effect, and the server keeps
    /// trying to store it, but a restart would undo it.
    pub unsaved: Option<String>,
}
