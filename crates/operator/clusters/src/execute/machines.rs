//! Writes claims and annotations to Machines.

use kube::ResourceExt;
use kube::api::Patch;
use nico_api::names::MachineName;
use nico_api::remediation::Record;
use nico_api::{Machine, labels};
use nico_cluster_plan::naming;
use nico_cluster_plan::role::Role;
use serde_json::{Value, json};

use super::requests::{is_status, parameters};
use super::{ExecuteError, Executor, failed_to};

impl Executor<'_> {
    pub(super) async fn claim(
        &self,
        machine: &MachineName,
        role: Role,
        version: &str,
    ) -> Result<(), ExecuteError> {
        let cluster = naming::label_value(&self.cluster.name_any());
        self.patch_machine(
            machine,
            &json!({"metadata": {
                "resourceVersion": version,
                "labels": {labels::CLUSTER: cluster, labels::ROLE: role.as_str()},
                "annotations": {labels::CLUSTER_UID: self.cluster.uid(), labels::REMEDIATION: null},
            }}),
        )
        .await
    }

    pub(super) async fn release(
        &self,
        machine: &MachineName,
        version: &str,
    ) -> Result<(), ExecuteError> {
        let released = self
            .patch_machine(
                machine,
                &json!({"metadata": {
                    "resourceVersion": version,
                    "labels": {labels::CLUSTER: null, labels::ROLE: null},
                    "annotations": {labels::CLUSTER_UID: null},
                }}),
            )
            .await;
        match released {
            Err(ExecuteError::Write { source, .. }) if is_status(&source, 404) => Ok(()),
            other => other,
        }
    }

    pub(super) async fn mark_installed(
        &self,
        machine: &MachineName,
        configuration: &str,
        version: &str,
    ) -> Result<(), ExecuteError> {
        self.patch_machine(
            machine,
            &json!({"metadata": {
                "resourceVersion": version,
                "annotations": {labels::FULL_INSTALLATION_APPLIED: configuration},
            }}),
        )
        .await
    }

    pub(super) async fn record_remediation(
        &self,
        machine: &MachineName,
        record: &Record,
        abandoned: Option<&str>,
    ) -> Result<(), ExecuteError> {
        if let Some(name) = abandoned {
            self.annotate_configuration(name, labels::FORCE_REMOVE, Some("true"))
                .await?;
        }
        self.patch_machine(
            machine,
            &json!({"metadata": {"annotations": {labels::REMEDIATION: record.to_json()}}}),
        )
        .await
    }

    pub(super) async fn distrust_power(
        &self,
        machine: &MachineName,
        cause: &str,
    ) -> Result<(), ExecuteError> {
        let annotations = json!({labels::POWER_REVOKED: cause, labels::POWER_VERIFIED: null});
        self.patch_machine(machine, &json!({"metadata": {"annotations": annotations}}))
            .await
    }

    /// Patches a Machine's metadata, unless the Machine has changed since it was read.
    async fn patch_machine(
        &self,
        machine: &MachineName,
        patch: &Value,
    ) -> Result<(), ExecuteError> {
        let patched = self
            .api::<Machine>()
            .patch_metadata(machine.as_str(), &parameters(), &Patch::Merge(patch))
            .await;
        match patched {
            Err(error) if is_status(&error, 409) => Err(ExecuteError::ClaimLost {
                machine: machine.clone(),
            }),
            other => other
                .map(drop)
                .map_err(failed_to(format!("update Machine {machine}"))),
        }
    }
}
