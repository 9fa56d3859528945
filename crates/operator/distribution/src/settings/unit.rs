//! Reads the flags and the environment of a systemd service.

use std::collections::BTreeMap;

use super::table::is_switch;
use super::{Files, with_drop_ins};

/// The short flags that matter, and their long names.
const ALIASES: [(&str, &str); 4] = [
    ("c", "config"),
    ("d", "data-dir"),
    ("i", "node-ip"),
    ("s", "server"),
];

pub(super) fn long_name(flag: &str) -> &str {
    let alias = ALIASES.iter().find(|it| it.0 == flag);
    alias.map_or(flag, |it| it.1)
}

#[derive(Default)]
pub(super) struct Unit {
    pub(super) environment: BTreeMap<String, String>,
    /// Names and values, in order. A flag without a value is `true`.
    pub(super) flags: Vec<(String, String)>,
    pub(super) environment_files: Vec<String>,
    /// Whether it runs `k3s agent`.
    pub(super) is_agent: bool,
}

impl Unit {
    /// Returns `None` if the system lacks this service.
    pub(super) fn read(files: &Files, name: &str) -> Option<Self> {
        let texts = with_drop_ins(
            files,
            &format!("/etc/systemd/system/{name}.service"),
            &[".conf"],
        );
        let (mut unit, mut command) = (Self::default(), None);
        for line in texts.into_iter().flat_map(lines) {
            match line
                .split_once('=')
                .map(|(key, value)| (key.trim(), value.trim()))
            {
                Some(("ExecStart", value)) => command = Some(value.to_owned()),
                Some(("Environment", value)) => {
                    unit.assign(shlex::split(value).unwrap_or_default());
                }
                Some(("EnvironmentFile", path)) => {
                    let path = path.trim_start_matches('-');
                    unit.assign(files.get(path).map_or(vec![], |it| lines(it)));
                    unit.environment_files.push(path.to_owned());
                }
                _ => {}
            }
        }
        let command = unit.words(&command?);
        unit.is_agent = command.get(1).is_some_and(|it| it == "agent");
        // The command may be a script, such as the one that NixOS makes of the option `script`.
        for line in files
            .get(command.first()?)
            .into_iter()
            .flat_map(|it| lines(it))
        {
            unit.add_flags(&unit.words(&line));
        }
        unit.add_flags(&command);
        Some(unit)
    }

    fn assign(&mut self, assignments: Vec<String>) {
        for assignment in assignments {
            if let Some((name, value)) = assignment.split_once('=') {
                let value = value.trim_matches(['"', '\'']);
                self.environment.insert(name.to_owned(), value.to_owned());
            }
        }
    }

    /// Quotes are dropped, which also opens the argument of `sh -c`. No value in the table has a space.
    fn words(&self, line: &str) -> Vec<String> {
        let mut line = line.to_owned();
        // A name comes before the longer ones that start with it.
        for (name, value) in self.environment.iter().rev() {
            line = line
                .replace(&format!("${{{name}}}"), value)
                .replace(&format!("${name}"), value);
        }
        line.split_whitespace()
            .map(|it| it.replace(['"', '\''], ""))
            .collect()
    }

    /// Until the subcommand, a single dash may belong to another program.
    fn add_flags(&mut self, words: &[String]) {
        let mut is_own = false;
        for (index, word) in words.iter().enumerate() {
            is_own |= ["server", "agent", "controller"].contains(&&**word);
            let Some(flag) = word
                .strip_prefix("--")
                .or(word.strip_prefix('-').filter(|_| is_own))
            else {
                continue;
            };
            let is_value = |it: &&String| flag.ends_with("-arg") || !it.starts_with(['-', '$']);
            // A boolean flag takes a value only after `=`.
            let next = words
                .get(index + 1)
                .filter(|it| is_value(it) && !is_switch(flag));
            let (name, value) = flag
                .split_once('=')
                .unwrap_or((flag, next.map_or("true", |it| it)));
            self.flags
                .push((long_name(name).to_owned(), value.to_owned()));
        }
    }
}

/// The lines of a unit or a script, without comments, and with continued lines joined.
fn lines(text: &str) -> Vec<String> {
    let code = text
        .lines()
        .map(str::trim)
        .filter(|it| !it.starts_with(['#', ';']));
    let joined = Vec::from_iter(code).join("\n").replace("\\\n", " ");
    joined.lines().map(str::to_owned).collect()
}
