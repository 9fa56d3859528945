//! The credentials of a repository for a program that starts `git` by itself, as `nix` does.
//!
//! Such a program talks to many servers, and gets the credentials to the one that they are for.
//! Settings of its user, for other servers and for this one, stay as they are and come first.

use std::ffi::OsString;
use std::io::Write;
use std::path::Path;

use nico_api::names::GitUrl;
use tempfile::NamedTempFile;

use crate::command::{agent, http_origin};
use crate::credentials::Credentials;
use crate::error::GitError;
use crate::login::Login;

/// What gives a program access to the server of one repository, as long as this value lives.
pub struct ServerAccess {
    environment: Vec<(&'static str, OsString)>,
    _login: Option<Login>,
    _agent: Option<nico_ssh::Agent>,
    _known_hosts: Option<NamedTempFile>,
}

impl ServerAccess {
    /// Prepares the credentials of the repository at `url`. Nothing is sent yet.
    ///
    /// # Errors
    /// [`GitError`] when they are of no use for that URL, or cannot be handed over.
    pub async fn new(url: &GitUrl, credentials: &Credentials) -> Result<Self, GitError> {
        let mut access = Self {
            // Nobody sits at the terminal from which the operator may have been started.
            environment: vec![("GIT_TERMINAL_PROMPT", "0".into())],
            _login: None,
            _agent: None,
            _known_hosts: None,
        };
        access.set("GIT_SSH_COMMAND", SSH);
        match credentials {
            Credentials::Anonymous => {}
            Credentials::Token(token) => access.log_in(url, "x-access-token", token)?,
            Credentials::Password { username, password } => {
                access.log_in(url, username, password)?;
            }
            Credentials::Key {
                private_key,
                known_hosts,
            } => {
                if let Some(server) = SshServer::of(url) {
                    let agent = agent(url, private_key).await?;
                    access.show_key(&server, agent.socket(), known_hosts.as_deref())?;
                    access._agent = Some(agent);
                }
            }
        }
        Ok(access)
    }

    /// The variables that the program needs. None of them is secret.
    pub fn environment(&self) -> &[(&'static str, OsString)] {
        &self.environment
    }

    fn set(&mut self, name: &'static str, value: impl Into<OsString>) {
        self.environment.retain(|(known, _)| *known != name);
        self.environment.push((name, value.into()));
    }

    fn log_in(&mut self, url: &GitUrl, username: &str, password: &str) -> Result<(), GitError> {
        let Some(origin) = http_origin(url) else {
            return Ok(());
        };
        let login = Login::new(username, password).map_err(GitError::Login)?;
        self.set("GIT_CONFIG_COUNT", "1");
        self.set("GIT_CONFIG_KEY_0", format!("credential.{origin}.helper"));
        self.set("GIT_CONFIG_VALUE_0", login.helper());
        self._login = Some(login);
        Ok(())
    }

    /// Lets `git` try the key of an agent with one server, when nothing else opens it.
    fn show_key(
        &mut self,
        server: &SshServer,
        agent: &Path,
        known_hosts: Option<&str>,
    ) -> Result<(), GitError> {
        let agent = nico_ssh::quote(&agent.display().to_string());
        let mut options =
            format!("-o IdentityAgent={agent} -o IdentityFile=none -o StrictHostKeyChecking=yes");
        if let Some(keys) = known_hosts {
            let mut file =
                NamedTempFile::with_prefix("nico-known-hosts-").map_err(GitError::KnownHosts)?;
            writeln!(file, "{keys}").map_err(GitError::KnownHosts)?;
            let path = nico_ssh::quote(&file.path().display().to_string());
            options += &format!(" -o UserKnownHostsFile={path} -o GlobalKnownHostsFile=/dev/null");
            self._known_hosts = Some(file);
        }
        self.set("GIT_SSH_COMMAND", server.command(&options));
        // It cannot tell that from the name of a function.
        self.set("GIT_SSH_VARIANT", "ssh");
        Ok(())
    }
}

/// `ssh` that asks nobody, as the user and the machine have set it up.
const SSH: &str = "ssh -o BatchMode=yes";

/// A server for SSH, as `git` names it in the arguments of `ssh`.
#[derive(Debug, PartialEq, Eq)]
struct SshServer {
    host: String,
    /// Empty for the usual one.
    port: String,
}

impl SshServer {
    /// The server of a URL, if it is one for SSH and its name means nothing to a shell.
    fn of(url: &GitUrl) -> Option<Self> {
        let url = url.location().filter(|it| it.scheme() == "ssh")?;
        let host = nico_api::names::host_of(&url).to_owned();
        let port = url.port().map_or_default(|it| it.to_string());
        let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "._-:".contains(letter);
        (!host.is_empty() && host.chars().all(is_plain)).then_some(Self { host, port })
    }

