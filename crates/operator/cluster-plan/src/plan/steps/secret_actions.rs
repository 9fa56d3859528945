//! Actions on the Secrets of a cluster: copies and owner references.

use std::collections::BTreeMap;

use nico_api::NixosConfiguration;

use crate::action::Action;
use crate::observed::Observed;
use crate::secrets::{DeliveredCopies, Secrets, have_owner, names};

impl Secrets {
    /// Creates the copies in `delivered` that do not exist yet.
    pub fn copy(&self, delivered: &DeliveredCopies) -> impl Iterator<Item = Action> {
        let missing = delivered.iter();
        let missing = missing.filter(|(_, copy)| !self.copies.contains_key(*copy));
        missing.map(|(secret, copy)| Action::CopySecret {
            secret: secret.clone(),
            copy: copy.clone(),
        })
    }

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

/// Corrects the owner references of Secrets that do not match [`have_owner`].
pub(crate) fn set_owners(observed: &Observed) -> Vec<Action> {
    let owned = have_owner(&observed.cluster);
    let set = |secret| Action::SetSecretOwner { secret, owned };
    let misowned = observed.misowned_secrets.iter().cloned();
    misowned.map(set).collect()
}
