//! Decides whether a staged system can be activated under running Pods. Whatever is not listed here is disruptive.

use nico_api::kubernetes_cluster::RolloutStrategy;

use crate::plan::known::readiness::{ConfigurationState, MachineState};

/// The parts that only logins and Nix use. `sw` is `environment.systemPackages`, for which D-Bus and polkit are reloaded.
const PARTS: &str = "sw dbus.service dbus-broker.service polkit.service nix-gc.* nix-optimise.* nix-daemon.service \
    /etc/bashrc /etc/dbus-1 /etc/issue /etc/lsb-release /etc/man_db.conf /etc/motd /etc/nanorc /etc/nix/* /etc/os-release \
    /etc/pam.d/* /etc/pam/environment /etc/profile /etc/profiles/* /etc/set-environment /etc/shells \
    /etc/ssh/authorized_keys.d/* /etc/ssh/ssh_config /etc/ssh/ssh_known_hosts /etc/sudoers /etc/systemd/user /etc/terminfo";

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
    let is_harmless = |part: &str| {
        let is_file = part.starts_with("/etc/");
        let own = if is_file {
            &own.files[..]
        } else if part.contains('.') {
            &own.units[..]
        } else {
            &[]
        };
        let mut patterns = PARTS.split(' ').chain(own.iter().map(String::as_str));
        patterns.any(|it| {
            it.strip_suffix('*')
                .map_or(it == part, |start| part.starts_with(start))
        })
    };
    Some(match &staged.differences {
        _ if machine.has_drifted || !machine.facts.is_serving() => Harm::Repair,
        _ if machine.has_old_token => Harm::Token,
        _ if machine.has_old_settings || !staged.settings.is_empty() => {
            Harm::Part("a setting of the cluster".to_owned())
        }
        _ if staged.is_reboot_due => Harm::Reboot,
        _ if machine
            .version_change()
            .is_some_and(|(from, to)| from != to) =>
        {
            Harm::Version
        }
        None => Harm::Unknown,
        Some(parts) => Harm::Part(parts.iter().find(|it| !is_harmless(it))?.clone()),
    })
}

/// Whether the update that the machine has begun, or else its staged one, is harmless.
pub(crate) fn is_harmless(strategy: &RolloutStrategy, machine: &MachineState) -> bool {
    let has_begun = !machine.is_on_hold
        && machine.record.health_check.harmless
        && machine.record.failure.is_none();
    has_begun || harm(strategy, machine).is_none()
}
