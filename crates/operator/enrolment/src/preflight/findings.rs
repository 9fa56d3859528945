//! Turns the evaluated systems of a machine and the facts of its host into findings. No I/O.

use std::collections::BTreeMap;

use kube::ResourceExt;
use nico_api::{Machine, labels};
use nico_boot::{Declared, Facts, Problem, Severity};
use nico_cluster_plan::plan::installation::{self, Installation};
use nico_terminal::text::printable;
use serde::Deserialize;

use super::Finding;

/// The result of `output.nix`.
#[derive(Clone, Deserialize)]
pub(super) struct System {
    boot: Declared,
    /// The devices in the disk layout.
    disks: Vec<String>,
    keys: Option<BTreeMap<String, String>>,
    #[serde(skip)]
    pub(super) derivation: String,
}

/// The result of evaluating a flake output.
#[derive(Clone)]
pub(super) enum Outcome {
    Missing,
    Failed(String),
    LayoutFailed(String),
    Evaluated {
        system: Box<System>,
        /// Whether the system has a disk layout, if it needs one.
        has_layout: Option<bool>,
    },
}

/// A machine of the cluster.
pub(super) struct Member<'a> {
    pub(super) machine: &'a Machine,
    /// NICO's public SSH keys for the machine.
    pub(super) keys: Vec<String>,
    pub(super) installation: Installation,
    /// The boot facts, or the reason why the host could not be asked. Empty for a host whose disks will be erased.
    pub(super) host: Result<Facts, String>,
}

impl Member<'_> {
    /// Returns the findings for the machine's flake outputs, each of which is given with its name.
    pub(super) fn findings(&self, outputs: &[(String, Outcome)]) -> Vec<Finding> {
        let (name, mut findings, mut reported) = (self.machine.name_any(), Vec::new(), Vec::new());
        let advice = installation::advice(self.machine, self.installation);
        findings.extend(advice.map(|it| Finding::Warning(format!("{name} {it}"))));
        if let Err(error) = &self.host {
            findings.push(Finding::Warning(format!(
                "{name}: cannot check what the host needs to boot: {error}"
            )));
        }
        let fallback = self
            .machine
            .facts()
            .boot_fallback()
            .filter(|_| self.host.as_ref().is_ok_and(|it| it.is_installed));
        findings.extend(fallback.map(|it| match it {
            Ok(loader) => Finding::Passed(format!(
                "{name}: {loader} falls back from a system that does not boot"
            )),
            Err(cause) => Finding::Warning(format!(
                "{name}: a system that does not boot would need you at the console, because {cause}"
            )),
        }));
        for (output, outcome) in outputs {
            let failure = match outcome {
                Outcome::Missing => format!("nixosConfigurations has no {output}"),
                Outcome::Failed(error) => format!("cannot evaluate #{output}: {error}"),
                Outcome::LayoutFailed(error) => {
                    format!("cannot evaluate the disk layout of #{output}: {error}")
                }
                Outcome::Evaluated { system, has_layout } => {
                    findings.push(self.access(output, system));
                    findings.extend(has_layout.map(|it| self.layout(output, system, it)));
                    findings.extend(self.boot(output, system, &mut reported));
                    continue;
                }
            };
            findings.push(Finding::Failed(format!("{name}: {failure}")));
        }
        findings
    }

    /// Checks that a system authorizes one of NICO's SSH keys.
    fn access(&self, output: &str, system: &System) -> Finding {
        let (name, user) = (self.machine.name_any(), &self.machine.spec.ssh_user);
        let is_ours = |line: &str| {
            !line.trim_start().starts_with('#') && self.keys.iter().any(|key| line.contains(key))
        };
        match (
            system.keys.as_ref().and_then(|it| it.get(user)),
            self.keys.first(),
        ) {
            (Some(authorized), _) if authorized.lines().any(is_ours) => Finding::Passed(format!(
                "{name}: #{output} evaluates and accepts NICO's SSH key"
            )),
            (Some(_), Some(key)) => Finding::Failed(format!(
                "{name}: #{output} does not accept NICO's SSH key; authorize this key for {user}: {key}"
            )),
            _ => Finding::Warning(format!(
                "{name}: #{output} evaluates, but NICO's SSH access cannot be verified"
            )),
        }
    }

    fn layout(&self, output: &str, system: &System, has_layout: bool) -> Finding {
        let name = self.machine.name_any();
        match has_layout {
            true if system.disks.is_empty() => {
                Finding::Passed(format!("{name}: the disk layout of #{output} evaluates"))
            }
            true => Finding::Passed(format!(
                "{name}: the disk layout of #{output} evaluates, and will erase {}",
                printable(&system.disks.join(", "))
            )),
            false => Finding::Failed(format!(
                "{name}: #{output} has no disk layout, but the machine will be installed from scratch; import disko's \
                 module and declare disko.devices"
            )),
        }
    }

    /// Compares a system with the host. The outputs of a machine share most problems, so each is `reported` once.
    fn boot(&self, output: &str, system: &System, reported: &mut Vec<Problem>) -> Vec<Finding> {
        let Some(facts) = self.host.as_ref().ok().filter(|it| it.is_installed) else {
            return Vec::new();
        };
        let (name, problems) = (
            self.machine.name_any(),
            nico_boot::compare(facts, &system.boot),
        );
        if problems.is_empty() {
            return vec![Finding::Passed(format!(
                "{name}: #{output} declares what the host needs to boot"
            ))];
        }
        let is_skipped = self
            .machine
            .annotations()
            .get(labels::SKIP_BOOT_CHECK)
            .is_some_and(|it| it == "true");
        let new = Vec::from_iter(problems.into_iter().filter(|it| !reported.contains(it)));
        reported.extend_from_slice(&new);
        let finding = |problem: &Problem| {
            let text = printable(&problem.to_string());
            match problem.severity {
                Severity::Unbootable if is_skipped => Finding::Warning(format!(
                    "{name}: #{output} would not boot, which {} overrides: {text}",
                    labels::SKIP_BOOT_CHECK
                )),
                Severity::Unbootable => {
                    Finding::Failed(format!("{name}: #{output} would not boot: {text}"))
                }
                Severity::Warning => Finding::Warning(format!("{name}: #{output}: {text}")),
            }
        };
        new.iter().map(finding).collect()
    }
}
