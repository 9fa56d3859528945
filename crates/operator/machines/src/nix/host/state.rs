//! The state that a host reports: its running system and the result of the last activation.

use nico_api::machine::TrialState;
use nico_api::names::StorePath;
use nico_api::nixos_configuration::ActivationAction;

const SCRIPT_FAILED: &str = "part of the activation script failed";

/// The state of a host.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct HostState {
    /// The boot ID, which changes with every boot.
    pub boot: Option<String>,
    /// The target of the system profile, which is the system that boots next, at least once.
    pub profile: Option<StorePath>,
    /// The most recently activated system. Absent if NixOS was never activated on the host.
    pub current: Option<StorePath>,
    /// The system that the host booted. Absent if the host was not booted into NixOS.
    pub booted: Option<StorePath>,
    /// The boot default, if it was waiting for a reboot, and the host has had one that has not been checked.
    pub awaited: Option<StorePath>,
    /// The state of the trial boot of the profile.
    pub trial: Option<TrialState>,
    /// Whether NICO has asked for the reboot into that trial, and has not seen it run.
    pub is_trial_requested: bool,
    /// Generation number of the system profile.
    pub generation: Option<i64>,
    /// Whether the booted kernel, initrd, modules or parameters differ from those of the profile. Absent
    /// if the host was not booted into NixOS.
    pub reboot_required: Option<bool>,
    /// The active file set at `/var/lib/nio/files`, named as in [`Activation::files`].
    pub files: Option<String>,
    /// Whether an activation guard is running.
    pub is_guarded: bool,
    /// Whether the host has rolled back, and may reboot unless NICO logs in again.
    pub awaits_login: bool,
    /// Whether the host is still booting.
    pub is_booting: bool,
    /// Whether the activation of the running system failed and was not rolled back, and no
    /// activation has succeeded since.
    pub has_failed: bool,
    /// Whether a service still runs with a join token that was replaced, or the host's token is
    /// known to differ from the desired one. The next activation restarts the token's readers.
    pub has_outdated_token: bool,
    /// The record of an activation that is in progress, failed, or succeeded with warnings.
    pub record: Option<Record>,
}

/// The host's record of an activation. It is kept until the activation is confirmed without
/// warnings, or until the operator has reported the result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Record {
    /// The name of the attempt.
    pub attempt: String,
    /// The system that was being activated.
    pub system: StorePath,
    /// The state of the activation.
    pub state: RecordState,
    /// The cause of the rollback or failure.
    pub cause: Option<Cause>,
    /// Exit code of the failed command, or of `switch-to-configuration` if it reported problems.
    pub status: Option<u32>,
    /// Whether the activation was deferred to the next boot because the running system cannot
    /// switch.
    pub is_deferred: bool,
    /// Units that had failed before the activation and are still failing.
    pub failing: Vec<String>,
    /// Units that have failed since the activation.
    pub broken: Vec<String>,
    /// Units that were active before the activation, and did not come back with the rollback.
    pub lost: Vec<String>,
    /// Whether a part of the activation script failed.
    pub has_script_failed: bool,
    /// Whether the failed system was kept because the host is an etcd member.
    pub is_kept_for_etcd: bool,
    /// Whether the failed system was kept because it has raised the version of etcd's data.
    pub has_upgraded_etcd: bool,
    /// The error of the boot loader, if the rollback could not restore the boot default.
    pub boot_default_error: Option<String>,
    /// The reason why the system has become the boot default without a trial, although the host supports one.
    pub untried: Option<String>,
    /// The changes to the network that survived the rollback, if the host has rebooted because of them.
    pub leftovers: Option<String>,
    /// The output of the activation up to the failure.
    pub output: String,
}

/// The state of an activation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RecordState {
    /// The guard is activating the system, or was killed while doing so.
    InProgress,
    /// The new system is running and waiting for a confirmation.
    Waiting,
    /// The new system was kept, with warnings to report.
    Kept,
    /// The host rolled back to its previous system.
    RolledBack,
    /// The activation failed, and the rollback was disabled or failed too.
    Failed,
}

/// The cause of a rollback or a failed activation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    /// The confirm timeout expired.
    NotConfirmed,
    /// `switch-to-configuration` failed.
    Switch,
    /// Units failed that were healthy before the activation.
    Units,
    /// A part of the activation script failed, and is not known to fail in the running system.
    Script,
    /// The running system cannot switch to the new one without a reboot, and deferring the
    /// activation to the next boot was not allowed.
    Refused,
    /// A pre-switch check refuses the system even for the next boot.
    Check,
    /// The system profile could not be set.
    Profile,
    /// The boot entry could not be created.
    Boot,
    /// The record could not be written.
    Record,
    /// The guard was killed.
    Killed,
    /// The host rebooted before the confirmation.
    Rebooted,
    /// The host has returned from its reboot in another system.
    NotBooted,
    /// Units failed after the reboot that were healthy before it.
    UnitsAfterBoot,
}

