//! The messages for a plane that has too few machines.

use std::collections::BTreeMap;

use nico_api::names::MachineName;
use nico_api::reason::ClusterReason;

use crate::role::Role;

use super::PlaneCandidates;
use super::candidates::Skipped;

/// The reason why a plane has too few machines.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shortage {
    /// The reason of the condition.
    pub reason: ClusterReason,
    /// The machines that were skipped, with the reasons.
    pub message: String,
}

impl PlaneCandidates {
    /// The reason why there are fewer members than requested; `None` if there are enough.
    pub(super) fn shortage(&self, role: Role) -> Option<Shortage> {
        if self.members.len() >= self.desired_count {
            return None;
        }
        let count = format!(
            "{}: {} of {} machines",
            role.plane(),
            self.members.len(),
            self.desired_count
        );
        if let Some(problem) = &self.problem {
            return Some(Shortage {
                reason: ClusterReason::InvalidSpec,
                message: format!("{count}; {problem}"),
            });
        }
        if self.free.len() + self.members.len() >= self.desired_count {
            return Some(Shortage {
                reason: ClusterReason::WaitingForMachines,
                message: format!("{count}; claiming {}", join(&self.free)),
            });
        }
        if self.is_named {
            Some(self.named_shortage(&count))
        } else {
            Some(self.selector_shortage(&count))
        }
    }

    fn named_shortage(&self, count: &str) -> Shortage {
        let contended = self.yielding.iter().map(|name| {
            format!("{name} is claimed by a newer cluster that is about to release it")
        });
        let skipped = self
            .skipped
            .iter()
            .map(|(name, why)| format!("{name} {}", why.describe()));
        let details: Vec<String> = skipped.chain(contended).collect();
        Shortage {
            reason: self
                .skipped
                .values()
                .min()
                .map_or(ClusterReason::ClaimContended, Skipped::reason),
            message: format!("{count}; {}", details.join("; ")),
        }
    }

    fn selector_shortage(&self, count: &str) -> Shortage {
        let usable = self.members.len() + self.free.len();
        let matching = self.skipped.len() + self.yielding.len() + usable;
        let details = self.skip_counts();
        let message = if matching == 0 {
            format!(
                "{count}; no free Machine matches the selector; label more Machines, or fix machineSelector"
            )
        } else if details.is_empty() {
            format!(
                "{count}; {matching} match the selector, all of them usable; add more Machines, or reduce count"
            )
        } else {
            format!(
                "{count}; {matching} match the selector, {usable} of them usable: {}",
                details.join(", ")
            )
        };
        let reason = if self.yielding.is_empty() {
            ClusterReason::NotEnoughMachines
        } else {
            ClusterReason::ClaimContended
        };
        Shortage { reason, message }
    }

    /// Counts the matching machines that cannot be claimed, by reason.
    pub(super) fn skip_counts(&self) -> Vec<String> {
        let mut groups: BTreeMap<&'static str, usize> = BTreeMap::new();
        for why in self.skipped.values() {
            *groups.entry(why.group()).or_default() += 1;
        }
        if !self.yielding.is_empty() {
            *groups.entry("in use").or_default() += self.yielding.len();
        }
        let mut counts: Vec<(&str, usize)> = groups.into_iter().collect();
        counts.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
        counts
            .iter()
            .map(|(group, count)| format!("{count} {group}"))
            .collect()
    }
}

fn join(names: &[MachineName]) -> String {
    let names: Vec<&str> = names.iter().map(MachineName::as_str).collect();
    names.join(", ")
}
