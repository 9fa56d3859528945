//! Members of etcd that run as Pods. Talos runs etcd outside of Pods; its own layer looks at those.

use nico_etcd::Quorum;

use crate::detect::{Context, Detector, Found};
use crate::issue::{Layer, ObjectRef};

pub(super) static DETECTOR: Detector = Detector {
    id: "etcd-quorum",
    layer: Layer::ApiServer,
    finds: "etcd members that run as Pods are not ready.",
    severity: "warning while etcd has quorum, otherwise critical",
    fix: "restore the member before another one fails; never remove members from a cluster without \
         quorum",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    let members: Vec<_> = context
        .world
        .pods
        .iter()
        .filter(|pod| pod.metadata.namespace == "kube-system")
        .filter(|pod| pod.metadata.label("component") == Some("etcd"))
        .collect();
    let ready = members.iter().filter(|member| member.is_ready()).count();
    if ready == members.len() {
        return;
    }
    let quorum = Quorum {
        voters: members.len(),
        healthy: ready,
    };
    let object = ObjectRef::new("Etcd", "kube-system", "etcd");
    let message = format!(
        "{ready} of {} etcd members are ready, {} are needed for quorum",
        quorum.voters,
        quorum.majority()
    );
    let issue = match quorum.holds() {
        false => found.critical(object, message),
        true => found.warning(object, message),
    };
    let lost = members.iter().filter(|member| !member.is_ready());
    let nodes = lost.map(|member| ObjectRef::new("Node", "", &member.spec.node_name));
    issue.suspects(nodes.collect::<Vec<_>>());
}
