//! What belongs to the data of a cluster: a critical setting, and the join token.

use kube::ResourceExt;
use nico_api::NixosConfiguration;
use nico_api::labels::APPROVED_SETTINGS;
use nico_api::node_change::NodeChange;
use nico_api::settings::{Approval, Risk, SettingChange};
use nico_cluster_plan::role::Role;
use serde_json::json;

use super::World;
use crate::commits::Commit;
use crate::configuration::machine_of;
use crate::coverage::Situation;
use crate::events::Distribution;
use crate::host::System;

/// The change that staging finds on a host.
pub(super) fn change(runs: &System, staged: Commit) -> Option<SettingChange> {
    let (from, to) = (runs.commit.setting, staged.setting);
    (from != to && runs.role == Role::ControlPlane).then(|| SettingChange {
        summary: format!("{from} to {to}"),
        risk: Some(Risk {
            irreversible: true,
            ..Risk::default()
        }),
        restarts_workers: true,
    })
}

impl World {
    /// Simulates a user who runs `nico approve --skip-backup` for a rollout that has waited for a minute.
    pub(super) fn approve_settings(&mut self) {
        for (number, cluster) in self.clusters.iter_mut().enumerate() {
            let Some(status) = &cluster.object.status else {
                continue;
            };
            let started = status
                .rollout
                .as_ref()
                .and_then(|it| it.started_at.as_ref());
            if let Some(settings) = &status.critical_settings
                && started.is_none_or(|it| it.0.as_second() + 60 < self.now)
            {
                let approval = Approval {
                    skip_backup: true,
                    ..cluster.object.approval_of(&settings.changes)
                };
                (cluster.object.annotations_mut())
                    .insert(APPROVED_SETTINGS.to_owned(), json!(approval).to_string());
                self.approved_settings
                    .extend(approval.changes.into_iter().map(|it| (number, it)));
            }
        }
    }

    /// Invariant: the setting changes only with an approval, and no rollback returns it or a replaced token.
    pub(super) fn check_cluster_data(
        &mut self,
        configuration: &NixosConfiguration,
        new: &System,
    ) -> Result<(), String> {
        let (machine, is_rollback) = (
            machine_of(configuration),
            NodeChange::of(configuration).failure.is_some(),
        );
        let old = self.hosts[&machine].system.as_ref().unwrap();
        if is_rollback && new.distribution == Distribution::K3s && new.token < old.token {
            return Err(format!("{machine} was rolled back to a replaced token"));
        }
        let Some(change) = change(old, new.commit) else {
            return Ok(());
        };
        self.coverage.record(Situation::CriticalSettingChanged);
        match (
            is_rollback,
            self.approved_settings
                .contains(&(new.cluster, change.summary)),
        ) {
            (true, _) => Err(format!(
                "{machine} was rolled back across an irreversible change"
            )),
            (_, false) if self.clusters[new.cluster].has_responded() => Err(format!(
                "{machine} changed a critical setting without an approval"
            )),
            _ => Ok(()),
        }
    }
}
