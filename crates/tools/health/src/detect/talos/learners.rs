//! A member of etcd that is not promoted.

use crate::detect::{Context, Detector, Found};
use crate::facts::talos::Machine;
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "talos-etcd-learner",
    layer: Layer::Talos,
    finds: "An etcd member on Talos is stuck as a learner: it does not vote, and no other control \
         plane node can join.",
    severity: "warning",
    fix: "check that it can reach the other members on port 2380; Talos tries to promote it for \
         ten minutes, and again after a reboot",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    let members = super::members(context).into_iter();
    for member in members.filter(|member| member.is_learner) {
        let mut machines = super::machines(context).iter();
        let machine = machines.find(|machine| machine.is_member(member));
        let since = machine.and_then(|machine| machine.etcd.as_ref()?.since);
        if context.lasts(since, context.thresholds.etcd_learner) {
            let message = "is still a learner: it does not vote, and no other member can join";
            let stopped = machine.filter(|machine| !machine.has_etcd("Running"));
            let issue = found.warning(super::learner(member), message);
            issue.since(since).suspects(stopped.map(Machine::reference));
        }
    }
}
