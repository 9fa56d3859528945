//! `vars`: fields of objects that replace `$(NAME)` at the end of a build.

use std::collections::HashMap;

use crate::catalogue::BLD001;
use crate::finding::Finding;
use crate::yaml::{Node, Value};

use super::accumulate::{Builder, entries};
use super::field_paths::{at_path, split};
use super::identity::Identity;
use super::object::Object;
use super::{configurations, limits};

impl Builder<'_> {
    /// Ties each variable to its object, whose name may still change.
    pub(super) fn bind_vars(&mut self, root: &Node, objects: &mut [Object]) {
        for var in entries(root, "vars") {
            let reference = var.get("objref").unwrap_or(var);
            let mut meant = objects
                .iter_mut()
                .filter(|object| object.identities().any(|known| is_named(&known, reference)));
            let message = match (meant.next(), meant.next()) {
                (Some(object), None) => {
                    object.vars.push(var.clone());
                    continue;
                }
                (None, _) if self.is_incomplete => continue,
                (None, _) => "no object of this build is the one that `objref` names",
                (Some(_), Some(_)) => {
                    "several objects of this build may be the one that `objref` names"
                }
            };
            self.report(Finding::new(&BLD001, var.at, message));
        }
    }

    pub(super) fn expand_vars(&mut self, objects: &mut [Object]) {
        let values = self.values(objects);
        let Some(first) = values.values().map(|value| value.at).min() else {
            return;
        };
        let specs = self.configurations.of("varReference");
        let mut is_within = true;
        let mut spend = |bytes| {
            is_within &= self
                .builds
                .spent
                .generated_bytes
                .add(bytes, limits::GENERATED_BYTES);
            is_within
        };
        for object in objects {
            let mut paths = built_in_paths(object.kind());
            paths.extend(
                configurations::paths(&specs, object)
                    .iter()
                    .map(|(path, _)| (*path).to_owned()),
            );
            paths.sort();
            paths.dedup();
            for path in paths {
                at_path(&mut object.node, &split(&path), None, &mut |node| {
                    expand(node, &values, &mut spend);
                    node.for_each_child(&mut |child| expand(child, &values, &mut spend));
                });
            }
        }
        if !is_within {
            self.too_much(
                first,
                format!("`vars` make more than {} bytes", limits::GENERATED_BYTES),
            );
        }
    }

    fn values(&mut self, objects: &[Object]) -> HashMap<String, Node> {
        let mut values = HashMap::new();
        for object in objects {
            for var in &object.vars {
                let name = var.text_of("name").unwrap_or_default();
                let path = var.path(&["fieldref", "fieldPath"]).and_then(Node::text);
                let path = path.unwrap_or("metadata.name");
                let value = field(&object.node, path);
                let message = match value.map(|value| values.insert(name.to_owned(), value.clone()))
                {
                    Some(None) => continue,
                    Some(Some(_)) => format!("the variable {name} is defined twice"),
                    None => format!("{} has no field `{path}`", object.display_name()),
                };
                self.report(Finding::new(&BLD001, var.at, message));
            }
        }
        values
    }
}

fn is_named(identity: &Identity, reference: &Node) -> bool {
    let text = |key| reference.text_of(key).unwrap_or_default();
    let has_version = match text("apiVersion") {
        "" => (identity.group(), identity.version()) == (text("group"), text("version")),
        api_version => identity.api_version == api_version,
    };
    has_version
        && identity.kind == text("kind")
        && identity.name == text("name")
        && ["", &identity.namespace].contains(&text("namespace"))
}

/// The node at a path such as `spec.ports[0].port` or `metadata.labels.[example.com/a]`.
fn field<'a>(object: &'a Node, path: &str) -> Option<&'a Node> {
    let (mut node, mut rest) = (object, path);
    while !rest.is_empty() {
        let (key, after) = match rest.strip_prefix('[') {
            Some(inner) => inner.split_once(']')?,
            None => rest.split_at(rest.find(['.', '[']).unwrap_or(rest.len())),
        };
        node = node
            .get(key)
            .or_else(|| node.items().get(key.parse::<usize>().ok()?))?;
        rest = after.trim_start_matches('.');
    }
    Some(node)
}

/// kustomize's built-in `varReference` configuration.
fn built_in_paths(kind: &str) -> Vec<String> {
    const TEMPLATE: Option<&str> = Some("spec/template/spec");
    const NFS: &str = "spec/template/spec/volumes/nfs/server";
    let (pod, own): (_, &[&str]) = match kind {
        "CronJob" => (Some("spec/jobTemplate/spec/template/spec"), &[]),
        "DaemonSet" | "Job" | "ReplicaSet" => (TEMPLATE, &[NFS]),
        "Deployment" => (TEMPLATE, &[NFS, "spec/template/metadata/annotations"]),
        "StatefulSet" => (TEMPLATE, &[]),
        "Pod" => (Some("spec"), &["spec/volumes/nfs/server"]),
        "Ingress" => (
            None,
            &["spec/rules/host", "spec/tls/hosts", "spec/tls/secretName"],
        ),
        "PersistentVolume" => (None, &["spec/nfs/server"]),
        "Service" => (None, &["spec/ports/port", "spec/ports/targetPort"]),
        _ => (None, &[]),
    };
    let common = ["metadata/labels", "metadata/annotations"].iter();
    let mut paths: Vec<String> = common.chain(own).map(|path| (*path).to_owned()).collect();
    for list in ["containers", "initContainers"] {
        for field in ["args", "command", "env/value", "volumeMounts/mountPath"] {
            paths.extend(pod.map(|pod| format!("{pod}/{list}/{field}")));
        }
    }
    paths
}

/// Expands a string. `$$` is `$`, unknown names stay, and a variable that stands alone keeps its type. `spend`
/// counts added bytes, and is false above their limit.
fn expand(node: &mut Node, values: &HashMap<String, Node>, spend: &mut dyn FnMut(usize) -> bool) {
    let Some(mut rest) = node.text() else {
        return;
    };
    let mut expanded = String::new();
    while let Some((before, after)) = rest.split_once('$') {
        expanded += before;
        let reference = after
            .strip_prefix('(')
            .and_then(|inner| inner.split_once(')'));
        let Some((name, after)) = reference else {
            expanded.push('$');
            rest = after.strip_prefix('$').unwrap_or(after);
            continue;
        };
        let value = values
            .get(name)
            .and_then(|value| Some((value, value.scalar_text()?)));
        match value.filter(|(_, text)| spend(text.len())) {
            Some((value, _)) if expanded.is_empty() && after.is_empty() => {
                return node.value.clone_from(&value.value);
            }
            Some((_, text)) => expanded += text,
            None => expanded += &format!("$({name})"),
        }
        rest = after;
    }
    node.value = Value::Text((expanded + rest).into());
}
