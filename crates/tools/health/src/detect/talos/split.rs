//! Control planes that have no member of etcd in common.

use crate::detect::{Context, Detector, Found};
use crate::facts::talos::EtcdMember;
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "talos-etcd-split",
    layer: Layer::Talos,
    finds: "Control plane nodes belong to different etcd clusters, for example after a second \
         bootstrap.",
    severity: "critical",
    fix: "take a snapshot of each cluster, choose the one to keep, and wipe EPHEMERAL on the \
         other's control plane nodes so that they join it",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    let lists = super::machines(context).iter();
    let lists = lists.filter_map(|machine| Some(&machine.etcd.as_ref()?.members));
    let mut clusters: Vec<&Vec<EtcdMember>> = Vec::new();
    for list in lists.filter(|list| !list.is_empty()) {
        let is_shared = |member: &EtcdMember| list.iter().any(|own| own.id == member.id);
        if !clusters.iter().copied().flatten().any(is_shared) {
            clusters.push(list);
        }
    }
    if clusters.len() < 2 {
        return;
    }
    let names = |members: &&Vec<EtcdMember>| {
        let names: Vec<String> = members.iter().map(EtcdMember::title).collect();
        format!("one with {}", names.join(", "))
    };
    let names: Vec<String> = clusters.iter().map(names).collect();
    let message = format!(
        "there are {} etcd clusters: {}",
        names.len(),
        names.join("; ")
    );
    found.critical(super::etcd(), message);
}
