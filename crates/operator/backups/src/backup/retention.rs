//! Decides which backups of a cluster are deleted.

use std::time::Duration;

use jiff::Timestamp;
use kube::ResourceExt;
use nico_api::duration::has_elapsed;
use nico_api::{EtcdBackup, EtcdRestore};

/// The number of failed backups that stay listed.
const FAILURES: usize = 3;

/// The age up to which a backup is taken to be newer than one from the future.
const FRESH: Duration = Duration::from_mins(10);

/// The most backups of each trigger that the nodes keep: a day of the default schedule.
pub(super) const KEEP_ON_NODES: i32 = 4;

/// Returns the names of the backups that the nodes keep, the newest first, and of the other good ones.
pub(super) fn on_nodes(
    backups: &[EtcdBackup],
    keep: i32,
    now: Timestamp,
) -> (Vec<String>, Vec<String>) {
    let is_local =
        |it: &&EtcdBackup| it.is_good() && it.status.iter().all(|it| it.storage.s3.is_none());
    let mut local = Vec::from_iter(backups.iter().filter(is_local).cloned());
    local.sort_by_key(|it| it.rank(now));
    let dropped = expired(&local, keep.min(KEEP_ON_NODES), &[], now);
    let dropped = Vec::from_iter(dropped.into_iter().map(ResourceExt::name_any));
    let kept = local
        .iter()
        .map(ResourceExt::name_any)
        .filter(|it| !dropped.contains(it));
    (kept.collect(), dropped)
}

/// Returns the backups to delete. The newest `keep` good ones of each trigger stay, and always at least one, so that a
/// schedule never displaces the backup from before an upgrade, and failures never displace a good backup. A backup
/// that a restore still needs stays too. Each incarnation is counted separately, so that a new, empty cluster never
/// displaces the backups of the one whose name it has.
pub(super) fn expired<'a>(
    backups: &'a [EtcdBackup],
    keep: i32,
    restores: &[EtcdRestore],
    now: Timestamp,
) -> Vec<&'a EtcdBackup> {
    let unfinished = restores.iter().filter(|it| !it.is_finished());
    let needed = unfinished.filter_map(|it| Some(&it.spec.backup_ref.as_ref()?.name));
    let mut finished = Vec::from_iter(backups.iter().filter(|it| it.is_finished()));
    finished.sort_by_key(|it| it.rank(now));
    // After a wrong clock, the last backup from the future may have the newest data.
    let mut good = finished.iter().filter(|it| it.is_good());
    let has_fresh = (good.clone().next())
        .is_some_and(|it| !it.is_from_the_future(now) && !has_elapsed(it.time(), FRESH, now));
    let spared = good.find(|it| it.is_from_the_future(now) && !has_fresh);
    let needed = Vec::from_iter(needed.cloned().chain(spared.map(|it| it.name_any())));
    let kind = |it: &'a EtcdBackup| it.is_good().then(|| (it.spec.trigger, it.incarnation()));
    let is_expired = |index: usize, backup: &'a EtcdBackup| {
        let newer = finished[..index]
            .iter()
            .filter(|it| kind(it) == kind(backup));
        let limit = if backup.is_good() {
            usize::try_from(keep).unwrap_or(1)
        } else {
            FAILURES
        };
        newer.count() >= limit.max(1) && !needed.contains(&backup.name_any())
    };
    let expired = finished
        .iter()
        .enumerate()
        .filter(|(index, it)| is_expired(*index, it));
    expired.map(|(_, it)| *it).collect()
}

#[cfg(test)]
mod tests {
    use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
    use nico_api::etcd_backup::Trigger;
    use nico_api::machine_operation::OperationPhase;

    use super::*;

    /// A letter for each backup, oldest first: `s` scheduled, `u` before an upgrade, `f` failed, `r` running,
    /// `n` scheduled and needed by a restore, `o` scheduled for another incarnation, `t` and `T` dated a year ahead,
    /// `e` scheduled an hour earlier.
    fn remaining(letters: &str, keep: i32) -> String {
        let backup = |(second, letter): (i64, char)| {
            let mut backup = EtcdBackup::default();
            backup.metadata.name = Some(letter.to_string());
            backup.spec.trigger = if letter == 'u' {
                Trigger::Upgrade
            } else {
                Trigger::Schedule
            };
            let status = backup.status.get_or_insert_default();
            status.incarnation = (letter == 'o').then(|| "other".to_owned());
            let shift = match letter {
                't' | 'T' => 365 * 86_400,
                'e' => -3600,
                _ => 0,
            };
            status.started_at = Some(Time(Timestamp::from_second(second + shift).unwrap()));
            status.finished_at.clone_from(&status.started_at);
            status.phase = Some(match letter {
                'f' => OperationPhase::Failed,
                'r' => OperationPhase::Running,
                _ => OperationPhase::Succeeded,
            });
            backup
        };
        let backups = Vec::from_iter((0..).zip(letters.chars()).map(backup));
        let mut restore = EtcdRestore::default();
        restore.spec.backup_ref.get_or_insert_default().name = "n".to_owned();
        let expired = expired(
            &backups,
            keep,
            &[restore],
            Timestamp::from_second(60).unwrap(),
        );
        let letters = backups.iter().zip(letters.chars());
        letters
            .map(|(it, letter)| if expired.contains(&it) { '-' } else { letter })
            .collect()
    }

    #[test]
    fn the_last_good_backup_is_never_deleted() {
        for (before, keep, after) in [
            ("ssss", 2, "--ss"),
            ("oosss", 2, "oo-ss"),
            ("ssooo", 2, "ss-oo"),
            ("usss", 1, "u--s"),
            ("sfffff", 1, "s--fff"),
            ("ssr", 1, "-sr"),
            ("snss", 1, "-n-s"),
            ("tts", 2, "-ts"),
            ("ttss", 2, "--ss"),
            ("eetT", 2, "ee-T"),
            ("tT", 1, "-T"),
            ("ss", 0, "-s"),
            ("ss", -1, "-s"),
        ] {
            assert_eq!(remaining(before, keep), after, "keep {keep}");
        }
    }
}
