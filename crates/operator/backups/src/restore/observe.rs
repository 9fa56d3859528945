//! Reads the state of a restore, and of a marked machine.

use futures::future::{OptionFuture, join_all};
use kube::ResourceExt;
use kube::api::ListParams;
use nico_api::etcd_restore::{Mark, Part, RestoreStep};
use nico_api::kubernetes_cluster::conditions::NODES_HEALTHY;
use nico_api::reason::ClusterReason;
use nico_api::{EtcdBackup, EtcdRestore, KubernetesCluster, Machine, condition, labels};
use nico_cluster_plan::role::Role;
use nico_distribution::TokenId;

use super::proposal::Host;
use super::{guard, plan, token};
use crate::backup::retrieve;
use crate::environment::Environment;
use crate::error::Error;
use crate::stored::verify;

/// The objects that the actions of a restore change.
pub(super) struct Objects {
    pub(super) restore: EtcdRestore,
    pub(super) cluster: Option<KubernetesCluster>,
    pub(super) control_plane: Vec<Machine>,
}

pub(super) async fn restore(
    environment: &Environment,
    restore: EtcdRestore,
) -> Result<(plan::Observed, Objects), Error> {
    let (namespace, name) = (
        restore.namespace().unwrap_or_default(),
        &restore.spec.cluster_ref.name,
    );
    let cluster = environment
        .api::<KubernetesCluster>(&namespace)
        .get_opt(name)
        .await?;
    let control_plane = environment
        .machines(&namespace, name, Role::ControlPlane)
        .await?;
    let all: Vec<EtcdRestore> = environment.list(&namespace, &ListParams::default()).await?;
    let rival = all.iter().find(|it| {
        it.spec.cluster_ref.name == *name && it.is_running() && it.uid() != restore.uid()
    });
    let status = restore.status.clone().unwrap_or_default();
    let state = cluster
        .as_ref()
        .and_then(|it| it.status.clone())
        .unwrap_or_default();
    let canceled = match &cluster {
        _ if restore.metadata.deletion_timestamp.is_some() => {
            Some("the restore was canceled".to_owned())
        }
        None => Some(format!(
            "KubernetesCluster {name} does not exist; create it first"
        )),
        Some(cluster) => (cluster.metadata.deletion_timestamp.as_ref())
            .map(|_| "the cluster is being deleted".to_owned()),
    };
    let backup = restore.spec.backup_ref.as_ref().map(|it| it.name.clone());
    let manifest = match &backup {
        Some(backup) if status.step.is_none() && !restore.is_finished() => {
            retrieve(environment, &namespace, backup).await?;
            match verify(environment, &namespace, backup).await {
                Err(Error::Failed(cause)) => Some(Err(cause)),
                other => Some(Ok(other?)),
            }
        }
        _ => None,
    };
    let warning = match (&backup, &manifest) {
        (Some(chosen), Some(Ok(_))) => {
            let mut all: Vec<EtcdBackup> =
                environment.list(&namespace, &ListParams::default()).await?;
            all.retain(|it| it.spec.cluster_ref.name == *name);
            super::proposal::earlier_incarnation(&all, chosen)
        }
        _ => None,
    };
    let undo_result = match &status.undo_backup {
        Some(name) => {
            environment
                .api::<EtcdBackup>(&namespace)
                .get_opt(name)
                .await?
        }
        None => None,
    };
    let undo_result = undo_result
        .filter(EtcdBackup::is_finished)
        .map(|it| match it.is_good() {
            true => Ok(()),
            false => Err(it.status.and_then(|it| it.message).unwrap_or_default()),
        });
    let skips_backup = restore
        .annotations()
        .get(labels::SKIP_BACKUP)
        .is_some_and(|it| it == "true");
    let answer = state.restore.filter(|it| it.name == restore.name_any());
    // A host that is off delays each decision, so only the hosts that matter are asked.
    let matters = |machine: &Machine| match status.step {
        _ if restore.is_finished() => false,
        None => true,
        Some(RestoreStep::Planned) => restore.is_approved() && backup.is_none(),
        Some(RestoreStep::Restoring) => answer.is_some(),
        Some(RestoreStep::Completing | RestoreStep::Undoing) => {
            machine.metadata.name == status.machine
        }
    };
    let mut hosts = vec![];
    for machine in &control_plane {
        let is_selected = state
            .selected_control_plane_machines
            .contains(&machine.name_any());
        let survey =
            OptionFuture::from(matters(machine).then(|| environment.hosts.survey(machine)));
        hosts.push(async move {
            Host {
                name: machine.name_any(),
                is_selected,
                mark: Mark::of(machine),
                survey: survey.await.flatten(),
            }
        });
    }
    let hosts = join_all(hosts).await;
    let nodes = condition::find(&state.conditions, NODES_HEALTHY);
    let observed = plan::Observed {
        token: match manifest {
            Some(_) => token::read(environment, &restore)
                .await?
                .map(|it| TokenId::of(&it)),
            None => None,
        },
        awaited_approval: (cluster
            .as_ref()
            .filter(|_| !state.pending_removals.is_empty()))
        .map(|it| it.command("approve")),
        id: restore.uid().unwrap_or_default(),
        created: restore.creation_timestamp().map_or_default(|it| it.0),
        machine: restore.spec.machine_ref.as_ref().map(|it| it.name.clone()),
        is_approved: restore.is_approved(),
        rival: rival.map(ResourceExt::name_any),
        is_down: nodes.is_some_and(|it| it.reason == ClusterReason::ClusterUnreachable.as_str()),
        members: [
            state.selected_control_plane_machines,
            state.selected_data_plane_machines,
        ]
        .concat(),
        status,
        backup,
        manifest,
        warning,
        undo_name: (!skips_backup).then(|| undo_name(&restore)),
        undo_result,
        canceled,
        answer,
        hosts,
    };
    Ok((
        observed,
        Objects {
            restore,
            cluster,
            control_plane,
        },
    ))
}

/// A restore's own name may be used again, and a backup is never replaced.
fn undo_name(restore: &EtcdRestore) -> String {
    let created = restore.creation_timestamp().map_or_default(|it| it.0);
    EtcdRestore::request(restore.spec.clone(), created).name_any() + "-undo"
}

pub(super) async fn marked(
    environment: &Environment,
    machine: &Machine,
    mark: Mark,
) -> guard::Observed {
    guard::Observed {
        is_claimed: machine.label(labels::CLUSTER).is_some(),
        host: if mark.part == Part::First {
            None
        } else {
            environment.hosts.survey(machine).await
        },
        has_server: false,
        mark,
    }
}

/// Finds a control plane node of the machine's cluster that serves with current data; the machine itself comes last.
pub(super) async fn server(
    environment: &Environment,
    machine: &Machine,
) -> Result<Option<Machine>, Error> {
    let (namespace, cluster) = (
        machine.namespace().unwrap_or_default(),
        machine.label(labels::CLUSTER).unwrap_or_default(),
    );
    let mut all = environment
        .machines(&namespace, cluster, Role::ControlPlane)
        .await?;
    all.sort_by_key(|it| {
        (
            it.metadata.name == machine.metadata.name,
            Mark::of(it).is_some(),
        )
    });
    for other in all {
        if Mark::is_current(&other)
            && environment
                .hosts
                .survey(&other)
                .await
                .is_some_and(|it| it.serves())
        {
            return Ok(Some(other));
        }
    }
    Ok(None)
}
