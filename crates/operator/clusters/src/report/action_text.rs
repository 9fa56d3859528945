//! Describes the steps of `nico plan`, adding details from the observed state to each action's
//! generic description. Performs no I/O.

use kube::ResourceExt;
use nico_api::names::MachineName;
use nico_api::node_change::NodeChange;
use nico_api::{NixosConfiguration, NixosConfigurationSpec};
use nico_cluster_plan::action::{Action, Description, NodeRemoval};
use nico_cluster_plan::observed::Observed;
use nico_cluster_plan::plan::configuration::references_secret_directly;
use nico_cluster_plan::plan::rollout::{Move, State};
use nico_cluster_plan::plan::{Assessment, drift};
use nico_cluster_plan::role::Role;

use super::plan_report::{OrderReport, StepReport};
use super::text::short;

/// Describes an action and its reason. `assessment` is `None` if the cluster is being deleted.
pub(super) fn of(
    observed: &Observed,
    assessment: Option<&Assessment>,
    action: &Action,
) -> StepReport {
    let explainer = Explainer {
        observed,
        assessment,
    };
    let Description { machine, what, why } = action.describe(&observed.name());
    let (what, why) = match action {
        Action::Claim { role, .. } => (what, explainer.claim_reason(*role)),
        Action::Release { .. } if assessment.is_none() => {
            let why =
                "the cluster is being deleted, and its configuration is no longer on the machine";
            (what, why.to_owned())
        }
        Action::DeleteSecret { .. } if assessment.is_none() => {
            (what, "the cluster is being deleted".to_owned())
        }
        Action::DeleteNode {
            machine,
            cause: NodeRemoval::Leaving,
            ..
        }
        | Action::DeleteConfiguration { machine, .. } => (what, explainer.removal_reason(machine)),
        Action::DrainNode {
            machine, attempt, ..
        } if explainer.is_restart(machine, attempt) => {
            (what, format!("{machine} is the next to be restarted"))
        }
        Action::DrainNode { machine, .. } => (what, explainer.order_reason(machine)),
        Action::StageConfiguration(desired) => (what, explainer.describe_difference(desired)),
        Action::UpdateConfiguration(desired) => explainer
            .describe_update(desired)
            .unwrap_or_else(|| (what, explainer.describe_difference(desired))),
        Action::UpdateJoinTarget(desired) if explainer.references_secret_directly(desired) => (
            format!(
                "switch {} to immutable copies of the Secrets that it uses",
                desired.spec.machine_ref.name
            ),
            "a change to a Secret would otherwise reach all machines at once".to_owned(),
        ),
        _ => (what, why),
    };
    StepReport { machine, what, why }
}

struct Explainer<'a> {
    observed: &'a Observed,
    assessment: Option<&'a Assessment>,
}