impl Cause {
    fn parse(text: &str) -> Option<Self> {
        Some(match text {
            "not-confirmed" => Self::NotConfirmed,
            "switch" => Self::Switch,
            "units" => Self::Units,
            "script" => Self::Script,
            "refused" => Self::Refused,
            "check" => Self::Check,
            "profile" => Self::Profile,
            "boot" => Self::Boot,
            "record" => Self::Record,
            "not-booted" => Self::NotBooted,
            "units-after-boot" => Self::UnitsAfterBoot,
            "killed" => Self::Killed,
            "rebooted" => Self::Rebooted,
            _ => return None,
        })
    }
}

impl Record {
    /// Describes the cause of the failure, for messages.
    pub(crate) fn describe(&self) -> String {
        let status = self.status.unwrap_or_default();
        let cause = match self.cause {
            Some(Cause::NotConfirmed) if self.leftovers.is_some() => {
                "NICO could not log in".to_owned()
            }
            Some(Cause::NotConfirmed) => {
                "the activation was not confirmed over a new SSH connection in time; check \
                 whether the configuration changes the network, firewall, sshd or \
                 authorized_keys. This also happens if the operator is stopped during the \
                 activation"
                    .to_owned()
            }
            Some(Cause::Switch) if status == 124 || status == 137 => match self.broken.as_slice() {
                [] => "switch-to-configuration timed out".to_owned(),
                units => format!(
                    "switch-to-configuration timed out while it waited for {}",
                    units.join(", ")
                ),
            },
            Some(Cause::Switch) => format!("switch-to-configuration exited with code {status}"),
            Some(Cause::Units) => format!("{} failed", self.broken.join(", ")),
            Some(Cause::Script) => SCRIPT_FAILED.to_owned(),
            Some(Cause::Refused) => {
                "the running system cannot switch to the new system without a reboot".to_owned()
            }
            Some(Cause::Check) => {
                "a pre-switch check (system.preSwitchChecks) refuses the system".to_owned()
            }
            Some(Cause::Profile) => {
                format!("cannot set the system profile (nix-env exited with code {status})")
            }
            Some(Cause::Boot) => format!(
                "cannot create the boot entry (switch-to-configuration boot exited with code \
                 {status})"
            ),
            Some(Cause::Record) => "the host could not write its activation record".to_owned(),
            Some(Cause::NotBooted) => "the new system did not boot".to_owned(),
            Some(Cause::UnitsAfterBoot) => {
                format!("{} failed after the reboot", self.broken.join(", "))
            }
            Some(Cause::Killed) => "the rollback guard on the host was killed".to_owned(),
            Some(Cause::Rebooted) => {
                "the host rebooted before the activation was confirmed".to_owned()
            }
            None => "the host did not report a cause".to_owned(),
        };
        let script = (self.has_script_failed && self.cause != Some(Cause::Script))
            .then(|| SCRIPT_FAILED.to_owned());
        let lost = (!self.lost.is_empty()).then(|| {
            format!(
                "units did not come back with the rollback: {}",
                self.lost.join(", ")
            )
        });
        let boot = self.boot_default_error.as_ref().map(|error| {
format!("do not reboot the host, because its old boot default could not be restored ({error})")
});
        let reboot = self.leftovers.as_ref().map(|it| {
            format!("the host rebooted, because the rollback did not restore its network ({it})")
        });
        let parts: Vec<String> = [cause]
            .into_iter()
            .chain(reboot)
            .chain(boot)
            .chain(script)
            .chain(lost)
            .collect();
        self.with_output(parts.join("; "))
    }

    /// Describes an activation that failed and was not rolled back.
    pub(crate) fn describe_failure(&self) -> String {
        let system = &self.system;
        let outcome = if self.is_kept_for_etcd {
            "failed and was not rolled back, because the host has etcd data and no earlier \
             system with Kubernetes, so a rollback would stop or erase an etcd member. Push a \
             fix. Cause"
        } else if self.has_upgraded_etcd {
            "failed and was not rolled back, because it has upgraded etcd's data, with which the \
             previous system cannot start. Push a fix. Cause"
        } else {
            "failed to activate completely and was not rolled back"
        };
        format!("{system} {outcome}: {}", self.describe())
    }

