//! Actions for a cluster that is being deleted.
//!
//! After a backup, the workers' configurations are deleted, then those of the control plane nodes. Each machine
//! is released once its configuration is gone. The Secrets are deleted only after that, because
//! resetting a machine may still need them, and the finalizer is removed last. The steps are derived
//! from the objects that exist, not from the status, so the cleanup is complete no matter what state
//! the cluster was in when it was deleted.
//!
//! No host is reset if the cluster is protected or paused, until a user has confirmed the deletion, nor while NICO runs on one.
//! A deletion that no user has confirmed also waits unless NICO has seen that it loses nothing.

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::etcd_backup::Trigger;
use nico_api::names::MachineName;
use nico_api::nixos_configuration::conditions::READY;
use nico_api::operator::MOVE_ADVICE;
use nico_api::reason::ClusterReason as Reason;
use nico_api::{EtcdBackup, Machine, NixosConfiguration, condition};

use super::{backups, secret_actions};
use crate::action::Action;
use crate::naming;
use crate::observed::{KubeconfigState, Observed, OwnedSecret, Workload};
use crate::plan::desired::leaving::leaving;
use crate::plan::desired::proven;
use crate::plan::desired::selection::Selection;
use crate::plan::known::history::last_status;
use crate::plan::known::inventory::Inventory;
use crate::plan::known::listing::list;
use crate::plan::known::place::role_of;
use crate::plan::known::readiness::has_run;
use crate::role::Role;

/// The next actions of a deletion, and its status message.
#[derive(Clone, Debug, PartialEq)]
pub struct Deletion {
    /// The actions in order.
    pub actions: Vec<Action>,
    /// The progress of the deletion, for the `Ready` condition.
    pub message: String,
    /// The reason of that condition.
    pub reason: Reason,
}

impl Deletion {
    fn new(actions: Vec<Action>, message: impl Into<String>) -> Self {
        Self {
            actions,
            message: message.into(),
            reason: Reason::Deleting,
        }
    }

    fn not_confirmed(actions: Vec<Action>, cause: String) -> Self {
        Self {
            reason: Reason::DeletionNotConfirmed,
            ..Self::new(actions, cause)
        }
    }
}

/// Plans the next actions for a cluster that is being deleted.
pub fn next(inventory: &Inventory<'_>, now: Timestamp) -> Deletion {
    let observed = inventory.observed;
    if let Some(deletion) = without_resets(observed) {
        return deletion;
    }
    let own_host = inventory.iter().find(|(_, view)| {
        view.configuration.is_some() && view.machine.is_some_and(Machine::runs_nico)
    });
    if let Some((name, _)) = own_host.filter(|_| !observed.cluster.spec.adopted) {
        return Deletion::new(vec![], format!("NICO runs on {name}; {MOVE_ADVICE}"));
    }
    if let Some(restore) = &observed.restore {
        let message = format!("waiting for the end of EtcdRestore {}", restore.name_any());
        return Deletion::new(vec![], message);
    }
    if let Some(deletion) = before_first_reset(observed, now) {
        return deletion;
    }
    let mut actions = secret_actions::set_owners(observed);
    actions.extend(releases(inventory));
    // The inventory keeps only one configuration per machine. A machine may have several, and all must
    // be deleted, so they are read from the snapshot.
    let (workers, control_plane): (Vec<_>, Vec<_>) = (observed.configurations.values())
        .partition(|configuration| role_of(configuration) == Role::Worker);
    let (to_delete, later) = match (workers.is_empty(), control_plane.is_empty()) {
        (true, _) => (&control_plane, ""),
        (false, true) => (&workers, ""),
        (false, false) => (&workers, "; then the control plane"),
    };
    if !to_delete.is_empty() {
        let resets = to_delete.iter();
        actions.extend(resets.filter_map(|it| proven::choose_reset(observed, it)));
        actions.extend(
            to_delete
                .iter()
                .filter_map(|configuration| delete(configuration)),
        );
        return Deletion::new(actions, waiting(observed, to_delete, later));
    }
    if inventory.iter().any(|(_, view)| view.claim.is_some()) {
        return Deletion::new(actions, "releasing machines");
    }
    actions.extend(delete_secrets(observed));
    actions.push(Action::RemoveFinalizer);
    Deletion::new(actions, "all machines are released")
}

/// Whether the next step would reset a host, and no reset is under way. The deletion of an adopted cluster changes no host.
fn would_begin_reset(observed: &Observed) -> bool {
    let mut configurations = observed.configurations.values();
    !observed.cluster.spec.adopted
        && !observed.configurations.is_empty()
        && !configurations.any(NixosConfiguration::is_removal_approved)
}

