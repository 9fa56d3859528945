//! Previews one cluster: evaluates and compares the systems of its machines, and predicts the rollout.

use std::collections::BTreeMap;

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::names::MachineName;
use nico_api::nixos_configuration::{ActivationAction, RebootPolicy};
use nico_api::node_change::NodeChange;
use nico_api::{NixosConfiguration, NixosConfigurationSpec, labels};
use nico_cluster_plan::naming::are_copies;
use nico_cluster_plan::observed::Observed;
use nico_cluster_plan::plan::configuration::without_user_fields;
use nico_cluster_plan::plan::{drift, readiness};
use nico_cluster_plan::role::Role;
use nico_distribution::settings;
use nico_machines::configuration::checkout::kubernetes_version;

use crate::compare::{self, Host};
use crate::error::Error;
use crate::evaluate::{Job, Systems, has_placeholders};
use crate::report::{Changes, ClusterPreview, MachinePreview, Outcome, Reboot};
use crate::rollout::{self, Expected, Member};
use crate::source::{Repository, Sources, uncommitted};
use crate::system::System;

const NO_DRAIN: &str =
    "not drained, because draining is off, the node is down, or its Pods have no other node";

/// The state that the previews of all clusters share.
pub(crate) struct Context<'a> {
    pub(crate) sources: Sources,
    pub(crate) systems: Systems,
    pub(crate) progress: &'a dyn Fn(&str),
    pub(crate) now: Timestamp,
}

type Evaluation = Result<System, String>;

/// A member of the cluster, and what it runs now.
struct Machine<'a> {
    member: Member,
    configuration: Option<&'a NixosConfiguration>,
    running: Option<NixosConfigurationSpec>,
}

/// Previews the rollout of `observed.source`. `repositories` are those of the running and of the new systems.
pub(crate) async fn preview(
    context: &mut Context<'_>,
    observed: &Observed,
    repositories: [&Repository; 2],
) -> Result<ClusterPreview, Error> {
    let members = rollout::members(observed, context.now).into_iter();
    let machines = Vec::from_iter(members.map(|member| Machine::new(observed, member)));
    let specs = machines
        .iter()
        .filter_map(|it| Some((&it.member.name, it.new_spec()?)));
    let new = context
        .evaluate(observed, "new", repositories[1], specs.collect())
        .await?;
    let specs = machines.iter().filter_map(|machine| {
        let system = new.get(&machine.member.name)?.as_ref().ok()?;
        let spec = machine.running.as_ref()?;
        (machine.system_path() != Some(&system.path)).then_some((&machine.member.name, spec))
    });
    let old = context
        .evaluate(observed, "running", repositories[0], specs.collect())
        .await?;

    let mut preview = ClusterPreview {
        namespace: observed.cluster.namespace().unwrap_or_default(),
        name: observed.name(),
        ..ClusterPreview::default()
    };
    let mut expected = BTreeMap::new();
    for machine in &machines {
        let name = &machine.member.name;
        let (report, expectation) = machine.compare(old.get(name), new.get(name));
        preview.machines.push(report);
        expected.insert(name.clone(), expectation);
    }
    preview.machines.extend(leaving(observed, &machines));
    if new.values().any(Result::is_err) {
        let blocker = "the rollout does not start until the systems of all machines evaluate";
        preview.rollout.blockers.push(blocker.to_owned());
        return Ok(preview);
    }
    let prediction = rollout::predict(observed, &expected, context.now);
    for machine in &mut preview.machines {
        machine.drain = prediction.drained.contains(&machine.name);
        let is_enabled = observed.cluster.spec.rollout().harmless_changes.is_some();
        let remark = prediction
            .harms
            .get(&machine.name)
            .map(|harm| match (machine.drain, harm) {
                (_, None) => "not drained, because the change is harmless".to_owned(),
                (true, Some(harm)) => format!("drained, because {harm}"),
                (false, Some(_)) => NO_DRAIN.to_owned(),
            });
        machine
            .changes
            .remarks
            .extend(remark.clone().filter(|_| is_enabled));
        machine.drain_reason = remark;
        let mut steps = prediction.rollout.steps.iter();
        if machine.outcome == Outcome::Unchanged
            && steps.any(|it| it.machines.contains(&machine.name))
        {
            machine.outcome = Outcome::Update;
            let remark = "the system stays the same, but is activated again";
            machine.changes.remarks.push(remark.to_owned());
        }
    }
    preview.nodes = prediction.nodes;
    (preview.rollout, preview.remarks) = (prediction.rollout, prediction.remarks);
    Ok(preview)
}

