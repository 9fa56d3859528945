//! Assesses a cluster: its machines, their state, and the next steps of its rollout.

use std::collections::BTreeMap;

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::etcd_backup::Trigger;
use nico_api::kubernetes_cluster::{Change, PendingRemoval};
use nico_api::kubernetes_cluster::{Revision, SourceStatus};
use nico_api::names::{CommitId, MachineName};
use nico_api::settings::CriticalSettings;
use nico_api::{MachineOperation, NixosConfiguration, labels};

use super::repinning;
use super::rollout::{RolloutPlan, State, conversion};
use crate::action::Action;
use crate::naming;
use crate::observed::{Observed, OwnedSecret, Source};
use crate::plan::desired::attempt::Attempt;
use crate::plan::desired::commits;
use crate::plan::desired::proven::Unproven;
use crate::plan::known::disruptive_operation::is_defragmenting;
use crate::plan::known::replaced;
use crate::plan::permitted::blocker::{Blocked, Blocker};
use crate::plan::permitted::taints;
use crate::role::Role;
use crate::secrets::{DeliveredCopies, key_source};

use crate::plan::desired::adoption::Adoption;
use crate::plan::desired::configuration::DesiredState;
use crate::plan::desired::installation::Installation;
use crate::plan::desired::leaving::{leaving, released};
use crate::plan::desired::selection::Selection;
use crate::plan::known::inventory::Inventory;
use crate::plan::known::readiness::MachineState;
use crate::plan::known::topology::Topology;
use crate::plan::permitted::input::RolloutInput;

use super::{backups, critical_settings, restore, rollout};
use crate::plan::desired::{
    adoption, cluster_init, configuration, installation, reboots, restart, rollback, selection,
};
use crate::plan::known::{history, readiness, settings, topology};
use crate::plan::permitted::{approval, blocker, window};

/// The planner's conclusions about a cluster that is not being deleted.
#[derive(Clone, Debug)]
pub struct Assessment {
    /// The selected machines.
    pub selection: Selection,
    /// The commits with the current systems; `None` while the source is not resolved.
    pub(crate) source: Option<SourceStatus>,
    /// The desired state of the machines; `None` while the source is not resolved, or the join token is unusable.
    pub desired_state: Option<DesiredState>,
    /// The claimed machines that stay in the cluster, control plane nodes first.
    pub members: Vec<MachineState>,
    /// The desired configuration of each member.
    pub desired: BTreeMap<MachineName, NixosConfiguration>,
    /// The machines that cannot be installed or adopted, each with the reason.
    pub blocked: BTreeMap<MachineName, (Installation, String)>,
    /// The result of verifying the machines of an adopted cluster.
    pub adoption: Adoption,
    /// The machines that need a restart.
    pub restarts: BTreeMap<MachineName, restart::Need>,
    /// The removals that wait for a user.
    pub pending_removals: Vec<PendingRemoval>,
    /// The taints that wait for a user.
    pub(crate) pending_taints: Vec<String>,
    /// The staged changes that need an approval.
    pub(crate) critical_settings: Option<CriticalSettings>,
    /// The next steps of the rollout.
    pub rollout: RolloutPlan,
    /// The actions of those steps.
    pub(crate) steps: Vec<Action>,
}

/// Assesses a cluster that is not being deleted: its machines, their state, and the rollout.
pub fn assess(inventory: &Inventory<'_>, now: Timestamp) -> Assessment {
    let mut assessment = assess_with(inventory, commits::compared(inventory.observed), now);
    if let Some(cause) = repinning::next(inventory.observed, &assessment) {
        let source = cause.commits(inventory.observed, &assessment);
        assessment = assess_with(inventory, source, now);
    }
    if let Some(source) = &mut assessment.source {
        let head = commits::head(inventory.observed).map(ToString::to_string);
        source.pending_commit = head.filter(|it| *it != source.latest_commit);
    }
    // After a failure or a rollback, the old hash shows that the commits were compared for other members.
    let is_held = matches!(assessment.rollout.state, State::Failed { .. })
        || rollback::requested(&inventory.observed.cluster).is_some();
    if let (Some(source), Some(desired)) = (&mut assessment.source, &assessment.desired_state)
        && (!is_held || source.configuration_hash.is_empty())
    {
        source.configuration_hash = desired.revision().configuration_hash;
    }
    assessment
}

