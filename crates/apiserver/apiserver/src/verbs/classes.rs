//! Defaults from classes: a Pod gets its priority and the overhead of its runtime, a claim or an
//! Ingress the default class if it names none.

use std::cmp::Reverse;

use serde_json::{Value, json};

use crate::objects::{fields, items, text};
use crate::registry::Kind;
use crate::state::Api;
use crate::status::Status;

use super::priorities;
use super::system_fields::name_of;

/// What all keys of a kind of classes begin with.
const INGRESS_CLASSES: &str = "networking.k8s.io/ingressclasses/";
const PRIORITY_CLASSES: &str = "scheduling.k8s.io/priorityclasses/";
const RUNTIME_CLASSES: &str = "node.k8s.io/runtimeclasses/";
const STORAGE_CLASSES: &str = "storage.k8s.io/storageclasses/";

/// The annotation of a claim or an Ingress that named the class before there was a field for it.
const OLD_STORAGE_CLASS: &str = "volume.beta.kubernetes.io/storage-class";
const OLD_INGRESS_CLASS: &str = "kubernetes.io/ingress.class";

/// Completes an object by the classes that there are, or says why it cannot be.
type Assign = fn(&mut Value, &[Value]) -> Result<(), String>;

/// Gives a new object what it gets from classes. Does nothing to most kinds.
///
/// # Errors
/// 403 if the object names a class that there is not, or says something else than its class.
pub(super) async fn assign(api: &Api, kind: &Kind, object: &mut Value) -> Result<(), Status> {
    let steps: &[(&str, Assign)] = match (kind.group.as_str(), kind.kind.as_str()) {
        ("", "Pod") => &[
            (PRIORITY_CLASSES, priorities::prioritize),
            (RUNTIME_CLASSES, take_from_runtime),
        ],
        ("", "PersistentVolumeClaim") => &[(STORAGE_CLASSES, give_storage_class)],
        ("networking.k8s.io", "Ingress") => &[(INGRESS_CLASSES, give_ingress_class)],
        ("scheduling.k8s.io", "PriorityClass") => {
            &[(PRIORITY_CLASSES, priorities::be_the_only_default)]
        }
        _ => return Ok(()),
    };
    for (prefix, assign) in steps {
        let listed = api.storage.list(prefix, None, None, None).await;
        let stored = listed?.entries;
        let classes = stored
            .iter()
            .map(|stored| serde_json::from_slice(&stored.value));
        let classes: Vec<Value> = classes.filter_map(Result::ok).collect();
        assign(object, &classes)
            .map_err(|why| Status::forbidden(kind.resource_name(), name_of(object), why))?;
    }
    Ok(())
}

fn give_storage_class(claim: &mut Value, classes: &[Value]) -> Result<(), String> {
    let marks = [
        "storageclass.kubernetes.io/is-default-class",
        "storageclass.beta.kubernetes.io/is-default-class",
    ];
    give_usual_class(
        claim,
        "storageClassName",
        OLD_STORAGE_CLASS,
        usual(classes, &marks),
    );
    Ok(())
}

fn give_ingress_class(ingress: &mut Value, classes: &[Value]) -> Result<(), String> {
    let marks = ["ingressclass.kubernetes.io/is-default-class"];
    give_usual_class(
        ingress,
        "ingressClassName",
        OLD_INGRESS_CLASS,
        usual(classes, &marks),
    );
    Ok(())
}

/// An object may also say that it wants none, with an empty name.
fn give_usual_class(object: &mut Value, field: &str, annotation: &str, usual: Option<&Value>) {
    let named = !object["spec"][field].is_null()
        || !object["metadata"]["annotations"][annotation].is_null();
    if let Some(class) = usual.filter(|_| !named) {
        object["spec"][field] = name_of(class).into();
    }
}

/// The newest class that is marked as the usual one.
fn usual<'a>(classes: &'a [Value], marks: &[&str]) -> Option<&'a Value> {
    let is_marked = |class: &&Value| {
        let annotations = &class["metadata"]["annotations"];
        marks.iter().any(|mark| annotations[*mark] == "true")
    };
    classes.iter().filter(is_marked).min_by_key(|class| {
        (
            Reverse(text(&class["metadata"]["creationTimestamp"])),
            name_of(class),
        )
    })
}

