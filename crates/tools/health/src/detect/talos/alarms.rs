//! Alarms of etcd.

use std::collections::{BTreeMap, BTreeSet};

use crate::detect::{Context, Detector, Found};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "talos-etcd-alarm",
    layer: Layer::Talos,
    finds: "Talos' etcd has an alarm, NOSPACE or CORRUPT, and takes no writes.",
    severity: "critical",
    fix: "for NOSPACE, `talosctl etcd defrag` on one member after the other; for CORRUPT, replace the member; then `talosctl etcd alarm disarm`",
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
        let message = format!("etcd takes no writes: the database of {names} {what}");
        found.critical(super::alarm(alarm), message);
    }
}
