//! The state that a host reports: its running system, and the result of the last change.

use nico_api::names::StorePath;
use nico_api::nixos_configuration::ActivationAction;

/// What a host runs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HostState {
    /// Names the time since the host was booted.
    pub boot: Option<String>,
    /// What the system profile points at: what the next boot runs.
    pub profile: Option<StorePath>,
    /// What was activated last. Absent on a system that was never activated as NixOS.
    pub current: Option<StorePath>,
    /// Generation number of the system profile.
    pub generation: Option<i64>,
    /// Whether kernel, initrd or kernel modules of the running system are others than those of
    /// the profile. Absent when the host was not booted into NixOS.
    pub reboot_required: Option<bool>,
    /// The set of files that the host shows at `/var/lib/nio/files`, as [`Activation::files`]
    /// names it. Absent when it shows none.
    pub files: Option<String>,
    /// Whether a guard is at work.
    pub is_guarded: bool,
    /// Whether the host is still starting what belongs to its boot.
    pub is_booting: bool,
    /// Whether the running system failed and stayed, and no activation has succeeded since.
    pub has_failed: bool,
    /// The change that is under way, that did not end well, or of which there is more to tell.
    pub record: Option<Record>,
}

/// What a host remembers of a change until it is confirmed, or until the rest was told.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// The attempt that asked for it.
    pub attempt: String,
    /// The system that was to run.
    pub system: StorePath,
    /// How far it came.
    pub state: RecordState,
    /// Why it was undone, or failed.
    pub cause: Option<Cause>,
    /// Exit status of what failed, or of `switch-to-configuration` where it was not perfect.
    pub status: Option<u32>,
    /// Whether the running system could not take the change, which is for the next boot then.
    pub is_deferred: bool,
    /// The units that failed before the change and still do.
    pub failing: Vec<String>,
    /// The units that fail since the change.
    pub broken: Vec<String>,
    /// Whether the system was kept although it failed, because the host is a member of etcd.
    pub is_kept_for_etcd: bool,
    /// What was said on the host up to the failure.
    pub said: String,
}

/// How far a change came.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordState {
    /// The guard is at it, or was killed at it.
    Underway,
    /// The new system runs, and a confirmation is waited for.
    Waiting,
    /// It is kept, and there is something to tell of it.
    Kept,
    /// The host runs again what it ran before.
    RolledBack,
    /// It failed, and the host did not go back: that was not asked for, or did not work.
    Failed,
}

/// Why a change was undone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// Nobody confirmed it in time.
    NotConfirmed,
    /// `switch-to-configuration` failed.
    Switch,
    /// Units fail since the change that did not before.
    Units,
    /// The running system cannot take the change, and it was not to be for the next boot.
    Refused,
    /// The system profile could not be set.
    Profile,
    /// The boot entry could not be made.
    Boot,
    /// The record could not be written.
    Record,
    /// The guard was killed.
    Killed,
    /// The host was rebooted before it was confirmed.
    Rebooted,
}

impl Cause {
    fn parse(text: &str) -> Option<Self> {
        Some(match text {
            "not-confirmed" => Self::NotConfirmed,
            "switch" => Self::Switch,
            "units" => Self::Units,
            "refused" => Self::Refused,
            "profile" => Self::Profile,
            "boot" => Self::Boot,
            "record" => Self::Record,
            "killed" => Self::Killed,
            "rebooted" => Self::Rebooted,
            _ => return None,
        })
    }
}

