//! Compares the revisions that two specs describe.

use nico_api::NixosConfigurationSpec;
use nico_api::nixos_configuration::{AdditionalFile, RebootPolicy};

use super::inventory::MachineView;
use crate::naming;

use super::topology::{CLUSTER_NIX, without_join, without_members};

/// Whether `existing` specifies the same revision as `desired`.
///
/// These differences are ignored:
/// - `fullInstall`, which is decided once and then recorded on the Machine
/// - `hold`, which only controls the time of activation
/// - the join target, which matters only on an empty disk
/// - referencing a Secret instead of its copy, or the reverse
/// - `activation`, which belongs to the user
///
/// As an exception, the revisions differ if `desired` allows a reboot and `existing` does not.
pub fn is_same_revision(
    existing: &NixosConfigurationSpec,
    desired: &NixosConfigurationSpec,
) -> bool {
    let comparable = |spec: &NixosConfigurationSpec| NixosConfigurationSpec {
        full_install: false,
        activation: None,
        hold: false,
        additional_files: vec![],
        ..spec.clone()
    };
    let files = |spec: &NixosConfigurationSpec| -> Vec<AdditionalFile> {
        spec.additional_files.iter().map(comparable_file).collect()
    };
    (may_reboot(existing) || !may_reboot(desired))
        && comparable(existing) == comparable(desired)
        && (files(existing) == files(&with_existing_secret_names(existing, desired)))
}

/// Like [`is_same_revision`], but ignores the cluster's members too.
pub(crate) fn is_same_except_members(
    existing: &NixosConfigurationSpec,
    desired: &NixosConfigurationSpec,
) -> bool {
    let [existing, desired] = [existing, desired].map(|spec| {
        let mut spec = spec.clone();
        let files = spec.additional_files.iter_mut();
        for text in files
            .filter(|it| it.path == CLUSTER_NIX)
            .flat_map(|it| &mut it.inline)
        {
            text.truncate(without_members(text).len());
        }
        spec
    });
    is_same_revision(&existing, &desired)
}

/// Whether the activation of a spec may reboot its machine.
pub(crate) fn may_reboot(spec: &NixosConfigurationSpec) -> bool {
    let activation = spec.activation.as_ref();
    activation.is_some_and(|activation| activation.reboot != RebootPolicy::Never)
}

/// Returns `desired` with each Secret name replaced by the corresponding name in `existing`, provided
/// that one of the two Secrets is a copy of the other.
fn with_existing_secret_names(
    existing: &NixosConfigurationSpec,
    desired: &NixosConfigurationSpec,
) -> NixosConfigurationSpec {
    let mut desired = desired.clone();
    for (file, other) in desired
        .additional_files
        .iter_mut()
        .zip(&existing.additional_files)
    {
        if let (Some(target), Some(referenced)) = (&mut file.secret_ref, &other.secret_ref)
            && naming::are_copies(&target.name, &referenced.name)
        {
            target.name.clone_from(&referenced.name);
        }
    }
    desired
}

/// Whether `existing` references a Secret directly where `desired` references a copy.
pub fn references_secret_directly(
    existing: &NixosConfigurationSpec,
    desired: &NixosConfigurationSpec,
) -> bool {
    let names = |spec: &NixosConfigurationSpec| -> Vec<String> {
        let references = spec.additional_files.iter();
        let references = references.filter_map(|file| file.secret_ref.as_ref());
        references.map(|reference| reference.name.clone()).collect()
    };
    let pairs = names(existing).into_iter().zip(names(desired));
    pairs.into_iter().any(|(referenced, copy)| {
        referenced.len() < copy.len() && naming::are_copies(&copy, &referenced)
    })
}

fn comparable_file(file: &AdditionalFile) -> AdditionalFile {
    let text = file.inline.as_deref();
    let text = text.filter(|_| file.path == CLUSTER_NIX);
    AdditionalFile {
        inline: text
            .map(|text| without_join(text).into_owned())
            .or_else(|| file.inline.clone()),
        ..file.clone()
    }
}

/// Whether a machine needs a reboot that its configuration does not allow.
pub(crate) fn has_deferred_reboot(view: &MachineView<'_>) -> bool {
    view.configuration.is_some_and(|it| {
        it.status.as_ref().and_then(|it| it.reboot_required) == Some(true) && !may_reboot(&it.spec)
    })
}
