//! Reads the journal and the generations of a machine over SSH.

use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;
use kube::Api;
use kube::api::ListParams;
use nico_enrolment::Error;
use nico_process::Redactor;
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
        let mut script = format!(
            "journalctl --boot --reverse --no-pager --no-hostname --quiet --lines={JOURNAL_LINES}"
        );
        if !unit.is_empty() {
            script = format!("{script} --unit={}", nico_ssh::quote(unit));
        }
        let journal = self.run(&script).await?;
        let secrets: Api<Secret> = Api::namespaced(self.ui.client.clone(), self.namespace);
        let mut redactor = Redactor::default();
        for secret in secrets.list(&ListParams::default()).await? {
            for value in secret.data.unwrap_or_default().values() {
                redactor.add(&String::from_utf8_lossy(&value.0));
            }
        }
        let lines = journal.lines().take(JOURNAL_LINES);
        Ok(lines
            .map(|it| abridge(redactor.redact_log_line(it), MAX_LINE_BYTES))
            .collect())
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