impl Record {
    /// Why it did not end well, for people.
    pub fn describe(&self) -> String {
        let status = self.status.unwrap_or_default();
        let why = match self.cause {
            Some(Cause::NotConfirmed) => {
                "nobody confirmed it over a new connection in time; did it change network, \
                 firewall, sshd or authorized_keys? This also happens when the operator is \
                 stopped meanwhile"
                    .to_owned()
            }
            Some(Cause::Switch) if status == 124 || status == 137 => {
                "switch-to-configuration did not end in time".to_owned()
            }
            Some(Cause::Switch) => format!("switch-to-configuration ended with status {status}"),
            Some(Cause::Units) => format!(
                "units fail that did not before: {} (switch-to-configuration ended with status \
                 {status})",
                self.broken.join(", ")
            ),
            Some(Cause::Refused) => "the running system cannot take it before a reboot".to_owned(),
            Some(Cause::Profile) => {
                format!("the system profile could not be set (nix-env ended with status {status})")
            }
            Some(Cause::Boot) => format!(
                "the boot entry could not be made (switch-to-configuration boot ended with \
                 status {status})"
            ),
            Some(Cause::Record) => "the host could not write its record".to_owned(),
            Some(Cause::Killed) => "its guard on the host was killed".to_owned(),
            Some(Cause::Rebooted) => "the host was rebooted before it was confirmed".to_owned(),
            None => "for a reason that the host does not say".to_owned(),
        };
        self.with_words(why)
    }

    /// The message for a change that failed and was not rolled back.
    pub fn describe_failure(&self) -> String {
        let system = &self.system;
        let outcome = if self.is_kept_for_etcd {
            "failed and was not rolled back, because the host holds etcd data and has no earlier \
             system with Kubernetes; a rollback would stop or empty an etcd member. Push a fix. \
             The cause"
        } else {
            "was not activated as a whole, and the host did not go back"
        };
        format!("{system} {outcome}: {}", self.describe())
    }

    /// What is to be told of a change that was kept, for people.
    pub fn remark(&self) -> Option<String> {
        if self.state != RecordState::Kept {
            return None;
        }
        let status = self.status.unwrap_or_default();
        let failing = match self.failing.as_slice() {
            [] => String::new(),
            units => format!(
                "units that failed before the change still do: {}",
                units.join(", ")
            ),
        };
        let rest = if self.is_deferred {
            "the running system cannot take the change, so it comes with the next reboot".to_owned()
        } else if status == 2 {
            "a part of the activation script failed".to_owned()
        } else if failing.is_empty() {
            format!(
                "switch-to-configuration ended with status {status}, though no unit of the system \
                 fails since"
            )
        } else {
            return Some(failing);
        };
        let separator = if failing.is_empty() { "" } else { "; " };
        Some(self.with_words(format!("{failing}{separator}{rest}")))
    }

    fn with_words(&self, text: String) -> String {
        if self.said.is_empty() {
            text
        } else {
            format!("{text}:\n{}", self.said)
        }
    }
}

/// Reads what the script says of a host. What it does not say is absent.
pub(super) fn read(answer: &str) -> HostState {
    let fact = |name: &str| {
        answer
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
        generation: fact("generation").and_then(|number| number.parse().ok()),
        reboot_required: match fact("reboot") {
            Some("yes") => Some(true),
            Some("no") => Some(false),
            _ => None,
        },
        files: fact("files").map(str::to_owned),
        is_guarded: fact("guard").is_some(),
        is_booting: fact("booting").is_some(),
        has_failed: fact("failed").is_some(),
        record: fact("record.attempt").and_then(|attempt| {
            let said = answer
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
                    _ => RecordState::Underway,
                },
                cause: fact("record.cause").and_then(Cause::parse),
                status: fact("record.status").and_then(|status| status.parse().ok()),
                is_deferred: fact("record.deferred").is_some(),
                failing: words(fact("record.failing")),
                broken: words(fact("record.broken")),
                is_kept_for_etcd: fact("record.stays") == Some("etcd"),
                said: said.collect::<Vec<_>>().join("\n"),
            })
        }),
    }
}

fn words(text: Option<&str>) -> Vec<String> {
    let words = text.unwrap_or_default().split_whitespace();
    words.map(str::to_owned).collect()
}

