//! Takes over a running cluster of which NICO has no record, as after the loss of the server.
//!
//! Before a cluster creates its first configuration, its control plane hosts are surveyed. Their token becomes the
//! cluster's. If they ran this cluster's configurations, the rules for a restored cluster apply from there on.

use k8s_openapi::jiff::Timestamp;
use nico_api::machine::OperatingSystem;
use nico_api::names::MachineName;
use nico_api::reason::ClusterReason as Reason;
use nico_distribution::EarlierCluster;

use crate::action::Action;
use crate::naming;
use crate::observed::{Observed, OwnedSecret};
use crate::role::Role;

use super::configuration::JOIN_TOKEN;
use super::installation;
use super::installation::Installation;
use super::selection::Selection;
use crate::plan::known::inventory::Inventory;
use crate::plan::known::listing::list;

/// The hosts on which to look for an earlier cluster.
pub fn hosts_to_survey(observed: &Observed) -> Vec<MachineName> {
    if observed.cluster.spec.adopted || !observed.configurations.is_empty() {
        return vec![];
    }
    let has_disk = |name: &&MachineName| {
        observed.machines[*name].facts().operating_system() != Some(OperatingSystem::Installer)
    };
    observed
        .claimed(Role::ControlPlane)
        .filter(has_disk)
        .cloned()
        .collect()
}

fn is_own(observed: &Observed, name: &MachineName, host: &EarlierCluster) -> bool {
    host.configuration == Some(naming::configuration(&observed.name(), name.as_str()))
}

fn is_erased(observed: &Observed, name: &MachineName) -> bool {
    let mode = observed.cluster.spec.install_mode;
    installation::decide(mode, &observed.machines[name], None) == Installation::Full
}

fn responses(observed: &Observed) -> impl Iterator<Item = (&MachineName, &EarlierCluster)> {
    let surveys = observed.surveys.iter();
    surveys.filter_map(|(name, it)| Some((name, it.as_ref().ok()?)))
}

/// Whether a control plane host has been configured for a cluster with this name, and not reset since.
pub(crate) fn has_own_hosts(observed: &Observed) -> bool {
    responses(observed).any(|(name, host)| is_own(observed, name, host))
}

/// The hosts whose token must not change, if the cluster has no token yet.
fn keeping_their_token(observed: &Observed) -> Vec<(&MachineName, &EarlierCluster)> {
    let copy = observed
        .secrets
        .last_copy(&naming::join_token(&observed.name()));
    let keeps = |(name, host): &(&MachineName, &EarlierCluster)| match is_own(observed, name, host)
    {
        true => host.needs_token || host.tokens.is_some(),
        false => host.needs_token && !is_erased(observed, name),
    };
    let has_none = observed.join_token == OwnedSecret::Missing && copy.is_none();
    responses(observed)
        .filter(|it| has_none && keeps(it))
        .collect()
}

/// Gives the cluster the token on which its hosts agree.
pub(crate) fn recover_token(observed: &Observed) -> Option<Action> {
    let hosts = keeping_their_token(observed).into_iter();
    let mut found = hosts.filter_map(|(name, it)| Some((name, it.tokens.as_ref()?)));
    let (machine, tokens) = found.next()?;
    found
        .all(|(_, it)| it.join.trim() == tokens.join.trim())
        .then(|| Action::RecoverJoinToken {
            machine: machine.clone(),
            tokens: tokens.clone(),
        })
}

/// The reason why the cluster creates neither its token nor a configuration yet.
pub(crate) fn blocker(
    inventory: &Inventory<'_>,
    selection: &Selection,
    now: Timestamp,
) -> Option<(Reason, String)> {
    let observed = inventory.observed;
    let keeping = Vec::from_iter(
        keeping_their_token(observed)
            .into_iter()
            .map(|(name, _)| name),
    );
    if !keeping.is_empty() && recover_token(observed).is_none() {
        let message = format!(
            "cannot tell which token belongs to the etcd data on {}; create Secret {} with the key \"{JOIN_TOKEN}\", or \
             delete the data",
            list(&keeping),
            naming::join_token(&observed.name())
        );
        return Some((Reason::SecretNotFound, message));
    }
    if observed.restore.is_some() {
        return None;
    }
    if !has_own_hosts(observed) {
        let mut kept = observed
            .surveys
            .iter()
            .filter(|(name, _)| !is_erased(observed, name));
        let (name, error) = kept.find_map(|(name, it)| Some((name, it.as_ref().err()?)))?;
        let message = format!("cannot check {name} for the data of an earlier cluster: {error}");
        return (!observed.has_responded()).then_some((Reason::MachineNotDiscoverable, message));
    }
    // Without one of its nodes, the cluster would roll out another `cluster.nix`.
    let matched = inventory.iter().filter(|(_, it)| it.node.is_some()).count();
    let may_lack_node = match inventory.nodes {
        Some(nodes) => nodes.len() > matched,
        None => observed.has_responded() && !observed.workload.is_long_unreachable(now),
    };
    let message = "the running cluster is taken over once all machines in its spec are available";
    (may_lack_node && !selection.has_all_hosts())
        .then(|| (Reason::WaitingForMachines, message.to_owned()))
}
