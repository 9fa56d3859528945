//! Decides which Pods of a Node are evicted now. Pure.

use std::collections::BTreeMap;
use std::fmt;

/// A Pod that a drain has to move.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DrainedPod {
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// Its uid, so that no other is evicted in its place.
    pub uid: String,
    /// Whether it is on its way out.
    pub is_leaving: bool,
    /// Whether it has `emptyDir` volumes, whose data go with it.
    pub has_empty_dir: bool,
    /// Whether a controller makes another one in its place.
    pub has_controller: bool,
    /// The PodDisruptionBudget that does not allow another disruption now.
    pub held_by: Option<String>,
}

/// The losses that a drain accepts, each with the name of its setting for messages.
#[derive(Clone, Copy, Debug)]
pub struct Policy {
    /// Whether Pods that no controller owns are evicted.
    pub force: (bool, &'static str),
    /// Whether Pods with `emptyDir` volumes are evicted.
    pub delete_empty_dir_data: (bool, &'static str),
}

/// The Pods that are still on a Node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Remaining {
    /// Pods to evict now.
    pub evict: Vec<DrainedPod>,
    /// The others, with what they wait for.
    pub waiting: Vec<String>,
    /// Whether one of them waits for somebody else than itself.
    pub is_blocked: bool,
}

impl Remaining {
    /// Sorts the Pods of a Node.
    pub fn of(pods: &[DrainedPod], policy: Policy) -> Self {
        let mut remaining = Self::default();
        for pod in pods {
            let name = format!("{}/{}", pod.namespace, pod.name);
            if pod.is_leaving {
                remaining.waiting.push(format!("{name} is terminating"));
            } else if let Some(obstacle) = obstacle(pod, policy) {
                remaining.is_blocked = true;
                remaining.waiting.push(format!("{name} {obstacle}"));
            } else {
                remaining.evict.push(pod.clone());
            }
        }
        remaining
    }

    /// Reports the Pods whose last eviction the API has refused, by uid. They are evicted again, because an
    /// operator that moves its Pods itself starts to do so at such a request.
    #[must_use]
    pub fn with_refusals(mut self, refusals: &BTreeMap<String, String>) -> Self {
        for pod in &self.evict {
            if let Some(message) = refusals.get(&pod.uid) {
                self.is_blocked = true;
                let refusal = format!(
                    "{}/{} cannot be evicted: {message}",
                    pod.namespace, pod.name
                );
                self.waiting.insert(0, refusal);
            }
        }
        self
    }

    /// Whether the Node is drained.
    pub fn is_empty(&self) -> bool {
        self.evict.is_empty() && self.waiting.is_empty()
    }
}

fn obstacle(pod: &DrainedPod, policy: Policy) -> Option<String> {
    match (policy.force, policy.delete_empty_dir_data) {
        ((false, setting), _) if !pod.has_controller => Some(format!(
            "has no controller and would not be recreated; delete it, or set {setting}"
        )),
        (_, (false, setting)) if pod.has_empty_dir => Some(format!(
            "has emptyDir volumes, whose data is protected by the setting {setting}"
        )),
        _ => {
            let budget = pod.held_by.as_ref()?;
            Some(format!("is blocked by PodDisruptionBudget {budget}"))
        }
    }
}

impl fmt::Display for Remaining {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let evicted = self
            .evict
            .iter()
            .map(|pod| format!("{}/{} ", pod.namespace, pod.name))
            .filter(|name| !self.waiting.iter().any(|it| it.starts_with(name)))
            .map(|name| name + "is being evicted");
        let all: Vec<String> = self.waiting.iter().cloned().chain(evicted).collect();
        const SHOWN: usize = 5;
        formatter.write_str(&all[..all.len().min(SHOWN)].join("; "))?;
        match all.len().saturating_sub(SHOWN) {
            0 => Ok(()),
            more => write!(formatter, "; and {more} more"),
        }
    }
}