impl HostState {
    /// Whether the host does what activating `system` with `action` makes it do. A host without
    /// `/run/current-system` is believed by its profile.
    pub fn runs(&self, system: &StorePath, action: ActivationAction) -> bool {
        let is_profile = self.profile.as_ref() == Some(system);
        let is_current = self.current.as_ref() == Some(system);
        match action {
            ActivationAction::Switch => is_profile && (is_current || self.current.is_none()),
            ActivationAction::Boot => is_profile,
            ActivationAction::Test => is_current || self.current.is_none(),
        }
    }

    /// The system that runs as long as the host is not rebooted into `system`, which is next to
    /// boot.
    pub fn runs_before(&self, system: &StorePath) -> Option<&StorePath> {
        let current = self.current.as_ref()?;
        (self.profile.as_ref() == Some(system) && current != system).then_some(current)
    }

    /// What the host runs, for messages.
    pub fn describe(&self) -> String {
        let shown = |path: &Option<StorePath>| {
            path.as_ref()
                .map_or_else(|| "nothing of NixOS".to_owned(), ToString::to_string)
        };
        format!(
            "the system profile is {}, {} is active",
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
    fn what_a_host_does_not_say_is_absent() {
        assert_eq!(read(""), HostState::default());
        let said = read("profile=\ncurrent=/etc\ngeneration=x\nreboot=\nrecord.attempt=1\n");
        assert_eq!(said, HostState::default());
    }

    #[test]
    fn an_answer_is_read_whole() {
        let answer = format!(
            "boot=b\nprofile={NEW}\ncurrent={OLD}\ngeneration=42\nreboot=yes\n\
             files=sets/uid.1\nguard=running\n\
             record.attempt=uid.1\nrecord.system={NEW}\nrecord.state=rolled-back\n\
             record.cause=switch\nrecord.status=4\nrecord.said=one\nrecord.said=\nrecord.said=x=y\n"
        );
        let state = read(&answer);
        assert_eq!(state.boot.as_deref(), Some("b"));
        assert_eq!(state.generation, Some(42));
        assert_eq!(state.reboot_required, Some(true));
        assert_eq!(state.files.as_deref(), Some("sets/uid.1"));
        assert!(state.is_guarded);
        let record = state.record.unwrap();
        assert_eq!(record.state, RecordState::RolledBack);
        assert_eq!(
            record.describe(),
            "switch-to-configuration ended with status 4:\none\n\nx=y"
        );
    }

    #[test]
    fn what_was_not_perfect_is_told_of_a_change_that_was_kept() {
        let remark = |lines: &str| {
            let head = format!("record.attempt=a\nrecord.system={NEW}\nrecord.said=words\n");
            read(&format!("{head}{lines}")).record.unwrap().remark()
        };
        let kept = |lines: &str| remark(&format!("record.state=kept\n{lines}")).unwrap();
        assert_eq!(remark("record.state=waiting\nrecord.status=4\n"), None);
        let failing = kept("record.status=4\nrecord.failing= a.service b.mount\n");
        assert!(
            failing.ends_with("still do: a.service, b.mount"),
            "{failing}"
        );
        let deferred = kept("record.status=1\nrecord.deferred=yes\n");
        assert!(deferred.ends_with("next reboot:\nwords"), "{deferred}");
        assert!(kept("record.status=2\n").contains("activation script"));
        assert!(kept("record.status=4\n").contains("status 4"));
    }

    #[test]
    fn the_system_of_before_is_named_until_the_reboot() {
        let (old, new): (StorePath, StorePath) = (OLD.parse().unwrap(), NEW.parse().unwrap());
        let state = read(&format!("profile={NEW}\ncurrent={OLD}\n"));
        assert_eq!(state.runs_before(&new), Some(&old));
        assert_eq!(state.runs_before(&old), None);
        assert_eq!(read(&format!("profile={NEW}\n")).runs_before(&new), None);
    }

    #[test]
    fn each_action_is_judged_by_what_it_changes() {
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