fn has_served(observed: &Observed) -> bool {
    observed.has_responded() || last_status(observed).revision.is_some()
}

/// Whether the deletion may go on only if it loses nothing. A host that has run may have data, even if the API is silent.
pub(crate) fn is_conditional(observed: &Observed) -> bool {
    !observed.cluster.is_deletion_confirmed()
        && would_begin_reset(observed)
        && (has_served(observed) || observed.configurations.values().any(has_run))
}

/// What the deletion waits for before it resets a host.
fn before_first_reset(observed: &Observed, now: Timestamp) -> Option<Deletion> {
    let is_conditional = is_conditional(observed);
    if is_conditional && let Some(cause) = volumes_at_stake(observed) {
        return Some(Deletion::not_confirmed(vec![], cause));
    }
    if !(is_conditional || (would_begin_reset(observed) && has_served(observed))) {
        return None;
    }
    let message = backups::before_deletion(observed)?;
    let request = Vec::from_iter(backups::request(observed, Trigger::Deletion, now));
    Some(match backups::last_failure(observed) {
        Some(_) if is_conditional => Deletion::not_confirmed(request, message),
        _ => Deletion::new(
            request,
            backups::with_way_out(observed, message, "delete --skip-backup"),
        ),
    })
}

/// Why the deletion could lose a volume; `None` only if NICO has seen that none is claimed.
fn volumes_at_stake(observed: &Observed) -> Option<String> {
    let view = observed.workload.view();
    let is_missing = matches!(observed.kubeconfig, KubeconfigState::Missing(_));
    match view.and_then(|it| it.claimed_volumes.as_deref()) {
        // A deletion in the foreground takes the kubeconfig away once the resets have begun.
        None if is_missing && has_been_cleared(observed) => None,
        None => Some(
            "NICO cannot see whether the cluster has volumes, because its API does not respond"
                .to_owned(),
        ),
        Some([]) => None,
        Some(claims) => Some(format!(
            "the cluster has volumes, claimed by {}",
            list(claims)
        )),
    }
}

/// Whether NICO has seen that no volume is claimed, and nothing else since. Only then does it ask for the deletion's backup.
fn has_been_cleared(observed: &Observed) -> bool {
    let deleted = observed
        .cluster
        .metadata
        .deletion_timestamp
        .as_ref()
        .map(|it| it.0);
    let is_own =
        |it: &EtcdBackup| it.spec.trigger == Trigger::Deletion && Some(it.time()) >= deleted;
    let conditions = last_status(observed).conditions;
    let ready = condition::find(&conditions, nico_api::kubernetes_cluster::conditions::READY);
    ready.is_some_and(|it| it.reason == Reason::Deleting.as_str())
        && observed.backups.iter().any(|it| it.is_good() && is_own(it))
}

/// The deletion of a cluster whose hosts keep running. The claims and Secrets stay, so that a new cluster with this name
/// takes the hosts over.
fn without_resets(observed: &Observed) -> Option<Deletion> {
    let cluster = &observed.cluster;
    let finish = |mut actions: Vec<Action>, cause: &str| {
        actions.push(Action::RemoveFinalizer);
        let message = format!("{cause}, so the hosts keep running");
        Some(Deletion::new(actions, message))
    };
    if observed.is_deleted_indirectly {
        return finish(vec![], "the namespace or the CRD is being deleted");
    }
    let configurations = observed.configurations.values();
    let stop = |it: &NixosConfiguration| {
        Some(Action::StopReset {
            machine: it.spec.machine_ref.name.parse().ok()?,
            name: it.name_any(),
        })
    };
    let mut actions = Vec::from_iter(
        configurations
            .filter(|it| it.is_removal_approved())
            .filter_map(stop),
    );
    actions.extend(secret_actions::set_owners(observed));
    if observed.other_server().is_some() {
        return finish(actions, "another server manages the cluster");
    }
    if cluster.is_protected() {
        return finish(actions, "the deletion is not confirmed");
    }
    cluster
        .is_deletion_paused()
        .then(|| Deletion::new(actions, "no host is reset while the cluster is paused"))
}

/// Releases the machines that no longer have a configuration of the cluster.
fn releases(inventory: &Inventory<'_>) -> Vec<Action> {
    [Role::Worker, Role::ControlPlane]
        .into_iter()
        .flat_map(|role| inventory.claimed(role))
        .filter(|(_, view)| view.configuration.is_none())
        .map(|(name, view)| Action::Release {
            machine: name.clone(),
            version: (view.machine.and_then(ResourceExt::resource_version)).unwrap_or_default(),
        })
        .collect()
}

