//! Makes one call to Talos or Kubernetes, with the connections and configurations of the last look.

mod error;
mod snapshot;

use std::time::Duration;

use k8s_openapi::api::core::v1::Node;
use kube::Api;
use kube::api::DeleteParams;
use nico_talos_api::{ApplyMode, Client, ErrorKind, ImageNamespace, RebootMode};
use nico_talos_config::{Component, Configuration};
use nico_talos_plan::action::{Action, Call, Mode};
use nico_talos_plan::cluster::Etcd;
use nico_talos_plan::request::{Request, TRY_TIMEOUT};
use nico_talos_repository as repository;

use crate::kubernetes::{manifests, nodes};
use crate::machine::Reading;
use crate::observe::{Contact, Observer, maintenance};
pub use error::Error;
pub use snapshot::{Backups, Snapshots};

/// Makes the call, and gives what a person should know of its result.
///
/// # Errors
/// If the call fails; [`Error::outcome`] tells how.
pub(crate) async fn perform(
    observer: &mut Observer,
    backups: &Backups,
    request: &Request,
    action: &Action,
) -> Result<Vec<String>, Error> {
    let place = observer
        .repository
        .nodes
        .iter()
        .position(|it| it.name == action.node);
    let place = place.ok_or(Error::Gone("the node"))?;
    let notes = observer.kubernetes.notes_in_memory();
    match (
        notes.zip(observer.contacts[place].node_name.clone()),
        &action.call,
    ) {
        (
            Some((notes, name)),
            Call::Note {
                note: Some(note), ..
            },
        ) => notes.insert(name, (**note).clone()),
        (Some((notes, name)), Call::Note { .. } | Call::DeleteNode) => notes.remove(&name),
        _ => return call(observer, place, backups, request, &action.call).await,
    };
    Ok(Vec::new())
}

async fn call(
    observer: &Observer,
    place: usize,
    backups: &Backups,
    request: &Request,
    call: &Call,
) -> Result<Vec<String>, Error> {
    let (node, contact) = (&observer.repository.nodes[place], &observer.contacts[place]);
    let object = || contact.node_name.as_deref().ok_or(Error::Gone("its Node"));
    let api = || {
        observer
            .kubernetes
            .client()
            .ok_or(Error::Gone("the Kubernetes API"))
    };
    let talos = || contact.client.as_ref().ok_or(Error::Gone("its Talos API"));
    let (repository, mut remarks) = (&observer.repository, Vec::new());
    match call {
        Call::Note { was, note } => {
            nodes::write_note(api()?, object()?, was.as_deref(), note.as_deref()).await?;
        }
        Call::Evict(pod) => {
            nico_drain::pods::evict(api()?, &pod.namespace, &pod.name, &pod.uid).await?;
        }
        Call::DeleteNode => delete_node(api()?, object()?).await?,
        Call::PullInstaller(image) => {
            talos()?.pull_image(image, ImageNamespace::System).await?;
        }
        Call::PullComponent(component) => {
            let upgraded = upgraded(contact, *component, repository)?;
            let image = upgraded.image(*component).ok_or(Error::Gone("its image"))?;
            let namespace = match component {
                Component::Kubelet => ImageNamespace::System,
                _ => ImageNamespace::Cri,
            };
            talos()?.pull_image(&image, namespace).await?;
        }
        Call::Snapshot => {
            if let Some(snapshots) = &backups.snapshots {
                let path = snapshots.take(talos()?, &repository.name).await?;
                remarks.push(format!("snapshot saved to {}", path.display()));
            }
        }
        Call::Install(image) => install(talos()?, image).await?,
        Call::Upgrade { image, power_cycle } => {
            // Its own check refuses two members; the person has accepted that, and the gate has seen both.
            let force = contact.reading.as_ref().is_some_and(has_two_members);
            let mode = reboot_mode(*power_cycle);
            remarks = started(talos()?, talos()?.upgrade(image, mode, force).await?).await;
        }
        Call::Reboot { power_cycle } => {
            remarks = started(talos()?, talos()?.reboot(reboot_mode(*power_cycle)).await?).await;
        }
        Call::Rollback => talos()?.rollback().await?,
        Call::ForfeitLeadership => drop(talos()?.etcd_forfeit_leadership().await?),
        Call::Apply(mode) => {
            if *mode == Mode::Try {
                show_persistent(talos()?, contact).await?;
            }
            let wanted = contact
                .comparison
                .as_ref()
                .and_then(|it| it.wanted.as_ref());
            remarks = apply(
                talos()?,
                wanted.ok_or(Error::Gone("its configuration"))?,
                *mode,
            )
            .await?;
        }
        Call::Configure => remarks = configure(talos()?, repository, node).await?,
        Call::Bootstrap => {
            if let Some(snapshot) = &backups.recovery {
                talos()?.etcd_recover(snapshot).await?;
            }
            let answer = talos()?.bootstrap(backups.recovery.is_some()).await;
            tolerate(answer, ErrorKind::AlreadyExists)?;
        }
        Call::RemoveMember(id) => {
            tolerate(talos()?.etcd_remove_member(*id).await, ErrorKind::NotFound)?;
        }
        Call::Reset {
            graceful,
            wipe_state,
        } => {
            let partitions: &[&str] = if *wipe_state {
                &["STATE", "EPHEMERAL"]
            } else {
                &["EPHEMERAL"]
            };
            remarks = started(talos()?, talos()?.reset(*graceful, true, partitions).await?).await;
        }
        Call::SetVersion(component) => {
            let upgraded = upgraded(contact, *component, repository)?;
            apply(talos()?, &upgraded, Mode::NoReboot).await?;
        }
        Call::SyncManifests => {
            let lists = talos()?
                .resources("controlplane", "Manifests.kubernetes.talos.dev")
                .await?;
            let objects = lists
                .iter()
                .filter_map(|(_, list)| list.as_array())
                .flatten();
            let applied = manifests::apply(api()?, objects.cloned().collect()).await?;
            // A DaemonSet is never complete while a node is down.
            if request.accepted.is_empty() {
                applied
                    .until_ready(request.patience.ready)
                    .await
                    .map_err(Error::Refused)?;
            }
            remarks.extend(
                applied.obsolete.iter().map(|it| {
                    format!("{it} is no longer a bootstrap manifest and was not deleted")
                }),
            );
        }
    }
    Ok(remarks)
}

