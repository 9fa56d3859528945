//! The progress of a machine whose host needs credentials to join the cluster.
//!
//! Each attempt is one MachineOperation. The last one that failed is kept until the machine has
//! joined, because its number and its end determine the backoff.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::duration::has_elapsed;
use nico_api::machine_operation::{OperationPhase, OperationType};
use nico_api::names::MachineName;
use nico_api::{MachineOperation, labels};

use crate::naming;

use super::inventory::Inventory;
use super::readiness::NodeState;

/// The delay after the first failed attempt. It doubles with each further one.
const FIRST_DELAY: Duration = Duration::from_secs(10);

/// The longest delay between two attempts.
const MAX_DELAY: Duration = Duration::from_secs(300);

/// The state of a machine's join.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct JoinState {
    /// Whether the host waits for credentials.
    pub is_needed: bool,
    /// Whether an operation to join the machine has not finished, whoever created it.
    pub is_running: bool,
    /// The error of the host's `needs-join` hook, which leaves open whether the host waits.
    pub hook_error: Option<String>,
    /// The last attempt, if the host still needs to join after it.
    pub failure: Option<FailedJoin>,
}

/// An attempt after which the host still needs to join.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailedJoin {
    /// The name of the operation.
    pub operation: String,
    /// The number of the attempt, from 1.
    pub number: u32,
    /// The time at which the attempt ended.
    pub at: Timestamp,
    /// The cause.
    pub message: String,
}

impl JoinState {
    pub(crate) fn of(inventory: &Inventory<'_>, name: &MachineName, node: &NodeState) -> Self {
        let operations = inventory.get(name).operations.iter().copied();
        let joins = || operations.clone().filter(|it| is_join(it));
        let cluster = || naming::label_value(&inventory.observed.name());
        let host = inventory.inspected(name);
        let is_needed = match host.filter(|host| host.hook_error.is_none()) {
            Some(host) => host.needs_join,
            // The host gives no answer, or `nico plan` has inspected none.
            None => {
                joins().any(|it| it.phase() != OperationPhase::Succeeded)
                    && *node != NodeState::Ready
            }
        };
        let own = joins().filter(|it| it.labels().get(labels::CLUSTER) == Some(&cluster()));
        let last = own.filter_map(FailedJoin::of).max_by_key(|it| it.number);
        Self {
            is_needed,
            is_running: joins().any(|it| !it.is_finished()),
            hook_error: host.and_then(|host| host.hook_error.clone()),
            failure: last.filter(|_| is_needed),
        }
    }

    /// The number of the next attempt.
    pub(crate) fn next_attempt(&self) -> u32 {
        let last = self.failure.as_ref();
        last.map_or(1, |it| it.number.saturating_add(1))
    }

    /// The reason why the machine has not joined. The caller prepends the machine's name.
    pub(crate) fn waits_for(&self) -> Option<String> {
        if let Some(error) = &self.hook_error {
            return Some(format!("cannot tell whether it has joined: {error}"));
        }
        self.is_needed.then(|| match &self.failure {
            Some(failure) => format!("failed to join: {}", failure.message),
            None if self.is_running => "is joining the cluster".to_owned(),
            None => "is waiting for its turn to join the cluster".to_owned(),
        })
    }
}

impl FailedJoin {
    fn of(operation: &MachineOperation) -> Option<Self> {
        let status = operation.status.as_ref()?;
        let name = operation.name_any();
        Some(Self {
            number: naming::join_attempt(&name)?,
            at: status.finished_at.as_ref()?.0,
            message: match operation.phase() {
                OperationPhase::Succeeded => {
                    "the host still asks for credentials, although its join succeeded".to_owned()
                }
                _ => status.message.clone().unwrap_or_default(),
            },
            operation: name,
        })
    }

    /// Whether the backoff after this attempt is over.
    pub(crate) fn may_retry(&self, now: Timestamp) -> bool {
        let factor = 2_u32.saturating_pow(self.number.saturating_sub(1));
        let delay = FIRST_DELAY.saturating_mul(factor).min(MAX_DELAY);
        has_elapsed(self.at, delay, now)
    }
}

/// Whether an operation joins its machine to a cluster.
pub(crate) fn is_join(operation: &MachineOperation) -> bool {
    operation.spec.type_ == OperationType::Join
}