fn assess_with(
    inventory: &Inventory<'_>,
    source: Option<SourceStatus>,
    now: Timestamp,
) -> Assessment {
    let observed = inventory.observed;
    let mut selection = selection::select(inventory);
    let pending_removals = approval::pending(inventory, &mut selection);
    let rollback = rollback::active(observed);
    let pinned = rollback
        .as_ref()
        .map(|it| &it.commit)
        .or(source.as_ref().map(|it| &it.commit))
        .and_then(|it| it.parse().ok());
    let has_token = !matches!(observed.join_token, OwnedSecret::Unusable(_));
    let state_at = |pinned: Option<&CommitId>| match &observed.source {
        Source::Resolved { repository, commit } if has_token => Some(DesiredState::new(
            &observed.cluster,
            repository,
            pinned.unwrap_or(commit),
            &topology_of(observed, &selection),
            observed.has_bootstrap_token,
            delivered_copies(observed, &selection),
        )),
        _ => None,
    };
    let desired_state = state_at(pinned.as_ref());
    let target = match &desired_state {
        Some(desired_state) => Some(desired_state.revision()),
        None => history::last_target(observed),
    };
    let attempt = Attempt::of(observed, target.as_ref());
    let fallback = restore::fallback(inventory, &attempt);
    let fallback_state = fallback
        .as_ref()
        .and_then(|(commit, _)| state_at(Some(commit)));
    // The commit of a rollback is one that a user has chosen as good.
    let unproven = (source.as_ref().filter(|_| rollback.is_none())).and_then(|source| {
        let failure = attempt.failure.as_ref().map(|it| &it.failure);
        Unproven::of(inventory, (&source.commit, &source.introduced_by), failure)
    });
    let proven_state = unproven.as_ref().and_then(|it| state_at(Some(&it.proven)));
    let mut with_proven_commit = vec![];
    let of_role = |role, plane: &[MachineName]| -> Vec<(MachineName, Role)> {
        plane.iter().map(|name| (name.clone(), role)).collect()
    };
    let roles = [
        of_role(Role::ControlPlane, &selection.control_plane.members),
        of_role(Role::Worker, &selection.workers.members),
    ]
    .concat();

    let adoption = adoption::verify(inventory, &selection, &roles);
    let is_adopted = observed.cluster.spec.adopted;
    let strategy = observed.cluster.spec.rollout();
    let closed_window = window::closed(&observed.cluster, now);
    let mut blocked = BTreeMap::new();
    let mut desired = BTreeMap::new();
    for (name, role) in &roles {
        let machine = &observed.machines[name];
        let existing = inventory.get(name).configuration;
        let installation =
            installation::decide(observed.cluster.spec.install_mode, machine, existing);
        let excluded = adoption.excluded.get(name).cloned();
        if let Some(why) = excluded.or_else(|| installation::advice(machine, installation)) {
            blocked.insert(name.clone(), (installation, why));
        } else if let Some(desired_state) = &desired_state {
            let falls_back = fallback.iter().any(|(_, machines)| machines.contains(name));
            let full_install = installation == Installation::Full;
            // A disk is erased only with the layout of the commit that the user has reviewed.
            let is_withheld =
                !full_install && unproven.iter().any(|it| it.is_withheld_from(name, *role));
            with_proven_commit.extend(is_withheld.then_some(name));
            let desired_state = (fallback_state.as_ref().filter(|_| falls_back))
                .or(proven_state.as_ref().filter(|_| is_withheld))
                .unwrap_or(desired_state);
            let control_plane = &selection.control_plane.members;
            let server = cluster_init::choose_join_target(inventory, control_plane, name);
            let member = configuration::ConfigurationInput {
                name,
                machine,
                role: *role,
                server: server.as_ref().filter(|_| !is_adopted),
                full_install,
                existing,
            };
            let mut configuration = desired_state.configuration(&observed.cluster, &member);
            if reboots::are_confined(&strategy) {
                reboots::confine(
                    &mut configuration.spec,
                    inventory.get(name),
                    closed_window.is_none(),
                );
            }
            desired.insert(name.clone(), configuration);
        }
    }
    let mut members: Vec<MachineState> = roles
        .iter()
        .map(|(name, role)| {
            let mut state =
                readiness::machine_state(inventory, name, *role, desired.get(name)).at(now);
            state.joins_with_proven_commit = with_proven_commit.contains(&name);
            state.has_joined_with_proven_commit = unproven.iter().any(|it| it.has_admitted(name));
            // Without the desired revision, only the commit shows that a machine is being rolled back.
            if desired_state.is_none() && state.record.failure.is_some() {
                let commit = inventory
                    .get(name)
                    .configuration
                    .map(|it| &it.spec.reference);
                state.updated = commit == target.as_ref().map(|it| &it.commit);
            }
            state
        })
        .collect();
    settings::find_outdated_workers(&mut members);
    let (excluded, touchable): (Vec<_>, Vec<_>) = members
        .iter()
        .cloned()
        .partition(|member| blocked.contains_key(&member.machine));
    let skips_gates = observed
        .cluster
        .active_override(now)
        .is_some_and(|it| it.gates);
    let so_far = target
        .as_ref()
        .and_then(|target| history::rollout_so_far(observed, target));
    let deployed = history::last_status(observed)
        .revision
        .map(|it| Revision::new(it.applied(), &it.configuration_hash));
    let cluster_label = naming::label_value(&observed.name());
    let is_requested = |operation: &&MachineOperation| {
        operation.labels().get(labels::CLUSTER) == Some(&cluster_label)
            && !operation.spec.type_.is_disruptive()
            && !operation.spec.type_.is_power()
            || is_defragmenting(operation)
    };
    // The machines of an adopted cluster do not leave it; see `deletion::release_unlisted`.
    let (leaving, released) = match is_adopted {
        true => (vec![], vec![]),
        false => (
            leaving(inventory, &selection),
            released(inventory, &selection, &members),
        ),
    };
    let started = so_far.as_ref().and_then(|it| it.started_at.as_ref());
    let started = started.map_or(now, |it| it.0);
    // A backup from the days in which the rollout has waited for its window is too old.
    let opened = window::opened_at(&observed.cluster, now);
    let since = opened.map_or(started, |it| it.max(started));
    let awaited_backup = backups::awaited(observed, Trigger::Upgrade, since);
    let removal_backup = backups::before_removal(observed, now);
    let critical_settings = critical_settings::status(observed, &touchable, now);
    let settings_blocker = critical_settings
        .as_ref()
        .and_then(|it| critical_settings::blocker(observed, it, since));
    let restarts = restart::needs(inventory, now);
    let pending_taints = taints::pending(&observed.cluster, &touchable);
    let unreadable = blocker::unreadable_request(&observed.cluster);
    let input = RolloutInput {
        machines: &touchable,
        excluded: &excluded,
        leaving: &leaving,
        released: &released,
        is_complete: selection.has_all_hosts(),
        has_all_control_planes: selection.control_plane.is_complete(),
        workload: &observed.workload,

        is_inspected: !observed.inspections.is_empty(),
        distribution: inventory.distribution,
        etcd: inventory.etcd.as_ref(),
        requested: &Vec::from_iter(observed.operations.iter().filter(is_requested)),
        restarts: &restarts,
        disturbed: (observed.cluster.status.as_ref()).map_or(&[], |it| &it.disturbed_workloads),
        strategy: &strategy,
        gates: if skips_gates { &[] } else { &strategy.gates },
        skips_soak: skips_gates,
        remediation: observed.cluster.spec.remediation.as_deref(),
        spares: &selection::spares(inventory),
        replaced: &replaced::all(inventory, now),
        closed_window: closed_window.as_ref(),
        attempt: &attempt.hash,
        started_at: started,
        commit: target.as_ref().map(|it| &*it.commit),
        inputs: attempt.inputs.as_deref(),
        unreadable: unreadable.as_ref(),
        failure_so_far: attempt.failure.as_ref(),
        is_resolved: desired_state.is_some(),
        is_new_revision: deployed.is_some() && deployed != target,
        order_so_far: so_far.and_then(|rollout| rollout.order),
        rollback: rollback.as_ref(),
        awaited_backup: awaited_backup.as_deref(),
        removal_backup: removal_backup.as_deref(),
        pending_removals: &pending_removals,
        pending_taints: &pending_taints,
        settings_blocker: settings_blocker.as_ref(),
        paused: observed.cluster.is_paused() || !pending_removals.is_empty(),
        now,
    };
    let mut rollout = match &observed.restore {
        Some(restore) => restore::plan(&input, restore),
        None => rollout::plan(&input),
    };
    explain_pause(observed, &pending_removals, &mut rollout);
    let steps = conversion::convert(inventory, &desired, &mut rollout, now);
    for blocked in rollout.blocked.iter_mut().filter(|_| !has_token) {
        if blocked.blocker == Blocker::SourceUnresolved {
            blocked.blocker = Blocker::JoinTokenUnusable;
        }
    }
    Assessment {
        steps,
        source,
        pending_taints,
        rollout,
        pending_removals,
        critical_settings,
        restarts,
        selection,
        desired_state,
        members,
        desired,
        blocked,
        adoption,
    }
}