/// What the runtime of a Pod takes besides, and where it is.
fn take_from_runtime(pod: &mut Value, classes: &[Value]) -> Result<(), String> {
    let wanted = text(&pod["spec"]["runtimeClassName"]);
    let class = classes.iter().find(|class| name_of(class) == wanted);
    if class.is_none() && !wanted.is_empty() {
        return Err(format!("pod rejected: RuntimeClass {wanted:?} not found"));
    }
    let class = class.unwrap_or(&Value::Null);
    let (given, overhead) = (&pod["spec"]["overhead"], &class["overhead"]["podFixed"]);
    if !given.is_null() && given != overhead {
        return Err(if overhead.is_null() {
            "pod rejected: Pod Overhead set without corresponding RuntimeClass defined Overhead"
        } else {
            "pod rejected: Pod's Overhead doesn't match RuntimeClass's defined Overhead"
        }
        .to_owned());
    }
    if !overhead.is_null() {
        pod["spec"]["overhead"] = overhead.clone();
    }
    for (label, value) in fields(&class["scheduling"]["nodeSelector"]) {
        let selected = &mut pod["spec"]["nodeSelector"];
        if !selected[label].is_null() && selected[label] != *value {
            return Err(format!(
                "conflict: runtimeClass.scheduling.nodeSelector[{label}] = {}; \
                 pod.spec.nodeSelector[{label}] = {}",
                text(value),
                text(&selected[label])
            ));
        }
        selected[label] = value.clone();
    }
    for toleration in items(&class["scheduling"]["tolerations"]) {
        let tolerations = &mut pod["spec"]["tolerations"];
        if !tolerations.is_array() {
            *tolerations = json!([]);
        }
        if let Some(known) = tolerations.as_array_mut()
            && !known.contains(toleration)
        {
            known.push(toleration.clone());
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_names_no_class_gets_the_newest_of_the_usual_ones() {
        let class = |name: &str, made: &str, usual: &str| {
            json!({"metadata": {"name": name, "creationTimestamp": made,
                "annotations": {"storageclass.kubernetes.io/is-default-class": usual}}})
        };
        let classes = [
            class("old", "2001-01-01T00:00:00Z", "true"),
            class("new", "2002-01-01T00:00:00Z", "true"),
            class("other", "2003-01-01T00:00:00Z", "false"),
        ];
        for (claim, wanted) in [
            (json!({"spec": {}}), json!("new")),
            (json!({"spec": {"storageClassName": "old"}}), json!("old")),
            (json!({"spec": {"storageClassName": ""}}), json!("")),
            (
                json!({"metadata": {"annotations": {OLD_STORAGE_CLASS: "x"}}, "spec": {}}),
                Value::Null,
            ),
        ] {
            let mut given = claim.clone();
            give_storage_class(&mut given, &classes).unwrap();
            assert_eq!(given["spec"]["storageClassName"], wanted, "{claim}");
        }
    }

    #[test]
    fn a_pod_bears_what_its_runtime_takes() {
        let classes = [json!({
            "metadata": {"name": "vm"}, "overhead": {"podFixed": {"cpu": "1"}},
            "scheduling": {"nodeSelector": {"vm": "yes"}, "tolerations": [{"key": "vm"}]},
        })];
        let taken = |mut spec: Value| {
            let mut pod = json!({"spec": spec.take()});
            take_from_runtime(&mut pod, &classes).map(|()| pod["spec"].take())
        };
        assert_eq!(taken(json!({})), Ok(json!({})));
        let complete = json!({
            "runtimeClassName": "vm", "overhead": {"cpu": "1"}, "nodeSelector": {"vm": "yes"},
            "tolerations": [{"key": "vm"}],
        });
        assert_eq!(
            taken(json!({"runtimeClassName": "vm"})),
            Ok(complete.clone())
        );
        assert_eq!(taken(complete.clone()), Ok(complete));
        for refused in [
            json!({"runtimeClassName": "none"}),
            json!({"overhead": {"cpu": "1"}}),
            json!({"runtimeClassName": "vm", "overhead": {"cpu": "2"}}),
            json!({"runtimeClassName": "vm", "nodeSelector": {"vm": "no"}}),
        ] {
            assert!(taken(refused.clone()).is_err(), "{refused}");
        }
    }
}
