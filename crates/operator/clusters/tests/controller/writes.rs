//! Simulates an operator that is killed at its nth write. The write takes effect, but the operator
//! never receives the response, and no later write takes effect.

use std::time::Duration;

use nico_apiserver::Server;
use nico_apiserver::faults::{Fault, Nth, Rule, RuleHandle, Verb};

/// The user name by which the API servers identify the crashing operator.
pub(crate) const USER: &str = "operator-that-stops";
/// Longer than any test runs.
const NEVER: Duration = Duration::from_secs(3600);
/// The kinds whose writes are counted. Events are excluded, because nothing depends on them.
const KINDS: [&str; 6] = [
    "KubernetesCluster",
    "Machine",
    "NixosConfiguration",
    "Secret",
    "Node",
    "Pod",
];

/// One of the two API servers to which the operator writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Side {
    Management,
    WorkloadCluster,
}

/// The write after which the operator crashes: its nth write to one API server.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CrashPoint {
    pub(crate) side: Side,
    pub(crate) write: u64,
}

impl CrashPoint {
    /// A crash point that is never reached.
    pub(crate) const NEVER: Self = Self {
        side: Side::Management,
        write: u64::MAX,
    };
}

/// Counts and intercepts the writes of the crashing operator.
pub(crate) struct Writes {
    at: CrashPoint,
    management: Rules,
    workload_cluster: Rules,
}

impl Writes {
    /// Allows the operator's writes up to the crash point `at`.
    pub(crate) fn until<'a>(at: CrashPoint, server: impl Fn(Side) -> &'a Server) -> Self {
        let rules = |side| {
            let allowed = if side == at.side { at.write } else { u64::MAX };
            Rules::allow(server(side), allowed)
        };
        Self {
            at,
            management: rules(Side::Management),
            workload_cluster: rules(Side::WorkloadCluster),
        }
    }

    /// Returns the number of writes to an API server so far.
    pub(crate) fn seen(&self, side: Side) -> u64 {
        self.rules(side).last.seen()
    }

    /// Waits until the last allowed write has taken effect.
    pub(crate) async fn stopped(&self) {
        self.rules(self.at.side).last.hit(1).await.unwrap();
    }

    /// Removes the fault rules. Otherwise they would also block the next operator, which connects to
    /// the workload cluster as the same user through the published kubeconfig.
    pub(crate) fn lift(&self) {
        for rules in [&self.management, &self.workload_cluster] {
            rules.last.remove();
            rules.later.remove();
        }
    }

    fn rules(&self, side: Side) -> &Rules {
        match side {
            Side::Management => &self.management,
            Side::WorkloadCluster => &self.workload_cluster,
        }
    }
}

/// The fault rules that stop the operator on one API server.
struct Rules {
    /// Applies the last allowed write, but never responds to it.
    last: RuleHandle,
    /// Blocks all later writes.
    later: RuleHandle,
}

impl Rules {
    fn allow(server: &Server, allowed: u64) -> Self {
        let add = |before, after, nth| {
            let rule = Rule::new(Fault::Latency { before, after });
            let rule = rule.verbs(Verb::WRITES).user(USER).nth(nth);
            server
                .faults()
                .add(KINDS.into_iter().fold(rule, Rule::resource))
        };
        Self {
            last: add(Duration::ZERO, NEVER, Nth::Only(allowed)),
            later: add(NEVER, Duration::ZERO, Nth::From(allowed.saturating_add(1))),
        }
    }
}
