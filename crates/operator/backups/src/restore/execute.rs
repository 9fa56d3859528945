//! Performs the actions of a restore, and those for a marked machine.

use std::io;

use kube::ResourceExt;
use kube::api::{Patch, PatchParams};
use nico_api::etcd_restore::Mark;
use nico_api::labels::{self, BACKUP_CONTROLLER};
use nico_api::machine_operation::OperationPhase;
use nico_api::{EtcdRestore, EtcdRestoreStatus, Machine};
use nico_distribution::Distribution;
use nico_distribution::script::restore::{Scripts, forget_node};
use nico_runtime::events::EventKind;
use nico_runtime::{finalizers, status};
use serde_json::json;
use tokio_util::io::SyncIoBridge;

use super::observe::Objects;
use super::plan::Action;
use super::{guard, reconnect};
use crate::archive;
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
            Action::Upload => self.upload().await,
            Action::Stop => {
                let (first, scripts) = self.first()?;
                let keeps = Mark::of(first).and_then(|it| it.keeps);
                self.run("stop", scripts.stop(keeps.as_deref())).await
            }
            Action::Start if self.objects.restore.spec.backup_ref.is_some() => {
                self.run("restore the backup on", self.first()?.1.restore())
                    .await
            }
            Action::Start => self.run("reset etcd on", self.first()?.1.recover()).await,
            Action::Complete => {
                self.run("complete the restore on", self.first()?.1.complete())
                    .await
            }
            Action::Reconnect => {
                let (first, scripts) = self.first()?;
                reconnect::run(self.environment, &self.objects.restore, first, scripts).await
            }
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

    /// Also has the host probed at once, so that a replaced disk is noticed.
    async fn mark(&self, name: &str, mark: Option<&Mark>) -> Result<(), Error> {
        let patch = json!({"metadata": {
            "labels": {labels::RESTORE: mark.map(|_| "true")},
            "annotations": {
                labels::RESTORE: mark.map(|it| json!(it).to_string()),
                labels::RECONCILE_AT: self.objects.restore.uid(),
            },
        }});
        // Waits for a step that the guard is taking for the old mark.
        let _lock = self.environment.lock("mark", &self.namespace, name).await;
        let machines = self.environment.api::<Machine>(&self.namespace);
        machines
            .patch_metadata(name, &parameters(), &Patch::Merge(patch))
            .await?;
        Ok(())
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

fn scripts<'a>(id: &'a str, distribution: &str) -> Result<Scripts<'a>, Error> {
    let known = Distribution::parse(distribution).map(|distribution| Scripts { id, distribution });
    known.ok_or_else(|| Error::Failed(format!("the distribution {distribution:?} is unknown")))
}

fn parameters() -> PatchParams {
    PatchParams {
        field_manager: Some(BACKUP_CONTROLLER.to_owned()),
        ..PatchParams::default()
    }
}

/// Performs an action for a marked machine. `server` is the control plane node that it joins.
pub(super) async fn on_marked(
    environment: &Environment,
    machine: &Machine,
    mark: &Mark,
    server: Option<&Machine>,
    action: guard::Action,
) -> Result<(), Error> {
    let (hosts, scripts) = (
        &environment.hosts,
        scripts(&mark.restore, &mark.distribution)?,
    );
    let server =
        server.ok_or_else(|| Error::Interrupted("no control plane node serves".to_owned()));
    match action {
        guard::Action::Stop => {
            hosts
                .run(machine, "stop", &scripts.stop(mark.keeps.as_deref()))
                .await?
        }
        guard::Action::Resume => {
            hosts
                .run(machine, "start", &scripts.resume(mark.keeps.as_deref()))
                .await?
        }
        guard::Action::Empty => {
            let note = "deleting the etcd data from before the restore".to_owned();
            environment
                .record(machine, EventKind::Normal, "Emptying", note)
                .await;
            hosts.run(machine, "empty", &scripts.empty()).await?
        }
        guard::Action::ForgetNode => {
            hosts
                .run(
                    server?,
                    "delete a Node through",
                    &forget_node(&machine.name_any()),
                )
                .await?
        }
        guard::Action::Release => {
            let server = server?;
            let script = scripts.release(
                server.address().unwrap_or_default(),
                &hosts.token(server).await?,
            );
            hosts.run(machine, "start", &script).await?
        }
        guard::Action::Unmark => return unmark(environment, machine).await,
    };
    Ok(())
}

async fn unmark(environment: &Environment, machine: &Machine) -> Result<(), Error> {
    let path = |map: &str| format!("/metadata/{map}/{}", labels::RESTORE.replace('/', "~1"));
    let operations = json!([
        {"op": "test", "path": path("annotations"), "value": machine.annotations().get(labels::RESTORE)},
        {"op": "remove", "path": path("annotations")},
        {"op": "remove", "path": path("labels")},
    ]);
    let patch: json_patch::Patch =
        serde_json::from_value(operations).map_err(Error::cannot("encode a patch"))?;
    let machines = environment.api::<Machine>(&machine.namespace().unwrap_or_default());
    machines
        .patch_metadata(
            &machine.name_any(),
            &parameters(),
            &Patch::Json::<()>(patch),
        )
        .await?;
    Ok(())
}
