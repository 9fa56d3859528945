//! Writes a cluster's NixosConfigurations.

use kube::ResourceExt;
use kube::api::{Patch, PostParams};
use nico_api::{NixosConfiguration, labels};
use nico_cluster_plan::observed::ObjectVersion;
use nico_cluster_plan::plan::configuration::owner;
use nico_runtime::status;
use serde_json::json;

use crate::ownership::is_owned_by;

use super::requests::{delete, parameters, patch_if_exists};
use super::{ExecuteError, Executor, failed_to};

impl Executor<'_> {
    /// Replaces an orphan's stale owner reference with this cluster, before the garbage collector
    /// deletes the orphan.
    pub(super) async fn adopt(
        &self,
        orphan: &ObjectVersion,
        ran: bool,
    ) -> Result<(), ExecuteError> {
        let patch = json!({"metadata": {
            "resourceVersion": orphan.version,
            "ownerReferences": [owner(self.cluster)],
            "annotations": {labels::RESTORED: ran.then_some("true")},
        }});
        let task = format!("adopt {}", orphan.name);
        patch_if_exists(
            &self.api::<NixosConfiguration>(),
            &orphan.name,
            &patch,
            task,
        )
        .await
    }

    pub(super) async fn create(
        &self,
        configuration: &NixosConfiguration,
    ) -> Result<(), ExecuteError> {
        let name = configuration.name_any();
        let existing = self
            .api::<NixosConfiguration>()
            .get_metadata_opt(&name)
            .await
            .map_err(failed_to(format!("read NixosConfiguration {name}")))?;
        if existing.is_none() {
            // While the CRD is being deleted, Kubernetes 1.34 refuses to create an object, but not to apply one. The deletion
            // would never end.
            let dry_run = PostParams {
                dry_run: true,
                ..PostParams::default()
            };
            self.api()
                .create(&dry_run, configuration)
                .await
                .map_err(failed_to(format!("create NixosConfiguration {name}")))?;
        }
        if existing.is_some_and(|existing| !is_owned_by(&existing.metadata, self.cluster)) {
            return Err(ExecuteError::NameTaken { name });
        }
        self.apply(configuration).await
    }

    pub(super) async fn discard(&self, deleted: &ObjectVersion) -> Result<(), ExecuteError> {
        let patch = json!({"metadata": {"resourceVersion": deleted.version, "finalizers": null}});
        let task = format!("remove the finalizer from {}", deleted.name);
        patch_if_exists(
            &self.api::<NixosConfiguration>(),
            &deleted.name,
            &patch,
            task,
        )
        .await
    }

    /// Creates a configuration with a status. The owner is written last, because the configuration controller
    /// ignores an object that has neither. After an interruption, the cluster adopts the object as an orphan.
    pub(super) async fn recreate(&self, copy: &NixosConfiguration) -> Result<(), ExecuteError> {
        let mut object = copy.clone();
        let (status, owners) = (
            object.status.take(),
            object.metadata.owner_references.take(),
        );
        self.create(&object).await?;
        status::apply(self.client, labels::CONFIGURATION_CONTROLLER, copy, status)
            .await
            .map_err(failed_to(format!(
                "restore the status of {}",
                copy.name_any()
            )))?;
        object.metadata.owner_references = owners;
        self.apply(&object).await
    }

    pub(super) async fn remove(&self, name: &str, uid: &str) -> Result<(), ExecuteError> {
        let api = self.api::<NixosConfiguration>();
        let approval = json!({"metadata": {"annotations": {labels::REMOVAL_APPROVED: uid}}});
        let task = format!("approve the removal of NixosConfiguration {name}");
        patch_if_exists(&api, name, &approval, task).await?;
        delete(&api, name, uid).await
    }

    pub(super) async fn apply(
        &self,
        configuration: &NixosConfiguration,
    ) -> Result<(), ExecuteError> {
        let name = configuration.name_any();
        self.api::<NixosConfiguration>()
            .patch_metadata(&name, &parameters().force(), &Patch::Apply(configuration))
            .await
            .map(drop)
            .map_err(failed_to(format!("apply NixosConfiguration {name}")))
    }

    /// Sets an annotation, or removes it if `value` is `None`.
    pub(super) async fn annotate_configuration(
        &self,
        name: &str,
        key: &str,
        value: Option<&str>,
    ) -> Result<(), ExecuteError> {
        let patch = json!({"metadata": {"annotations": {key: value}}});
        self.api::<NixosConfiguration>()
            .patch_metadata(name, &parameters(), &Patch::Merge(patch))
            .await
            .map(drop)
            .map_err(failed_to(format!("annotate NixosConfiguration {name}")))
    }
}