/// Approves the removal of a configuration and deletes it, unless both have been done.
pub(crate) fn delete(configuration: &NixosConfiguration) -> Option<Action> {
    let machine: MachineName = configuration.spec.machine_ref.name.parse().ok()?;
    let is_done =
        configuration.is_removal_approved() && configuration.metadata.deletion_timestamp.is_some();
    (!is_done).then(|| Action::DeleteConfiguration {
        machine,
        name: configuration.name_any(),
        uid: configuration.uid().unwrap_or_default(),
    })
}

fn delete_secrets(observed: &Observed) -> Vec<Action> {
    let name = observed.name();
    let join_token = match &observed.join_token {
        OwnedSecret::Ours { uid } => Some((naming::join_token(&name), uid)),
        _ => None,
    };
    let kubeconfig = match &observed.kubeconfig {
        KubeconfigState::Published(published) => Some((naming::kubeconfig(&name), &published.uid)),
        _ => None,
    };
    let copies = observed.secrets.copies.iter();
    let copies = copies.map(|(name, copy)| (name.clone(), &copy.uid));
    [kubeconfig, join_token]
        .into_iter()
        .flatten()
        .chain(copies)
        .map(|(name, uid)| Action::DeleteSecret {
            name,
            uid: uid.clone(),
        })
        .collect()
}

fn waiting(observed: &Observed, to_delete: &[&NixosConfiguration], later: &str) -> String {
    let details: Vec<String> = to_delete
        .iter()
        .map(|configuration| {
            let status = configuration.status.as_ref();
            let why = status
                .and_then(|status| condition::find(&status.conditions, READY))
                .filter(|ready| ready.status != "True")
                .map_or_default(|ready| format!(" ({}: {})", ready.reason, ready.message));
            format!("{}{why}", configuration.spec.machine_ref.name)
        })
        .collect();
    let verb = match observed.cluster.spec.adopted {
        true => "releasing",
        false => "resetting",
    };
    format!("{verb} {}{later}", details.join(", "))
}

/// Stops managing the machines of an adopted cluster that are no longer listed. Their Nodes and etcd members stay.
pub(crate) fn release_unlisted(inventory: &Inventory<'_>, selection: &Selection) -> Vec<Action> {
    let observed = inventory.observed;
    let mut actions = vec![];
    for leaving in leaving(inventory, selection) {
        let machine = leaving.machine;
        let view = inventory.get(&machine);
        if let (Workload::Reachable(_), Some(node)) = (&observed.workload, view.node)
            && let Some(drain) = &node.drain
        {
            actions.push(Action::RestoreNode {
                machine,
                node: node.name.clone(),
                uncordon: drain.cordoned,
            });
        }
        actions.extend(view.configuration.and_then(delete));
    }
    actions.extend(selection.releases.iter().map(|machine| {
        let version = observed.machines[machine].resource_version();
        Action::Release {
            machine: machine.clone(),
            version: version.unwrap_or_default(),
        }
    }));
    actions
}

#[cfg(test)]
mod tests {
    use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
    use serde_json::{from_value, json};

    use super::*;
    use crate::fixtures::World;
    use crate::observed::View;

    fn deleted(world: &mut World) -> Vec<String> {
        next(&Inventory::of(&world.observed), Timestamp::UNIX_EPOCH)
            .actions
            .iter()
            .map(|action| match action {
                Action::DeleteConfiguration { machine, .. } => format!("remove {machine}"),
                Action::Release { machine, .. } => format!("release {machine}"),
                Action::DeleteSecret { name, .. } => format!("delete {name}"),
                Action::StopReset { machine, .. } => format!("stop {machine}"),
                Action::RequestBackup(_) => "back up".to_owned(),
                Action::RemoveFinalizer => "finish".to_owned(),
                other => panic!("{other:?}"),
            })
            .collect()
    }

    #[test]
    fn workers_go_first_then_control_planes_then_secrets_then_the_finalizer() {
        let mut world = World::of_one_control_plane_and_one_worker()
            .applied()
            .with_secrets();
        world.confirm_deletion();
        assert_eq!(deleted(&mut world), ["remove w-01"]);
        world.start_removal("w-01");
        assert_eq!(deleted(&mut world), [""; 0]);
        world.finish_removal("w-01");
        assert_eq!(deleted(&mut world), ["release w-01", "remove cp-01"]);
        world.release("w-01");
        world.finish_removal("cp-01");
        assert_eq!(deleted(&mut world), ["release cp-01"]);
        world.release("cp-01");
        assert_eq!(
            deleted(&mut world),
            ["delete home-kubeconfig", "delete home-join-token", "finish"]
        );
    }

