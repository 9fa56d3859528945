//! Keeps a failed or unproven commit away from the machines that no rollback protects: those that join, and those that are reset.

use kube::ResourceExt;
use nico_api::NixosConfiguration;
use nico_api::kubernetes_cluster::{HistoryEntry, HistoryResult};
use nico_api::labels::RESET_COMMIT;
use nico_api::names::{CommitId, MachineName};
use nico_api::nixos_configuration::Step;
use nico_api::node_change::{FailedStep, Failure, NodeChange};

use crate::action::Action;
use crate::observed::Observed;
use crate::plan::known::facts::Truth;
use crate::plan::known::inventory::Inventory;
use crate::plan::known::place::role_of;
use crate::plan::known::readiness::{ConfigurationState, configuration_state, has_run};
use crate::role::Role;

fn history(observed: &Observed) -> &[HistoryEntry] {
    let status = observed.cluster.status.as_ref();
    status.map_or(&[], |it| &it.history)
}

/// The last deployment that every node has passed, and that no user has rolled back.
fn last(observed: &Observed) -> Option<&HistoryEntry> {
    let mut abandoned = vec![];
    history(observed).iter().find(|entry| {
        abandoned.extend(&entry.rollback_of);
        entry.result == HistoryResult::Succeeded && !abandoned.contains(&entry.name())
    })
}

fn is_about(entry: &HistoryEntry, commit: &str) -> bool {
    entry.commit == commit || entry.name() == commit
}

/// Whether a failure shows that the systems of its commit do not work.
pub(crate) fn blames_commit(failure: &Failure) -> bool {
    failure.inputs.is_some() && failure.step >= FailedStep::Activate && !failure.interrupted
}

/// A desired commit that not every node has passed.
pub(crate) struct Unproven<'a> {
    inventory: &'a Inventory<'a>,
    commit: &'a str,
    has_failed: bool,
    /// The last commit that every node has passed.
    pub(crate) proven: CommitId,
}

impl<'a> Unproven<'a> {
    /// `introduced_by` is the first commit with the systems of the desired `commit`.
    pub(crate) fn of(
        inventory: &'a Inventory<'a>,
        (commit, introduced_by): (&'a str, &str),
        failure: Option<&Failure>,
    ) -> Option<Self> {
        let proven = last(inventory.observed)?;
        let is_proven = is_about(proven, commit) || is_about(proven, introduced_by);
        (!is_proven).then_some(Self {
            inventory,
            commit,
            has_failed: failure.is_some_and(blames_commit),
            proven: proven.commit.parse().ok()?,
        })
    }

    /// Whether a machine joins with the proven commit. It gets the desired one afterwards, in its turn of the rollout.
    pub(crate) fn is_withheld_from(&self, machine: &MachineName, role: Role) -> bool {
        if !self.has_failed && self.has_passed_for(role) {
            return false;
        }
        match self.inventory.get(machine).configuration {
            None => self.inventory.facts(machine).has_joined == Truth::No,
            Some(existing) if has_run(existing) => false,
            Some(existing) if existing.spec.reference == self.proven.as_str() => {
                !lacks_output(existing)
            }
            // The proven commit has no output for the machine. Only an activation that is still to come is taken back.
            Some(existing) if existing.spec.reference == self.commit => {
                self.has_failed && !existing.spec.hold
            }
            Some(_) => true,
        }
    }

    /// Whether a machine has joined with the proven commit, and still runs it.
    pub(crate) fn has_admitted(&self, machine: &MachineName) -> bool {
        let proven_at = last(self.inventory.observed).and_then(|it| it.finished_at.clone());
        self.inventory
            .get(machine)
            .configuration
            .is_some_and(|existing| {
                let mut applied = existing.status.iter().flat_map(|it| &it.applied_commit);
                applied.any(|it| it == self.proven.as_str())
                    && proven_at.is_some_and(|it| Some(it) < existing.creation_timestamp())
            })
    }

    /// Whether a node has passed the commit on behalf of a new machine with this role. A changed control plane counts for
    /// workers too, because they need its version and its settings.
    ///
    /// If NICO waits for workloads, a worker proves nothing until the rollout has ended: later drains move the Pods to it.
    fn has_passed_for(&self, role: Role) -> bool {
        let cluster = &self.inventory.observed.cluster;
        let awaits_workloads = cluster.spec.rollout().workload_timeout().is_some();
        let configurations = self.inventory.observed.configurations.values();
        let nodes = Vec::from_iter(configurations.filter(|it| has_run(it)));
        let has_passed = |node: &&NixosConfiguration| {
            let applied = node
                .status
                .as_ref()
                .and_then(|it| it.applied_commit.as_deref());
            applied == Some(self.commit)
                && NodeChange::without_previous(node).changing_since.is_none()
        };
        let is_example = |node: &&NixosConfiguration| {
            let has_changed = || NodeChange::of(node).has_own_update();
            match role_of(node) {
                Role::ControlPlane => role == Role::ControlPlane || has_changed(),
                Role::Worker => role == Role::Worker && !awaits_workloads,
            }
        };
        let mut disturbed = cluster.status.iter().flat_map(|it| &it.disturbed_workloads);
        let have_all_passed = nodes.iter().all(has_passed) && !disturbed.any(|it| it.update);
        have_all_passed || nodes.iter().any(|it| has_passed(it) && is_example(it))
    }
}

fn lacks_output(configuration: &NixosConfiguration) -> bool {
    matches!(configuration_state(configuration), ConfigurationState::New(progress)
        if progress.step == Some(Step::Evaluate) && progress.error.is_failure())
}

/// Has a leaving machine reset from the proven commit, unless its own is known to work. That choice follows the proven
/// commit, so a fix also reaches a reset that has failed.
pub(crate) fn choose_reset(
    observed: &Observed,
    configuration: &NixosConfiguration,
) -> Option<Action> {
    let own = configuration.own_reset_commit();
    let entries = Vec::from_iter(history(observed).iter().filter(|it| is_about(it, own)));
    let has_succeeded = |entry: &&HistoryEntry| entry.result == HistoryResult::Succeeded;
    let is_rolled_back = |entry: &&HistoryEntry| {
        (history(observed).iter()).any(|later| later.rollback_of.as_ref() == Some(entry.name()))
    };
    // A commit that the history lacks is older than that, or has changed no system.
    let works = has_run(configuration)
        && (entries.is_empty() || entries.iter().any(has_succeeded))
        && !entries.iter().any(is_rolled_back);
    let proven = last(observed).filter(|proven| !works && !is_about(proven, own));
    let commit = proven.map(|it| it.commit.clone());
    let is_chosen = configuration.annotations().get(RESET_COMMIT) == commit.as_ref();
    (!is_chosen).then_some(Action::ChooseReset {
        machine: configuration.spec.machine_ref.name.parse().ok()?,
        name: configuration.name_any(),
        commit,
    })
}
