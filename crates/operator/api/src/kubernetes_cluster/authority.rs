//! The CA by which a cluster is recognized.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::EtcdBackup;
use crate::etcd_backup::Trigger;

/// The CA of a cluster's API.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Authority {
    /// Short hashes of its public keys. A CA that has one of them is the same, renewed or rotated.
    pub keys: Vec<String>,
    /// Its hash, as in `status.incarnation` of an EtcdBackup.
    pub incarnation: String,
    /// The time at which it took the place of an earlier CA.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<Time>,
    /// Another CA that serves in its place, which means that the cluster has lost its data.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub other: Option<OtherAuthority>,
}

impl Authority {
    /// Whether a backup can be of the cluster with this CA. A renewal changes the incarnation, so another one proves nothing.
    pub fn may_own(&self, backup: &EtcdBackup) -> bool {
        let has = |incarnation: &str| backup.incarnation() == Some(incarnation);
        has(&self.incarnation)
            || backup.spec.trigger != Trigger::Restore
                && self.since.iter().all(|it| it.0 <= backup.time())
                && !self.other.iter().any(|it| has(&it.incarnation))
    }
}

/// A CA that has taken the place of the cluster's.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct OtherAuthority {
    /// Its hash, as in `status.incarnation` of an EtcdBackup.
    pub incarnation: String,
    /// The Machine that has it.
    pub machine: String,
    /// The last good backup with the cluster's own CA.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_backup: Option<String>,
}

impl std::fmt::Display for OtherAuthority {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            out,
            "{} serves a new cluster with another CA; ",
            self.machine
        )?;
        match &self.last_backup {
            Some(name) => write!(out, "the last backup of the earlier one is {name}"),
            None => out.write_str("the earlier one has no backup"),
        }
    }
}

impl super::KubernetesClusterStatus {
    /// The CA that has taken the place of the cluster's.
    pub fn other_authority(&self) -> Option<&OtherAuthority> {
        self.authority.as_ref()?.other.as_ref()
    }
}
