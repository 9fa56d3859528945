//! The differences between k3s and RKE2, which is k3s under another name with other defaults.
//!
//! After `pkg/cli/defaults/defaults.go` of rancher/rke2. As with `version.Program` in their sources, a
//! process is one of the two for its whole life.

use std::fmt;
use std::path::PathBuf;
use std::sync::OnceLock;

pub(super) const API_PORT: u16 = 6443;

static PROGRAM: OnceLock<Program> = OnceLock::new();

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Program {
    K3s,
    Rke2,
}

/// The program that this process simulates.
pub(super) fn program() -> Program {
    PROGRAM.get().copied().unwrap_or(Program::K3s)
}

impl Program {
    /// Makes this the program of the process.
    pub(super) fn select(self) {
        PROGRAM.get_or_init(|| self);
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::K3s => "k3s",
            Self::Rke2 => "rke2",
        }
    }

    /// The port at which nodes join.
    pub(super) fn supervisor_port(self) -> u16 {
        match self {
            Self::K3s => API_PORT,
            Self::Rke2 => 9345,
        }
    }

    /// A path in the data directory.
    pub(super) fn data(self, path: &str) -> PathBuf {
        format!("/var/lib/rancher/{self}/{path}").into()
    }

    /// A path in the configuration directory.
    pub(super) fn etc(self, path: &str) -> PathBuf {
        format!("/etc/rancher/{self}/{path}").into()
    }

    /// The path of a supervisor endpoint.
    pub(super) fn endpoint(self, name: &str) -> String {
        format!("/v1-{self}/{name}")
    }

    /// The URL of the supervisor beside the API server at `host:port`.
    pub(super) fn supervisor_beside(self, api: &str) -> String {
        format!("https://{}", self.at_port(api, self.supervisor_port()))
    }

    /// The `host:port` of the API server beside the supervisor at `url`.
    pub(super) fn api_beside(self, url: &str) -> String {
        self.at_port(url.trim_start_matches("https://"), API_PORT)
    }

    /// k3s serves both at one port, whichever a load balancer may give it.
    fn at_port(self, address: &str, port: u16) -> String {
        match address.rsplit_once(':') {
            Some((host, _)) if self == Self::Rke2 => format!("{host}:{port}"),
            _ => address.to_owned(),
        }
    }
}

impl fmt::Display for Program {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.name())
    }
}
