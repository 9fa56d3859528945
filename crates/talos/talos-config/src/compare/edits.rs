//! The differences between two configurations as they are written.
//!
//! Nothing is normalized: making these edits to the running configuration gives the wanted one, apart
//! from the order of keys and documents. A map that loses its last key is removed with it. The
//! comparison by meaning only decides the effect of each edit.

use std::collections::BTreeSet;

use nico_yaml as yaml;
use nico_yaml::{Node, Value};

use super::effect::{Effect, READ_BY_UPGRADES};
use super::{Difference, compare, is_within, tree};
use crate::configuration::Configuration;
use crate::configuration::network::is_link_document;
use crate::path::Path;
use crate::secrecy;
use crate::version::Version;

/// One line of a plan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Edit {
    /// The value that changes. The texts of an edit that is not implied are YAML.
    pub difference: Difference,
    /// True if nothing is written here, and the setting changes as a result of the other edits.
    pub is_implied: bool,
}

/// Everything that changes when a node with this Talos is sent `wanted`, ordered by path.
pub fn edits(running: &Configuration, wanted: &Configuration, talos: Version) -> Vec<Edit> {
    let [before, after] = [running, wanted].map(written);
    let mut walk = Walk {
        running,
        wanted,
        meant: compare(running, wanted, talos),
        changes_link_form: running.changes_link_form(wanted),
        secrets: BTreeSet::new(),
        found: Vec::new(),
    };
    secret_texts(&before, &mut walk.secrets);
    secret_texts(&after, &mut walk.secrets);
    walk.fields(Some(&before), Some(&after), &Path::default());
    let Walk {
        mut meant,
        mut found,
        ..
    } = walk;
    meant.retain(|it| !found.iter().any(|edit| overlap(&edit.path, &it.path)));
    found.sort_by(|left, right| left.path.cmp(&right.path));
    let edit = |is_implied| {
        move |difference| Edit {
            difference,
            is_implied,
        }
    };
    let implied = meant.into_iter().map(edit(true));
    found.into_iter().map(edit(false)).chain(implied).collect()
}

/// A map with the sections of the `v1alpha1` document and the name of each other document as keys.
fn written(configuration: &Configuration) -> Node {
    let mut tree = Node::map();
    for document in &configuration.documents {
        let mut root = document.root.clone();
        if document.is_legacy() {
            for (key, value) in root.fields() {
                *tree.entry(key) = value.clone();
            }
        } else {
            for key in ["apiVersion", "kind", "name"] {
                root.remove(key);
            }
            *tree.entry(&document.name()) = root;
        }
    }
    secrecy::mark(&mut tree, &Path::default());
    tree::label(&mut tree, "");
    tree
}

/// Collects the secret values, which must also be hidden in the place that they move from.
fn secret_texts<'a>(node: &'a Node, texts: &mut BTreeSet<&'a str>) {
    if let (true, Value::Text(text) | Value::Plain(text)) = (node.is_secret, &node.value)
        && text.len() > 3
    {
        texts.insert(text);
    }
    for child in node.children() {
        secret_texts(child, texts);
    }
}

fn overlap(one: &str, other: &str) -> bool {
    is_within(one, other) || is_within(other, one)
}

struct Walk<'a> {
    running: &'a Configuration,
    wanted: &'a Configuration,
    /// The differences in meaning.
    meant: Vec<Difference>,
    changes_link_form: bool,
    secrets: BTreeSet<&'a str>,
    found: Vec<Difference>,
}

impl Walk<'_> {
    fn fields(&mut self, from: Option<&Node>, to: Option<&Node>, path: &Path) {
        let fields = [from, to].into_iter().flatten().flat_map(Node::fields);
        for key in fields.map(|(key, _)| key).collect::<BTreeSet<_>>() {
            let [from, to] = [from, to].map(|node| node?.get(key));
            self.value(from, to, &path.child(key));
        }
    }

    fn value(&mut self, from: Option<&Node>, to: Option<&Node>, path: &Path) {
        if from == to && from.map(Node::to_json) == to.map(Node::to_json) {
            return;
        }
        let sides = || [to, from].into_iter().flatten();
        let label = sides()
            .find_map(|node| node.label.as_deref())
            .unwrap_or_default();
        let label = self.running.redacted(&self.wanted.redacted(label));
        let is_secret = sides().any(|node| self.is_secret(node));
        // A map that comes or goes is one edit, unless its fields need lines of their own.
        let has_parts = || {
            self.meant
                .iter()
                .any(|it| it.path != label && is_within(&it.path, &label))
        };
        if sides().all(|node| !node.fields().is_empty())
            && (sides().count() == 2 || is_secret || has_parts())
        {
            return self.fields(from, to, path);
        }
        if let Some((from, to)) = from.zip(to).filter(|(from, to)| have_same_items(from, to)) {
            for (from, to) in from.items().iter().zip(to.items()) {
                self.value(Some(from), Some(to), path);
            }
            return;
        }
        let related = Vec::from_iter(self.meant.iter().filter(|it| overlap(&it.path, &label)));
        let is_secret = is_secret || related.iter().any(|it| it.is_secret);
        let is_link =
            path.is_within(&["machine.network.interfaces"]) || is_link_document(path.kind());
        let effect = match related.iter().map(|it| it.effect).max() {
            Some(effect) => effect,
            None if is_link && self.changes_link_form => Effect::Network,
            None if path.is(READ_BY_UPGRADES) => Effect::NextUpgrade,
            // `custom` and `none` differ only in their manifests, but name another CNI.
            None if path.is(&["cluster.network.cni.name"]) && sides().count() == 2 => {
                Effect::ClusterNetwork
            }
            None => Effect::Spelling,
        };
        let origin = (related.iter().find_map(|it| it.origin.clone()))
            .or_else(|| to?.origin.clone())
            .or_else(|| self.wanted.deletion_of(&label));
        let [from, to] = [from, to].map(|node| node.filter(|_| !is_secret).map(shown));
        self.found.push(Difference {
            path: label,
            from,
            to,
            is_secret,
            origin,
            effect,
        });
    }

    fn is_secret(&self, node: &Node) -> bool {
        self.running.is_secret(node)
            || self.wanted.is_secret(node)
            || node.any(&|node| node.text().is_some_and(|it| self.secrets.contains(it)))
    }
}

/// Whether two lists have the same distinct, named items in the same order.
fn have_same_items(from: &Node, to: &Node) -> bool {
    let [from, to] = [from, to]
        .map(|list| Option::<Vec<_>>::from_iter(list.items().iter().map(tree::identifier)));
    from.as_ref()
        .is_some_and(|names| !names.is_empty() && BTreeSet::from_iter(names).len() == names.len())
        && from == to
}

/// A value as YAML on one line. A plan writes `none` for a missing value, so that word is quoted.
fn shown(node: &Node) -> String {
    match node.text() {
        Some("none") => "\"none\"".to_owned(),
        _ => yaml::write_flow(node),
    }
}
