//! The change for which a cluster waits for approval, as `nico approve` and the web UI confirm it.

use kube::{Api, ResourceExt};
use nico_api::KubernetesCluster;
use nico_api::kubernetes_cluster::{OtherAuthority, PendingRemoval};
use nico_api::labels::{APPROVED_INCARNATION, APPROVED_SETTINGS, SKIP_BACKUP};
use nico_api::reason::BlockerReason;
use nico_api::settings::{Approval, SettingChange};
use nico_terminal::text::printable;
use serde_json::json;

use crate::{Error, edits};

/// A change that waits.
#[derive(Clone, Copy)]
pub enum Pending<'a> {
    /// A new, empty cluster takes the place of one that has lost its data.
    DataLoss(&'a OtherAuthority),
    /// Machines leave.
    Removals(&'a [PendingRemoval]),
    /// Nodes get `NoExecute` taints.
    Taints(&'a [String]),
    /// Critical settings change.
    Settings(&'a [SettingChange]),
    /// An upgrade or a removal goes on without its backup. Holds the message of the blocker.
    NoBackup(&'a str),
}

/// What a user has to read before an approval.
pub struct Confirmation {
    /// The sentence that introduces the items.
    pub heading: String,
    /// Each change, with its consequences.
    pub items: Vec<(String, Vec<String>)>,
    /// A sentence about the backup.
    pub backup: Option<&'static str>,
    /// The question.
    pub question: String,
}

impl<'a> Pending<'a> {
    /// Returns the change that is approved first. One that waits for a backup counts only with `skip_backup`.
    ///
    /// # Errors
    /// If nothing waits.
    pub fn of(cluster: &'a KubernetesCluster, skip_backup: bool) -> Result<Self, Error> {
        match &cluster.status {
            Some(it) if let Some(other) = it.other_authority() => Ok(Self::DataLoss(other)),
            Some(it) if !it.pending_removals.is_empty() => Ok(Self::Removals(&it.pending_removals)),
            Some(it) if !it.pending_taints.is_empty() => Ok(Self::Taints(&it.pending_taints)),
            Some(it) if let Some(settings) = &it.critical_settings => {
                Ok(Self::Settings(&settings.changes))
            }
            Some(it)
                if skip_backup
                    && let Some(blocker) = (it.blockers.iter())
                        .find(|it| it.reason == BlockerReason::BackupFirst.as_str()) =>
            {
                Ok(Self::NoBackup(&blocker.message))
            }
            _ => Err(Error::Refused(format!(
                "no removal from cluster {} waits for approval, and no taint or setting does",
                cluster.name_any()
            ))),
        }
    }

    /// Describes the change. `cluster` is its name as the user should read it.
    pub fn confirmation(self, cluster: &str, skip_backup: bool) -> Confirmation {
        let item = |text: &str, details: &[String], prefix: &str| {
            (
                printable(text),
                details
                    .iter()
                    .map(|it| format!("{prefix}{}", printable(it)))
                    .collect(),
            )
        };
        match self {
            Self::DataLoss(other) => Confirmation {
                heading: format!("Cluster {cluster} has lost its data:"),
                items: vec![item(&other.to_string(), &[], "")],
                backup: Some("Nothing is restored. The backups of the earlier cluster stay."),
                question: "Go on with the new cluster?".to_owned(),
            },
            Self::Removals(all) => Confirmation {
                heading: format!(
                    "These machines will leave cluster {cluster}, and their Kubernetes data will be erased:"
                ),
                items: all
                    .iter()
                    .map(|it| item(&it.machine, &it.volumes, "local volume "))
                    .collect(),
                backup: None,
                question: format!("Remove {}?", machines(all).join(", ")),
            },
            Self::Taints(all) => Confirmation {
                heading: format!(
                    "Most Nodes of cluster {cluster} will evict every Pod that does not tolerate their taints:"
                ),
                items: all
                    .iter()
                    .map(|it| item(&it.replacen('/', "  ", 1), &[], ""))
                    .collect(),
                backup: None,
                question: "Taint these Nodes?".to_owned(),
            },
            Self::Settings(all) => Confirmation {
                heading: format!(
                    "These settings of cluster {cluster} cannot be changed node by node:"
                ),
                items: all
                    .iter()
                    .map(|it| {
                        (
                            printable(&it.summary),
                            it.warnings().iter().map(|it| printable(it)).collect(),
                        )
                    })
                    .collect(),
                backup: Some(if skip_backup {
                    "etcd is not backed up."
                } else {
                    "etcd is backed up first."
                }),
                question: "Is the cluster prepared for this?".to_owned(),
            },
            Self::NoBackup(message) => Confirmation {
                heading: format!("The rollout of cluster {cluster} waits for a backup:"),
                items: vec![item(message, &[], "")],
                backup: Some(
                    "Without it, the control plane's data cannot be restored if the change damages it.",
                ),
                question: "Go on without a backup?".to_owned(),
            },
        }
    }

    /// Approves the change, and returns the reason and the note of its Event.
    ///
    /// # Errors
    /// If an API request fails.
    pub async fn approve(
        self,
        api: &Api<KubernetesCluster>,
        cluster: &KubernetesCluster,
        skip_backup: bool,
    ) -> Result<(&'static str, String), Error> {
        let name = &cluster.name_any();
        Ok(match self {
            Self::DataLoss(other) => {
                edits::annotate(api, name, APPROVED_INCARNATION, &other.incarnation).await?;
                (
                    "DataLossApproved",
                    format!("accepted the new cluster on {}", other.machine),
                )
            }
            Self::Removals(all) => {
                edits::approve_removals(api, name, &machines(all)).await?;
                (
                    "RemovalApproved",
                    format!("approved the removal of {}", machines(all).join(", ")),
                )
            }
            Self::Taints(all) => {
                edits::approve_removals(api, name, all).await?;
                ("TaintApproved", format!("approved {}", all.join(", ")))
            }
            Self::Settings(all) => {
                let approval = Approval {
                    skip_backup,
                    ..cluster.approval_of(all)
                };
                edits::annotate(api, name, APPROVED_SETTINGS, &json!(approval).to_string()).await?;
                (
                    "SettingApproved",
                    format!("approved that {}", approval.changes.join(", and ")),
                )
            }
            Self::NoBackup(_) => {
                let waiver = cluster.backup_waiver().ok_or_else(|| {
                    Error::Refused(format!(
                        "the rollout of cluster {name} has not begun; try again"
                    ))
                })?;
                edits::annotate(api, name, SKIP_BACKUP, &waiver).await?;
                (
                    "BackupSkipped",
                    "let the rollout go on without a backup".to_owned(),
                )
            }
        })
    }
}

fn machines(removals: &[PendingRemoval]) -> Vec<String> {
    removals.iter().map(|it| it.machine.clone()).collect()
}
