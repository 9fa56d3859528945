//! Reads the journal and the generations of a machine over SSH.

use std::time::Duration;

use jiff::Timestamp;
use nico_api::log;
use nico_enrolment::Error;
use nico_runtime::redaction;
use nico_terminal::text::abridge;

use super::actions::open_fleet;
use super::session::Session;
use super::state::WebUi;

const TIMEOUT: Duration = Duration::from_secs(20);
pub(super) const JOURNAL_LINES: usize = 150;
const MAX_LINE_BYTES: usize = 500;

/// Prints the running system, and then the link, the creation time and the system of each generation.
const GENERATIONS: &str = r#"readlink -f /run/current-system; cd /nix/var/nix/profiles 2>/dev/null || exit 0
for link in system-*-link; do [ ! -L "$link" ] || echo "$link $(stat -c %Y "$link") $(readlink -f "$link")"; done"#;

/// A generation of the system profile.
pub(super) struct Generation {
    pub(super) number: u64,
    pub(super) created: Timestamp,
    pub(super) system: String,
    pub(super) is_running: bool,
}

/// The SSH connection of one view. A live view keeps it, because each login adds lines to the journal.
#[derive(Default)]
pub(super) struct Connection {
    ssh: Option<nico_ssh::Session>,
    is_used: bool,
}

impl Connection {
    /// Whether the last login or command has failed.
    pub(super) fn has_failed(&self) -> bool {
        self.is_used && self.ssh.is_none()
    }
}

/// A machine, as one user reads it.
pub(super) struct Host<'a> {
    pub(super) ui: &'a WebUi,
    pub(super) session: &'a Session,
    pub(super) namespace: &'a str,
    pub(super) name: &'a str,
    pub(super) connection: &'a mut Connection,
}

impl Host<'_> {
    /// Returns the last lines of the journal, newest first, without the values of the namespace's Secrets.
    pub(super) async fn journal(&mut self, unit: &str) -> Result<Vec<String>, Error> {
        let selection = match unit {
            "" => format!("--lines={}", JOURNAL_LINES * 20),
            unit => format!("--lines={JOURNAL_LINES} --unit={}", nico_ssh::quote(unit)),
        };
        let script =
            format!("journalctl --boot --reverse --no-pager --no-hostname --quiet {selection}");
        let journal = self.run(&script).await?;
        let redactor = redaction::of_namespace(&self.ui.client, self.namespace, log::LABEL).await?;
        let lines = journal
            .lines()
            .filter(|it| !unit.is_empty() || !is_about_login(it));
        let lines = lines
            .take(JOURNAL_LINES)
            .map(|it| redactor.redact_log_line(it));
        Ok(lines.map(|it| abridge(it, MAX_LINE_BYTES)).collect())
    }

    /// Returns the generations, newest first.
    pub(super) async fn generations(&mut self) -> Result<Vec<Generation>, Error> {
        let output = self.run(GENERATIONS).await?;
        let generation = |line: &str| {
            let [link, created, system] = Vec::from_iter(line.split(' '))[..] else {
                return None;
            };
            Some(Generation {
                number: link.split('-').nth(1)?.parse().ok()?,
                created: Timestamp::from_second(created.parse().ok()?).ok()?,
                system: system.to_owned(),
                is_running: output.lines().any(|it| it == system),
            })
        };
        let mut generations = Vec::from_iter(output.lines().filter_map(generation));
        generations.sort_by_key(|it| std::cmp::Reverse(it.number));
        Ok(generations)
    }

    async fn run(&mut self, script: &str) -> Result<String, Error> {
        self.connection.is_used = true;
        let ssh = match self.connection.ssh.take() {
            Some(ssh) => ssh,
            None => {
                open_fleet(self.ui, self.session, self.namespace)
                    .await?
                    .session(self.name)
                    .await?
            }
        };
        let output = ssh.run_as_root("sh -s", script.as_bytes(), TIMEOUT).await?;
        self.connection.ssh = Some(ssh);
        match output.success() {
            true => Ok(String::from_utf8_lossy(&output.stdout).into_owned()),
            false => Err(Error::Program {
                program: format!("a command on {}", self.name),
                said: String::from_utf8_lossy(&output.stderr).trim().to_owned(),
            }),
        }
    }
}

/// Whether a journal line only records the start or the end of an SSH session. NICO's probes open one every minute.
fn is_about_login(line: &str) -> bool {
    const SSHD: [&str; 5] = [
        "Accepted publickey",
        "pam_unix(sshd:session)",
        "Received disconnect",
        "Disconnected from user",
        "Connection closed by",
    ];
    const SYSTEMD: [&str; 5] = [
        "New session",
        "Removed session",
        "Session ",
        "session-",
        "Started Session",
    ];
    let (source, message) = line.split_once("]: ").unwrap_or_default();
    let starts = match source
        .rsplit(' ')
        .next()
        .and_then(|it| it.split('[').next())
    {
        Some("sshd" | "sshd-session") => SSHD,
        Some("systemd" | "systemd-logind") => SYSTEMD,
        _ => return false,
    };
    starts.iter().any(|it| message.starts_with(it)) && !message.contains("[preauth]")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_successful_logins_are_left_out_of_the_journal() {
        for (line, is_left_out) in [
            (
                "sshd-session[7]: Accepted publickey for root from 10.0.0.1 port 5 ssh2",
                true,
            ),
            ("systemd-logind[3]: New session 4 of user root.", true),
            (
                "systemd[1]: session-4.scope: Deactivated successfully.",
                true,
            ),
            (
                "sshd[7]: Connection closed by authenticating user root 10.0.0.9 port 5 [preauth]",
                false,
            ),
            (
                "systemd[1]: k3s.service: Failed with result 'exit-code'.",
                false,
            ),
            ("k3s[9]: Session expired", false),
        ] {
            assert_eq!(
                is_about_login(&format!("Jan 15 07:59:41 {line}")),
                is_left_out,
                "{line}"
            );
        }
    }
}
