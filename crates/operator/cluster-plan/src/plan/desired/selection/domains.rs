//! Spreads machines over failure domains.

use std::collections::BTreeMap;

use nico_api::names::MachineName;

use crate::observed::Observed;

/// Numbers the machines of each domain in the given order, so that sorting by rank takes one from each domain in turn.
/// Among equal numbers, a machine without a domain is last, because it may share one with any other.
pub(super) fn ranks<'a>(
    observed: &Observed,
    machines: impl Iterator<Item = &'a MachineName>,
) -> BTreeMap<MachineName, (usize, bool)> {
    let mut counts = BTreeMap::new();
    let rank = |name: &MachineName| {
        let domain = observed
            .machines
            .get(name)
            .and_then(|it| observed.cluster.failure_domain(it));
        let count = counts.entry(domain).or_default();
        *count += 1;
        (name.clone(), (*count, domain.is_none()))
    };
    machines.map(rank).collect()
}

#[cfg(test)]
mod tests {
    use kube::ResourceExt;

    use crate::fixtures::{World, by_label};
    use crate::role::Role;

    #[test]
    fn new_control_plane_machines_are_spread_and_no_member_moves() {
        let names = ["cp-1", "cp-2", "cp-3", "cp-4", "cp-5"];
        for (racks, members, expected) in [
            ("aaabc", 0, "145"),
            ("aaabb", 0, "124"),
            ("aaabc", 2, "124"),
            ("aaabc", 3, "123"),
            ("aabbc", 5, "135"),
        ] {
            let mut world = World::new(by_label("cp", 3), None, &names);
            world.observed.cluster.spec.failure_domain_label = Some("rack".to_owned());
            for (name, rack) in names.iter().zip(racks.chars()) {
                world.change(name, |it| {
                    it.labels_mut()
                        .extend([("rack".to_owned(), rack.to_string())]);
                });
            }
            for name in &names[..members] {
                world.claim(name, Role::ControlPlane);
            }
            world.step();
            let claimed = world
                .observed
                .claimed(Role::ControlPlane)
                .map(|it| &it.as_str()[3..]);
            assert_eq!(String::from_iter(claimed), expected, "{racks} {members}");
        }
    }
}
