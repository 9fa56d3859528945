//! The server's unit on a node, as systemd shows it. No I/O.

use crate::server::names;

pub(super) const UNIT: &str = "nico-server.service";

/// Prints what [`Unit::parse`] reads.
pub(super) fn script() -> String {
    format!(
        r#"unit=$(systemctl show --property ExecStart --property Environment {UNIT}) || exit
printf '%s\n' "$unit"
binary=$(printf '%s\n' "$unit" | sed -n 's/^ExecStart={{ path=\([^ ]*\) .*/\1/p')
[ -z "$binary" ] || "$binary" version --client || true"#
    )
}

/// The unit's command, and the commit of its binary.
pub(super) struct Unit {
    /// The arguments, between spaces.
    command: String,
    /// The first characters of the commit.
    commit: Option<String>,
    pub(super) has_other_data_directory: bool,
}

impl Unit {
    /// Returns `None` if the node has no such unit.
    pub(super) fn parse(output: &str) -> Option<Self> {
        let (_, command) = output.split_once("argv[]=")?;
        let version = output.lines().find_map(|it| it.strip_prefix("Client:"));
        Some(Self {
            command: format!("{} ", command.split(" ; ").next()?),
            commit: version.and_then(|it| Some(it.split_once('+')?.1.trim().to_owned())),
            has_other_data_directory: output.contains("--data") || output.contains("NICO_DATA="),
        })
    }

    /// Returns the last value of a flag.
    pub(super) fn value(&self, name: &str) -> Option<&str> {
        let after = |separator| {
            self.command
                .rsplit_once(&format!(" --{name}{separator}"))
                .map(|it| it.1)
        };
        after('=').or(after(' '))?.split(' ').next()
    }

    pub(super) fn port(&self) -> u16 {
        let port = self
            .value("listen")
            .and_then(|it| it.rsplit(':').next()?.parse().ok());
        port.unwrap_or(names::DEFAULT_PORT)
    }

    /// Describes the first thing that the unit lacks to replace a server.
    pub(super) fn lacks(&self, needs: &Needs) -> Option<String> {
        let is_built_from = |commit: &&String| {
            self.commit
                .as_ref()
                .is_some_and(|own| commit.starts_with(own))
        };
        if let Some(commit) = needs.commit.as_ref().filter(|it| !is_built_from(it)) {
            return Some(format!("NICO's commit {commit:.7}"));
        }
        if needs.is_encrypted && self.value("age-key-file").is_none() {
            return Some("an ageKeyFile".to_owned());
        }
        // The module leaves alone an interface, and a flag that the user has written as two arguments.
        let has = |name: &str, value: &str| {
            let given = [format!(" --{name}={value} "), format!(" --{name} ")];
            given.iter().any(|it| self.command.contains(it))
                || (name == "netboot" && self.value(name).is_some())
        };
        let missing = needs.flags.iter().find(|(name, value)| !has(name, value));
        missing.map(|(name, _)| format!("the flag --{name}"))
    }
}

/// What a unit must have in common with the running server.
#[derive(Default)]
pub(super) struct Needs {
    /// The commit of NICO, unless the user has chosen one.
    pub(super) commit: Option<String>,
    pub(super) flags: Vec<(String, String)>,
    pub(super) is_encrypted: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn unit(arguments: &str) -> Unit {
        Unit::parse(&format!("ExecStart={{ path=/nico ; argv[]=/nico server{arguments} ; pid=0 }}\nClient:   0.1.0+abc1234\n")).unwrap()
    }

    #[test]
    fn the_port_is_that_of_the_units_command() {
        assert!(Unit::parse("Environment=").is_none());
        for (arguments, expected) in [
            (" --listen=0.0.0.0:6483", 6483),
            (" --listen [::]:7000", 7000),
            ("", 6443),
        ] {
            assert_eq!(unit(arguments).port(), expected, "{arguments}");
        }
    }

    #[test]
    fn a_unit_needs_the_commit_the_key_and_the_flags_of_the_running_server() {
        let needs = |commit: &str| Needs {
            commit: Some(commit.to_owned()),
            flags: [("netboot", "wlan0"), ("eval-memory", "2Gi")]
                .map(|it| (it.0.to_owned(), it.1.to_owned()))
                .into(),
            is_encrypted: true,
        };
        let whole = " --age-key-file=/key --netboot=10.0.0.11 --eval-memory=2Gi";
        assert_eq!(unit(whole).lacks(&needs("abc1234def")), None);
        assert_eq!(
            unit(whole).lacks(&needs("fff1234def")).unwrap(),
            "NICO's commit fff1234"
        );
        for (old, new, expected) in [
            ("--age-key-file=/key", "", "an ageKeyFile"),
            ("--netboot=10.0.0.11", "", "the flag --netboot"),
            ("2Gi", "2Gi0", "the flag --eval-memory"),
        ] {
            assert_eq!(
                unit(&whole.replace(old, new))
                    .lacks(&needs("abc1234def"))
                    .unwrap(),
                expected
            );
        }
    }
}
