//! What the owner has to do because NICO cannot go on alone. Commits, stops and starts are the owner's own wishes, and do not count.

use anyhow::{Context, Result};
use serde_json::Value;

use super::workstation::Workstation;

/// Commands that only show something, or that undo the last commit, which has no mistake.
const NO_REMEDIES: [&str; 4] = [" rollback", " logs", " health", " plan"];

/// Each action of the owner, with its reason.
#[derive(Default)]
pub(super) struct Person(Vec<String>);

impl Person {
    pub(super) fn record(&mut self, action: &str, reason: &str) -> String {
        let text = format!("{action}, for {reason}");
        self.0.push(text.clone());
        text
    }

    pub(super) fn report(&self) -> String {
        match self.0.len() {
            0 => "a person was never needed".to_owned(),
            1 => format!("a person was needed once: {}", self.0[0]),
            times => format!("a person was needed {times} times: {}", self.0.join("; ")),
        }
    }
}

/// The notices of `nico status`.
pub(super) struct Notices(Vec<Value>);

impl Notices {
    pub(super) fn read(workstation: &Workstation) -> Result<Self> {
        let report = workstation.run("nico status --output json || true")?;
        let report: Value = report.parse().context("the server does not respond")?;
        let notices = report["clusters"][0]["explanation"]["notices"].as_array();
        Ok(Self(notices.cloned().unwrap_or_default()))
    }

    /// An accident can revoke the trust in a plug, or stop a restart. Only a person can end those alarms.
    pub(super) fn await_owner(&self) -> bool {
        let mut reasons = self.0.iter().map(|it| &it["reason"]);
        reasons.any(|it| it == "PowerControlRevoked" || it == "RestartFailed")
    }

    /// The first command that changes something, and the reason of its notice.
    pub(super) fn remedy(&self) -> Option<(&str, &str)> {
        self.0.iter().find_map(|notice| {
            let mut commands = notice["nextStep"].as_str()?.split('`').skip(1).step_by(2);
            let command = commands.find(|command| {
                command.starts_with("nico ") && !NO_REMEDIES.iter().any(|it| command.contains(it))
            })?;
            Some((command, notice["reason"].as_str().unwrap_or_default()))
        })
    }
}
