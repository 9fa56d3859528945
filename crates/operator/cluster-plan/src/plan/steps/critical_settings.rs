//! Holds a commit that changes a critical setting until a user has approved it, and etcd is backed up.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use nico_api::etcd_backup::Trigger;
use nico_api::settings::CriticalSettings;

use super::backups;
use crate::observed::Observed;
use crate::plan::known::readiness::MachineState;
use crate::plan::known::settings;
use crate::plan::permitted::blocker::Blocker;

/// The value of `status.criticalSettings`.
pub(super) fn status(
    observed: &Observed,
    machines: &[MachineState],
    now: Timestamp,
) -> Option<CriticalSettings> {
    let (cluster, changes) = (&observed.cluster, settings::critical(machines));
    changes.first()?;
    let seen = cluster
        .status
        .as_ref()
        .and_then(|it| it.critical_settings.as_ref()?.approved_at.clone());
    let approved_at = cluster
        .approved(&changes)
        .map(|_| seen.unwrap_or(Time(now)));
    Some(CriticalSettings {
        changes,
        approved_at,
    })
}

/// What the changes wait for. The backup must be newer than their approval, and than `since`.
pub(super) fn blocker(
    observed: &Observed,
    settings: &CriticalSettings,
    since: Timestamp,
) -> Option<Blocker> {
    let cluster = &observed.cluster;
    let Some((approval, Time(approved_at))) = cluster
        .approved(&settings.changes)
        .zip(settings.approved_at.clone())
    else {
        let changes = Vec::from_iter(settings.changes.iter().map(|it| &*it.summary)).join(", and ");
        return Some(Blocker::SettingNotApproved(format!(
            "{changes}, which needs {}",
            cluster.command("approve")
        )));
    };
    let message = backups::missing(observed, Trigger::Upgrade, since.max(approved_at))?;
    let message = backups::with_way_out(observed, message, "approve --skip-backup");
    (!approval.skip_backup).then_some(Blocker::BackupFirst(message))
}
