//! CustomResourceDefinitions that come, go or change, and whether an upgrade applies them.
//!
//! Helm upgrades and deletes those in `templates/` as any object. Those in `crds/` it never deletes, and
//! helm-controller applies them as `spec.upgrade.crds` says: `Skip` (the default), `Create` or `CreateReplace`.

use std::collections::BTreeMap;

use nico_gitops::Severity::{self, Error, Info, Warning};
use nico_gitops::kustomize::Object;
use nico_gitops::yaml::Node;
use serde_json::Value;

use super::Comparison;
use super::objects::is_kept;
use crate::coalesce::Installation;
use crate::finding::{Finding, Place, Topic, some_of};
use crate::package::texts;
use crate::templates::ACTION;
use crate::tree;

const KIND: &str = "CustomResourceDefinition";

struct Definition {
    object: Value,
    is_template: bool,
}

type Definitions = BTreeMap<String, Definition>;

pub(super) fn compare(comparison: &Comparison<'_>) -> Vec<Finding> {
    let objects = comparison.objects();
    let mut unread = Vec::new();
    let old = definitions(&comparison.old, objects.map(|both| both[0]), &mut unread);
    let mut new_unread = Vec::new();
    let new = definitions(
        &comparison.new,
        objects.map(|both| both[1]),
        &mut new_unread,
    );
    let policy = comparison
        .release
        .spec(&["upgrade", "crds"])
        .and_then(Node::text);
    let policy = policy.unwrap_or("Skip");
    let skipped = format!(
        ", but `upgrade.crds` is {policy}, so the cluster will not be updated; set it to \
         CreateReplace"
    );
    let mut findings = Vec::new();
    // Definitions with the same fate share a finding.
    let mut fates: BTreeMap<(Severity, String), Vec<String>> = BTreeMap::new();
    let added = new.keys().filter(|name| !old.contains_key(*name));
    for name in old.keys().chain(added) {
        let (before, after) = (old.get(name), new.get(name));
        let is_applied = after.is_some_and(|after| {
            after.is_template || policy == "CreateReplace" || policy == "Create" && before.is_none()
        });
        let fate = match (before, after) {
            (Some(_), None) if !new_unread.is_empty() => continue,
            (Some(before), _) if before.is_deleted_for(after) => {
                // Without rendering it is not known whether our values switch the template on.
                let severity = if objects.is_some() { Error } else { Warning };
                (
                    severity,
                    "removed from the templates, so Helm will delete the CRD and all its objects"
                        .to_owned(),
                )
            }
            (_, None) => (
                Info,
                "removed from the chart, but left in the cluster".to_owned(),
            ),
            (None, _) if is_applied => (Info, "new".to_owned()),
            (None, _) => (Warning, format!("new{skipped}")),
            (Some(before), Some(after)) => {
                findings.extend(unserved(comparison, name, before, after, is_applied));
                match is_applied {
                    _ if essence(&before.object["spec"]) == essence(&after.object["spec"]) => {
                        continue;
                    }
                    true => (Info, "changed; the upgrade applies the change".to_owned()),
                    false => (Warning, format!("changed{skipped}")),
                }
            }
        };
        fates.entry(fate).or_default().push(name.clone());
    }
    findings.extend(fates.into_iter().map(|((severity, fate), names)| {
        Finding::new(severity, Topic::Crd, format!("{}: {fate}", some_of(&names)))
    }));
    unread.extend(new_unread);
    unread.sort();
    unread.dedup();
    if !unread.is_empty() {
        findings.push(Finding::unchecked(format!(
            "the CRDs in {}",
            some_of(&unread)
        )));
    }
    findings
}

impl Definition {
    fn is_deleted_for(&self, successor: Option<&Self>) -> bool {
        let policy = self.object["metadata"]["annotations"]["helm.sh/resource-policy"].as_str();
        self.is_template && !is_kept(policy) && successor.is_none_or(|next| !next.is_template)
    }

