//! The state of a host in a restore.

use crate::inspection::{flag, line};
use crate::{ApiServer, Inspection, LocalEtcd, ParseError};

/// The state of a host in a restore.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Survey {
    /// The state of Kubernetes.
    pub inspection: Inspection,
    /// The ID of the last restore that has stopped the host.
    pub restore: String,
    /// The progress of that restore.
    pub stage: Stage,
    /// Whether Kubernetes is kept from starting.
    pub is_fenced: bool,
    /// The ID of the restore whose backup the host has received.
    pub backup: Option<String>,
    /// Whether the host has the units of a known distribution.
    pub has_system: bool,
    /// The hash of the cluster's CA certificate. Agents of k3s and RKE2 report none.
    pub ca: Option<String>,
    /// The version of Kubernetes in the host's system.
    pub version: Option<String>,
    /// The reason why the host cannot get the data of a backup.
    pub problem: Option<String>,
    /// The reason why the host cannot become the only member with its own data.
    pub recovery_problem: Option<String>,
    /// Whether the host can restore only a backup that has its own CA.
    pub keeps_ca: bool,
    /// Whether a restore on this host raises etcd's revision, so that every client lists again.
    pub raises_revision: bool,
    /// The bytes that are available for etcd's data and a backup.
    pub free_bytes: Option<u64>,
    /// The size of the host's etcd data.
    pub data_bytes: u64,
    /// The quota of the host's etcd member, if it has had one.
    pub quota_bytes: Option<u64>,
}

/// The progress of a restore on one host.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Stage {
    /// The host has its old data.
    Stopped,
    /// The host's old data is set aside.
    Replaced,
    /// The host's old data is deleted.
    Emptied,
    /// The restore has ended, or there has never been one.
    #[default]
    Released,
}

impl Survey {
    /// Parses the standard output of [`script::restore::survey`](crate::script::restore::survey).
    pub fn parse(output: &str) -> Result<Self, ParseError> {
        let word = |key| line(output, key, |word, _| Some(word.to_owned())).ok();
        let cause = |key| line(output, key, |_, cause| Some(cause.to_owned())).ok();
        let bytes = |key| word(key)?.parse::<u64>().ok()?.checked_mul(1024);
        let (restore, stage) = line(output, "restore-stage", |id, stage| {
            let stage = match stage {
                "stopped" => Stage::Stopped,
                "replacing" | "replaced" | "ready" => Stage::Replaced,
                "emptied" => Stage::Emptied,
                "released" => Stage::Released,
                _ => return None,
            };
            Some((id.to_owned(), stage))
        })?;
        Ok(Self {
            inspection: Inspection::parse(output)?,
            restore,
            stage,
            is_fenced: flag(output, "restore-stopped"),
            backup: word("restore-backup"),
            has_system: flag(output, "restore-system"),
            ca: word("restore-ca"),
            version: word("restore-version"),
            problem: cause("restore-problem"),
            recovery_problem: cause("recovery-problem"),
            keeps_ca: flag(output, "restore-keeps-ca"),
            raises_revision: flag(output, "restore-raises-revision"),
            quota_bytes: word("restore-quota").and_then(|it| it.parse().ok()),
            free_bytes: bytes("restore-space"),
            data_bytes: bytes("restore-data").unwrap_or_default(),
        })
    }

    /// Returns the progress of the restore with this ID; `None` if it has not stopped the host.
    pub fn stage_in(&self, id: &str) -> Option<Stage> {
        (self.restore == id).then_some(self.stage)
    }

    /// Whether the restore with this ID keeps the host stopped.
    pub fn is_stopped_by(&self, id: &str) -> bool {
        let runs_etcd = matches!(self.inspection.etcd, LocalEtcd::Running(_));
        self.restore == id && self.stage != Stage::Released && self.is_fenced && !runs_etcd
    }

    /// Whether the host's etcd member is part of a quorum.
    pub fn has_leader(&self) -> bool {
        matches!(&self.inspection.etcd, LocalEtcd::Running(it) if it.leader.is_some())
    }

    /// Whether the host's etcd member votes, and nothing else of its join is left to do.
    pub fn has_joined(&self) -> bool {
        let Inspection {
            etcd,
            api_server,
            needs_join,
            ..
        } = &self.inspection;
        let votes = matches!(etcd, LocalEtcd::Running(it) if !it.members.is_empty());
        votes && self.has_leader() && !needs_join && !matches!(api_server, ApiServer::NotReady(_))
    }

    /// Whether the host has etcd data, and its API server works.
    pub fn serves(&self) -> bool {
        self.has_leader() && self.inspection.api_server == ApiServer::Ready
    }
}

/// Returns the token in the output of [`script::restore::read_token`](crate::script::restore::read_token).
pub fn token(output: &str) -> Option<&str> {
    output
        .lines()
        .find_map(|it| it.strip_prefix("restore-token: "))
}
