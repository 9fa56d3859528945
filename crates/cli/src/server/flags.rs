//! The flags with which a server was started, and which of them hold on another host. No I/O.

use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Command, FromArgMatches};
use nico_server::access::Launch;

/// The flags that the NixOS module or the move itself replaces.
const REPLACED: [&str; 12] = [
    "age-key-file",
    "base-config-path",
    "data",
    "health-check-address",
    "health-check-port",
    "identity",
    "listen",
    "metrics-address",
    "metrics-port",
    "no-login-link",
    "recover-from",
    "recovery-key-file",
];

/// The flags whose values are names and files of one host.
const OF_ONE_HOST: [&str; 4] = [
    "advertise-name",
    "backup-directory",
    "tls-cert-file",
    "tls-key-file",
];

/// The flags whose values are a path or a URL.
const DOWNLOADS: [&str; 3] = ["installer", "installer-aarch64", "ipxe"];

/// The flags that were given as arguments or in the environment. It adds no flag of its own.
pub(super) struct Given(Vec<(String, String)>);

impl Given {
    pub(super) fn launch(self) -> Launch {
        Launch {
            commit: env!("NICO_COMMIT").to_owned(),
            flags: self.0,
        }
    }
}

impl FromArgMatches for Given {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut flags = Vec::new();
        // The IDs of groups are the names of their types.
        for id in matches
            .ids()
            .map(clap::Id::as_str)
            .filter(|it| it.starts_with(char::is_lowercase))
        {
            if matches.value_source(id) != Some(ValueSource::DefaultValue) {
                let values = matches
                    .get_raw(id)
                    .into_iter()
                    .flatten()
                    .filter(|it| !it.is_empty());
                flags.extend(
                    values.map(|it| (id.replace('_', "-"), it.to_string_lossy().into_owned())),
                );
            }
        }
        Ok(Self(flags))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|given| *self = given)
    }
}

impl Args for Given {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}

/// The flags of a server, sorted for a move.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Sorted {
    /// The flags that hold on any host.
    pub(super) moving: Vec<(String, String)>,
    /// The flags that the user may want to set again, without their values.
    pub(super) staying: Vec<String>,
    pub(super) is_encrypted: bool,
}

impl Sorted {
    pub(super) fn of(flags: &[(String, String)]) -> Self {
        let mut sorted = Self::default();
        for (name, value) in flags {
            sorted.is_encrypted |= name == "age-key-file";
            let is_local_file = DOWNLOADS.contains(&name.as_str()) && !value.contains("://");
            if OF_ONE_HOST.contains(&name.as_str()) || is_local_file || may_have_credentials(value)
            {
                sorted.staying.push(format!("--{name}"));
            } else if !REPLACED.contains(&name.as_str()) {
                sorted.moving.push((name.clone(), value.clone()));
            }
        }
        sorted.staying.dedup();
        sorted
    }
}

/// Whether a value must stay out of Git and the Nix store: a URL with a login or a signed query.
fn may_have_credentials(value: &str) -> bool {
    (value.contains("http://") || value.contains("https://")) && value.contains(['@', '?'])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::server::Arguments;

    fn command() -> Command {
        Arguments::augment_args(Command::new("server")).mut_args(|it| it.env(None))
    }

    #[test]
    fn only_flags_that_hold_on_any_host_move() {
        let line = "server --data d --netboot eth0 --listen :7000 --eval-memory 1Gi --eval-memory=2Gi --age-key-file k --ipxe /usr/lib/ipxe \
                    --advertise-name a --advertise-name b --installer https://a.example/i --installer-aarch64 https://me:pw@a.example/i";
        let mut matches = command().get_matches_from(line.split_whitespace());
        let given = Arguments::from_arg_matches_mut(&mut matches).unwrap().given;
        let sorted = Sorted::of(&given.0);
        let moving = Vec::from_iter(
            sorted
                .moving
                .iter()
                .map(|(name, value)| format!("{name}={value}")),
        );
        assert_eq!(
            moving,
            [
                "netboot=eth0",
                "eval-memory=2Gi",
                "installer=https://a.example/i"
            ]
        );
        assert_eq!(
            sorted.staying,
            ["--ipxe", "--advertise-name", "--installer-aarch64"]
        );
        assert!(sorted.is_encrypted);
    }

    #[test]
    fn no_flag_with_a_path_or_without_a_value_moves() {
        let command = command();
        for flag in command
            .get_arguments()
            .filter(|it| it.get_id() != "print_dnsmasq")
        {
            let name = flag.get_long().unwrap();
            assert_eq!(flag.get_id().as_str().replace('_', "-"), name);
            let is_path = flag
                .get_value_names()
                .is_some_and(|it| it[0] == "FILE" || it[0] == "DIR");
            if is_path || !flag.get_action().takes_values() {
                assert_eq!(
                    Sorted::of(&[(name.to_owned(), "/a".to_owned())]).moving,
                    [],
                    "{name}"
                );
            }
        }
    }
}
