//! The settings of a NixOS system that matter for its installation.

use nico_boot::encryption::Tang;
use serde::Deserialize;
use serde_json::Value;

/// A Nix function from a NixOS system to the JSON form of its [`Layout`].
pub(crate) const FUNCTION: &str = include_str!("layout.nix");

/// The platform, disks and binary caches of a system. Unknown values are empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Layout {
    /// The platform that the system runs on, such as `aarch64-linux`.
    pub platform: Option<String>,
    /// The paths of the disks in the disko configuration.
    pub devices: Vec<String>,
    /// The labels by which disko formats and mounts partitions.
    pub labels: Vec<String>,
    /// The value of `nix.settings.substituters`.
    pub substituters: Vec<String>,
    /// The value of `nix.settings.trusted-public-keys`.
    pub trusted_public_keys: Vec<String>,
    /// The files from which disko reads keys, except those that the layout brings along. `prompt` stands for a person.
    pub keys: Vec<String>,
    /// Whether disko reads the recovery passphrase that NICO supplies.
    pub uses_disk_key: bool,
    /// Set if `modules/encryption.nix` binds the disk. Without a server, it is bound to the TPM.
    pub tang: Option<Vec<Tang>>,
    /// The sizes of the partitions on each disk.
    pub sizes: Vec<Sizes>,
}

/// The sizes of the partitions on a disk, as disko has them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
pub(crate) struct Sizes {
    pub(crate) device: String,
    partitions: Vec<String>,
}

impl Sizes {
    /// The bytes that the partitions with a fixed size need.
    pub(crate) fn bytes(&self) -> u64 {
        let bytes = |size: &String| {
            let (number, unit) = size.split_at_checked(size.len().checked_sub(1)?)?;
            let exponent = u32::try_from("KMGTP".find(unit)?).ok()? + 1;
            number
                .parse::<u64>()
                .ok()?
                .checked_mul(1024_u64.pow(exponent))
        };
        self.partitions
            .iter()
            .filter_map(bytes)
            .fold(0, u64::saturating_add)
    }
}

impl Layout {
    /// Reads the result of [`FUNCTION`].
    pub(crate) fn read(value: &Value) -> Self {
        Self::deserialize(value).unwrap_or_default()
    }

    /// Returns the binary caches as a Nix value for `nix.settings`.
    ///
    /// The installer's shell interprets the values, and they enter the Nix store. Those with special characters, including URLs
    /// with credentials, are therefore left out. The operator uploads whatever the installer cannot download.
    pub(super) fn nix_settings(&self) -> String {
        let list = |values: &[String]| {
            String::from_iter(
                values
                    .iter()
                    .filter(|it| is_plain(it))
                    .map(|it| format!("\"{it}\" ")),
            )
        };
        format!(
            "{{ substituters = [ {}]; trusted-public-keys = [ {}]; }}",
            list(&self.substituters),
            list(&self.trusted_public_keys)
        )
    }
}

fn is_plain(value: &str) -> bool {
    let is_allowed = |it: char| it.is_ascii_alphanumeric() || ":/._-+=?".contains(it);
    !value.is_empty() && value.chars().all(is_allowed)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_plain_substituters_are_passed_to_the_installer() {
        let layout = Layout::read(&json!({
            "substituters": [
                "https://cache.example?priority=10",
                "https://user:secret@private.example",
                "s3://bucket?region=a&profile=b",
                "$(reboot)",
            ],
            "trustedPublicKeys": ["cache.example-1:a+b/c="],
        }));
        assert_eq!(
            layout.nix_settings(),
            r#"{ substituters = [ "https://cache.example?priority=10" ]; trusted-public-keys = [ "cache.example-1:a+b/c=" ]; }"#
        );
    }
}