    /// What `git` runs in the place of `ssh`: that, and once more with these options where it did
    /// not get in to this server. `git` gives the port first, then the server, then a command that
    /// ends with a quote.
    fn command(&self, options: &str) -> String {
        let Self { host, port } = self;
        format!(
            "reach() {{ {SSH} \"$@\" && return; port=; before=; for word in \"$@\"; do \
             if [ \"$before\" = -p ]; then port=$word; fi; before=$word; \
             case \"$port $word\" in '{port} {host}' | '{port} '*'@{host}') \
             {SSH} {options} \"$@\"; return ;; esac; done; return 1; }}; reach"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Command;

    fn url(text: &str) -> GitUrl {
        text.parse().unwrap()
    }

    #[test]
    fn the_server_of_a_url_is_found_and_is_no_code() {
        for (text, expected) in [
            (
                "ssh://git@git.example:2222/a",
                Some(("git.example", "2222")),
            ),
            ("ssh://git@[2001:db8::1]:22/a", Some(("2001:db8::1", "22"))),
            ("ssh://git.example/a", Some(("git.example", ""))),
            ("git@git.example:a", Some(("git.example", ""))),
            ("ssh://$(id)/a", None),
            ("ssh://git.example:'/a", None),
            ("https://git.example/a", None),
        ] {
            let expected = expected.map(|(host, port)| SshServer {
                host: host.into(),
                port: port.into(),
            });
            assert_eq!(SshServer::of(&url(text)), expected, "{text}");
        }
    }

    #[tokio::test]
    async fn a_token_is_for_its_own_server_and_in_no_variable() {
        let token = Credentials::Token("t0ken".to_owned());
        let repository = url("https://git.example/clusters.git");
        let access = ServerAccess::new(&repository, &token).await.unwrap();
        let ask = |host: &str| {
            let question =
                format!("printf 'protocol=https\\nhost={host}\\n\\n' | git credential fill");
            let answer = Command::new("sh")
                .args(["-c", &question])
                .envs(
                    access
                        .environment()
                        .iter()
                        .map(|(name, value)| (name, value)),
                )
                .env("GIT_CONFIG_NOSYSTEM", "1")
                .env("GIT_CONFIG_GLOBAL", "/dev/null")
                .output()
                .unwrap();
            String::from_utf8(answer.stdout).unwrap()
        };
        assert!(ask("git.example").contains("password=t0ken"));
        for other in ["git.example:8443", "evil.example", "a.git.example"] {
            assert!(!ask(other).contains("t0ken"), "{other}");
        }
        let shown = format!("{:?}", access.environment());
        assert!(!shown.contains("t0ken"), "{shown}");
    }

    #[test]
    fn a_key_is_tried_last_and_with_no_server_but_its_own() {
        let directory = tempfile::tempdir().unwrap();
        let ssh = directory.path().join("ssh");
        std::fs::write(&ssh, "#!/bin/sh\necho \"$@\"\nexit 255\n").unwrap();
        let executable = std::os::unix::fs::PermissionsExt::from_mode(0o755);
        std::fs::set_permissions(&ssh, executable).unwrap();
        let path = format!("{}:/usr/bin:/bin", directory.path().display());
        // As `git` starts it.
        let tries = |repository: &str, arguments: &[&str]| {
            let repository = url(repository);
            let command = SshServer::of(&repository).unwrap().command("-o TheKey");
            let output = Command::new("sh")
                .args(["-c", &format!("{command} \"$@\""), &command])
                .args(arguments)
                .env("PATH", &path)
                .output()
                .unwrap();
            assert!(!output.status.success());
            let said = String::from_utf8(output.stdout).unwrap();
            let with_key = |line: &str| line.contains("TheKey");
            said.lines().map(with_key).collect::<Vec<_>>()
        };
        let upload = "git-upload-pack '/a b'";
        let (usual, other) = ("git@git.example:a", "ssh://git@git.example:2222/a");
        let version = ["-o", "SendEnv=GIT_PROTOCOL"];
        let own = [&version[..], &["git@git.example", upload]].concat();
        assert_eq!(tries(usual, &own), [false, true]);
        assert_eq!(
            tries(other, &["-p", "2222", "git.example", upload]),
            [false, true]
        );
        for (repository, arguments) in [
            (usual, &["git@evil.example", upload][..]),
            (usual, &["git@a.git.example", upload]),
            (usual, &["-p", "2222", "git@git.example", upload]),
            (
                usual,
                &["git@evil.example", "git-upload-pack 'x@git.example'"],
            ),
            (other, &["git@git.example", upload]),
        ] {
            assert_eq!(tries(repository, arguments), [false], "{arguments:?}");
        }
    }
}
