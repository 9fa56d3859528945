//! Injected faults between a node and its client.

use std::time::Duration;

/// One way for a call to fail.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fault {
    /// No answer, and nothing is done.
    SilentBefore,
    /// No answer, but what was asked for is done.
    SilentAfter,
    /// The connection breaks, and nothing is done.
    BrokenBefore,
    /// What was asked for is done, and the connection breaks before the answer.
    BrokenAfter,
    /// The true answer, late.
    Late(Duration),
    /// A gRPC status with this number and message, and nothing is done.
    Refused(i32, String),
}

/// Which calls meet a fault, and how many of them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FaultRule {
    pub(super) call: String,
    pub(super) node: Option<String>,
    skip: u32,
    times: Option<u32>,
    fault: Fault,
}

impl FaultRule {
    /// Every call with this [name](super::Call::name) on every node; `*` means all calls.
    pub fn new(call: impl Into<String>, fault: Fault) -> Self {
        Self {
            call: call.into(),
            node: None,
            skip: 0,
            times: None,
            fault,
        }
    }

    /// Only on this node.
    #[must_use]
    pub fn on(mut self, node: impl Into<String>) -> Self {
        self.node = Some(node.into());
        self
    }

    /// The first few pass.
    #[must_use]
    pub fn after(mut self, calls: u32) -> Self {
        self.skip = calls;
        self
    }

    /// Only so many meet it.
    #[must_use]
    pub fn times(mut self, calls: u32) -> Self {
        self.times = Some(calls);
        self
    }
}

/// The fault that a call meets: that of the first rule which means it.
pub(super) fn next(rules: &mut [FaultRule], node: &str, call: &str) -> Option<Fault> {
    let rule = rules.iter_mut().find(|rule| {
        rule.times != Some(0)
            && (rule.call == call || rule.call == "*")
            && rule.node.as_ref().is_none_or(|meant| meant == node)
    })?;
    if rule.skip > 0 {
        rule.skip -= 1;
        return None;
    }
    rule.times = rule.times.map(|left| left - 1);
    Some(rule.fault.clone())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rule_counts_only_the_calls_of_its_node() {
        let rule = FaultRule::new("Reboot", Fault::SilentAfter);
        let mut rules = [rule.on("cp-1").after(1).times(1)];
        let calls = [
            ("cp-2", "Reboot"),
            ("cp-1", "Version"),
            ("cp-1", "Reboot"),
            ("cp-1", "Reboot"),
            ("cp-1", "Reboot"),
        ];
        let met = calls.map(|(node, call)| next(&mut rules, node, call).is_some());
        assert_eq!(met, [false, false, false, true, false]);
    }
}
