//! Performs the actions of a restore.

use std::io;

use kube::ResourceExt;
use kube::api::{Patch, PatchParams, PostParams};
use nico_api::etcd_backup::Trigger;
use nico_api::etcd_restore::Mark;
use nico_api::labels::{self, BACKUP_CONTROLLER};
use nico_api::machine_operation::OperationPhase;
use nico_api::{
    EtcdBackup, EtcdBackupSpec, EtcdRestore, EtcdRestoreStatus, KubernetesCluster, Machine,
};
use nico_clock as clock;
use nico_distribution::script::restore::Scripts;
use nico_runtime::events::EventKind;
use nico_runtime::{finalizers, status};
use serde_json::json;
use tokio_util::io::SyncIoBridge;

use super::marked::{self, scripts};
use super::observe::Objects;
use super::plan::Action;
use super::{kubeconfigs, reconnect};
use crate::archive;
use crate::backup::retrieve;
use crate::environment::Environment;
use crate::error::Error;
use crate::storage::PIPE_BYTES;
use crate::stored::open_backup;

/// Performs the actions of one plan.
pub(super) struct Executor<'a> {
    environment: &'a Environment,
    objects: Objects,
    namespace: String,
}

impl<'a> Executor<'a> {
    pub(super) fn new(environment: &'a Environment, objects: Objects) -> Self {
        let namespace = objects.restore.namespace().unwrap_or_default();
        Self {
            environment,
            objects,
            namespace,
        }
    }

    pub(super) async fn perform(&mut self, action: &Action) -> Result<(), Error> {
        match action {
            Action::Report(status) => self.report(status).await,
            Action::SetFinalizer(present) => {
                let (api, metadata) = (
                    self.environment.api::<EtcdRestore>(&self.namespace),
                    &self.objects.restore.metadata,
                );
                Ok(finalizers::set(
                    &api,
                    BACKUP_CONTROLLER,
                    metadata,
                    labels::RESTORE_FINALIZER,
                    *present,
                )
                .await?)
            }
            Action::Mark(name, mark) => self.mark(name, Some(mark)).await,
            Action::Unmark => self.mark(&self.first()?.0.name_any(), None).await,
            Action::BackUp(name) => self.back_up(name).await,
            Action::CleanUp => {
                if let Ok((first, scripts)) = self.first()
                    && let Err(error) = self.run("clean up", scripts.clean_up()).await
                {
                    self.environment
                        .record(
                            first,
                            EventKind::Warning,
                            "RestoreBlocked",
                            error.to_string(),
                        )
                        .await;
                }
                Ok(())
            }
            Action::Upload => self.upload().await,
            Action::Stop => {
                let (first, scripts) = self.first()?;
                let keeps = Mark::of(first).and_then(|it| it.keeps);
                self.run("stop", scripts.stop(keeps.as_deref())).await
            }
            Action::Start => {
                let scripts = self.first()?.1;
                match self.objects.restore.spec.backup_ref {
                    Some(_) => self.run("restore the backup on", scripts.restore()).await?,
                    None => self.run("reset etcd on", scripts.recover()).await?,
                }
                // A webhook may refuse until its Pod runs, which must not undo the restore. `Revoke` insists.
                if let Err(error) = self.revoke_kubeconfigs().await {
                    let (first, note) = (self.first()?.0, error.to_string());
                    self.environment
                        .record(first, EventKind::Warning, "RestoreBlocked", note)
                        .await;
                }
                Ok(())
            }
            Action::Complete => {
                self.approve_incarnation().await?;
                self.run("complete the restore on", self.first()?.1.complete())
                    .await
            }
            Action::Reconnect => {
                let (first, scripts) = self.first()?;
                reconnect::run(self.environment, &self.objects.restore, first, scripts).await
            }
            Action::Revoke => self.revoke_kubeconfigs().await,
        }
    }

    /// Lets the cluster accept the CA of the backup, which may be that of an earlier cluster with this name.
    async fn approve_incarnation(&self) -> Result<(), Error> {
        let spec = &self.objects.restore.spec;
        let (Some(backup), Some(_)) = (&spec.backup_ref, &self.objects.cluster) else {
            return Ok(());
        };
        let backups = self.environment.api::<EtcdBackup>(&self.namespace);
        let backup = backups.get_opt(&backup.name).await?;
        let incarnation = backup.as_ref().and_then(EtcdBackup::incarnation);
        let patch =
            json!({"metadata": {"annotations": {labels::APPROVED_INCARNATION: incarnation}}});
        let clusters = self.environment.api::<KubernetesCluster>(&self.namespace);
        let parameters = PatchParams::default();
        clusters
            .patch_metadata(&spec.cluster_ref.name, &parameters, &Patch::Merge(patch))
            .await?;
        Ok(())
    }

