//! Holds an upgrade of Kubernetes while the cluster uses an API that it removes.

use nico_api::kubernetes_cluster::RolloutStrategy;

use super::blocker::Blocker;
use super::input::RolloutInput;
use crate::plan::known::readiness::MachineState;
use crate::plan::known::version::Version;

/// The minor version of a staged upgrade that has to be checked. One that a control plane node has passed is finished.
pub(crate) fn upgrade(strategy: &RolloutStrategy, machines: &[MachineState]) -> Option<u32> {
    let control_plane = machines.iter().filter(|it| it.is_control_plane());
    let staged = control_plane
        .clone()
        .filter_map(|it| Some(it.version_change()?.1))
        .max()?;
    let running = control_plane
        .filter_map(|it| Version::read(it.kubernetes_version()?))
        .max()?;
    let is_allowed = (strategy.allow_version.iter())
        .any(|it| Version::read(it).is_some() && staged.satisfies(it));
    (staged.minor() > running.minor() && !is_allowed).then_some(staged.minor().1)
}

pub(super) fn blocker(input: &RolloutInput<'_>) -> Option<Blocker> {
    let uses = Some(&input.workload.view()?.removed_apis).filter(|it| !it.is_empty())?;
    let minor = upgrade(input.strategy, input.machines)?;
    Some(Blocker::RemovedApiInUse(format!(
        "{}; to upgrade anyway, set `rollout.allowVersion: \"1.{minor}\"`",
        uses.join("; ")
    )))
}
