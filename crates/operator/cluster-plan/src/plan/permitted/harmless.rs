//! Decides whether a staged system can be activated under running Pods. Whatever is not listed here is disruptive.

use nico_api::kubernetes_cluster::{HarmlessChanges, RolloutStrategy};

use crate::plan::known::readiness::{ConfigurationState, MachineState};

/// The parts that only logins and Nix use. `sw` is `environment.systemPackages`, for which D-Bus and polkit are reloaded. Its
/// packages are parts of their own, as are the files for which tmpfiles runs again.
const PARTS: &str = "sw dbus.service dbus-broker.service polkit.service nix-gc.* nix-optimise.* nix-daemon.service \
    suid-sgid-wrappers.service systemd-tmpfiles-resetup.service userborn.service \
    /etc/bashrc /etc/dbus-1 /etc/issue /etc/lsb-release /etc/man_db.conf /etc/motd /etc/nanorc /etc/nix/* /etc/os-release \
    /etc/pam.d/* /etc/pam/environment /etc/profile /etc/profiles/* /etc/set-environment /etc/shells \
    /etc/ssh/authorized_keys.d/* /etc/ssh/ssh_config /etc/ssh/ssh_known_hosts /etc/sudoers /etc/systemd/user /etc/terminfo \
    /etc/tmpfiles.d/home-directories.conf /etc/zinputrc /etc/zprofile /etc/zshenv /etc/zshrc";

/// The packages that only people run. `mount`, storage drivers and Kubernetes may call any other through `sw`.
const PACKAGES: &str = "nixos-* bat btop emacs fd fish fzf git helix htop iftop iotop k9s less man-* mtr nano ncdu neovim nmap \
    ripgrep screen strace tcpdump tmux tree vim zsh";

const PACKAGE: &str = "package:";

/// The reason why an update may disturb Pods.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum Harm {
    #[error("rollout.harmlessChanges is not set")]
    NotEnabled,
    #[error("the differences are unknown or too many")]
    Unknown,
    #[error("the node is being repaired")]
    Repair,
    #[error("the node reboots")]
    Reboot,
    #[error("the join token changes")]
    Token,
    #[error("the version of Kubernetes changes")]
    Version,
    #[error("{0} changes")]
    Part(String),
}

/// Returns `None` if the machine's staged system is harmless.
pub fn harm(strategy: &RolloutStrategy, machine: &MachineState) -> Option<Harm> {
    let Some(own) = &strategy.harmless_changes else {
        return Some(Harm::NotEnabled);
    };
    let ConfigurationState::Staged(staged) = &machine.configuration else {
        return Some(Harm::Unknown);
    };
    Some(match &staged.differences {
        _ if machine.has_drifted || !machine.facts.is_serving() => Harm::Repair,
        _ if machine.has_old_token => Harm::Token,
        _ if machine.has_old_settings || !staged.settings.is_empty() => {
            Harm::Part("a setting of the cluster".to_owned())
        }
        _ if !staged.startup_files.is_empty() => Harm::Part(staged.startup_files[0].clone()),
        _ if staged.is_reboot_due => Harm::Reboot,
        _ if machine
            .version_change()
            .is_some_and(|(from, to)| from != to) =>
        {
            Harm::Version
        }
        None => Harm::Unknown,
        Some(parts) => Harm::Part(harmful_part(own, parts)?),
    })
}

/// Names a part that is not known to be harmless. A package says most about the commit, so it comes first.
fn harmful_part(own: &HarmlessChanges, parts: &[String]) -> Option<String> {
    let is_listed = |name: &str, known: &str, own: &[String]| {
        known
            .split(' ')
            .chain(own.iter().map(String::as_str))
            .any(|it| match it.strip_suffix('*') {
                // A directory that is one link counts as one file.
                Some(start) => name.starts_with(start) || start.strip_suffix('/') == Some(name),
                None => it == name,
            })
    };
    let mut packages = parts.iter().filter_map(|it| it.strip_prefix(PACKAGE));
    if let Some(name) = packages.find(|it| !is_listed(it, PACKAGES, &own.packages)) {
        return Some(format!("the package {name}"));
    }
    let is_harmless = |part: &str| match part {
        _ if part.starts_with(PACKAGE) => true,
        _ if part.starts_with("/etc/") => is_listed(part, PARTS, &own.files),
        _ if part.contains('.') => is_listed(part, PARTS, &own.units),
        _ => is_listed(part, PARTS, &[]),
    };
    parts.iter().find(|it| !is_harmless(it)).cloned()
}

/// Whether the update that the machine has begun, or else its staged one, is harmless.
pub(crate) fn is_harmless(strategy: &RolloutStrategy, machine: &MachineState) -> bool {
    let has_begun = !machine.is_on_hold
        && machine.record.health_check.harmless
        && machine.record.failure.is_none();
    has_begun || harm(strategy, machine).is_none()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, from_value, json};

    use super::*;

    /// The lists come from built NixOS systems, and the verdicts are model-labelled. The names of packages were added afterwards,
    /// and `activation` was dropped for the overlay; the preview's tests cover both.
    #[test]
    fn commits_to_real_systems_are_classified() {
        for line in include_str!("harmless/commits.jsonl").lines() {
            let commit: Value = line.parse().unwrap();
            let parts: Vec<String> = from_value(commit["differences"].clone()).unwrap();
            assert_eq!(
                harmful_part(&HarmlessChanges::default(), &parts).is_none(),
                commit["harmless"],
                "{line}"
            );
        }
    }

    #[test]
    fn a_package_is_named_unless_the_user_lists_it() {
        let parts = ["/etc/nfs", "package:nfs-utils", "sw"].map(str::to_owned);
        for (own, expected) in [
            (json!({"units": ["*"]}), Some("the package nfs-utils")),
            (json!({"packages": ["nfs-*"]}), Some("/etc/nfs")),
            (
                json!({"packages": ["nfs-utils"], "files": ["/etc/nfs/*"]}),
                None,
            ),
        ] {
            assert_eq!(
                harmful_part(&from_value(own).unwrap(), &parts).as_deref(),
                expected
            );
        }
    }
}
