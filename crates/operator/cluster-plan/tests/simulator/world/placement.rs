//! Failure domains, groups of workers, and taints.

use std::sync::Arc;

use nico_api::labels::UNINITIALIZED;
use nico_api::machine::{NodeSettings, Taint};
use serde_json::{from_value, json};

use super::World;
use crate::cluster::{CONTROL_PLANE, NodeObject};
use crate::events::Choice;
use crate::host::System;

impl World {
    pub(super) fn use_racks(&mut self) {
        for cluster in &mut self.clusters {
            cluster.object.spec.failure_domain_label = Some("rack".to_owned());
        }
    }

    pub(super) fn use_canaries(&mut self, has_budget: bool) {
        let groups = json!([{
            "name": "canary", "machineSelector": Choice::Even.selector(),
            "soakTime": "1m", "maxUnavailable": has_budget.then_some(1),
        }]);
        self.cluster(0)
            .object
            .spec
            .rollout
            .get_or_insert_default()
            .worker_groups = from_value(groups).unwrap();
    }

    pub(super) fn toggle_taint(&mut self, number: usize) {
        self.declare(number, |it| {
            it.taints = Vec::from_iter(it.taints.is_empty().then(taint));
        });
    }

    pub(super) fn taint_all(&mut self) {
        for number in 0..self.hosts.len() {
            self.declare(number, |it| it.taints = vec![taint()]);
        }
    }

    pub(super) fn toggle_node_label(&mut self, number: usize) {
        self.declare(number, |it| {
            if it.labels.remove("disk").is_none() {
                it.labels.insert("disk".to_owned(), "ssd".to_owned());
            }
        });
    }

    fn declare(&mut self, number: usize, change: impl FnOnce(&mut NodeSettings)) {
        self.change(&self.host_name(number), |it| {
            change(it.spec.node.get_or_insert_default());
        });
    }
}

fn taint() -> Taint {
    from_value(json!({"key": "gpu", "effect": "NoExecute"})).unwrap()
}

pub(super) fn control_plane_taint() -> Taint {
    from_value(json!({"key": CONTROL_PLANE, "effect": "NoSchedule"})).unwrap()
}

pub(super) fn edit_by_hand(node: &mut NodeObject) {
    let labels = &mut Arc::make_mut(&mut node.settings).labels;
    labels.values_mut().for_each(String::clear);
    labels.insert("manual".to_owned(), String::new());
}

/// The settings with which the Node of a system registers.
pub(super) fn at_registration(system: &System) -> NodeSettings {
    let mut files = system
        .spec
        .additional_files
        .iter()
        .flat_map(|it| &it.inline);
    let startup = || from_value(json!({"key": UNINITIALIZED, "effect": "NoSchedule"})).unwrap();
    NodeSettings {
        taints: Vec::from_iter(files.any(|it| it.contains(UNINITIALIZED)).then(startup)),
        ..NodeSettings::default()
    }
}
