//! A Node that is short of something, or on which something else is wrong.

use crate::detect::{Context, Detector, Found};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "node-pressure",
    layer: Layer::Nodes,
    finds: "A Node reports memory, disk or PID pressure, an unavailable network, or a condition set \
         by a problem detector.",
    severity: "warning; critical for NetworkUnavailable and DiskPressure",
    fix: "free up the resource that the Node is short of, or drain the Node",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for node in &context.world.nodes {
        let wrong: Vec<_> = node
            .status
            .conditions
            .iter()
            .filter(|condition| condition.is_true() && is_fault(&condition.kind))
            .collect();
        let Some(first) = wrong.first() else {
            continue;
        };
        let told: Vec<String> = wrong
            .iter()
            .map(|condition| format!("{}: {}", condition.kind, condition.words()))
            .collect();
        let is_critical = |kind: &str| matches!(kind, "NetworkUnavailable" | "DiskPressure");
        let message = told.join("; ");
        let issue = match wrong.iter().any(|condition| is_critical(&condition.kind)) {
            true => found.critical(node.reference(), message),
            false => found.warning(node.reference(), message),
        };
        issue.since(first.last_transition_time);
    }
}

/// Whether a condition means a fault when it is true. Any program may add conditions, and many are true on a healthy
/// Node, such as `EtcdIsVoter` of k3s. These words are those of the kubelet and of node-problem-detector.
fn is_fault(kind: &str) -> bool {
    const WORDS: [&str; 14] = [
        "Corrupt",
        "Deadlock",
        "Degraded",
        "Error",
        "Fail",
        "Frequent",
        "Hung",
        "Pressure",
        "Problem",
        "Readonly",
        "ReadOnly",
        "Shutdown",
        "Unavailable",
        "Unhealthy",
    ];
    WORDS.iter().any(|word| kind.contains(word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_condition_is_no_fault() {
        assert!(
            ["DiskPressure", "KernelDeadlock", "FrequentKubeletRestart"]
                .into_iter()
                .all(is_fault)
        );
        assert!(
            !["EtcdIsVoter", "Ready", "SysctlChanged"]
                .into_iter()
                .any(is_fault)
        );
    }
}
