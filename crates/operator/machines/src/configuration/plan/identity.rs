//! Blocks a configuration whose Machine is, or may turn out to be, a duplicate of another Machine.

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::reason::ConfigurationReason;
use nico_runtime::category::Category;

use super::super::desired::{Blocker, Purpose};
use super::super::observe::Observed;
use super::super::progress::touched_the_host;
use super::{Action, Plan, RequeuePolicy, blocked, status};
use crate::claim::Holder;

/// Returns a plan that only reports why the configuration waits, or `None` if it may proceed.
///
/// A configuration for a host that no probe could reach proceeds, so that errors in the flake are
/// reported early. It cannot open a session until a probe has identified the host.
pub(super) fn plan(observed: &Observed, policy: &RequeuePolicy, now: Timestamp) -> Option<Plan> {
    let machine = observed.machine.as_ref()?;
    let name = machine.name_any();
    let probed = machine.status.as_ref();
    let probed = probed.and_then(|status| status.observed_generation);
    let (reason, message) = match machine.duplicate() {
        Some(message) => (
            ConfigurationReason::DuplicateHost,
            format!("cannot change Machine {name}: {message}"),
        ),
        None if !machine.is_identified() && probed < machine.metadata.generation => (
            ConfigurationReason::Pending,
            format!("waiting for the first probe of Machine {name}"),
        ),
        None => return None,
    };
    let blocker = Blocker {
        step: None,
        reason,
        message,
        category: Category::Waiting,
        retry_in: None,
    };
    let mut plan = blocked(observed, Purpose::Install, &blocker, policy, now);
    // The Machine may have been claimed while its host was unreachable.
    if machine.duplicate().is_some()
        && observed.holder == Holder::This
        && !status(&observed.configuration).is_some_and(touched_the_host)
    {
        plan.actions.push(Action::Release {
            machine: machine.clone(),
            left_behind: None,
        });
    }
    Some(plan)
}