    /// Returns the warning for an activation that was kept despite problems.
    pub(crate) fn remark(&self) -> Option<String> {
        let untried = self
            .untried
            .iter()
            .map(|it| format!("the next boot has no automatic fallback, because {it}"));
        let is_perfect = self.untried.is_some()
            && self.status.is_none()
            && self.failing.is_empty()
            && !self.is_deferred;
        let parts = Vec::from_iter(untried.chain((!is_perfect).then(|| self.problems())));
        (self.state == RecordState::Kept).then(|| parts.join("; "))
    }

    fn problems(&self) -> String {
        let status = self.status.unwrap_or_default();
        let failing = match self.failing.as_slice() {
            [] => String::new(),
            units => format!(
                "units that had failed before the activation are still failing: {}",
                units.join(", ")
            ),
        };
        let rest = if self.is_deferred {
            "the running system cannot switch to this configuration, so it takes effect at the \
             next reboot"
                .to_owned()
        } else if status == 2 || self.has_script_failed {
            SCRIPT_FAILED.to_owned()
        } else if failing.is_empty() {
            format!(
                "switch-to-configuration exited with code {status}, but no system unit has failed"
            )
        } else {
            return failing;
        };
        let separator = if failing.is_empty() { "" } else { "; " };
        self.with_output(format!("{failing}{separator}{rest}"))
    }

    fn with_output(&self, text: String) -> String {
        if self.output.is_empty() {
            text
        } else {
            format!("{text}:\n{}", self.output)
        }
    }
}

/// Parses the script's output. Missing and malformed values are treated as absent.
pub(super) fn read(stdout: &str) -> HostState {
    let fact = |name: &str| {
        stdout
            .lines()
            .filter_map(|line| line.split_once('='))
            .find(|(key, _)| *key == name)
            .map(|(_, value)| value)
            .filter(|value| !value.is_empty())
    };
    HostState {
        boot: fact("boot").map(str::to_owned),
        profile: fact("profile").and_then(|path| path.parse().ok()),
        current: fact("current").and_then(|path| path.parse().ok()),
        booted: fact("booted").and_then(|path| path.parse().ok()),
        awaited: fact("awaited").and_then(|path| path.parse().ok()),
        trial: fact("trial").and_then(TrialState::parse),
        is_trial_requested: fact("requested").is_some(),
        generation: fact("generation").and_then(|number| number.parse().ok()),
        reboot_required: match fact("reboot") {
            Some("yes") => Some(true),
            Some("no") => Some(false),
            _ => None,
        },
        files: fact("files").map(str::to_owned),
        is_guarded: fact("guard").is_some(),
        awaits_login: fact("login").is_some(),
        is_booting: fact("booting").is_some(),
        has_failed: fact("failed").is_some(),
        has_outdated_token: fact("token") == Some("outdated"),
        record: fact("record.attempt").and_then(|attempt| {
            let output = stdout
                .lines()
                .filter_map(|line| line.strip_prefix("record.said="));
            Some(Record {
                attempt: attempt.to_owned(),
                system: fact("record.system")?.parse().ok()?,
                state: match fact("record.state") {
                    Some("waiting") => RecordState::Waiting,
                    Some("kept") => RecordState::Kept,
                    Some("rolled-back") => RecordState::RolledBack,
                    Some("failed") => RecordState::Failed,
                    _ => RecordState::InProgress,
                },
                cause: fact("record.cause").and_then(Cause::parse),
                status: fact("record.status").and_then(|status| status.parse().ok()),
                is_deferred: fact("record.deferred").is_some(),
                failing: split_words(fact("record.failing")),
                broken: split_words(fact("record.broken")),
                lost: split_words(fact("record.lost")),
                has_script_failed: fact("record.script").is_some(),
                boot_default_error: fact("record.unrestored").map(str::to_owned),
                leftovers: fact("record.leftovers").map(nico_process::printable_line),
                untried: fact("record.untried").map(str::to_owned),
                is_kept_for_etcd: fact("record.stays") == Some("etcd"),
                has_upgraded_etcd: fact("record.stays") == Some("upgrade"),
                output: output.collect::<Vec<_>>().join("\n"),
            })
        }),
    }
}

fn split_words(text: Option<&str>) -> Vec<String> {
    let words = text.unwrap_or_default().split_whitespace();
    words.map(str::to_owned).collect()
}

impl HostState {
    /// Returns whether the host is in the state that activating `system` with `action` produces.
    /// Without `/run/current-system`, only the profile is checked.
    pub(crate) fn runs(&self, system: &StorePath, action: ActivationAction) -> bool {
        let is_profile = self.profile.as_ref() == Some(system);
        let is_current = self.current.as_ref() == Some(system);
        match action {
            ActivationAction::Switch => is_profile && (is_current || self.current.is_none()),
            ActivationAction::Boot => is_profile,
            ActivationAction::Test => is_current || self.current.is_none(),
        }
    }

