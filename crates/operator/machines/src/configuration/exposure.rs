//! Warns about Secrets that a NixosConfiguration puts into the Nix store.

use nico_api::NixosConfigurationSpec;
use nico_api::nixos_configuration::{Delivery, ValueType};

/// Returns a warning with the migration steps if `spec` adds the content of a Secret to the flake.
pub fn exposure_warning(spec: &NixosConfigurationSpec) -> Option<String> {
    let files = spec.additional_files.iter();
    let exposed =
        files.filter(|it| it.value_type == ValueType::SecretRef && it.deliver == Delivery::Flake);
    let paths = Vec::from_iter(exposed.map(|file| file.path.as_str()));
    (!paths.is_empty()).then(|| {
        format!(
            "the content of Secrets goes into the world-readable Nix store ({}); set `deliver: Host`, read the files \
             from /var/lib/nio/files in the flake, and then rotate the secrets",
            paths.join(", ")
        )
    })
}