impl Context<'_> {
    async fn evaluate(
        &mut self,
        observed: &Observed,
        adjective: &str,
        repository: &Repository,
        specs: Vec<(&MachineName, &NixosConfigurationSpec)>,
    ) -> Result<BTreeMap<MachineName, Evaluation>, Error> {
        let mut jobs = BTreeMap::new();
        for (name, spec) in specs {
            let commit = match spec.reference.parse() {
                Ok(commit) => commit,
                Err(_) => {
                    self.sources
                        .resolve(repository, Some(&spec.reference))
                        .await?
                }
            };
            let checkout = self.sources.fetch(repository, &commit).await?;
            jobs.insert(name.clone(), Job { spec, checkout });
        }
        if !jobs.is_empty() {
            let systems = nico_terminal::text::count(jobs.len(), &format!("{adjective} system"));
            (self.progress)(&format!(
                "Evaluating {systems} of cluster {}",
                observed.name()
            ));
        }
        self.systems.evaluate(&self.sources.checkouts, &jobs).await
    }
}

impl<'a> Machine<'a> {
    fn new(observed: &'a Observed, member: Member) -> Self {
        let configuration = observed.configuration_of(&member.name);
        // A machine that changes its role leaves the cluster and joins it again.
        let has_role = |it: &&NixosConfiguration| role(it) == member.role.as_str();
        let configuration = configuration.filter(has_role);
        let mut running = configuration.and_then(running_spec);
        // A Secret and its copy have the same content, so they must get the same placeholder.
        let desired = member.spec.iter().flat_map(|it| &it.additional_files);
        let desired = Vec::from_iter(desired.filter_map(|file| file.secret_ref.as_ref()));
        let files = running.iter_mut().flat_map(|it| &mut it.additional_files);
        for secret in files.filter_map(|file| file.secret_ref.as_mut()) {
            if let Some(copy) = desired.iter().find(|it| are_copies(&it.name, &secret.name)) {
                secret.name.clone_from(&copy.name);
            }
        }
        Self {
            member,
            configuration,
            running,
        }
    }

    /// Returns the spec of the new system, unless the machine already runs it.
    fn new_spec(&self) -> Option<&NixosConfigurationSpec> {
        let spec = self.member.spec.as_ref()?;
        let comparable = |spec: &NixosConfigurationSpec| NixosConfigurationSpec {
            hold: false,
            full_install: false,
            ..without_user_fields(spec)
        };
        (self.running.as_ref().map(comparable) != Some(comparable(spec))).then_some(spec)
    }

    fn system_path(&self) -> Option<&String> {
        self.configuration?.status.as_ref()?.system_path.as_ref()
    }

    fn host(&self) -> Host {
        let status = self.configuration.and_then(|it| it.status.as_ref());
        let action = self.configuration.map(|it| it.spec.activation().action);
        let policy = self.member.spec.as_ref().map(|it| it.activation().reboot);
        Host {
            may_reboot: policy == Some(RebootPolicy::IfNeeded)
                && action != Some(ActivationAction::Test),
            awaits_reboot: status.is_some_and(|it| it.reboot_required == Some(true)),
            activates_at_boot: action == Some(ActivationAction::Boot),
        }
    }

    /// `new` is `None` if the machine's spec stays, and `old` if the new system is the applied one.
    fn compare(
        &self,
        old: Option<&Evaluation>,
        new: Option<&Evaluation>,
    ) -> (MachinePreview, Expected) {
        let mut report = MachinePreview {
            name: self.member.name.to_string(),
            role: self.member.role.to_string(),
            running_commit: self.running.as_ref().map(|it| it.reference.clone()),
            ..MachinePreview::default()
        };
        let mut expected = Expected::default();
        match (new, &self.member.spec) {
            (Some(Err(error)), _) => {
                report.outcome = Outcome::Error;
                report.changes.error = Some(error.clone());
            }
            (Some(Ok(new)), Some(spec)) => {
                let is_exact = !has_placeholders(spec) && spec.reference != uncommitted().as_str();
                report.system_path = is_exact.then(|| new.path.clone());
                let old = old.map_or(Ok(new), Result::as_ref);
                expected = Expected {
                    changes: self.running.is_none()
                        || old.ok().is_none_or(|it| it.path != new.path),
                    differences: old.ok().and_then(|old| compare::differences(old, new)),
                    settings: match (old, self.member.role) {
                        (Ok(old), Role::ControlPlane) => settings::changes(&old.texts, &new.texts),
                        _ => vec![],
                    },
                    startup_files: (old
                        .ok()
                        .and_then(|old| settings::restart(&old.texts, &new.texts)))
                    .map_or(vec![], |it| it.files),
                    from: old.ok().and_then(kubernetes),
                    to: kubernetes(new),
                };
                report.changes = self.changes(old, new);
                report.outcome = match self.running {
                    None if spec.full_install => Outcome::Install,
                    None => Outcome::Join,
                    _ if expected.changes || report.changes.reboot == Reboot::Yes => {
                        Outcome::Update
                    }
                    _ => Outcome::Unchanged,
                };
            }
            _ => report.system_path = self.system_path().cloned(),
        }
        if let Some(drift) = self.configuration.and_then(drift::of) {
            let remark = format!(
                "the machine has drifted, and is compared with the system that NICO applied: {drift}"
            );
            report.changes.remarks.push(remark);
            if report.outcome == Outcome::Unchanged {
                report.outcome = Outcome::Update;
            }
        }
        (report, expected)
    }

