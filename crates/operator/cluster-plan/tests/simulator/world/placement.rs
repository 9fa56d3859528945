//! Failure domains, groups of workers, and taints.

use serde_json::{from_value, json};

use super::World;
use crate::events::Choice;

impl World {
    pub(super) fn use_racks(&mut self) {
        for cluster in &mut self.clusters {
            cluster.object.spec.failure_domain_label = Some("rack".to_owned());
        }
    }

    pub(super) fn use_canaries(&mut self) {
        let groups = json!([{"name": "canary", "machineSelector": Choice::Even.selector(), "soakTime": "1m"}]);
        self.cluster(0)
            .object
            .spec
            .rollout
            .get_or_insert_default()
            .worker_groups = from_value(groups).unwrap();
    }

    pub(super) fn toggle_taint(&mut self, number: usize) {
        let node = from_value(json!({"taints": [{"key": "gpu", "effect": "NoExecute"}]})).unwrap();
        self.change(&self.host_name(number), |it| {
            it.spec.node = it.spec.node.take().xor(node);
        });
    }
}