impl Explainer<'_> {
    fn claim_reason(&self, role: Role) -> String {
        let plane = self.assessment.map(|assessment| match role {
            Role::ControlPlane => &assessment.selection.control_plane,
            Role::Worker => &assessment.selection.workers,
        });
        let (claimed, desired) =
            plane.map_or((0, 0), |plane| (plane.members.len(), plane.desired_count));
        match claimed < desired {
            true => format!("the {} has {claimed} of {desired} machines", role.plane()),
            false => format!(
                "it replaces a {} machine that no longer matches machineSelector",
                role.plane()
            ),
        }
    }

    fn removal_reason(&self, machine: &MachineName) -> String {
        if self.assessment.is_none() {
            "the cluster is being deleted".to_owned()
        } else if self.observed.machines.contains_key(machine) {
            "the spec no longer includes the machine, and all other machines are healthy".to_owned()
        } else {
            "its Machine no longer exists".to_owned()
        }
    }

    fn is_restart(&self, machine: &MachineName, attempt: &str) -> bool {
        let need = self.assessment.and_then(|it| it.restarts.get(machine));
        need.is_some_and(|it| it.id == attempt)
    }

    /// Explains why a machine is next.
    fn order_reason(&self, machine: &MachineName) -> String {
        let state = self.assessment.map(|assessment| &assessment.rollout.state);
        if let Some(State::Leaving { .. }) = state {
            return self.removal_reason(machine);
        }
        let order = self.assessment.and_then(|it| it.rollout.order.as_ref());
        match order.map(|order| OrderReport::of(order).describe()) {
            Some(order) => format!("{machine} is next ({order})"),
            None => format!("{machine} is next"),
        }
    }

    fn references_secret_directly(&self, desired: &NixosConfiguration) -> bool {
        let existing = self.observed.configurations.get(&desired.name_any());
        existing.is_some_and(|existing| references_secret_directly(&existing.spec, &desired.spec))
    }

    /// Describes an `UpdateConfiguration` action, whose meaning depends on the `Move` that the rollout has
    /// planned for the machine.
    fn describe_update(&self, desired: &NixosConfiguration) -> Option<(String, String)> {
        let machine = &desired.spec.machine_ref.name;
        let revision = short(&desired.spec.reference);
        let mut moves = self.assessment?.rollout.moves.iter();
        let (name, planned) = moves.rfind(|(name, _)| name.as_str() == machine)?;
        Some(match planned {
            Move::Unstage => (
                format!("discard the revision that is staged on {machine}"),
                format!("it already runs {revision}, which is the desired revision again"),
            ),
            Move::Join(_) => (
                format!("activate the staged {revision} on {machine} to join the cluster"),
                "the machines before it have joined".to_owned(),
            ),
            Move::ReplaceFirstRevision(_) => (
                format!(
                    "update NixosConfiguration {} to {revision}",
                    desired.name_any()
                ),
                format!("the first configuration of {machine} was never applied successfully"),
            ),
            _ => (
                format!("activate {revision} on {machine}"),
                self.order_reason(name),
            ),
        })
    }

    /// Describes the difference between a machine's current and desired configuration.
    fn describe_difference(&self, desired: &NixosConfiguration) -> String {
        let machine = &desired.spec.machine_ref.name;
        let existing = self
            .observed
            .configurations
            .values()
            .find(|existing| existing.spec.machine_ref.name == *machine);
        let Some(existing) = existing else {
            return format!("{machine} has no configuration");
        };
        let previous = NodeChange::of(existing).previous();
        let current = previous
            .as_ref()
            .filter(|_| existing.spec.hold)
            .unwrap_or(&existing.spec);
        let differences = differences(current, &desired.spec);
        match differences.is_empty() {
            true if drift::is_reported(existing) => {
                format!("{machine} has drifted from the applied system")
            }
            true if !existing.spec.hold => format!("the last activation on {machine} failed"),
            true => format!("the revision staged on {machine} is not the desired one"),
            false => format!("{machine} differs in {}", differences.join(", ")),
        }
    }
}

/// Lists the fields and files in which two specs differ.
fn differences(current: &NixosConfigurationSpec, desired: &NixosConfigurationSpec) -> Vec<String> {
    let mut found = vec![];
    if current.reference != desired.reference {
        found.push(format!(
            "commit ({} to {})",
            short(&current.reference),
            short(&desired.reference)
        ));
    }
    if current.git_repo != desired.git_repo {
        found.push("gitRepo".to_owned());
    }
    if current.configuration_subdir != desired.configuration_subdir {
        found.push("configurationSubdir".to_owned());
    }
    if current.recurse_submodules != desired.recurse_submodules {
        found.push("recurseSubmodules".to_owned());
    }
    if current.credentials_ref != desired.credentials_ref {
        found.push("credentialsRef".to_owned());
    }
    let paths = current
        .additional_files
        .iter()
        .chain(&desired.additional_files);
    let mut paths: Vec<&str> = paths.map(|file| file.path.as_str()).collect();
    paths.sort_unstable();
    paths.dedup();
    let file = |spec: &NixosConfigurationSpec, path: &str| {
        spec.additional_files
            .iter()
            .find(|file| file.path == path)
            .cloned()
    };
    found.extend(
        paths
            .into_iter()
            .filter(|path| file(current, path) != file(desired, path))
            .map(ToOwned::to_owned),
    );
    found
}
