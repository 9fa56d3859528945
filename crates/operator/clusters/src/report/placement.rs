//! Describes the worker groups and the failure domains of a cluster for a plan. Performs no I/O.

use std::collections::BTreeMap;

use kube::ResourceExt;
use nico_cluster_plan::observed::Observed;
use nico_cluster_plan::plan::Assessment;
use nico_terminal::text::printable;

const MAX_NAMES: usize = 10;

/// Returns a sentence with the members of each group and domain, and the warnings about settings without an effect.
pub fn describe(observed: &Observed, assessment: &Assessment) -> Vec<String> {
    let (cluster, selection) = (&observed.cluster, &assessment.selection);
    let [control_plane, workers] = [&selection.control_plane, &selection.workers].map(|plane| {
        Vec::from_iter(
            plane
                .members
                .iter()
                .filter_map(|it| observed.machines.get(it))
                .map(|it| -> &nico_api::Machine { it }),
        )
    });
    let mut sets: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for worker in &workers {
        if let Some((index, group)) = cluster.worker_group(worker) {
            sets.entry((index, "worker group", &*group.name))
                .or_default()
                .push(worker.name_any());
        }
    }
    for machine in control_plane.iter().chain(&workers) {
        if let Some(domain) = cluster.failure_domain(machine) {
            sets.entry((usize::MAX, "failure domain", domain))
                .or_default()
                .push(machine.name_any());
        }
    }
    let sentences = sets
        .into_iter()
        .map(|((_, kind, name), machines)| match machines.len() {
            ..=MAX_NAMES => format!("the {kind} {} has {}", printable(name), machines.join(", ")),
            count => format!("the {kind} {} has {count} machines", printable(name)),
        });
    sentences
        .chain(nico_validation::ineffective_settings(
            cluster,
            &control_plane,
            &workers,
        ))
        .collect()
}