    fn served(&self) -> Vec<&str> {
        let versions = tree::items(&self.object["spec"]["versions"]).iter();
        let served = versions.filter(|version| version["served"] != false);
        served
            .filter_map(|version| version["name"].as_str())
            .collect()
    }
}

/// Versions that are no longer served. It is an error if objects of the repository are written in one.
fn unserved(
    comparison: &Comparison<'_>,
    name: &str,
    before: &Definition,
    after: &Definition,
    is_applied: bool,
) -> Vec<Finding> {
    let spec = &before.object["spec"];
    let [group, kind] =
        [&spec["group"], &spec["names"]["kind"]].map(|text| text.as_str().unwrap_or_default());
    let served = after.served();
    let dropped = before
        .served()
        .into_iter()
        .filter(|version| !served.contains(version));
    let findings = dropped.map(|version| {
        let objects = comparison.graph.objects().map(|(_, object)| object);
        let users: Vec<&Object> = objects
            .filter(|object| object.is(group, kind) && object.version() == version)
            .collect();
        let mut message = format!(
            "{name} no longer serves {version}, only {}",
            served.join(", ")
        );
        let names: Vec<_> = users
            .iter()
            .map(|object| object.display_name().to_string())
            .collect();
        if !names.is_empty() {
            message += &format!("; still using {version}: {}", some_of(&names));
        }
        let severity = if is_applied && !users.is_empty() {
            Error
        } else {
            Warning
        };
        let at = users
            .first()
            .and_then(|object| object.node.get("apiVersion"));
        Finding::new(severity, Topic::Crd, message)
            .at(at.map(|node| Place::of(comparison.sources, node.at)))
    });
    findings.collect()
}

/// A value without its descriptions.
fn essence(value: &Value) -> Value {
    match value {
        Value::Array(items) => items.iter().map(essence).collect(),
        Value::Object(fields) => {
            let fields = fields
                .iter()
                .filter(|(key, value)| *key != "description" || !value.is_string());
            fields
                .map(|(key, value)| (key.clone(), essence(value)))
                .collect()
        }
        _ => value.clone(),
    }
}

/// The definitions of a chart. Those of templates come from `rendered`, or else from their text without the actions.
fn definitions(
    installation: &Installation<'_>,
    rendered: Option<&[Object]>,
    unread: &mut Vec<String>,
) -> Definitions {
    let mut all = Definitions::new();
    let mut add = |object: Value, is_template| {
        let name = object["metadata"]["name"]
            .as_str()
            .filter(|_| object["kind"] == KIND);
        if let Some(name) = name.map(str::to_owned) {
            all.entry(name).or_insert(Definition {
                object,
                is_template,
            });
        }
    };
    for (_, package) in &installation.parts {
        for (path, text) in texts(&package.chart) {
            let is_manifest = [".yaml", ".yml", ".json"]
                .iter()
                .any(|end| path.ends_with(end));
            let is_template = path.starts_with("templates/") && rendered.is_none();
            let documents = match is_template {
                true if text.contains(&format!("\nkind: {KIND}")) => {
                    nico_chart_registry::documents(&without_actions(&text))
                }
                false if path.starts_with("crds/") && is_manifest => {
                    nico_chart_registry::documents(&text)
                }
                _ => continue,
            };
            match documents {
                Ok(documents) => documents.into_iter().for_each(|one| add(one, is_template)),
                Err(_) => unread.push(format!("{}/{path}", package.chart.name)),
            }
        }
    }
    for object in rendered
        .into_iter()
        .flatten()
        .filter(|object| object.kind() == KIND)
    {
        add(object.node.to_json(), true);
    }
    all
}

/// A template without the lines that are only actions, and with a word in place of other actions.
fn without_actions(template: &str) -> String {
    let marked = ACTION.replace_all(template, "\0");
    let lines = marked
        .lines()
        .filter(|line| !line.contains('\0') || !line.trim_matches([' ', '\0']).is_empty());
    lines
        .map(|line| line.replace('\0', "templated") + "\n")
        .collect()
}
