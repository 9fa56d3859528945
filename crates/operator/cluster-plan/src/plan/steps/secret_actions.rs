//! Actions on the Secrets of a cluster: copies and owner references.

use std::collections::BTreeMap;

use nico_api::NixosConfiguration;

use crate::action::Action;
use crate::naming;
use crate::observed::Observed;
use crate::secrets::{DeliveredCopies, Secrets, have_owner, key_source, names};

impl Secrets {
    /// Deletes the copies that are not in `delivered`, not in use, and not needed for a rollback.
    pub fn clean_up(
        &self,
        delivered: &DeliveredCopies,
        configurations: &BTreeMap<String, NixosConfiguration>,
    ) -> impl Iterator<Item = Action> {
        let is_used = |copy: &String| {
            delivered.values().any(|it| it == copy)
                || configurations.values().any(|it| names(it, copy))
        };
        let unused = self.copies.iter().filter(move |(name, _)| !is_used(name));
        unused.map(|(name, copy)| Action::DeleteSecret {
            name: name.clone(),
            uid: copy.uid.clone(),
        })
    }
}

/// Creates the copies in `delivered` that do not exist yet.
pub(crate) fn create_copies(observed: &Observed, delivered: &DeliveredCopies) -> Vec<Action> {
    let missing = |secret: &str| {
        let copy = delivered.get(secret)?;
        (!observed.secrets.copies.contains_key(copy)).then(|| copy.clone())
    };
    let secret = naming::join_token(&observed.name());
    let tokens = missing(&secret).map(|copy| Action::CopySecret { secret, copy });
    let keys = observed.machines.iter().filter_map(|(name, machine)| {
        Some(Action::CreateMachineKey {
            copy: missing(&naming::machine_key(name.as_str()))?,
            login: key_source(&observed.cluster, machine)?.to_owned(),
            machine: name.clone(),
        })
    });
    tokens.into_iter().chain(keys).collect()
}

/// Corrects the owner references of Secrets that do not match [`have_owner`].
pub(crate) fn set_owners(observed: &Observed) -> Vec<Action> {
    let owned = have_owner(&observed.cluster);
    let set = |secret| Action::SetSecretOwner { secret, owned };
    let misowned = observed.misowned_secrets.iter().cloned();
    misowned.map(set).collect()
}
