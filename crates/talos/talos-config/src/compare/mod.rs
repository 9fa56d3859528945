//! Differences between two configurations.
//!
//! Each side becomes one [`tree`], in which [`translate`] and [`links`] move what can be said in two
//! ways to one place. [`form`] takes it apart into values without their defaults, and these are
//! compared. [`effect`] says what a change takes, [`reboot`] what Talos itself makes of it.
//! [`edits()`] compares the configurations as they are written, which is what a plan shows.

mod edits;
mod effect;
mod form;
mod links;
mod reboot;
mod translate;
mod tree;

use std::collections::BTreeSet;
use std::fmt;

use nico_yaml as yaml;
use nico_yaml::{Node, Origin, Value};
use serde::Serialize;

use crate::compatibility::NEWEST;
use crate::configuration::Configuration;
use crate::image::Reference;
use crate::path::Path;
use crate::schematic::sha256;
use crate::version::Version;
use form::{Form, Leaf};
use tree::PRESENCE;

pub use edits::{Edit, edits};
pub use effect::Effect;
pub use reboot::reboot_reasons;

const LATEST: Version = Version::new(NEWEST.major, NEWEST.minor, 0);

/// One value that differs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Difference {
    /// The field as the wanted configuration spells it, else as the running one does:
    /// `machine.sysctls."vm.nr_hugepages"`, `LinkConfig/eth0.mtu`.
    pub path: String,
    /// The running value on one line, a list as a whole; none if it is not set or secret.
    pub from: Option<String>,
    /// The wanted value, likewise.
    pub to: Option<String>,
    /// True if the values are not shown.
    pub is_secret: bool,
    /// The place that sets or deletes the wanted value; none if it is generated or just not there.
    pub origin: Option<Origin>,
    /// What the change takes.
    pub effect: Effect,
}

impl fmt::Display for Difference {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_secret {
            return write!(formatter, "{}: differs", self.path);
        }
        let [from, to] =
            [&self.from, &self.to].map(|value| value.as_deref().unwrap_or("(not set)"));
        write!(formatter, "{}: {from} -> {to}", self.path)
    }
}

/// What would change on a node with this Talos, ordered by path. Defaults, empty values, the order
/// of keys and documents, and whether an old field or its document says it make no difference.
/// The exception is a move between interfaces and link documents, which Talos treats differently.
pub fn compare(running: &Configuration, wanted: &Configuration, talos: Version) -> Vec<Difference> {
    let before = Form::of(running, talos, &links::written_aliases(wanted));
    let after = Form::of(wanted, talos, &before.aliases);
    let paths: BTreeSet<&Path> = before.leaves.keys().chain(after.leaves.keys()).collect();
    let changed: Vec<&Path> = paths
        .into_iter()
        .filter(|path| before.value(path) != after.value(path))
        .collect();
    let mut differences = Vec::new();
    for path in &changed {
        let (from, to) = (before.leaves.get(path), after.leaves.get(path));
        let change = Change {
            running,
            wanted,
            path,
            from,
            to,
        };
        // That a document comes or goes is plain from its fields.
        let has_fields = || changed.iter().any(|other| path.shares_parent_with(other));
        if !change.is_of_presence() || !has_fields() {
            differences.extend(change.differences(talos));
        }
    }
    if running.changes_link_form(wanted) {
        let form = |it: &Configuration| Some(format!("{} in the list", it.interfaces().len()));
        differences.push(Difference {
            path: "machine.network.interfaces".to_owned(),
            from: form(running),
            to: form(wanted),
            is_secret: false,
            origin: None,
            effect: Effect::Network,
        });
    }
    differences.sort_by(|left, right| left.path.cmp(&right.path));
    differences.dedup();
    differences
}

struct Change<'a> {
    running: &'a Configuration,
    wanted: &'a Configuration,
    path: &'a Path,
    from: Option<&'a Leaf>,
    to: Option<&'a Leaf>,
}