    fn changes(&self, old: Result<&System, &String>, new: &System) -> Changes {
        let with_remark = |remark| Changes {
            remarks: vec![remark],
            ..Changes::default()
        };
        let Some(running) = &self.running else {
            return match kubernetes(new) {
                Some(version) => with_remark(format!("the system has Kubernetes {version}")),
                None => Changes::default(),
            };
        };
        let old = match old {
            Ok(old) => old,
            Err(error) => {
                return with_remark(format!(
                    "the changes are unknown, because the running commit does not evaluate here: {error}"
                ));
            }
        };
        let mut changes = compare::systems(old, new, self.host());
        if !has_placeholders(running) && self.system_path().is_some_and(|it| *it != old.path) {
            let remark = "the running commit evaluates to another system than the one that was applied, so further \
                          changes are possible; check that flake.lock pins all inputs";
            changes.remarks.push(remark.to_owned());
        }
        let secrets = |spec: &NixosConfigurationSpec| {
            let files = spec
                .additional_files
                .iter()
                .filter(|it| it.secret_ref.is_some());
            Vec::from_iter(files.cloned())
        };
        if self
            .member
            .spec
            .as_ref()
            .is_some_and(|it| secrets(it) != secrets(running))
        {
            changes
                .remarks
                .push("the secrets that are delivered to the machine change".to_owned());
        }
        changes
    }
}

/// Returns the spec that was last applied, which differs from the stored one during a rollout.
fn running_spec(configuration: &NixosConfiguration) -> Option<NixosConfigurationSpec> {
    if !readiness::has_run(configuration) {
        return None;
    }
    let previous = NodeChange::of(configuration).previous();
    let previous = previous.filter(|_| !readiness::is_applied(configuration));
    let mut spec = previous.unwrap_or_else(|| configuration.spec.clone());
    let status = configuration.status.as_ref();
    if let Some(commit) = status.and_then(|it| it.applied_commit.as_ref()) {
        spec.reference.clone_from(commit);
    }
    Some(spec)
}

fn role(configuration: &NixosConfiguration) -> &str {
    let role = configuration.labels().get(labels::ROLE);
    role.map_or("worker", String::as_str)
}

fn kubernetes(system: &System) -> Option<String> {
    let paths = system.packages.iter().flat_map(|(name, package)| {
        (package.versions.iter()).map(move |version| format!("hash-{name}-{version}\n"))
    });
    kubernetes_version(&String::from_iter(paths))
}

/// Returns the machines that have a configuration, but do not stay in their role.
fn leaving(observed: &Observed, machines: &[Machine<'_>]) -> Vec<MachinePreview> {
    let planes = [
        observed.cluster.spec.control_plane.clone(),
        observed.cluster.spec.data_plane(),
    ];
    let named = Vec::from_iter(
        planes
            .into_iter()
            .flat_map(|it| it.machines.unwrap_or_default()),
    );
    let leaves = |configuration: &&NixosConfiguration| {
        let name = &configuration.spec.machine_ref.name;
        match machines.iter().find(|it| it.member.name.as_str() == name) {
            Some(machine) => machine.configuration.is_none(),
            // A machine that the spec still names is missing, or waits for its new role.
            None => !named.contains(name),
        }
    };
    let leaving = observed.configurations.values().filter(leaves);
    let report = |configuration: &NixosConfiguration| MachinePreview {
        name: configuration.spec.machine_ref.name.clone(),
        role: role(configuration).to_owned(),
        outcome: match observed.cluster.spec.adopted {
            true => Outcome::Release,
            false => Outcome::Remove,
        },
        running_commit: running_spec(configuration).map(|it| it.reference),
        ..MachinePreview::default()
    };
    leaving.map(report).collect()
}

#[cfg(test)]
mod tests {
    use nico_cluster_plan::fixtures::World;
    use nico_cluster_plan::observed::Source;

    use super::*;

    #[test]
    fn the_baseline_is_the_applied_spec_while_another_one_is_staged() {
        let mut world = World::of_one_control_plane_and_one_worker().applied();
        let applied = world.configuration("w-01").spec.clone();
        world.observed.cluster.spec.configuration_subdir = Some("moved".to_owned());
        if let Source::Resolved { commit, .. } = &mut world.observed.source {
            *commit = "b".repeat(40).parse().unwrap();
        }
        world.step();
        assert_eq!(world.configuration("w-01").spec.reference, "b".repeat(40));
        assert_eq!(running_spec(world.configuration("w-01")), Some(applied));
    }
}
