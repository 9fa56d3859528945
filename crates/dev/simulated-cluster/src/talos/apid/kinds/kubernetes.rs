//! The resources about the kubelet and the control plane.

use serde_json::{Value, json};

use super::item::{Item, booted, item};
use crate::talos::apid::grpc::{field, flag};
use crate::talos::kubernetes::{manifests, static_pod};
use crate::talos::model::World;

pub(super) fn node_name(world: &World, index: usize) -> Vec<Item> {
    let machine = &world.machines[index];
    let name = |_| item("nodename", &json!({"nodename": machine.hostname().0}));
    machine.active().into_iter().map(name).collect()
}

pub(super) fn node_status(world: &World, index: usize) -> Vec<Item> {
    let machine = &world.machines[index];
    let report = machine
        .reported
        .iter()
        .filter(|it| it.boot_id == machine.boot_id);
    report
        .map(|report| {
            let spec = json!({"nodename": report.name, "nodeReady": report.is_ready(),
                "unschedulable": machine.unschedulable});
            item(&report.name, &spec)
        })
        .collect()
}

pub(super) fn kubelet(world: &World, index: usize) -> Vec<Item> {
    let kubelets = booted(world, index).filter_map(|(_, boot)| boot.kubelet.as_ref());
    kubelets
        .map(|kubelet| Item {
            proto: field(1, &kubelet.image),
            version: Some(kubelet.revision),
            ..item("kubelet", &json!({"image": kubelet.image}))
        })
        .collect()
}

pub(super) fn static_pods(world: &World, index: usize) -> Vec<Item> {
    let pods = world.machines[index].static_pods().into_iter();
    pods.map(|pod| {
        let object = static_pod(&pod);
        Item {
            proto: field(1, structure(&object)),
            ..item(pod.component, &object)
        }
    })
    .collect()
}

pub(super) fn pod_statuses(world: &World, index: usize) -> Vec<Item> {
    let machine = &world.machines[index];
    let (node, pods) = (machine.hostname().0, machine.static_pods().into_iter());
    pods.map(|pod| {
        let (phase, ready) = if pod.runs {
            ("Running", "True")
        } else {
            ("Pending", "False")
        };
        let spec = json!({"phase": phase, "conditions": [{"type": "Ready", "status": ready}]});
        item(format!("kube-system/{}-{node}", pod.component), &spec)
    })
    .collect()
}

/// Its version is the annotation `talos.dev/config-version` of the Pod. From 1.14 the Pod is made from
/// a second resource, whose id begins with `final-`. The two count their versions separately, so they
/// never agree here.
pub(super) fn component(world: &World, index: usize, number: usize) -> Vec<Item> {
    let machine = &world.machines[index];
    let Some(pod) = machine.static_pods().into_iter().nth(number) else {
        return Vec::new();
    };
    let (spec, proto) = match number {
        0 => (json!({"image": pod.image}), field(1, &pod.image)),
        _ => (
            json!({"enabled": true, "image": pod.image}),
            [flag(1, true), field(2, &pod.image)].concat(),
        ),
    };
    let versions = match machine.system.version.minor {
        ..14 => vec![("", pod.revision)],
        _ => vec![("", pod.revision + 1), ("final-", pod.revision)],
    };
    let resource = |(prefix, version)| Item {
        proto: proto.clone(),
        version: Some(version),
        ..item(format!("{prefix}{}", pod.component), &spec)
    };
    versions.into_iter().map(resource).collect()
}

pub(super) fn bootstrap_manifests(world: &World, index: usize) -> Vec<Item> {
    let manifest = |(id, objects): (String, Vec<Value>)| Item {
        proto: objects
            .iter()
            .flat_map(|it| field(1, field(1, structure(it))))
            .collect(),
        ..item(id, &objects.into())
    };
    manifests(&world.machines[index])
        .into_iter()
        .map(manifest)
        .collect()
}

/// An object as `google.protobuf.Struct`.
fn structure(object: &Value) -> Vec<u8> {
    fn any(value: &Value) -> Vec<u8> {
        match value {
            Value::Null => flag(1, false),
            Value::Number(number) => {
                let mut encoded = Vec::new();
                prost::encoding::double::encode(
                    2,
                    &number.as_f64().unwrap_or_default(),
                    &mut encoded,
                );
                encoded
            }
            Value::String(text) => field(3, text),
            Value::Bool(is) => flag(4, *is),
            Value::Object(_) => field(5, structure(value)),
            Value::Array(items) => field(
                6,
                items
                    .iter()
                    .flat_map(|it| field(1, any(it)))
                    .collect::<Vec<u8>>(),
            ),
        }
    }
    let entries = object.as_object().into_iter().flatten();
    let entry = |(key, value)| field(1, [field(1, key), field(2, any(value))].concat());
    entries.flat_map(entry).collect()
}