    async fn revoke_kubeconfigs(&self) -> Result<(), Error> {
        match kubeconfigs::script(&self.objects.restore, self.objects.cluster.as_ref()) {
            Some(script) => self.run("revoke kubeconfigs through", script).await,
            None => Ok(()),
        }
    }

    fn first(&self) -> Result<(&Machine, Scripts<'_>), Error> {
        let Objects {
            restore,
            control_plane,
            ..
        } = &self.objects;
        let status = restore.status.as_ref();
        let first = control_plane
            .iter()
            .find(|it| status.is_some_and(|status| it.metadata.name == status.machine));
        let first =
            first.ok_or_else(|| Error::Failed("the first node has left the cluster".to_owned()))?;
        let distribution = status
            .and_then(|it| it.distribution.as_deref())
            .unwrap_or_default();
        Ok((
            first,
            scripts(
                restore.metadata.uid.as_deref().unwrap_or_default(),
                distribution,
            )?,
        ))
    }

    async fn run(&self, task: &str, script: String) -> Result<(), Error> {
        self.environment
            .hosts
            .run(self.first()?.0, task, &script)
            .await
            .map(drop)
    }

    async fn report(&mut self, desired: &EtcdRestoreStatus) -> Result<(), Error> {
        let Objects {
            restore, cluster, ..
        } = &mut self.objects;
        let desired = &EtcdRestoreStatus {
            conditions: desired.phase.unwrap_or_default().conditions(
                restore.status.as_ref().map(|it| &it.conditions),
                desired.message.as_deref(),
                restore.metadata.generation,
                clock::now(),
            ),
            ..desired.clone()
        };
        if restore.status.as_ref() == Some(desired) {
            return Ok(());
        }
        let was_running = restore.is_running();
        *restore = status::apply(
            &self.environment.context.client,
            BACKUP_CONTROLLER,
            restore,
            desired,
        )
        .await?;
        let (kind, reason) = match (was_running, restore.phase()) {
            (false, OperationPhase::Running) => (EventKind::Normal, "RestoreStarted"),
            (true, OperationPhase::Succeeded) => (EventKind::Normal, "Restored"),
            (true, OperationPhase::Failed) => (EventKind::Warning, "RestoreFailed"),
            _ => return Ok(()),
        };
        if let Some(cluster) = cluster {
            let note = format!(
                "EtcdRestore {}: {}",
                restore.name_any(),
                desired.message.as_deref().unwrap_or_default()
            );
            self.environment.record(cluster, kind, reason, note).await;
        }
        Ok(())
    }

    async fn mark(&self, name: &str, mark: Option<&Mark>) -> Result<(), Error> {
        marked::set(self.environment, &self.objects.restore, name, mark).await
    }

    async fn back_up(&self, name: &str) -> Result<(), Error> {
        let spec = EtcdBackupSpec {
            cluster_ref: self.objects.restore.spec.cluster_ref.clone(),
            trigger: Trigger::Restore,
        };
        let backups = self.environment.api::<EtcdBackup>(&self.namespace);
        match backups
            .create(&PostParams::default(), &EtcdBackup::new(name, spec))
            .await
        {
            Err(kube::Error::Api(status)) if status.is_already_exists() => Ok(()),
            created => Ok(created.map(drop)?),
        }
    }

    /// Decrypts the backup on its way, so that its key stays in the management cluster.
    async fn upload(&self) -> Result<(), Error> {
        let (first, scripts) = self.first()?;
        let name = self
            .objects
            .restore
            .spec
            .backup_ref
            .as_ref()
            .map_or("", |it| &it.name);
        retrieve(self.environment, &self.namespace, name).await?;
        let (repository, keys) = open_backup(self.environment, &self.namespace, name).await?;
        let (writer, reader) = tokio::io::duplex(PIPE_BYTES);
        let (hosts, task) = (&self.environment.hosts, "copy the backup to");
        let command = format!("sh -c {}", nico_ssh::quote(&scripts.receive_backup()));
        let decrypt = move |file: &mut dyn io::Read| match io::copy(
            &mut archive::decrypt(file, &keys)?,
            &mut SyncIoBridge::new(writer),
        ) {
            // The host has stopped reading, and reports why.
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
            copied => copied.map(drop),
        };
        let (read, sent) = tokio::join!(
            repository.read(name, decrypt),
            hosts.stream(first, task, &command, reader, tokio::io::sink())
        );
        read.and(sent)?;
        hosts
            .run(first, task, &scripts.accept_backup())
            .await
            .map(drop)
    }
}