    /// Returns the system that keeps running until the next reboot, if `system` is set up for the
    /// next boot but is not running yet.
    pub(crate) fn runs_before(&self, system: &StorePath) -> Option<&StorePath> {
        let current = self.current.as_ref()?;
        (self.profile.as_ref() == Some(system) && current != system).then_some(current)
    }

    /// Describes the profile and the running system, for messages.
    pub(crate) fn describe(&self) -> String {
        let shown = |path: &Option<StorePath>| {
            path.as_ref()
                .map_or_else(|| "none".to_owned(), ToString::to_string)
        };
        format!(
            "the system profile is {} and the active system is {}",
            shown(&self.profile),
            shown(&self.current)
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OLD: &str = "/nix/store/aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa-nixos-system-old";
    const NEW: &str = "/nix/store/bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb-nixos-system-new";

    #[test]
    fn missing_and_malformed_values_are_absent() {
        assert_eq!(read(""), HostState::default());
        let output = read("profile=\ncurrent=/etc\ngeneration=x\nreboot=\nrecord.attempt=1\n");
        assert_eq!(output, HostState::default());
    }

    #[test]
    fn all_fields_are_parsed() {
        let stdout = format!(
            "boot=b\nprofile={NEW}\ncurrent={OLD}\ngeneration=42\nreboot=yes\n\
             files=sets/uid.1\nguard=running\n\
             record.attempt=uid.1\nrecord.system={NEW}\nrecord.state=rolled-back\n\
             record.cause=switch\nrecord.status=4\nrecord.said=one\nrecord.said=\nrecord.said=x=y\n"
        );
        let state = read(&stdout);
        assert_eq!(state.boot.as_deref(), Some("b"));
        assert_eq!(state.generation, Some(42));
        assert_eq!(state.reboot_required, Some(true));
        assert_eq!(state.files.as_deref(), Some("sets/uid.1"));
        assert!(state.is_guarded);
        let record = state.record.unwrap();
        assert_eq!(record.state, RecordState::RolledBack);
        assert_eq!(
            record.describe(),
            "switch-to-configuration exited with code 4:\none\n\nx=y"
        );
    }

    #[test]
    fn a_kept_activation_reports_its_warnings() {
        let remark = |lines: &str| {
            let head = format!("record.attempt=a\nrecord.system={NEW}\nrecord.said=words\n");
            read(&format!("{head}{lines}")).record.unwrap().remark()
        };
        let kept = |lines: &str| remark(&format!("record.state=kept\n{lines}")).unwrap();
        assert_eq!(remark("record.state=waiting\nrecord.status=4\n"), None);
        let failing = kept("record.status=4\nrecord.failing= a.service b.mount\n");
        assert!(
            failing.ends_with("still failing: a.service, b.mount"),
            "{failing}"
        );
        let deferred = kept("record.status=1\nrecord.deferred=yes\n");
        assert!(deferred.ends_with("next reboot:\nwords"), "{deferred}");
        assert!(kept("record.status=2\n").contains("activation script"));
        assert!(kept("record.status=4\n").contains("code 4"));
    }

    #[test]
    fn the_previous_system_is_reported_until_the_reboot() {
        let (old, new): (StorePath, StorePath) = (OLD.parse().unwrap(), NEW.parse().unwrap());
        let state = read(&format!("profile={NEW}\ncurrent={OLD}\n"));
        assert_eq!(state.runs_before(&new), Some(&old));
        assert_eq!(state.runs_before(&old), None);
        assert_eq!(read(&format!("profile={NEW}\n")).runs_before(&new), None);
    }

    #[test]
    fn each_action_is_checked_against_the_links_it_changes() {
        use ActivationAction::{Boot, Switch, Test};
        let state = |profile: Option<&str>, current: Option<&str>| HostState {
            profile: profile.map(|path| path.parse().unwrap()),
            current: current.map(|path| path.parse().unwrap()),
            ..HostState::default()
        };
        let new = NEW.parse().unwrap();
        let cases = [
            (Some(NEW), Some(NEW), [true, true, true]),
            (Some(NEW), Some(OLD), [false, true, false]),
            (Some(OLD), Some(NEW), [false, false, true]),
            (Some(NEW), None, [true, true, true]),
            (Some(OLD), Some(OLD), [false, false, false]),
            (None, Some(OLD), [false, false, false]),
        ];
        for (profile, current, expected) in cases {
            let state = state(profile, current);
            let judged = [Switch, Boot, Test].map(|action| state.runs(&new, action));
            assert_eq!(judged, expected, "{profile:?} {current:?}");
        }
    }
}
