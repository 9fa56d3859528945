//! Checks the tools that the operator needs, and recognizes build failures caused by their setup.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use nico_process::Redactor;

use super::version;

/// Timeout for each check command.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The arguments with which every version of Nix prints its settings.
pub(super) const SHOW_CONFIG: [&str; 3] = [
    "--extra-experimental-features",
    "nix-command",
    "show-config",
];

const BUILD_USERS: &str = "create them (on Debian: apt install nix-setup-systemd), or add `build-users-group =` to \
 /etc/nix/nix.conf";

/// The state of the tools on the operator's machine.
#[derive(Clone, Default)]
struct Tools {
    /// Binaries that are not in `PATH`.
    missing: Vec<&'static str>,
    is_root: bool,
    /// The output of `nix --version`.
    version: String,
    /// The output of `nix show-config`.
    config: String,
    /// The error from a test write to the store.
    store_error: Option<String>,
    /// Whether the group named by the Nix setting `build-users-group` is missing or empty.
    lacks_build_users: bool,
}

/// Checks the tools that the operator runs, and returns one message for each problem or limitation.
/// `home` is the tools' home directory, and `architectures` lists the machines' `uname -m` values.
pub async fn check_tools(home: &Path, architectures: &BTreeSet<String>) -> Vec<String> {
    let is_missing = |name: &&str| nico_process::find(Path::new(name)).is_none();
    let mut tools = Tools {
        missing: ["nix", "git", "ssh"]
            .into_iter()
            .filter(is_missing)
            .collect(),
        is_root: rustix::process::geteuid().is_root(),
        ..Tools::default()
    };
    if let Ok(version) = run_tool(home, "nix", &["--version"]).await {
        tools.version = version;
        tools.config = run_tool(home, "nix", &SHOW_CONFIG)
            .await
            .unwrap_or_default();
        let group = tools.setting("build-users-group");
        if tools.is_root && !group.is_empty() && !is_missing(&"getent") {
            let entry = run_tool(home, "getent", &["group", group]).await;
            tools.lacks_build_users = !entry.is_ok_and(|entry| !entry.trim().ends_with(':'));
        }
        if !tools.is_root {
            let write = [
                "--eval",
                "--read-write-mode",
                "--expr",
                r#"builtins.toFile "nico" """#,
            ];
            tools.store_error = run_tool(home, "nix-instantiate", &write).await.err();
        }
    }
    tools.findings(architectures)
}

/// Runs a command and returns its output, or the last line of its error.
async fn run_tool(home: &Path, name: &str, arguments: &[&str]) -> Result<String, String> {
    let mut command = nico_process::command(name, home);
    super::local::pass_environment(&mut command);
    command.args(arguments);
    match nico_process::run(command, TIMEOUT, &Redactor::default()).await {
        Ok(output) => Ok(String::from_utf8_lossy(&output).into_owned()),
        Err(error) => Err(error
            .to_string()
            .lines()
            .last()
            .unwrap_or_default()
            .to_owned()),
    }
}

/// Returns the value of a setting in the output of `nix show-config`.
pub(super) fn setting<'a>(config: &'a str, name: &str) -> &'a str {
    let value = config
        .lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(" ="));
    value.unwrap_or_default().trim()
}

impl Tools {
    fn setting(&self, name: &str) -> &str {
        setting(&self.config, name)
    }

    fn findings(&self, architectures: &BTreeSet<String>) -> Vec<String> {
        let missing = self.missing.iter();
        let mut findings: Vec<String> = missing
            .map(|name| format!("{name} is not in PATH: install it"))
            .collect();
        findings.extend(version::warning(&self.version));
        if let Some(error) = &self.store_error {
            findings.push(format!(
                "this process is not root and cannot write to the Nix store ({error}): run it as root, or as a \
                 user of the Nix daemon"
            ));
        }
        if self.lacks_build_users {
            findings.push(format!(
                "Nix has no build users, so every build fails: {BUILD_USERS}"
            ));
        }
        let own = self.setting("system");
        for platform in architectures.iter().map(|it| format!("{it}-linux")) {
            let is_named = |setting| self.setting(setting).contains(&platform);
            if !own.is_empty()
                && !["system", "extra-platforms", "builders"]
                    .into_iter()
                    .any(is_named)
            {
                findings.push(format!(
                    "Nix on this machine builds for {own}, but some machines are {platform}: \
                     without a remote builder, those machines build their own systems"
                ));
            }
        }
        findings
    }
}

/// Returns whether the error output shows that no builder is available for the platform.
pub(super) fn needs_other_platform(tail: &str) -> bool {
    tail.contains("is required to build") || tail.contains("Required system:")
}

/// Returns a hint if the operator's Nix setup caused a build failure. It is inserted before Nix's
/// error output.
pub(super) fn advice(tail: &str) -> String {
    let is_about_users = |line: &str| {
        line.starts_with("error:") && line.replace('-', " ").contains("build users group")
    };
    let remedy = if tail.lines().any(is_about_users) {
        format!("build users: {BUILD_USERS}")
    } else if needs_other_platform(tail) {
        "builder for this platform: set `builders` or `extra-platforms` in /etc/nix/nix.conf"
            .to_owned()
    } else {
        return String::new();
    };
    format!(
        " (because the operator's Nix has no {remedy}; then run `nico reconcile` for this \
         object or its cluster)"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_problem_produces_one_finding() {
        let good = || Tools {
            version: "nix (Nix) 2.26.3".to_owned(),
            config: "extra-platforms = i686-linux\nsystem-features = kvm\nsystem = x86_64-linux"
                .to_owned(),
            ..Tools::default()
        };
        for (tools, architecture, expected) in [
            (good(), "x86_64", None),
            (good(), "i686", None),
            (good(), "aarch64", Some("some machines are aarch64-linux")),
            (
                Tools {
                    missing: vec!["git"],
                    ..good()
                },
                "x86_64",
                Some("git is not in PATH"),
            ),
            (
                Tools {
                    version: "nix (Nix) 2.8.0".to_owned(),
                    ..good()
                },
                "x86_64",
                Some("nix 2.8.0 is installed"),
            ),
            (
                Tools {
                    lacks_build_users: true,
                    ..good()
                },
                "x86_64",
                Some("no build users"),
            ),
            (
                Tools {
                    store_error: Some("denied".to_owned()),
                    ..good()
                },
                "x86_64",
                Some("not root"),
            ),
        ] {
            let findings = tools.findings(&[architecture.to_owned()].into());
            assert_eq!(
                findings.len(),
                usize::from(expected.is_some()),
                "{findings:?}"
            );
            assert!(
                expected.is_none_or(|words| findings[0].contains(words)),
                "{findings:?}"
            );
        }
    }

    #[test]
    fn a_warning_about_build_users_is_not_blamed_for_a_failure() {
        let words = "the group 'nixbld' specified in 'build-users-group' does not exist";
        assert!(advice(&format!("error: {words}")).contains("nix-setup-systemd"));
        assert_eq!(
            advice(&format!("warning: {words}\nerror: builder failed")),
            ""
        );
    }
}
