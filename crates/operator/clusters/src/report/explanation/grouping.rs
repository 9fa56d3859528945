//! Gives one notice to all machines with the same kind of cause.

use super::Subject;
use crate::report::cause::Cause;
use crate::report::lane::Lane;

/// The most causes of further machines that a notice quotes.
const MAX_CAUSES: usize = 5;

/// The machines that share a kind of cause.
pub(super) struct Group<'a, T> {
    /// The cause on the first machine. Its details end with the causes that differ on the others.
    pub(super) cause: Cause,
    /// The headlines that are quoted, without the name and the address of their machine.
    shapes: Vec<String>,
    pub(super) members: Vec<(&'a Lane<'a>, T)>,
}

impl<T> Group<'_, T> {
    pub(super) fn names(&self) -> Vec<String> {
        let lanes = self.members.iter();
        lanes.map(|(lane, _)| lane.machine.name.clone()).collect()
    }
}

/// Groups the machines whose typed causes `match_up`.
pub(super) fn group<'a, T>(
    subject: &Subject<'_>,
    all: impl Iterator<Item = (&'a Lane<'a>, Cause, T)>,
    match_up: impl Fn(&T, &T) -> bool,
) -> Vec<Group<'a, T>> {
    let mut groups: Vec<Group<'a, T>> = vec![];
    for (lane, cause, kind) in all {
        let name = &lane.machine.name;
        let machine = subject
            .snapshot
            .machines
            .get(&subject.report.namespace, name);
        let address = machine.and_then(|it| it.address()).unwrap_or(name);
        let location = cause
            .location
            .as_ref()
            .map_or_default(|it| format!(" (at {it})"));
        let shape = cause.headline.replace(address, "").replace(name, "") + &location;
        let Some(known) = groups
            .iter_mut()
            .find(|it| match_up(&it.members[0].1, &kind))
        else {
            groups.push(Group {
                cause,
                shapes: vec![shape],
                members: vec![(lane, kind)],
            });
            continue;
        };
        let is_quoted = known.shapes.contains(&shape)
            || (&known.cause.headline, &known.cause.location) == (&cause.headline, &cause.location);
        if !is_quoted && known.shapes.len() <= MAX_CAUSES {
            known
                .cause
                .details
                .push(format!("on {name}: {}{location}", cause.headline));
            known.shapes.push(shape);
        }
        known.members.push((lane, kind));
    }
    groups
}
