//! The rules for disrupting several workers: budgets, waves, groups and failure domains.

use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use nico_api::kubernetes_cluster::Change;

use super::blocker::{Blocker, after, names};
use super::cluster::{ClusterState, RolloutNode};
use super::stage::Stage;
use super::{gates, harmless, own_host};
use crate::plan::known::readiness::MachineState;
use crate::role::Role;

/// Blocks the beginning of a worker's disruption while one in another group or failure domain is in progress.
pub(super) fn elsewhere(cluster: &ClusterState<'_>, machine: &MachineState) -> Option<Blocker> {
    let is_elsewhere = |it: &RolloutNode<'_>| {
        it.is_beside(machine)
            && it.stage != Stage::Joining
            && it.machine.placement.key() != machine.placement.key()
    };
    // A newer revision ends a worker's turn, but not the activation that the turn has started.
    let activating =
        cluster.that(|it| is_elsewhere(it) && it.is_activating && it.machine.awaits_health_check());
    (cluster.busy(is_elsewhere)).or_else(|| after(Change::Update, activating))
}

/// Blocks the beginning of a worker's update until the earlier groups have the commit. A fix does not wait.
pub(super) fn earlier_groups(
    cluster: &ClusterState<'_>,
    machine: &MachineState,
) -> Option<Blocker> {
    let mut groups = (0..machine.placement.group).filter(|_| !gates::is_suspect(machine));
    groups.find_map(|group| {
        let is_member = |it: &RolloutNode<'_>| {
            it.is_beside(machine)
                && it.machine.placement.group == group
                && it.stage != Stage::Joining
        };
        // A worker that is still being staged at this point is down.
        let waiting = cluster.that(|it| {
            is_member(it)
                && it.stage.is_part_of_rollout()
                && it.stage != Stage::Staging
                && !own_host::goes_last(cluster, it)
        });
        let down = cluster.that(|it| is_member(it) && !it.machine.facts.is_serving());
        let size = cluster.that(is_member).len();
        // A budget that is larger than the group must not let the rollout skip it.
        let skipped = || {
            let name = &cluster.input.strategy.worker_groups.get(group)?.name;
            let down = names(down.clone()).filter(|down| down.len() == size)?;
            Some(Blocker::GroupUnavailable(name.clone(), down))
        };
        after(Change::Update, waiting)
            .or_else(|| exhausted(cluster, group, size, down.clone()))
            .or_else(skipped)
    })
}

/// Blocks the restart of a worker once the budget of its group is reached. Workers that are down
/// count against this budget, whatever the cause. Joining machines do not count, because they have never
/// served. If `machine` itself is down, only restarts in progress count.
pub(super) fn unavailable(
    cluster: &ClusterState<'_>,
    machine: &MachineState,
    change: Change,
) -> Option<Blocker> {
    let group = machine.placement.group;
    let counts = |it: &RolloutNode<'_>| {
        it.is_beside(machine) && it.machine.placement.group == group && it.stage != Stage::Joining
    };
    let mut down = cluster.that(|it| counts(it) && it.active.is_some() && !it.is_draining());
    if machine.facts.is_serving() {
        down = cluster
            .that(|it| counts(it) && (it.active.is_some() || !it.machine.facts.is_serving()));
        down.extend(
            cluster
                .down_and_unconfigured(Role::Worker, change)
                .filter(|it| it.placement.group == group),
        );
    }
    let strategy = cluster.input.strategy;
    let has_own_budget = strategy
        .worker_groups
        .get(group)
        .is_some_and(|it| it.max_unavailable.is_some());
    if change == Change::Update && !has_own_budget && harmless::is_harmless(strategy, machine) {
        let wave = cluster.that(|it| {
            counts(it)
                && it.active == Some(Change::Update)
                && harmless::is_harmless(strategy, it.machine)
                && !it.machine.facts.is_down()
        });
        // A worker keeps its previous spec from its health check to the end of the rollout.
        let proven = cluster.that(|it| {
            counts(it)
                && it.stage == Stage::Current
                && it.machine.is_settled()
                && it.machine.record.has_own_update()
        });
        // That makes waves of 1, 4, 16 and 64.
        if wave.len() > 3 * proven.len() {
            return after(Change::Update, wave);
        }
        down.retain(|it| wave.iter().all(|other| other.machine != it.machine));
    }
    exhausted(cluster, group, cluster.that(counts).len() + 1, down)
}

/// Blocks if the workers that are `down` use up the budget of a group with `size` workers.
fn exhausted(
    cluster: &ClusterState<'_>,
    group: usize,
    size: usize,
    down: Vec<&MachineState>,
) -> Option<Blocker> {
    let strategy = cluster.input.strategy;
    let own = strategy.worker_groups.get(group).and_then(|it| {
        Some((
            it.max_unavailable.as_ref()?,
            format!("the group {}", it.name),
        ))
    });
    let (limit, setting) = own.unwrap_or((
        &strategy.max_unavailable_workers,
        "rollout.maxUnavailableWorkers".to_owned(),
    ));
    let limit = budget(limit, size);
    let down = names(down).filter(|down| down.len() >= limit)?;
    Some(Blocker::MaxUnavailable {
        down,
        limit,
        setting,
    })
}

/// The number of workers that may be down at once: at least 1, a percentage rounded down.
pub(super) fn budget(limit: &IntOrString, workers: usize) -> usize {
    let number = match limit {
        IntOrString::Int(number) => usize::try_from(*number).unwrap_or(1),
        IntOrString::String(it) => workers * it.trim_end_matches('%').parse().unwrap_or(0) / 100,
    };
    number.max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_percentage_is_rounded_down_to_at_least_one() {
        let text = |text: &str| IntOrString::String(text.to_owned());
        let table = [
            (IntOrString::Int(1), 5, 1),
            (IntOrString::Int(3), 5, 3),
            (text("10%"), 5, 1),
            (text("50%"), 5, 2),
            (text("100%"), 5, 5),
            (text("25%"), 200, 50),
        ];
        for (limit, workers, expected) in table {
            assert_eq!(budget(&limit, workers), expected, "{limit:?} of {workers}");
        }
    }
}
