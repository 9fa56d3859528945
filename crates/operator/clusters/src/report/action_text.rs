//! Steps of `nico plan`: an action's description, made more exact by what was observed. Pure.

use kube::ResourceExt;
use nico_api::names::MachineName;
use nico_api::{NixosConfiguration, NixosConfigurationSpec};

use crate::action::{Action, Description};
use crate::observed::Observed;
use crate::plan::Assessment;
use crate::plan::configuration::follows_a_secret;
use crate::plan::marks::Marks;
use crate::plan::rollout::{Move, State};
use crate::role::Role;

use super::plan_report::{OrderReport, StepReport};
use super::text::short;

/// Says what an action does and why. `assessment` is that of a cluster that is to be, and
/// absent for one that is being deleted.
pub(super) fn of(
    observed: &Observed,
    assessment: Option<&Assessment>,
    action: &Action,
) -> StepReport {
    let words = Words {
        observed,
        assessment,
    };
    let Description { machine, what, why } = action.describe(&observed.name());
    let (what, why) = match action {
        Action::Claim { role, .. } => (what, words.of_claim(*role)),
        Action::Release { .. } if assessment.is_none() => {
            let why = "the cluster is being deleted, and nothing of it is on the machine";
            (what, why.to_owned())
        }
        Action::DeleteSecret { .. } if assessment.is_none() => {
            (what, "the cluster is being deleted".to_owned())
        }
        Action::DeleteNode { machine, .. } | Action::DeleteConfiguration { machine, .. } => {
            (what, words.of_removal(machine))
        }
        Action::DrainNode { machine, .. } => (what, words.of_turn(machine)),
        Action::StageConfiguration(wanted) => (what, words.of_difference(wanted)),
        Action::UpdateConfiguration(wanted) => words
            .of_update(wanted)
            .unwrap_or_else(|| (what, words.of_difference(wanted))),
        Action::InformMachine(wanted) if words.follows_a_secret(wanted) => (
            format!(
                "give {} a copy of the Secrets that it follows",
                wanted.spec.machine_ref.name
            ),
            "a change of one would reach all machines at once".to_owned(),
        ),
        _ => (what, why),
    };
    StepReport { machine, what, why }
}

struct Words<'a> {
    observed: &'a Observed,
    assessment: Option<&'a Assessment>,
}

impl Words<'_> {
    fn of_claim(&self, role: Role) -> String {
        let plane = self.assessment.map(|assessment| match role {
            Role::ControlPlane => &assessment.selection.control_plane,
            Role::Worker => &assessment.selection.workers,
        });
        let (held, wanted) = plane.map_or((0, 0), |plane| (plane.members.len(), plane.wanted));
        match held < wanted {
            true => format!("the {} has {held} of {wanted} machines", role.plane()),
            false => format!(
                "it takes the place of a machine of the {} that does not match machineSelector any more",
                role.plane()
            ),
        }
    }

    fn of_removal(&self, machine: &MachineName) -> String {
        if self.assessment.is_none() {
            "the cluster is being deleted".to_owned()
        } else if self.observed.machines.contains_key(machine) {
            "the spec does not want the machine any more, and all others are well".to_owned()
        } else {
            "its Machine is no more".to_owned()
        }
    }

    /// Why it is the turn of a machine.
    fn of_turn(&self, machine: &MachineName) -> String {
        let state = self.assessment.map(|assessment| &assessment.rollout.state);
        if let Some(State::Leaving { .. }) = state {
            return self.of_removal(machine);
        }
        let order = self.assessment.and_then(|assessment| {
            assessment
                .rollout
                .order
                .as_ref()
                .map(|order| OrderReport::of(order).say())
        });
        match order {
            Some(order) => format!("it is the turn of {machine}: {order}"),
            None => format!("it is the turn of {machine}"),
        }
    }

    fn follows_a_secret(&self, wanted: &NixosConfiguration) -> bool {
        let existing = self.observed.configurations.get(&wanted.name_any());
        existing.is_some_and(|existing| follows_a_secret(&existing.spec, &wanted.spec))
    }

    /// An update is one of three things; which, the move tells.
    fn of_update(&self, wanted: &NixosConfiguration) -> Option<(String, String)> {
        let machine = &wanted.spec.machine_ref.name;
        let revision = short(&wanted.spec.reference);
        let mut moves = self.assessment?.rollout.moves.iter();
        let (name, planned) = moves.rfind(|(name, _)| name.as_str() == machine)?;
        Some(match planned {
            Move::Unstage => (
                format!("take back what waits on {machine}"),
                format!("it runs {revision} already, which is wanted again"),
            ),
            Move::Join => (
                format!("let {machine} join with {revision}, which waits there"),
                "those before it have joined".to_owned(),
            ),
            Move::Correct => (
                format!(
                    "bring NixosConfiguration {} to {revision}",
                    wanted.name_any()
                ),
                format!("the first one of {machine} never worked"),
            ),
            _ => (
                format!("activate {revision} on {machine}"),
                self.of_turn(name),
            ),
        })
    }

    /// What is different between what a machine runs and what it is to run.
    fn of_difference(&self, wanted: &NixosConfiguration) -> String {
        let machine = &wanted.spec.machine_ref.name;
        let existing = self
            .observed
            .configurations
            .values()
            .find(|existing| existing.spec.machine_ref.name == *machine);
        let Some(existing) = existing else {
            return format!("{machine} has no configuration");
        };
        let previous = Marks::of(existing).previous();
        let runs = previous
            .as_ref()
            .filter(|_| existing.spec.hold)
            .unwrap_or(&existing.spec);
        let differences = differences(runs, &wanted.spec);
        match differences.is_empty() {
            true => format!("what waits on {machine} is not what is wanted"),
            false => format!("{machine} differs in {}", differences.join(", ")),
        }
    }
}

/// In what two specs differ, for a person.
fn differences(runs: &NixosConfigurationSpec, wanted: &NixosConfigurationSpec) -> Vec<String> {
    let mut found = vec![];
    if runs.reference != wanted.reference {
        found.push(format!(
            "commit ({} to {})",
            short(&runs.reference),
            short(&wanted.reference)
        ));
    }
    if runs.git_repo != wanted.git_repo {
        found.push("gitRepo".to_owned());
    }
    if runs.configuration_subdir != wanted.configuration_subdir {
        found.push("configurationSubdir".to_owned());
    }
    if runs.credentials_ref != wanted.credentials_ref {
        found.push("credentialsRef".to_owned());
    }
    let paths = runs.additional_files.iter().chain(&wanted.additional_files);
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
            .filter(|path| file(runs, path) != file(wanted, path))
            .map(ToOwned::to_owned),
    );
    found
}
