//! The recipes of the manual, against the states that their operators report.

use nico_api::kubernetes_cluster::Gate;
use serde_json::Value;

use super::*;

const GUIDE: &str = include_str!("../../../../../docs/guide/gates.md");

fn recipes() -> Vec<Gate> {
    let section = GUIDE.split("## Recipes").nth(1).unwrap();
    let block = section.split("```").nth(1).unwrap();
    let mut recipes: Value = serde_saphyr::from_str(block.trim_start_matches("yaml")).unwrap();
    serde_json::from_value(recipes["gates"].take()).unwrap()
}

fn result(gate: &str, objects: &[Value]) -> Result<(), String> {
    let gate = recipes().into_iter().find(|it| it.name == gate).unwrap();
    let spec = gate.objects.unwrap();
    let objects = objects.iter().map(|fields| {
        let mut object = fields.clone();
        object["metadata"] = json!({"namespace": "a", "name": "b", "generation": 2});
        serde_json::from_value(object).unwrap()
    });
    judge(&spec, &Query::of(&spec).unwrap(), &Vec::from_iter(objects))
}

#[test]
fn each_recipe_is_open_only_while_its_objects_are_healthy() {
    let ceph = |health: &str| json!({"status": {"ceph": {"health": health}}});
    let volume = |state: &str, robustness: &str| json!({"status": {"state": state, "robustness": robustness}});
    let postgres = |ready: u8, phase: &str| json!({"spec": {"instances": 3}, "status": {"readyInstances": ready, "phase": phase}});
    let flux = |ready: &str, suspend: bool| {
        let conditions = [
            json!({"type": "Healthy", "status": "True"}),
            json!({"type": "Ready", "status": ready}),
        ];
        json!({"spec": {"suspend": suspend}, "status": {"conditions": conditions}})
    };
    let healthy = "Cluster in healthy state";
    for (gate, object, is_open) in [
        ("rook", ceph("HEALTH_OK"), true),
        ("rook", ceph("HEALTH_WARN"), false),
        ("rook", json!({"status": {"phase": "Progressing"}}), false),
        ("longhorn", volume("attached", "healthy"), true),
        ("longhorn", volume("detached", "unknown"), true),
        ("longhorn", volume("attached", "degraded"), false),
        ("longhorn", volume("attaching", "unknown"), false),
        ("longhorn", volume("detached", "faulted"), false),
        ("postgres", postgres(3, healthy), true),
        ("postgres", postgres(2, healthy), false),
        ("postgres", postgres(3, "Switchover in progress"), false),
        ("flux", flux("True", false), true),
        ("flux", flux("Unknown", false), true),
        ("flux", flux("False", false), false),
        ("flux", flux("False", true), true),
        (
            "flux",
            json!({"spec": {}, "status": {"observedGeneration": -1}}),
            false,
        ),
    ] {
        let result = result(gate, std::slice::from_ref(&object));
        assert_eq!(result.is_ok(), is_open, "{gate}, {object}: {result:?}");
    }
}

#[test]
fn a_closed_gate_names_the_first_object_and_counts_the_others() {
    let [good, bad] =
        ["HEALTH_OK", "HEALTH_ERR"].map(|it| json!({"status": {"ceph": {"health": it}}}));
    for (objects, expected) in [
        (vec![], "no CephCluster matches"),
        (
            vec![good, bad.clone(), bad],
            "the expression is false for CephCluster a/b and 1 more",
        ),
        (
            vec![json!({})],
            "the expression fails for CephCluster a/b: no such key: status; give a field that may be absent a default, as in `.?status.orValue(0)`",
        ),
    ] {
        assert_eq!(result("rook", &objects).unwrap_err(), expected);
    }
}
