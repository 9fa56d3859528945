//! The objects that two versions render to: a chart that fails, fields that cannot change, objects that come and go.

use nico_gitops::Severity::{Error, Info, Warning};
use nico_gitops::kustomize::Object;
use nico_gitops::yaml::Node;
use serde_json::Value;

use super::Comparison;
use crate::finding::{Finding, Topic, some_of};
use crate::tree::{self, is_blank};
use crate::values::has_unknown;

/// The objects of a chart after the post renderers, or the reason for having none.
pub(crate) type Rendering = Result<Vec<Object>, String>;

const RBAC: &str = "rbac.authorization.k8s.io";

/// Fields that the API server does not let change, by group and kind.
const IMMUTABLE: [(&str, &str, &str); 12] = [
    ("", "PersistentVolumeClaim", "spec.accessModes"),
    ("apps", "DaemonSet", "spec.selector"),
    ("apps", "Deployment", "spec.selector"),
    ("apps", "StatefulSet", "spec.podManagementPolicy"),
    ("apps", "StatefulSet", "spec.selector"),
    ("apps", "StatefulSet", "spec.serviceName"),
    ("apps", "StatefulSet", "spec.volumeClaimTemplates"),
    ("batch", "Job", "spec.template"),
    (RBAC, "ClusterRoleBinding", "roleRef.name"),
    (RBAC, "RoleBinding", "roleRef.kind"),
    (RBAC, "RoleBinding", "roleRef.name"),
    ("storage.k8s.io", "StorageClass", "parameters"),
];

pub(super) fn compare(comparison: &Comparison<'_>) -> Vec<Finding> {
    let is_complete = comparison.ours.unread.is_empty();
    let finding = match &comparison.rendered {
        None => return Vec::new(),
        Some([Ok(old), Ok(new)]) => return changes(old, new),
        Some([Ok(_), Err(why)])
            if is_complete && !(why.contains("${") && has_unknown(&comparison.ours.tree)) =>
        {
            Finding::new(
                Error,
                Topic::Render,
                format!("the chart fails to render with your values: {why}"),
            )
        }
        Some([Ok(_), Err(why)]) => {
            let message = format!(
                "the chart fails to render with the part of your values that could be read: \
                     {why}"
            );
            Finding::new(Warning, Topic::Render, message)
        }
        Some([Err(old), Err(new)]) if without_numbers(old) != without_numbers(new) => {
            let message = format!(
                "both versions fail to render with your values, the new one with a different \
                 error: {new}"
            );
            Finding::new(Warning, Topic::Render, message)
        }
        Some([Err(why), _]) => Finding::unchecked(format!(
            "the rendered objects, because the pinned version fails to render here: {why}"
        )),
    };
    vec![finding]
}

/// A message of Helm without its lines and columns.
fn without_numbers(message: &str) -> String {
    message.replace(|letter: char| letter.is_ascii_digit(), "")
}

/// True if Helm leaves an object in the cluster when it is no longer in the chart.
pub(super) fn is_kept(policy: Option<&str>) -> bool {
    policy == Some("keep")
}

fn changes(old: &[Object], new: &[Object]) -> Vec<Finding> {
    let is_plain = |object: &&Object| {
        object.kind() != "CustomResourceDefinition"
            && object.metadata("annotations", "helm.sh/hook").is_none()
    };
    let mut findings = Vec::new();
    let mut gone = Vec::new();
    for before in old.iter().filter(is_plain) {
        let id = before.id();
        match new.iter().find(|after| after.id() == id) {
            Some(after) => findings.extend(refusals(before, after)),
            None => match loss(before) {
                Some(finding) => findings.push(finding),
                None => gone.push(name(before)),
            },
        }
    }
    let added = new
        .iter()
        .filter(is_plain)
        .filter(|after| old.iter().all(|before| before.id() != after.id()));
    for (verb, names) in [
        ("no longer creates", gone),
        ("now also creates", added.map(name).collect()),
    ] {
        if !names.is_empty() {
            findings.push(Finding::new(
                Info,
                Topic::Render,
                format!("the chart {verb} {}", some_of(&names)),
            ));
        }
    }
    findings
}

fn name(object: &Object) -> String {
    format!("{} {}", object.kind(), object.name())
}

/// The finding for an object that is no longer made, if data depend on it.
fn loss(object: &Object) -> Option<Finding> {
    let is_deleted = !is_kept(object.metadata("annotations", "helm.sh/resource-policy"));
    let has_claims = object
        .spec(&["volumeClaimTemplates"])
        .is_some_and(|claims| !claims.items().is_empty());
    let (severity, fate) = match object.kind() {
        "PersistentVolumeClaim" if is_deleted => {
            (Error, "Helm will delete it, and its data may be lost")
        }
        "Namespace" if is_deleted => (Error, "Helm will delete it and everything in it"),
        "StatefulSet" if has_claims => (
            Warning,
            "a StatefulSet with another name starts with empty volumes",
        ),
        _ => return None,
    };
    let message = format!("{} is no longer created: {fate}", name(object));
    Some(Finding::new(severity, Topic::Render, message))
}

/// The findings for fields that change and cannot.
fn refusals(before: &Object, after: &Object) -> Vec<Finding> {
    let (severity, rest) = match before.kind() {
        "Job" if before.spec(&["ttlSecondsAfterFinished"]).is_some() => return Vec::new(),
        // Its name may have the number of the revision, which is always 1 here.
        "Job" => (Warning, " while a Job of this name exists"),
        _ => (Error, ": it has to be deleted first"),
    };
    let changed = IMMUTABLE.iter().filter(|(group, kind, field)| {
        before.is(group, kind) && essence(before, field) != essence(after, field)
    });
    let findings = changed.map(|(.., field)| {
        let detail = match *field {
            "spec.selector" => changed_labels(before, after),
            _ => String::new(),
        };
        let message = format!(
            "`{field}` of {} changes{detail}, which Kubernetes rejects{rest}",
            name(before)
        );
        Finding::new(severity, Topic::Render, message)
    });
    findings.collect()
}

/// The labels of a selector that differ, in parentheses.
fn changed_labels(before: &Object, after: &Object) -> String {
    let [old, new] = [before, after].map(|it| essence(it, "spec.selector.matchLabels"));
    let lost = tree::fields(&old).filter_map(|(key, value)| match new.get(key) {
        None => Some(format!("`{key}` is removed")),
        Some(other) => (other != value).then(|| format!("`{key}` gets another value")),
    });
    let added = tree::fields(&new).filter(|(key, _)| old.get(key).is_none());
    let all = Vec::from_iter(lost.chain(added.map(|(key, _)| format!("`{key}` is added"))));
    match all.is_empty() {
        true => String::new(),
        false => format!(" ({})", some_of(&all)),
    }
}

/// A field without what the API server fills in by itself.
fn essence(object: &Object, field: &str) -> Value {
    let node = object.node.path(&Vec::from_iter(field.split('.')));
    let value = node.map(Node::to_json).filter(|it| !is_implied(it));
    let mut value = value.unwrap_or_default();
    for claim in value
        .as_array_mut()
        .into_iter()
        .flatten()
        .filter_map(|claim| claim.as_object_mut())
    {
        claim.retain(|key, _| key == "metadata" || key == "spec");
        for part in claim.values_mut().filter_map(|part| part.as_object_mut()) {
            part.retain(|_, value| !is_implied(value));
        }
    }
    value
}

fn is_implied(value: &Value) -> bool {
    is_blank(value) || value == "Filesystem" || value == "OrderedReady"
}