/// The cluster's name, endpoint and members, from which `cluster.nix` is generated.
fn topology_of(observed: &Observed, selection: &Selection) -> Topology {
    let members = |plane: &[MachineName]| {
        plane
            .iter()
            .map(|name| topology::MachineEntry::new(name, &observed.machines[name]))
            .collect()
    };
    let untainted = Topology {
        cluster: observed.name(),
        startup_taint: false,
        endpoint: observed.cluster.spec.control_plane_endpoint.clone(),
        control_plane: members(&selection.control_plane.members),
        workers: members(&selection.workers.members),
    };
    let delivered = observed.configurations.values().map(|it| &it.spec);
    Topology {
        startup_taint: (observed.cluster.spec.startup_taint)
            .unwrap_or_else(|| untainted.gets_taint_by_default(delivered)),
        ..untainted
    }
}

/// The copies of Secrets to deliver to the selected machines.
fn delivered_copies(observed: &Observed, selection: &Selection) -> DeliveredCopies {
    let planes = [&selection.control_plane, &selection.workers];
    let members = planes.into_iter().flat_map(|plane| &plane.members);
    let (cluster, secrets) = (observed.name(), &observed.secrets);
    let keys = members.filter_map(|name| {
        let login = key_source(&observed.cluster, &observed.machines[name])?;
        let copy = secrets.key_to_deliver(&cluster, name.as_str(), login)?;
        Some((naming::machine_key(name.as_str()), copy))
    });
    let tokens = naming::join_token(&cluster);
    let copy = secrets.copy_to_deliver(&tokens).map(str::to_owned);
    keys.chain(copy.map(|copy| (tokens, copy))).collect()
}

/// Replaces the pause with its cause in a rollout that was planned as paused.
fn explain_pause(observed: &Observed, pending: &[PendingRemoval], rollout: &mut RolloutPlan) {
    if pending.is_empty() {
        return;
    }
    rollout
        .blocked
        .retain(|it| it.blocker != Blocker::Paused && it.change != Change::Remove);
    let command = observed.cluster.command("approve");
    rollout.blocked.extend(pending.iter().map(|it| Blocked {
        machine: it.machine.parse().ok(),
        change: Change::Remove,
        blocker: Blocker::RemovalNotApproved(format!("{}; confirm with {command}", it.message)),
    }));
    if rollout.in_progress.is_empty() && !matches!(rollout.state, State::Failed { .. }) {
        rollout.state = State::AwaitingApproval;
    }
}
