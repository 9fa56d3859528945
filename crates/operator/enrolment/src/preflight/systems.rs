//! Evaluates the systems of all machines at once, and asks their hosts what they need to boot.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use futures::future::{join, join_all};
use futures::stream::FuturesOrdered;
use futures::{FutureExt, StreamExt};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::kubernetes_cluster::InstallMode;
use nico_api::machine::OperatingSystem;
use nico_api::{KubernetesClusterSpec, Machine};
use nico_boot::{DECLARED, Facts, settings};
use nico_cluster_plan::plan::installation::{self, Installation};
use nico_cluster_plan::plan::support::{self, End};
use nico_evaluation::{Evaluator, Flake, Request};
use tokio::sync::Semaphore;

use super::findings::{Member, Outcome, System};
use super::{Finding, persistence};
use crate::error::Error;
use crate::fleet::Fleet;

const OUTPUT: &str = include_str!("output.nix");

/// The number of hosts that are asked concurrently.
const CONCURRENCY: usize = 16;

/// Checks the configuration and the reset configuration of each machine, and reports in the order of `machines`.
pub(super) async fn check(
    fleet: &Fleet,
    directory: &Path,
    spec: &KubernetesClusterSpec,
    machines: &[Machine],
    report: &mut impl FnMut(Finding),
) -> Result<(), Error> {
    let users = BTreeSet::from_iter(machines.iter().map(|it| it.spec.ssh_user.as_str()));
    let details = format!("(\n{OUTPUT}\n) (\n{DECLARED}\n) {}", settings::list(users));
    let url = directory.to_string_lossy();
    let (evaluator, flake) = (Evaluator::interactive(), Flake::new(&url, &details));
    let outputs = match evaluator.outputs(&flake).await {
        Ok(outputs) => outputs,
        Err(error) => {
            report(Finding::Failed(format!(
                "cannot evaluate the flake: {error}"
            )));
            return Ok(());
        }
    };
    let (connections, mut evaluations) = (&Semaphore::new(CONCURRENCY), BTreeMap::new());
    let paths = crate::init::distribution_of(directory, None)?.persistent_paths();
    let script = &format!("{}{}", nico_boot::SCRIPT, persistence::script(&paths));
    let mut checks = FuturesOrdered::new();
    for machine in machines {
        let (name, installation) = (machine.name_any(), installation(spec.install_mode, machine));
        let choices = [
            vec![name.clone()],
            vec![format!("minimal-{name}"), "minimal".to_owned()],
        ];
        // Machines can share the output `minimal`, which is evaluated only once.
        let systems = choices.map(|choices| {
            let found = choices
                .iter()
                .find(|it| outputs.contains(*it))
                .map(|output| {
                    let disk_layout = installation == Installation::Full && *output == name;
                    let evaluation = evaluations.entry(output.clone()).or_insert_with(|| {
                        evaluate(&evaluator, &flake, output.clone(), disk_layout).shared()
                    });
                    (output.clone(), evaluation.clone())
                });
            async move {
                match found {
                    Some((output, evaluation)) => (output, evaluation.await),
                    None => (choices.join(" or "), Outcome::Missing),
                }
            }
        });
        let keys = match fleet.public_keys(machine).await {
            // The Secret of a Machine that is not applied yet may arrive with it.
            Err(_) if machine.uid().is_none() => Vec::new(),
            keys => keys?,
        };
        checks.push_back(async move {
            let host = async {
                if installation != Installation::OntoNixos {
                    return Ok(String::new());
                }
                let _connection = connections.acquire().await;
                fleet
                    .run(machine, script)
                    .await
                    .map_err(|it| it.to_string())
            };
            let (output, systems) = join(host, join_all(systems)).await;
            let host = output.clone().map(|it| Facts::parse(&it));
            let in_memory = host
                .iter()
                .zip(&output)
                .find_map(|(facts, output)| persistence::finding(&name, facts, output));
            let mut findings = Member {
                machine,
                keys,
                installation,
                host,
            }
            .findings(&systems);
            findings.extend(in_memory);
            findings
        });
    }
    while let Some(findings) = checks.next().await {
        findings.into_iter().for_each(&mut *report);
    }
    let systems = evaluations.values().filter_map(|it| match it.peek() {
        Some(Outcome::Evaluated { system, .. }) => Some(system.derivation.as_str()),
        _ => None,
    });
    let exempt = &spec.exempt_from_support_check;
    if let Some(unknown) = support::unknown(systems.clone(), exempt) {
        report(Finding::Warning(unknown));
    }
    let mut ends = support::earliest(systems.flat_map(End::of_system).collect());
    ends.retain(|it| !exempt.contains(&it.support.software));
    for (_, warning) in support::warnings(&ends, Timestamp::now()) {
        report(Finding::Warning(warning));
    }
    Ok(())
}

/// Predicts how a machine gets its next system. One that already has a configuration is past its installation.
pub(super) fn installation(mode: InstallMode, machine: &Machine) -> Installation {
    let runs_nixos = machine.facts().operating_system() == Some(OperatingSystem::Nixos);
    match runs_nixos && machine.has_configuration() {
        true => Installation::OntoNixos,
        false => installation::decide(mode, machine, None),
    }
}

async fn evaluate(
    evaluator: &Evaluator,
    flake: &Flake<'_>,
    output: String,
    disk_layout: bool,
) -> Outcome {
    let mut request = Request::new(&output);
    request.disk_layout = disk_layout;
    match evaluator.evaluate(flake, request).await {
        Ok(evaluated) => match serde_json::from_value::<System>(evaluated.details) {
            Ok(mut system) => {
                system.derivation = evaluated.derivation;
                Outcome::Evaluated {
                    system: Box::new(system),
                    has_layout: disk_layout.then_some(evaluated.disk_layout.is_some()),
                }
            }
            Err(error) => Outcome::Failed(error.to_string()),
        },
        Err(error @ nico_evaluation::Error::DiskLayout(_)) => {
            Outcome::LayoutFailed(error.to_string())
        }
        Err(error) => Outcome::Failed(error.to_string()),
    }
}
