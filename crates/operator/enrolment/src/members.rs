//! Predicts which machines a plane of a cluster selects. No I/O.

use kube::ResourceExt;
use kube::core::{Selector, SelectorExt};
use nico_api::Machine;
use nico_api::kubernetes_cluster::Plane;

use crate::finding::Finding;

/// Removes the machines that `plane` selects from `all` and returns them. For a selector, every accepted machine that
/// matches is returned, regardless of `count`.
pub(crate) fn take_members(
    plane: &Plane,
    all: &mut Vec<Machine>,
    report: &mut impl FnMut(Finding),
) -> Vec<Machine> {
    let mut members = Vec::new();
    if let Some(names) = plane.named_machines() {
        for name in names {
            match all
                .iter()
                .position(|it| it.name_any() == *name && !it.is_pending())
            {
                Some(index) => members.push(all.remove(index)),
                None => report(Finding::Failed(format!(
                    "{name}: there is no accepted Machine with this name"
                ))),
            }
        }
    } else if let Some(Ok(selector)) = plane.machine_selector.clone().map(Selector::try_from) {
        members.extend(all.extract_if(.., |it| selector.matches(it.labels()) && !it.is_pending()));
        if members.len() < plane.size() {
            let (found, desired) = (members.len(), plane.size());
            report(Finding::Warning(format!(
                "the selector {selector} matches only {found} of the {desired} desired machines"
            )));
        }
    }
    members
}
