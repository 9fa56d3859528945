//! Power control, and the records of remediation.

use kube::ResourceExt;
use nico_api::labels::{FORCE_REMOVE, REMEDIATION};
use nico_api::names::MachineName;
use nico_api::remediation::Record;
use serde_json::{from_value, json};

use super::{World, at};

impl World {
    pub(super) fn use_remediation(&mut self) {
        let settings = json!({"unhealthyTimeout": "1m", "stepTimeout": "2m"});
        for cluster in &mut self.clusters {
            cluster.object.spec.remediation = from_value(settings.clone()).unwrap();
        }
        for number in 0..self.hosts.len() {
            self.change(&self.host_name(number), |it| {
                it.spec.power = Some(Box::default());
            });
        }
    }

    pub(super) fn read_power(&mut self) {
        let controlled = self
            .machines
            .iter()
            .filter(|it| it.1.spec.power.is_some() && self.hosts.contains_key(it.0));
        for name in Vec::from_iter(controlled.map(|it| it.0.clone())) {
            let status = match self.hosts[&name].has_power {
                true => json!({"state": "PoweredOn"}),
                false => json!({"state": "PoweredOff", "seenOffAt": at(self.now)}),
            };
            self.change(&name, |it| {
                it.status.get_or_insert_default().power = from_value(status).unwrap();
            });
        }
    }

    pub(crate) fn record_remediation(
        &mut self,
        number: usize,
        machine: &MachineName,
        record: &Record,
        abandoned: Option<&String>,
    ) {
        if let Some(configuration) =
            abandoned.and_then(|it| self.clusters[number].configurations.get_mut(it))
        {
            configuration
                .annotations_mut()
                .insert(FORCE_REMOVE.to_owned(), "true".to_owned());
        }
        self.change(machine, |it| {
            it.annotations_mut()
                .extend([(REMEDIATION.to_owned(), record.to_json().unwrap_or_default())]);
        });
    }
}