/// A sequence is refused only by an event, after its call was answered. That is told if it is there at
/// once; the run judges by the boot id.
async fn started(client: &Client, actor_id: String) -> Vec<String> {
    let failure = tokio::time::timeout(Duration::from_secs(1), client.sequence_failure(&actor_id));
    let failure = failure.await.ok().and_then(Result::ok).flatten();
    failure.iter().map(ToString::to_string).collect()
}

/// Gives the node's warnings.
async fn apply(
    client: &Client,
    configuration: &Configuration,
    mode: Mode,
) -> Result<Vec<String>, Error> {
    let (mode, timeout) = match mode {
        Mode::NoReboot => (ApplyMode::NoReboot, None),
        Mode::Try => (ApplyMode::Try, Some(TRY_TIMEOUT)),
        Mode::Staged => (ApplyMode::Staged, None),
    };
    let text = configuration.to_yaml();
    Ok(client
        .apply_configuration(text.as_bytes(), mode, false, timeout)
        .await?
        .warnings)
}

/// A try can be told from a lasting change only beside the configuration on the disk, which a node
/// shows once one was applied. So it is given the one that it has.
async fn show_persistent(client: &Client, contact: &Contact) -> Result<(), Error> {
    let hidden = contact
        .reading
        .as_ref()
        .filter(|it| it.persistent.is_none());
    if let Some(active) = hidden.and_then(|it| it.active.as_ref()) {
        client
            .apply_configuration(active.as_bytes(), ApplyMode::NoReboot, false, None)
            .await?;
    }
    Ok(())
}

/// The image was pulled a moment ago, but a pull does not renew one that Talos is about to remove. The
/// installer has not started then, so it is safe to try again.
async fn install(client: &Client, image: &str) -> Result<(), Error> {
    match client.lifecycle_upgrade(image).await {
        Err(error)
            if error.kind == ErrorKind::Other
                && error.message.contains("not found in containerd store") =>
        {
            client.pull_image(image, ImageNamespace::System).await?;
            Ok(client.lifecycle_upgrade(image).await.map(drop)?)
        }
        result => Ok(result.map(drop)?),
    }
}

/// Maintenance mode takes AUTO in every version, and has nothing to drain.
async fn configure(
    client: &Client,
    repository: &repository::Repository,
    node: &repository::Node,
) -> Result<Vec<String>, Error> {
    let booted = maintenance::booted_version(client, node).await?;
    let configuration = repository.configuration(node, booted)?;
    if let Some(reason) = maintenance::too_new(&configuration, booted, node) {
        return Err(Error::Refused(reason));
    }
    let text = configuration.to_yaml();
    Ok(client
        .apply_configuration(text.as_bytes(), ApplyMode::Auto, false, None)
        .await?
        .warnings)
}

/// The active configuration with one component in the repository's version, and no other change.
fn upgraded(
    contact: &Contact,
    component: Component,
    repository: &repository::Repository,
) -> Result<Configuration, Error> {
    let comparison = contact
        .comparison
        .as_ref()
        .ok_or(Error::Gone("its configuration"))?;
    let mut upgraded = comparison.active.clone();
    upgraded.set_version(component, repository.kubernetes);
    Ok(upgraded)
}

async fn delete_node(client: &kube::Client, name: &str) -> Result<(), Error> {
    let nodes: Api<Node> = Api::all(client.clone());
    match nodes.delete(name, &DeleteParams::default()).await {
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(()),
        deleted => Ok(deleted.map(drop)?),
    }
}

fn has_two_members(reading: &Reading) -> bool {
    matches!(&reading.host.etcd, Etcd::Answers(view) if view.members.len() == 2)
}

fn reboot_mode(power_cycle: bool) -> RebootMode {
    match power_cycle {
        true => RebootMode::Powercycle,
        false => RebootMode::Default,
    }
}

/// A refusal that says that it was done before.
fn tolerate(result: Result<(), nico_talos_api::Error>, kind: ErrorKind) -> Result<(), Error> {
    match result {
        Err(error) if error.kind == kind => Ok(()),
        result => Ok(result?),
    }
}
