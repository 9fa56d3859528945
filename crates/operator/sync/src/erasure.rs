//! Finds the installed systems that a commit would erase. No I/O.

use std::collections::BTreeSet;

use kube::ResourceExt;
use kube::api::DynamicObject;
use nico_api::machine::OperatingSystem;
use nico_api::{Machine, labels};
use nico_enrolment::erasure::State;
use serde_json::{Value, json};

use crate::object::{Key, Kind, Objects};

/// Returns the Machines that get a full install in `after` but not in `before`, unless they run an installer.
pub(crate) fn caused(before: &Objects, after: &Objects) -> Vec<String> {
    let mut after = after.clone();
    for (key, object) in &mut after {
        let address = |it: &Value| {
            ["hostname", "ipAddress", "sshPort"].map(|field| it["spec"][field].clone())
        };
        // The facts of a Machine with a new address may describe another host.
        if before
            .get(key)
            .is_some_and(|old| address(old) != address(object))
        {
            object["status"] = Value::Null;
        }
    }
    at_risk(&after)
        .difference(&at_risk(before))
        .cloned()
        .collect()
}

/// Counts Machines that are pending or do not exist yet, because adding and accepting them asks no question.
fn at_risk(objects: &Objects) -> BTreeSet<String> {
    let mut all = Vec::new();
    for (key, object) in objects.iter().filter(|(key, _)| key.kind != Kind::Secret) {
        let Ok(mut parsed) = serde_json::from_value::<DynamicObject>(object.clone()) else {
            continue;
        };
        if key.kind == Kind::Machine {
            parsed.labels_mut().remove(labels::ENROLMENT);
        }
        all.push(parsed);
        let spec = &object["spec"];
        let listed = ["controlPlane", "dataPlane"].map(|plane| spec[plane]["machines"].as_array());
        let names = listed
            .into_iter()
            .flatten()
            .flatten()
            .chain([&spec["machineRef"]["name"]]);
        let missing = names
            .filter_map(Value::as_str)
            .filter(|it| !objects.contains_key(&Key::new(Kind::Machine, it)));
        all.extend(missing.map(|name| {
            DynamicObject::new(name, &Kind::Machine.resource()).data(json!({"spec": {}}))
        }));
    }
    let runs_installer =
        |machine: &Machine| machine.facts().operating_system() == Some(OperatingSystem::Installer);
    let erasures = State::default()
        .erasures_after(&Vec::from_iter(&all))
        .into_iter();
    erasures
        .filter(|it| !it.is_conditional_on_installer() && !runs_installer(it.machine()))
        .map(|it| it.machine().name_any())
        .collect()
}
