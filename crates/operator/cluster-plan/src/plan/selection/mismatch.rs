//! Members that match the selector of their plane no more: it changed, or their labels did.
//!
//! Others that match take their places, where there are any: those join first, and then the old
//! ones leave like machines that are too many. Control planes are replaced one at a time, so that
//! etcd never has more than one member too many. Workers are replaced together, as many as there
//! are others for: they leave one after the other too, but each change of the machines rolls
//! through the whole cluster. The first control plane stays for as long as it exists.

use nico_api::names::MachineName;

use crate::plan::inventory::Inventory;
use crate::plan::readiness;
use crate::role::Role;

use super::Examined;

/// Machines that match the selector no more and stay for now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Kept {
    /// What they are in the cluster.
    pub role: Role,
    /// The machines.
    pub machines: Vec<MachineName>,
    /// Why they stay.
    pub why: String,
}

impl Kept {
    /// All of it, for a person.
    pub fn sentence(&self) -> String {
        const SHOWN: usize = 5;
        let names: Vec<&str> = self.machines.iter().map(MachineName::as_str).collect();
        let more = match names.len().saturating_sub(SHOWN) {
            0 => String::new(),
            more => format!(" and {more} more"),
        };
        let (differ, stay) = match names.len() {
            1 => ("does not match", "stays"),
            _ => ("do not match", "stay"),
        };
        format!(
            "{}: {}{more} {differ} machineSelector any more and {stay}: {}",
            self.role.plane(),
            names[..names.len().min(SHOWN)].join(", "),
            self.why
        )
    }
}

impl Examined {
    /// For how many members others that match are claimed now.
    pub(super) fn replacements(&self, inventory: &Inventory<'_>, role: Role) -> usize {
        let mismatched = self.replaceable(role).len();
        match role {
            _ if mismatched == 0 || self.obstacle_to_replacing(inventory, role).is_some() => 0,
            Role::ControlPlane => 1,
            Role::Worker => mismatched,
        }
    }

    /// Members that match the selector no more and stay for now, and why. Empty while others are
    /// being claimed in their places.
    pub(super) fn kept(&self, inventory: &Inventory<'_>, role: Role) -> Vec<Kept> {
        let is_mismatched = |name: &&MachineName| self.mismatched.contains(*name);
        let first =
            self.protected(role).filter(is_mismatched).map(|first| {
                Kept {
            role,
            machines: vec![first.clone()],
            why: "it is the first control plane, which is never replaced while its Machine exists"
                .to_owned(),
        }
            });
        let machines = Some(self.replaceable(role)).filter(|machines| !machines.is_empty());
        let others = machines.and_then(|machines| {
            let why = self
                .obstacle_to_replacing(inventory, role)
                .or_else(|| self.free.is_empty().then(|| self.nobody_is_free()))?;
            Some(Kept {
                role,
                machines,
                why,
            })
        });
        first.into_iter().chain(others).collect()
    }

    fn nobody_is_free(&self) -> String {
        match &self.why_passed_over()[..] {
            [] => "no other Machine matches".to_owned(),
            counts => format!(
                "no other Machine that matches is free: {}",
                counts.join(", ")
            ),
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

    /// The first control plane.
    fn protected(&self, role: Role) -> Option<&MachineName> {
        match role {
            Role::ControlPlane => self.members.first(),
            Role::Worker => None,
        }
    }

    /// Why none of the members is replaced now.
    fn obstacle_to_replacing(&self, inventory: &Inventory<'_>, role: Role) -> Option<String> {
        if inventory.observed.cluster.spec.paused {
            return Some("spec.paused is true".to_owned());
        }
        if self.members.len() < self.wanted {
            return Some("machines are missing, which come first".to_owned());
        }
        if let Some(name) = self.leaving.first() {
            return Some(format!("{name} leaves first"));
        }
        let is_unwell = |name: &&MachineName| {
            !self.mismatched.contains(*name)
                && !readiness::judge(inventory, name, role, None).is_alive()
        };
        let unwell = self.members.iter().find(is_unwell)?;
        Some(format!("{unwell} is not well"))
    }
}
