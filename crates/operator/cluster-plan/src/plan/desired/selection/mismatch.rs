//! Replaces members that no longer match their plane's selector, because the selector or their labels
//! changed.
//!
//! If matching machines are available, they join first, and the old ones then leave as in a scale-down.
//! Control plane nodes are replaced one at a time, so that etcd never has more than one extra member.
//! The replacements for workers are claimed all at once, because each change of membership starts a
//! rollout to the whole cluster; the old workers still leave one at a time. The first control plane
//! node is never replaced while its Machine exists.

use nico_api::names::MachineName;

use crate::plan::known::inventory::Inventory;
use crate::plan::known::listing::list;
use crate::role::Role;

use super::PlaneCandidates;

/// Machines that no longer match the selector but stay for now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Kept {
    /// The machines' role.
    pub role: Role,
    /// The machines.
    pub machines: Vec<MachineName>,
    /// The reason why the machines are not replaced.
    pub why: String,
}

impl Kept {
    /// Describes the machines and the reason for a status message.
    pub fn describe(&self) -> String {
        let (differ, stay) = match self.machines.len() {
            1 => ("does not match", "is kept"),
            _ => ("do not match", "are kept"),
        };
        format!(
            "{}: {} {differ} machineSelector anymore but {stay}: {}",
            self.role.plane(),
            list(&self.machines),
            self.why
        )
    }
}

impl PlaneCandidates {
    /// The number of replacement machines to claim now.
    pub(super) fn replacements(&self, inventory: &Inventory<'_>, role: Role) -> usize {
        let mismatched = self.replaceable(role).len();
        match role {
            _ if mismatched == 0 || self.replacement_blocker(inventory).is_some() => 0,
            Role::ControlPlane => 1,
            Role::Worker => mismatched,
        }
    }

    /// The members for which replacements are about to be claimed.
    pub(super) fn replaced(&self, inventory: &Inventory<'_>, role: Role) -> Vec<MachineName> {
        match self.free.is_empty() || self.replacements(inventory, role) == 0 {
            true => vec![],
            false => self.replaceable(role),
        }
    }

    /// The members that no longer match the selector but stay for now, with the reasons. Omits those
    /// whose replacements are being claimed.
    pub(super) fn kept(&self, inventory: &Inventory<'_>, role: Role) -> Vec<Kept> {
        let is_mismatched = |name: &&MachineName| self.mismatched.contains(*name);
        let first =
            self.protected(role).filter(is_mismatched).map(|first| {
                Kept {
            role,
            machines: vec![first.clone()],
            why: "it is the first control plane node, which is never replaced while its Machine exists"
                .to_owned(),
        }
            });
        let machines = Some(self.replaceable(role)).filter(|machines| !machines.is_empty());
        let others = machines.and_then(|machines| {
            let why = self
                .replacement_blocker(inventory)
                .or_else(|| self.free.is_empty().then(|| self.no_replacement_message()))?;
            Some(Kept {
                role,
                machines,
                why,
            })
        });
        first.into_iter().chain(others).collect()
    }

    fn no_replacement_message(&self) -> String {
        match &self.skip_counts()[..] {
            [] => "no other Machine matches".to_owned(),
            counts => format!("no other matching Machine is free: {}", counts.join(", ")),
        }
    }

    fn replaceable(&self, role: Role) -> Vec<MachineName> {
        let protected = self.protected(role);
        self.members
            .iter()
            .filter(|name| self.mismatched.contains(*name) && Some(*name) != protected)
            .cloned()
            .collect()
    }

    /// The first control plane node, which is never replaced.
    fn protected(&self, role: Role) -> Option<&MachineName> {
        match role {
            Role::ControlPlane => self.members.first(),
            Role::Worker => None,
        }
    }

    /// The reason why no member can be replaced now.
    fn replacement_blocker(&self, inventory: &Inventory<'_>) -> Option<String> {
        if inventory.observed.cluster.is_paused() {
            return Some("the cluster is paused".to_owned());
        }
        if self.members.len() < self.desired_count {
            return Some("machines are missing and must be added first".to_owned());
        }
        if let Some(name) = self.leaving.first() {
            return Some(format!("{name} must leave first"));
        }
        let is_unhealthy = |name: &&MachineName| {
            !self.mismatched.contains(*name) && inventory.facts(name).needs_repair()
        };
        let unhealthy = self.members.iter().find(is_unhealthy)?;
        Some(format!("{unhealthy} is unhealthy"))
    }
}
