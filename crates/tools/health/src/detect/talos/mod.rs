//! Talos: its machines and its etcd, as its own API shows them.

mod alarms;
mod diagnostics;
mod foreign;
mod learners;
mod maintenance;
mod quorum;
mod readiness;
mod silent;
mod split;
mod staged;
mod versions;

use super::{Context, Detector};
use crate::facts::talos::{EtcdMember, Machine, Reach, Role};
use crate::issue::{ObjectRef, Severity};

/// In the order in which they are asked.
pub(super) const DETECTORS: &[&Detector] = &[
    &maintenance::DETECTOR,
    &foreign::DETECTOR,
    &silent::DETECTOR,
    &readiness::DETECTOR,
    &split::DETECTOR,
    &quorum::DETECTOR,
    &alarms::DETECTOR,
    &learners::DETECTOR,
    &diagnostics::DETECTOR,
    &staged::DETECTOR,
    &versions::DETECTOR,
];

/// The objects of the issues for which the API server's check of etcd fails.
pub(super) fn behind_etcd() -> [ObjectRef; 3] {
    [etcd(), alarm("CORRUPT"), alarm("NOSPACE")]
}

/// The object of the issue that machines run different versions.
pub(super) fn versions() -> ObjectRef {
    ObjectRef::new("TalosMachines", "", "version")
}

fn etcd() -> ObjectRef {
    ObjectRef::new("Etcd", "", "members")
}

fn alarm(name: &str) -> ObjectRef {
    ObjectRef::new("EtcdAlarm", "", name)
}

fn learner(member: &EtcdMember) -> ObjectRef {
    ObjectRef::new("EtcdMember", "", member.title())
}

fn machines<'a>(context: &Context<'a>) -> &'a [Machine] {
    let talos = context.world.talos.as_ref();
    talos.map_or(&[], |talos| &talos.machines)
}

/// The machines that were found so, each with the severity of missing it.
fn reached<'a>(context: &Context<'a>, reach: Reach) -> Vec<(&'a Machine, Severity)> {
    let found = machines(context).iter().filter(|one| one.reach == reach);
    let severity = |machine: &Machine| match machine.role {
        Role::Listed => Severity::Warning,
        Role::ControlPlane | Role::Worker => Severity::Critical,
    };
    found.map(|machine| (machine, severity(machine))).collect()
}

/// The members of etcd that any machine knows, each once.
fn members<'a>(context: &Context<'a>) -> Vec<&'a EtcdMember> {
    let lists = machines(context).iter().filter_map(|one| one.etcd.as_ref());
    let mut members: Vec<&EtcdMember> = lists.flat_map(|etcd| &etcd.members).collect();
    members.sort_by_key(|member| member.id);
    members.dedup_by_key(|member| member.id);
    members
}
