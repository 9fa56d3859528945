//! The join token that opens the data of a k3s or RKE2 cluster.

use nico_api::NixosConfigurationSpec;
use nico_distribution::{Inspection, LocalEtcd};

use crate::naming;
use crate::observed::Observed;
use crate::secrets::references;

/// The copy of the token's Secret, if the cluster has that token. A user may have put any other one there.
pub(crate) fn accepted_copy(observed: &Observed) -> Option<&str> {
    let token = observed.secrets.token.as_ref()?;
    let servers = || {
        observed
            .inspections
            .values()
            .flatten()
            .filter(|it| it.token.is_some())
    };
    // The file of a server that is down may be from before a rotation.
    let is_from_etcd = |it: &Inspection| matches!(it.etcd, LocalEtcd::Running(_));
    let has_etcd = servers().any(is_from_etcd);
    servers().find(|it| is_from_etcd(it) == has_etcd && it.token.as_ref() == Some(token))?;
    observed
        .secrets
        .copy_to_deliver(&naming::join_token(&observed.name()))
}

/// The copy of the token's Secret that a spec delivers.
pub(crate) fn copy_in<'a>(
    observed: &'a Observed,
    spec: &NixosConfigurationSpec,
) -> Option<&'a str> {
    let secret = naming::join_token(&observed.name());
    let mut copies = observed.secrets.copies.iter();
    Some(
        copies
            .find(|(name, copy)| copy.of == secret && references(spec, name))?
            .0,
    )
}

/// Lets a spec deliver the token in `copy`.
pub(crate) fn replace(observed: &Observed, spec: &mut NixosConfigurationSpec, copy: &str) {
    let old = copy_in(observed, spec);
    let secrets = spec
        .additional_files
        .iter_mut()
        .filter_map(|it| it.secret_ref.as_mut());
    for secret in secrets.filter(|it| Some(&*it.name) == old) {
        copy.clone_into(&mut secret.name);
    }
}
