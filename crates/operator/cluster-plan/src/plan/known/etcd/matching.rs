//! Matches etcd members with machines, by their IDs, names and addresses.

use nico_api::names::MachineName;
use nico_api::names::host_of;
use nico_etcd::{EtcdStatus, Member, MemberId};

use crate::observed::Node;

use crate::plan::known::identity::is_same;
use crate::plan::known::inventory::{Inventory, MachineView};

use super::reports::report_of;

/// The machine that reported the member's ID, or else the one with the member's name or address.
pub(super) fn machine_of<'a>(
    inventory: &'a Inventory<'_>,
    status: &EtcdStatus,
    member: &Member,
) -> Option<&'a MachineName> {
    let id_of = |view: &MachineView<'_>| report_of(view).map(|report| report.id);
    let is_listed = |id| status.members.iter().any(|(member, _)| member.id == id);
    let by_id = inventory
        .iter()
        .find(|(_, view)| id_of(view) == Some(member.id));
    let by_name = || {
        let mut unidentified = inventory
            .iter()
            .filter(|(_, view)| !id_of(view).is_some_and(is_listed));
        unidentified.find(|(name, view)| {
            let address = view.machine.and_then(|machine| machine.address());
            let of_node = view.node.into_iter().flat_map(names_of_node);
            // Without a Node, only the host knows the name that it gives its member.
            let nodeless = view.machine.filter(|_| view.is_nodeless);
            let own_name = nodeless.and_then(|machine| machine.facts().hostname());
            let names = of_node.chain(address).chain(own_name);
            is_known_as(member, names.chain([name.as_str()]))
                || view.is_nodeless && was_member_of(inventory, member.id, name)
        })
    };
    by_id.or_else(by_name).map(|(name, _)| name)
}

/// Whether the last status attributes a member to a machine.
fn was_member_of(inventory: &Inventory<'_>, id: MemberId, machine: &MachineName) -> bool {
    let status = inventory.observed.cluster.status.iter();
    let mut members = status.flat_map(|it| &it.etcd).flat_map(|it| &it.members);
    members.any(|it| it.machine.as_deref() == Some(machine.as_str()) && it.id == id.to_string())
}

pub(super) fn names_of_node(node: &Node) -> impl Iterator<Item = &str> {
    node.addresses
        .iter()
        .chain([&node.name])
        .map(String::as_str)
}

/// Whether any of `names` matches the member's name or the host in one of its peer URLs.
pub(super) fn is_known_as<'a>(member: &Member, mut names: impl Iterator<Item = &'a str>) -> bool {
    let node = without_suffix(&member.name);
    let urls = Vec::from_iter(member.peer_urls.iter().flat_map(|it| it.parse()));
    let hosts = urls.iter().map(host_of);
    let own: Vec<&str> = hosts.chain([node, &member.name]).collect();
    names.any(|name| own.iter().any(|own| is_same(own, name)))
}

/// A member's name without the eight hexadecimal digits that k3s and RKE2 append to the name of its Node.
fn without_suffix(name: &str) -> &str {
    let is_suffix = |text: &str| text.len() == 8 && text.bytes().all(|it| it.is_ascii_hexdigit());
    match name.rsplit_once('-') {
        Some((node, suffix)) if is_suffix(suffix) => node,
        _ => name,
    }
}

/// Whether the last status lists a member for a machine, which may have neither a claim nor a configuration.
pub(in crate::plan) fn was_listed(inventory: &Inventory<'_>, machine: &MachineName) -> bool {
    let status = inventory.observed.cluster.status.iter();
    let mut members = status.flat_map(|it| &it.etcd).flat_map(|it| &it.members);
    members.any(|it| {
        is_same(
            it.machine.as_deref().unwrap_or(without_suffix(&it.name)),
            machine.as_str(),
        )
    })
}
