//! Compares the packages of two systems.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use crate::derivations::{Package, Packages};
use crate::report::{PackageChange, VersionChange};

/// Returns the packages whose versions differ, and the names of those that are only rebuilt.
pub(super) fn compare(old: &Packages, new: &Packages) -> (Vec<PackageChange>, Vec<String>) {
    let (mut changes, mut rebuilt, absent) = (Vec::new(), Vec::new(), Package::default());
    for name in BTreeSet::from_iter(old.keys().chain(new.keys())) {
        let [before, after] = [old, new].map(|all| all.get(name).unwrap_or(&absent));
        if before.versions == after.versions {
            // A system that uses one more or one fewer output of a package has the same build of it.
            let (one, other) = (&before.outputs, &after.outputs);
            if !one.is_subset(other) && !other.is_subset(one) {
                rebuilt.push(name.clone());
            }
            continue;
        }
        let [from, to] = [before, after].map(|package| {
            let mut versions = Vec::from_iter(package.versions.iter().cloned());
            versions.sort_by(|one, other| order(one, other));
            versions
        });
        let change = match (from.last(), to.last()) {
            (None, _) => VersionChange::Added,
            (_, None) => VersionChange::Removed,
            (Some(from), Some(to)) => match order(from, to) {
                Ordering::Less => VersionChange::Upgraded,
                Ordering::Equal => VersionChange::Changed,
                Ordering::Greater => VersionChange::Downgraded,
            },
        };
        changes.push(PackageChange {
            name: name.clone(),
            change,
            from,
            to,
            dependency: !before.is_direct && !after.is_direct,
        });
    }
    changes.sort_by_key(|it| it.dependency);
    (changes, rebuilt)
}

/// A component of a version, in the order of `builtins.compareVersions`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Component<'a> {
    Pre,
    End,
    Text(&'a str),
    Number(u128),
}

/// Orders versions as Nix does.
pub(crate) fn order(one: &str, other: &str) -> Ordering {
    components(one).cmp(&components(other))
}

fn components(version: &str) -> Vec<Component<'_>> {
    let mut components = Vec::new();
    for mut rest in version.split(['.', '-']) {
        while let Some(first) = rest.chars().next() {
            let end = rest.find(|it: char| it.is_ascii_digit() != first.is_ascii_digit());
            let (part, after) = rest.split_at(end.unwrap_or(rest.len()));
            components.push(match part.parse() {
                Ok(number) => Component::Number(number),
                Err(_) if part == "pre" => Component::Pre,
                Err(_) => Component::Text(part),
            });
            rest = after;
        }
    }
    components.push(Component::End);
    components
}