impl Change<'_> {
    fn label(&self) -> String {
        let written = [self.to, self.from]
            .into_iter()
            .flatten()
            .find_map(|leaf| leaf.written.label.clone());
        written.map_or_else(|| self.path.label(), |label| label.to_string())
    }

    /// True if it names a document or an item as a whole, and not a flag that stands for one.
    fn is_of_presence(&self) -> bool {
        let label = self.label();
        let is_flag = [".enabled", ".disabled", ".dhcp", ".ipv4", ".ipv6"]
            .iter()
            .any(|flag| label.ends_with(flag));
        label == self.path.first() || (self.path.last() == PRESENCE && !is_flag)
    }

    fn differences(&self, talos: Version) -> Vec<Difference> {
        let label = self.label();
        let [from, to] = [self.from, self.to].map(|leaf| leaf.map(|leaf| &leaf.written));
        let is_secret = [from, to]
            .into_iter()
            .flatten()
            .any(|node| self.running.is_secret(node) || self.wanted.is_secret(node));
        let difference = |from: Option<&Node>, to: Option<&Node>, effect| Difference {
            path: self.running.redacted(&self.wanted.redacted(&label)),
            from: self.shown(from, &label).filter(|_| !is_secret),
            to: self.shown(to, &label).filter(|_| !is_secret),
            is_secret,
            origin: self.origin(&label),
            effect,
        };
        let images = from.and_then(Node::text).zip(to.and_then(Node::text));
        if let Some((old, new)) = images.filter(|_| effect::is_image_of_component(self.path))
            && let (Some(before), Some(after)) =
                (Reference::of(old).version(), Reference::of(new).version())
            && before != after
        {
            // Another registry is applied at once, the version only by an upgrade.
            let moved = Reference::of(new).at(before);
            if moved == Reference::of(old).at(before) {
                return vec![difference(from, to, Effect::Kubernetes)];
            }
            let moved = Node::from(moved.as_str());
            return vec![
                difference(from, Some(&moved), Effect::Immediate),
                difference(Some(&moved), to, Effect::Kubernetes),
            ];
        }
        vec![difference(from, to, effect::of(self.path, from, to, talos))]
    }

    /// A value in the terms of the field that is named.
    fn shown(&self, node: Option<&Node>, label: &str) -> Option<String> {
        if label.starts_with("cluster.allowSchedulingOn") {
            return Some(node.is_none_or(Node::is_null).to_string());
        }
        let node = node.filter(|node| !node.is_null())?;
        Some(match &node.value {
            Value::Bool(true) if self.is_of_presence() => "present".to_owned(),
            Value::Bool(false) if self.is_of_presence() => return None,
            Value::Bool(value)
                if label.ends_with(".disabled") && self.path.last() != "disabled" =>
            {
                (!value).to_string()
            }
            Value::Text(text)
                if !text.is_empty()
                    && text.trim() == text
                    && !text.contains(char::is_control)
                    && !self.is_retyped() =>
            {
                text.clone()
            }
            _ => yaml::write_flow(node),
        })
    }

    /// True if only quotes tell the two values apart.
    fn is_retyped(&self) -> bool {
        self.from
            .zip(self.to)
            .is_some_and(|(from, to)| from.written.text() == to.written.text())
    }

    fn origin(&self, label: &str) -> Option<Origin> {
        let deletion = self.wanted.deletion_of(label);
        let Some(to) = self.to else {
            return deletion;
        };
        // In a list, the first item that is new is the one to look at.
        let mut old: Vec<&Node> = self
            .from
            .map_or(Vec::new(), |from| from.written.items().iter().collect());
        let added = to.written.items().iter().find(|item| {
            let known = old.iter().position(|other| other == item);
            known.map(|index| old.remove(index)).is_none()
        });
        (added.and_then(|item| item.origin.clone()))
            .or_else(|| to.written.origin.clone())
            .or(deletion)
    }
}

/// Whether a label is another one, or names a part of it.
fn is_within(label: &str, whole: &str) -> bool {
    let rest = label.strip_prefix(whole);
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
}

impl Configuration {
    /// The patch that has deleted the value with this label.
    fn deletion_of(&self, label: &str) -> Option<Origin> {
        let mut deletions = self.deletions.iter().rev();
        let found = deletions.find(|(deleted, _)| is_within(label, deleted));
        found.map(|(_, origin)| origin.clone())
    }

    /// The SHA-256 of the form in which it is compared, in hexadecimal. It covers the secrets.
    pub fn digest(&self) -> String {
        let form = Form::of(self, LATEST, &[]);
        let lines = form.leaves.iter().filter_map(|(path, leaf)| {
            Some(format!(
                "{}: {}\n",
                path.label(),
                yaml::write_flow(leaf.value.as_ref()?)
            ))
        });
        sha256(&lines.collect::<String>())
    }
}
