//! A machine that does not run what it should.

use super::clusters::is_reported;
use crate::detect::{Context, Detector, Found};
use crate::facts::meta::{condition, gist};
use crate::issue::{Layer, ObjectRef};

pub(super) static DETECTOR: Detector = Detector {
    id: "configuration-failed",
    layer: Layer::Nico,
    finds: "A NixosConfiguration has failed. One that is in progress, staged or waiting for a \
         machine in maintenance counts as healthy.",
    severity: "critical if it is no longer retried or it failed a rollout, warning while it is being \
         retried",
    fix: "fix the configuration and push; a new commit triggers another attempt, as does \
         `nico reconcile`",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for configuration in &context.world.configurations {
        let conditions = &configuration.status.conditions;
        let metadata = &configuration.metadata;
        let ready = condition(conditions, "Ready").filter(|ready| !ready.is_true());
        let Some(ready) = ready.filter(|_| configuration.is_observed()) else {
            continue;
        };
        if configuration.is_under_way() {
            continue;
        }
        let machine = ObjectRef::new(
            "Machine",
            &metadata.namespace,
            &configuration.spec.machine_ref.name,
        );
        let (name, reason) = (&machine.name, &ready.reason);
        let why = gist(ready.words());
        let message = format!("cannot apply the configuration to machine {name} ({reason}): {why}");
        let issue = match configuration.is_given_up() {
            true => found.critical(configuration.reference(), message),
            false => found.warning(configuration.reference(), message),
        };
        // The issue of its cluster has the cause once for all machines.
        let cluster = context.world.server.clusters.iter().find(|cluster| {
            let mut notices = cluster.notices.iter().filter(|it| is_reported(it));
            cluster.namespace == machine.namespace && notices.any(|it| it.machines.contains(name))
        });
        let suspects = [machine.clone()]
            .into_iter()
            .chain(cluster.map(super::reference));
        issue.since(ready.last_transition_time).suspects(suspects);
    }
}
