//! `nico delete`: deletes a cluster or a NixosConfiguration.

use anyhow::{Context, bail, ensure};
use clap::Args;
use kube::api::{DeleteParams, Preconditions};
use kube::core::NamespaceResourceScope;
use kube::runtime::wait::{await_condition, conditions};
use kube::{Resource, ResourceExt};
use nico_api::{KubernetesCluster, NixosConfiguration, labels};
use nico_enrolment::edits::{self, Editable};

use super::{Object, announce, check_absent_from_git, release};
use crate::connection::{Connection, Management};
use crate::output::Screen;

/// Delete a cluster and all its data, or a NixosConfiguration.
///
/// The machines of a cluster get their reset configuration, which deletes all Kubernetes data, and are then free
/// for another cluster. The command says what will happen and asks first. An adopted cluster is not reset, but released
/// as with `nico release`. The context of a deleted cluster is removed from `~/.kube/config`.
///
/// An object that the NICO server syncs must be removed from Git first. This command then confirms the removal.
#[derive(Args)]
pub(crate) struct Arguments {
    /// Name of a cluster, or `nixconf/NAME`.
    #[arg(value_name = "OBJECT")]
    cluster: Object,
    /// Wait until the machines are reset and the object is gone.
    #[arg(long)]
    wait: bool,
    /// Delete a NixosConfiguration without resetting its host. Use this if the host is permanently lost.
    #[arg(long)]
    force: bool,
    /// Delete a cluster without the backup that its spec asks for. This also releases a deletion that waits for one.
    #[arg(long)]
    skip_backup: bool,
    /// Skip the confirmation prompt.
    #[arg(long, short)]
    yes: bool,
    #[command(flatten)]
    connection: Connection,
}

pub(crate) async fn run(arguments: Arguments) -> anyhow::Result<()> {
    match &arguments.cluster {
        Object::Cluster(name) => cluster(&arguments, name).await,
        Object::Configuration(name) => configuration(&arguments, name).await,
        Object::Machine(name) => bail!("use `nico machines remove {name}` to delete a Machine"),
    }
}

async fn cluster(arguments: &Arguments, name: &str) -> anyhow::Result<()> {
    ensure!(
        !arguments.force,
        "--force only applies to nixconf/NAME; if a host is lost, run `nico machines remove --force` for it"
    );
    let management = arguments.connection.open_for_changes().await?;
    let cluster = management.cluster(name).await?;
    if cluster.spec.adopted {
        return release::release(&management, &cluster, false, arguments.yes).await;
    }
    if cluster.metadata.deletion_timestamp.is_none() || !cluster.is_deletion_confirmed() {
        let statuses = cluster.status.iter();
        let machines = Vec::from_iter(statuses.flat_map(|it| it.applied_machines.keys().cloned()));
        let url = &management.url;
        let mut consequences = vec![format!(
            "Cluster {name} at {url} will be deleted, with its kubeconfig and join token."
        )];
        if !machines.is_empty() {
            consequences.push(format!(
                "All Kubernetes data will be erased, including local volumes and etcd snapshots, on: {}",
                machines.join(", ")
            ));
        }
        if !arguments.skip_backup {
            consequences
                .push("etcd is backed up first, and the cluster's backups are kept.".to_owned());
        }
        if let Some(host) = management.own_host(&cluster).await {
            consequences.push(format!(
                "NICO runs on {host}, so nothing is erased until you run `nico server move --here`."
            ));
        }
        consequences.extend(check_absent_from_git(&management, &cluster).await?);
        announce(
            &consequences,
            &format!("Delete cluster {name}?"),
            arguments.yes,
        )?;
    }
    if arguments.skip_backup {
        let api = management.api::<KubernetesCluster>();
        edits::annotate(&api, name, labels::SKIP_BACKUP, "true").await?;
    }
    let published = nico_enrolment::kubeconfig::fetch(&management.client, &cluster)
        .await
        .map(|it| it.text());
    record_confirmation(&management, &cluster).await?;
    delete(
        &management,
        &cluster,
        arguments.wait,
        &format!("nico status {name}"),
    )
    .await?;
    published.map_or(Ok(()), |it| crate::kubeconfig::forget(&it))
}