    #[test]
    fn protection_and_a_pause_keep_the_hosts_until_the_deletion_is_confirmed() {
        for (is_protected, before, during) in [
            (true, vec!["finish"], vec!["stop w-01", "finish"]),
            (false, vec![], vec!["stop w-01"]),
        ] {
            let mut world = World::of_one_control_plane_and_one_worker()
                .applied()
                .with_secrets();
            let uid = world.observed.uid().to_owned();
            let cluster = &mut world.observed.cluster;
            cluster.metadata.deletion_timestamp = Some(Time(Timestamp::UNIX_EPOCH));
            (cluster.spec.deletion_protection, cluster.spec.paused) = (is_protected, !is_protected);
            let confirm = |world: &mut World, uid: &str| {
                let annotations = world.observed.cluster.annotations_mut();
                annotations.insert(
                    nico_api::labels::DELETION_CONFIRMED.to_owned(),
                    uid.to_owned(),
                );
                deleted(world)
            };
            assert_eq!(deleted(&mut world), before);
            assert_eq!(confirm(&mut world, &uid), ["back up"]);
            world.back_up();
            assert_eq!(confirm(&mut world, &uid), ["remove w-01"]);
            world.start_removal("w-01");
            assert_eq!(confirm(&mut world, "the UID of an earlier cluster"), during);
        }
    }

    #[test]
    fn a_deletion_without_a_confirmation_needs_a_backup_and_no_claimed_volume() {
        let (waits, goes_on) = (Reason::DeletionNotConfirmed, Reason::Deleting);
        for (claims, backup, expected, reason) in [
            (None, Some("Succeeded"), None, waits),
            (
                Some(vec!["shop/orders".to_owned()]),
                Some("Succeeded"),
                None,
                waits,
            ),
            (Some(vec![]), None, Some("back up"), goes_on),
            (Some(vec![]), Some("Running"), None, goes_on),
            (Some(vec![]), Some("Failed"), Some("back up"), waits),
            (
                Some(vec![]),
                Some("Succeeded"),
                Some("remove w-01"),
                goes_on,
            ),
        ] {
            let mut world = World::of_one_control_plane_and_one_worker()
                .applied()
                .with_secrets();
            let (observed, now) = (&mut world.observed, Timestamp::UNIX_EPOCH);
            observed.cluster.metadata.deletion_timestamp = Some(Time(now));
            observed.workload = Workload::Reachable(View {
                claimed_volumes: claims,
                ..View::default()
            });
            observed.backups.extend(backup.map(|phase| EtcdBackup {
                status: from_value(json!({"phase": phase, "startedAt": Time(now)})).unwrap(),
                ..EtcdBackup::request(&observed.cluster, Trigger::Deletion, now)
            }));
            assert_eq!(
                next(&Inventory::of(observed), now).reason,
                reason,
                "{backup:?}"
            );
            assert_eq!(deleted(&mut world), Vec::from_iter(expected), "{backup:?}");

            // A silent API stops every deletion. One that was free to reset hosts goes on without its kubeconfig.
            world.observed.cluster.status = Some(world.plan().status);
            world.observed.workload = Workload::NotQueried;
            assert!(deleted(&mut world).is_empty(), "{backup:?}");
            world.observed.kubeconfig = KubeconfigState::Missing(None);
            let resets = deleted(&mut world) == ["remove w-01"];
            assert_eq!(resets, expected == Some("remove w-01"), "{backup:?}");
        }
    }

    #[test]
    fn a_machine_that_was_claimed_and_never_configured_is_released() {
        let mut world = World::of_one_control_plane();
        world.claim("cp-01", Role::ControlPlane);
        assert_eq!(deleted(&mut world), ["release cp-01"]);
    }

    #[test]
    fn the_message_reports_the_blocker_of_a_deletion() {
        let mut world = World::of_one_control_plane_and_one_worker().applied();
        world.start_removal("w-01");
        world.report_not_ready("w-01", "MachineNotReachable", "no route to 10.0.0.2");
        assert_eq!(
            next(&Inventory::of(&world.observed), Timestamp::UNIX_EPOCH).message,
            "resetting w-01 (MachineNotReachable: no route to 10.0.0.2); then the control plane"
        );
    }
}
