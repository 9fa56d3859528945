//! Something waits for another object of Flux.

use std::collections::BTreeSet;

use super::failure::{Failure, failures};
use super::progress::standstill;
use crate::detect::{Context, Detector, Found};
use crate::facts::flux::FluxObject;
use crate::issue::{Layer, ObjectRef};

pub(super) static DETECTOR: Detector = Detector {
    id: "dependency-not-ready",
    layer: Layer::Flux,
    finds: "A Kustomization or HelmRelease is waiting for a dependency that is not ready. Waiting \
         counts as healthy while the dependency is being applied.",
    severity: "critical",
    fix: "fix the dependency",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for failure in failures(context) {
        if !failure.is_of_a_dependency() || is_on_its_way(context, failure.object) {
            continue;
        }
        let suspects = waits_for(context, failure.object);
        let message = match suspects.first() {
            Some(first) if context.index.flux(first).is_none() && is_read(context, first) => {
                format!("is waiting for {first}, which does not exist")
            }
            Some(first) => format!("is waiting for {first}"),
            None => failure.story.clone(),
        };
        found
            .critical(failure.object.reference(), message)
            .since(failure.ready.last_transition_time)
            .suspects(suspects);
    }
}

/// Whether all that an object waits for, and what that waits for, is being applied or was ready a
/// moment ago: after each push it is so for a while.
fn is_on_its_way(context: &Context<'_>, waiting: &dyn FluxObject) -> bool {
    let mut ahead = vec![waiting.reference()];
    let mut seen = BTreeSet::new();
    let mut is_moving = false;
    while let Some(reference) = ahead.pop() {
        if !seen.insert(reference.clone()) {
            continue;
        }
        let Some(object) = context.index.flux(&reference) else {
            return false;
        };
        match Failure::of(context, object) {
            Some(failure) if failure.is_of_a_dependency() => {
                let dependencies = waits_for(context, object);
                is_moving |= dependencies.is_empty() && was_freed(context, object);
                ahead.extend(dependencies);
            }
            Some(_) => return false,
            None => {
                let is_kept = !object.is_suspended() && object.deleted_at().is_none();
                if !is_kept || standstill(context, object).is_some() {
                    return false;
                }
                is_moving = true;
            }
        }
    }
    is_moving
}

/// Whether the last of its dependencies became ready lately, so that it is tried again soon.
fn was_freed(context: &Context<'_>, object: &dyn FluxObject) -> bool {
    let dependencies = object.dependencies();
    let ready = dependencies.iter().filter_map(|dependency| {
        let ready = context.index.flux(dependency)?.ready()?;
        ready.last_transition_time
    });
    context.is_recent(ready.max(), context.thresholds.flux_progressing)
}

fn is_read(context: &Context<'_>, dependency: &ObjectRef) -> bool {
    match dependency.kind.as_str() {
        "HelmRelease" => context.world.helm_releases.is_known(),
        _ => context.world.kustomizations.is_known(),
    }
}

/// The dependencies that are not ready: those that are missing, and those that fail, first.
fn waits_for(context: &Context<'_>, object: &dyn FluxObject) -> Vec<ObjectRef> {
    let mut dependencies = object.dependencies();
    dependencies.retain(|dependency| {
        let found = context.index.flux(dependency);
        !found.is_some_and(|found| {
            found
                .ready()
                .is_some_and(crate::facts::meta::Condition::is_true)
        })
    });
    dependencies.sort_by_key(|dependency| {
        let found = context.index.flux(dependency);
        let waits = found
            .and_then(|found| found.ready())
            .is_some_and(|ready| ready.reason == "DependencyNotReady");
        (found.is_some(), waits)
    });
    dependencies
}