async fn configuration(arguments: &Arguments, name: &str) -> anyhow::Result<()> {
    let management = arguments.connection.open_for_changes().await?;
    let configuration: NixosConfiguration = management.get(name).await?;
    let machine = &configuration.spec.machine_ref.name;
    if let Some(cluster) = configuration.labels().get(labels::CLUSTER) {
        ensure!(
            configuration.metadata.deletion_timestamp.is_some(),
            "cannot delete NixosConfiguration {name}: it belongs to cluster {cluster}; run `nico machines remove {machine}`"
        );
    }
    let effect = match (arguments.force, &configuration.spec.on_remove_flake) {
        (false, Some(flake)) => format!("{machine} will be switched to {flake}."),
        _ => format!("{machine} keeps its current system."),
    };
    let url = &management.url;
    let mut consequences = vec![format!(
        "NixosConfiguration {name} at {url} will be deleted. {effect}"
    )];
    consequences.extend(check_absent_from_git(&management, &configuration).await?);
    announce(&consequences, &format!("Delete {name}?"), arguments.yes)?;
    if arguments.force {
        let api = management.api::<NixosConfiguration>();
        edits::annotate(&api, name, labels::FORCE_REMOVE, "true").await?;
    }
    delete(&management, &configuration, arguments.wait, "nico machines").await
}

async fn delete<K>(
    management: &Management,
    object: &K,
    waits: bool,
    view: &str,
) -> anyhow::Result<()>
where
    K: Editable + Resource<Scope = NamespaceResourceScope> + Send + 'static,
{
    let (name, screen) = (object.name_any(), Screen::new());
    delete_exactly(management, object).await?;
    screen.say(&format!(
        "Deleting {name}. Follow it with `{view} --watch`."
    ))?;
    if waits {
        wait_until_deleted(management, object).await?;
        screen.say(&format!("{name} deleted"))?;
    }
    Ok(())
}

/// Records that a person has confirmed the deletion, which then passes the cluster's protection, pause and volumes.
pub(super) async fn record_confirmation(
    management: &Management,
    cluster: &KubernetesCluster,
) -> anyhow::Result<()> {
    let (api, uid) = (
        management.api::<KubernetesCluster>(),
        cluster.uid().unwrap_or_default(),
    );
    match edits::annotate(&api, &cluster.name_any(), labels::DELETION_CONFIRMED, &uid).await {
        Err(nico_enrolment::Error::Api(kube::Error::Api(status))) if status.code == 404 => Ok(()),
        annotated => Ok(annotated.map(drop)?),
    }
}

/// Deletes the object that the user has confirmed, and not a successor of the same name.
pub(super) async fn delete_exactly<K>(management: &Management, object: &K) -> anyhow::Result<()>
where
    K: Editable + Resource<Scope = NamespaceResourceScope>,
{
    let name = object.name_any();
    let same = DeleteParams::default().preconditions(Preconditions {
        uid: object.uid(),
        resource_version: None,
    });
    match management.api::<K>().delete(&name, &same).await {
        Err(kube::Error::Api(status)) if status.code == 404 => {}
        deleted => drop(deleted.with_context(|| format!("cannot delete {name}"))?),
    }
    Ok(())
}

pub(super) async fn wait_until_deleted<K>(management: &Management, object: &K) -> anyhow::Result<()>
where
    K: Editable + Resource<Scope = NamespaceResourceScope> + Send + 'static,
{
    let (name, uid) = (object.name_any(), object.uid().unwrap_or_default());
    let gone = await_condition(management.api::<K>(), &name, conditions::is_deleted(&uid)).await;
    gone.with_context(|| format!("cannot wait for the deletion of {name}, which continues"))?;
    Ok(())
}
