//! Network agents (CNI, kube-proxy) that do not run on each Node.

use crate::detect::{Context, Detector, Found};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "network-agent-down",
    layer: Layer::Network,
    finds: "A network agent (such as Cilium, Calico, Flannel, Multus or kube-proxy) is not ready on \
         some Nodes.",
    severity: "warning; critical if no Pod is ready",
    fix: "check its Pods on the listed Nodes; new Pods on those Nodes have no network",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for agent in context
        .world
        .daemon_sets
        .iter()
        .filter(|one| is_agent(&one.metadata.name))
    {
        let (wanted, serving) = (agent.wanted(), agent.serving());
        if serving >= wanted || !agent.is_observed() {
            continue;
        }
        let reference = agent.reference();
        let pods = context.index.pods_of(&reference);
        let lost: Vec<_> = pods.iter().filter(|pod| !pod.is_ready()).collect();
        let on_dead_nodes = lost
            .iter()
            .map(|pod| crate::issue::ObjectRef::new("Node", "", &pod.spec.node_name));
        let suspects: Vec<_> = on_dead_nodes
            .chain(lost.iter().map(|pod| pod.reference()))
            .collect();
        let message = format!("the network agent is ready on {serving} of {wanted} Nodes");
        let issue = match serving {
            0 => found.critical(reference, message),
            _ => found.warning(reference, message),
        };
        issue.suspects(suspects);
    }
}

/// Names under which network agents are installed.
fn is_agent(name: &str) -> bool {
    const AGENTS: &[&str] = &[
        "antrea-agent",
        "aws-node",
        "calico-node",
        "canal",
        "cilium",
        "kindnet",
        "kube-flannel",
        "kube-flannel-ds",
        "kube-multus-ds",
        "kube-ovn-cni",
        "kube-proxy",
        "kube-router",
        "multus",
        "weave-net",
        "whereabouts",
    ];
    AGENTS.contains(&name)
}
