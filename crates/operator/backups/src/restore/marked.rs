//! Writes the mark of a machine, and performs the guard's actions on it.

use kube::ResourceExt;
use kube::api::{Patch, PatchParams};
use nico_api::etcd_restore::{Mark, Part};
use nico_api::labels::{self, BACKUP_CONTROLLER};
use nico_api::{EtcdRestore, Machine};
use nico_distribution::Distribution;
use nico_distribution::script::restore::{Scripts, hash_keys};
use nico_runtime::events::EventKind;
use serde_json::json;

use super::guard::Action;
use super::reconnect::Server;
use crate::environment::Environment;
use crate::error::Error;
use crate::hosts::Hosts;

pub(super) fn scripts<'a>(id: &'a str, distribution: &str) -> Result<Scripts<'a>, Error> {
    let known = Distribution::parse(distribution).map(|distribution| Scripts { id, distribution });
    known.ok_or_else(|| Error::Failed(format!("the distribution {distribution:?} is unknown")))
}

/// `server` is the control plane node that the machine joins.
pub(super) async fn perform(
    environment: &Environment,
    machine: &Machine,
    mark: &Mark,
    server: Option<&Machine>,
    action: Action,
) -> Result<(), Error> {
    let (hosts, scripts) = (
        &environment.hosts,
        scripts(&mark.restore, &mark.distribution)?,
    );
    let server = server.map(|machine| Server {
        hosts,
        machine,
        scripts,
        restarts_pods: mark.restarts_pods,
    });
    let server =
        server.ok_or_else(|| Error::Interrupted("no control plane node serves".to_owned()));
    let (task, script) = match action {
        Action::Stop => ("stop", scripts.stop(mark.keeps.as_deref())),
        Action::Resume => ("start", scripts.resume(mark.keeps.as_deref())),
        Action::Empty => {
            let note = "deleting the etcd data from before the restore".to_owned();
            environment
                .record(machine, EventKind::Normal, "Emptying", note)
                .await;
            ("empty", scripts.empty())
        }
        Action::Release => {
            let server = server?.machine;
            (
                "start",
                scripts.release(
                    server.address().unwrap_or_default(),
                    &hosts.token(server).await?,
                ),
            )
        }
        Action::Finish => {
            compare(environment, machine, server?.machine).await;
            ("clean up", scripts.clean_up())
        }
        Action::HandOver => return server?.hand_over(machine).await,
        Action::Reconnect => {
            let server = server?;
            return server
                .reconnect(machine, &server.credentials().await?)
                .await;
        }
        Action::MarkRejoining => {
            let mark = Mark {
                part: Part::Rejoining,
                is_stale: false,
                ..mark.clone()
            };
            return replace(environment, machine, Some(mark)).await;
        }
        Action::Unmark => return replace(environment, machine, None).await,
    };
    hosts.run(machine, task, &script).await.map(drop)
}

/// Members that join after `--cluster-reset` have been seen to diverge (k3s-io/k3s issue 11992).
async fn compare(environment: &Environment, machine: &Machine, server: &Machine) {
    let mut is_same = has_same_keys(&environment.hosts, machine, server).await;
    if is_same.is_err() {
        is_same = has_same_keys(&environment.hosts, machine, server).await;
    }
    let server = server.name_any();
    let (kind, reason, note) = match is_same {
        Ok(true) => (
            EventKind::Normal,
            "Rejoined",
            format!("has joined etcd, and has the same data as {server}"),
        ),
        Ok(false) => (
            EventKind::Warning,
            "EtcdDiverged",
            format!("its etcd data differs from that of {server}; take a backup and restore it"),
        ),
        Err(error) => (
            EventKind::Warning,
            "Rejoined",
            format!("has joined etcd, but its data was not compared: {error}"),
        ),
    };
    environment.record(machine, kind, reason, note).await;
}

async fn has_same_keys(hosts: &Hosts, one: &Machine, other: &Machine) -> Result<bool, Error> {
    let (task, key) = ("hash the keys of", "etcd-hash");
    let one = hosts.ask(one, task, &hash_keys(""), key).await?;
    let revision = one.splitn(3, ' ').last().unwrap_or_default();
    let other = hosts.ask(other, task, &hash_keys(revision), key).await?;
    match one.split(' ').nth(1) == other.split(' ').nth(1) {
        true => Ok(one == other),
        false => Err(Error::Interrupted(
            "etcd was compacted meanwhile".to_owned(),
        )),
    }
}

/// Sets or removes a mark. Also has the host probed at once, so that a replaced disk is noticed.
pub(super) async fn set(
    environment: &Environment,
    restore: &EtcdRestore,
    name: &str,
    mark: Option<&Mark>,
) -> Result<(), Error> {
    let namespace = restore.namespace().unwrap_or_default();
    let patch = json!({"metadata": {
        "labels": {labels::RESTORE: mark.map(|_| "true")},
        "annotations": {
            labels::RESTORE: mark.map(|it| json!(it).to_string()),
            labels::RECONCILE_AT: restore.uid(),
        },
    }});
    // Waits for a step that the guard is taking for the old mark.
    let _lock = environment.lock("mark", &namespace, name).await;
    let machines = environment.api::<Machine>(&namespace);
    machines
        .patch_metadata(name, &parameters(), &Patch::Merge(patch))
        .await?;
    Ok(())
}

/// Fails if the mark has changed since the Machine was read.
async fn replace(
    environment: &Environment,
    machine: &Machine,
    mark: Option<Mark>,
) -> Result<(), Error> {
    let path = |map: &str| format!("/metadata/{map}/{}", labels::RESTORE.replace('/', "~1"));
    let (annotation, label) = (path("annotations"), path("labels"));
    let test = json!({"op": "test", "path": annotation, "value": machine.annotations().get(labels::RESTORE)});
    let operations = match mark {
        Some(mark) => {
            json!([test, {"op": "replace", "path": annotation, "value": json!(mark).to_string()}])
        }
        None => {
            json!([test, {"op": "remove", "path": annotation}, {"op": "remove", "path": label}])
        }
    };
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

fn parameters() -> PatchParams {
    PatchParams {
        field_manager: Some(BACKUP_CONTROLLER.to_owned()),
        ..PatchParams::default()
    }
}
