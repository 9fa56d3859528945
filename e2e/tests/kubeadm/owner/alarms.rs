//! Pairs each alarm with its all-clear.

use std::collections::BTreeSet;

use serde::Deserialize;

#[derive(Deserialize)]
pub(super) struct Message {
    pub event: String,
    pub what: String,
    pub cause: String,
    machines: Vec<String>,
}

/// The event and the subject of each alarm that is still open.
#[derive(Default)]
pub(super) struct Alarms(BTreeSet<(String, String)>);

impl Alarms {
    pub(super) fn receive(&mut self, message: Message) {
        let hosts = message
            .machines
            .into_iter()
            .map(|it| ("HostDown".to_owned(), it));
        match (&*message.event, message.what.strip_prefix("resolved: ")) {
            ("RolloutFinished" | "Remediation", _) => {}
            ("HostDown", _) => self.0.extend(hosts),
            ("HostBack" | "Resolved", None) => self.0 = &self.0 - &hosts.collect(),
            ("ClusterBack", _) => self.0.retain(|it| it.0 != "ClusterDown"),
            ("Resolved", Some(what)) => {
                // A deployed commit ends the trouble of all earlier ones.
                let ends_rollouts = self
                    .0
                    .iter()
                    .any(|it| it.0.starts_with("Rollout") && it.1.starts_with(what));
                self.0.retain(|it| {
                    !(it.1.starts_with(what) || ends_rollouts && it.0.starts_with("Rollout"))
                });
            }
            _ => drop(self.0.insert((message.event, message.what))),
        }
    }

    pub(super) fn open(&self) -> Vec<String> {
        self.0
            .iter()
            .map(|(event, subject)| format!("{event}: {subject}"))
            .collect()
    }
}
