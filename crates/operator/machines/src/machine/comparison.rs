//! Compares a host that was just probed with the hosts of the other Machines.

use std::sync::Arc;

use kube::runtime::reflector::{ObjectRef, Store};
use kube::{Api, Client, ResourceExt};
use nico_api::machine::Facts;
use nico_api::{Machine, NixosConfiguration};

use super::controller::Guarded;
use super::duplicates::{Duplicate, Host, Ids, Likeness};
use super::host_index::HostIndex;
use super::observe::{Contact, Prober};
use crate::facts::identity::Owner;

/// The sources of information about other Machines.
pub(super) struct Comparison<'a> {
    pub(super) client: &'a Client,
    pub(super) store: &'a Store<Guarded>,
    pub(super) index: &'a HostIndex,
    pub(super) prober: &'a Prober,
}

impl Comparison<'_> {
    /// Determines whether `machine` duplicates another Machine. A host without a boot ID cannot be
    /// compared.
    ///
    /// # Errors
    /// Returns any API error.
    pub(super) async fn duplicate(
        &self,
        machine: &Machine,
        contact: &Contact,
    ) -> Result<Option<Duplicate>, kube::Error> {
        if contact.identity.boot_id.is_none() {
            return Ok(None);
        }
        let host = probed_host(machine, contact);
        let owner = contact.identity.owner.as_ref();
        let owner_name = owner.map(|it| (it.namespace.as_str(), it.machine.as_str()));
        let recorded = owner_name.and_then(|(namespace, name)| self.cached(namespace, name));
        let mut others = self.index.probed(&host);
        if let Some(Ok(recorded)) = recorded.as_ref().map(|it| &it.0)
            && recorded.uid() != machine.uid()
            && others
                .iter()
                .all(|it| Some(&it.uid) != recorded.metadata.uid.as_ref())
        {
            others.push(Arc::new(Host::of(recorded)));
        }
        others.retain(|other| other.outranks(&host, owner_name));
        others.sort_by(|one, other| {
            let is_first = one.outranks(other, owner_name);
            other.outranks(one, owner_name).cmp(&is_first)
        });
        let mut presumed = None;
        for other in others {
            // The index misses a deletion that happens while the watch is interrupted.
            let cached = self.cached(&other.namespace, &other.name);
            let cached = cached.filter(|it| it.uid().as_ref() == Some(&other.uid));
            let Some(Ok(other_machine)) = cached.as_ref().map(|it| &it.0) else {
                continue;
            };
            let is_same = match host.compare(&other, owner_name) {
                Likeness::Same => true,
                Likeness::Different => false,
                Likeness::Undecided { is_presumed } => {
                    let answer = self.ask(machine, &host.ids, other_machine).await;
                    if answer.is_none() && is_presumed {
                        presumed.get_or_insert(Duplicate::Presumed(other.shown_to(&host)));
                    }
                    answer == Some(true)
                }
            };
            if is_same {
                return Ok(Some(Duplicate::Proven(other.shown_to(&host))));
            }
        }
        match owner {
            Some(owner) if presumed.is_none() && recorded.is_none() && !host.is_established() => {
                self.deleted_owner(owner).await
            }
            _ => Ok(presumed),
        }
    }

    /// Logs in to `other` to find out whether it is the same host. Returns `None` if it is
    /// unreachable.
    async fn ask(&self, machine: &Machine, ids: &Ids, other: &Machine) -> Option<bool> {
        let theirs = self.prober.ids(other).await?;
        if ids.is_same_host(&theirs) {
            return Some(true);
        }
        // The host may have rebooted between the two logins.
        Some(self.prober.ids(machine).await?.is_same_host(&theirs))
    }

    /// Checks whether the deleted Machine that the host has recorded still has its configuration.
    async fn deleted_owner(&self, owner: &Owner) -> Result<Option<Duplicate>, kube::Error> {
        let api: Api<NixosConfiguration> = Api::namespaced(self.client.clone(), &owner.namespace);
        let configuration = api.get_opt(&owner.configuration).await?;
        let remains = configuration.is_some_and(|it| it.spec.machine_ref.name == owner.machine);
        Ok(remains.then(|| Duplicate::Deleted {
            machine: owner.machine.clone(),
            configuration: owner.configuration.clone(),
        }))
    }

    fn cached(&self, namespace: &str, name: &str) -> Option<Arc<Guarded>> {
        self.store.get(&ObjectRef::new(name).within(namespace))
    }
}

/// Returns the host of `machine` with the IDs that the probe has read.
fn probed_host(machine: &Machine, contact: &Contact) -> Host {
    let scanned = contact.scan.as_ref().and_then(|it| it.facts.as_ref().ok());
    let facts = scanned.map_or(machine.facts(), |facts| Facts::new(Some(facts)));
    Host {
        ids: Ids {
            boot_id: contact.identity.boot_id.clone(),
            machine_id: contact.identity.machine_id.clone(),
            system_uuid: facts.system_uuid().map(str::to_owned),
            host_keys: contact.trusted.clone(),
        },
        ..Host::of(machine)
    }
}
