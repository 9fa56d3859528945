//! Alarms of etcd.

use std::collections::{BTreeMap, BTreeSet};

use crate::detect::{Context, Detector, Found};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "talos-etcd-alarm",
    layer: Layer::Talos,
    finds: "etcd on Talos has a NOSPACE or CORRUPT alarm and rejects writes.",
    severity: "critical",
    fix: "for NOSPACE, run `talosctl etcd defrag` on one member at a time; for CORRUPT, replace \
         the member; then run `talosctl etcd alarm disarm`",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    let members = super::members(context);
    let all = super::machines(context).iter();
    let all = all.filter_map(|machine| machine.etcd.as_ref());
    let mut alarms: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    for (alarm, id) in all.flat_map(|etcd| &etcd.alarms) {
        let member = members.iter().find(|member| member.id == *id);
        let name = member.map_or_else(|| format!("{id:016x}"), |member| member.title());
        alarms.entry(alarm).or_default().insert(name);
    }
    for (alarm, names) in alarms {
        let names = Vec::from_iter(names).join(", ");
        let what = match alarm {
            "NOSPACE" => "has reached its quota",
            "CORRUPT" => "differs from that of the other members",
            _ => "has an alarm",
        };
        let message = format!("etcd rejects writes: the database of {names} {what}");
        found.critical(super::alarm(alarm), message);
    }
}
