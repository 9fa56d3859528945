//! The program `helm`, 3 or 4. Values and kubeconfig reach it through memory that has no name.

use std::io;
use std::time::Duration;

use nico_git::Memory;
use nico_process::{Command, Runner};

use super::history::Action;
use crate::error::Error;
use crate::installation::{Followed, Release};
use crate::program;
use crate::target::Target;

/// The time for fetching and rendering a chart.
const PREPARATION: Duration = Duration::from_secs(300);

/// The program that the `PATH` has.
pub(super) struct Helm {
    major: u32,
}

impl Helm {
    pub(super) async fn find() -> Result<Self, Error> {
        let printed = run(&["version".to_owned(), "--short".to_owned()], PREPARATION).await?;
        match printed.trim().trim_start_matches('v').split('.').next() {
            Some("3") => Ok(Self { major: 3 }),
            Some("4") => Ok(Self { major: 4 }),
            _ => Err(Error::Invalid(format!(
                "Helm 3 or 4 is required, but `helm` is {:?}",
                printed.trim()
            ))),
        }
    }

    /// The objects and CRDs of a chart, as YAML.
    pub(super) async fn template(
        &self,
        release: &Release,
        kubernetes: &str,
    ) -> Result<String, Error> {
        let values = memory(&release.values.to_string())?;
        let mut arguments =
            Vec::from(["template", "--include-crds", "--no-hooks"].map(str::to_owned));
        arguments.push(format!("--kube-version={kubernetes}"));
        arguments.extend(common(release, &values));
        run(&arguments, PREPARATION).await
    }

    /// Installs or upgrades.
    pub(super) async fn deploy(
        &self,
        release: &Release,
        action: Action,
        was_deployed: bool,
        target: &Target,
        timeout: Duration,
    ) -> Result<(), Error> {
        let (values, kubeconfig) = (
            memory(&release.values.to_string())?,
            memory(&target.kubeconfig)?,
        );
        let options = self.options(release, action, was_deployed);
        let mut arguments: Vec<String> = options.into_iter().map(str::to_owned).collect();
        arguments.push(format!("--timeout={}ms", timeout.as_millis().max(1)));
        arguments.push(format!("--kubeconfig={}", kubeconfig.path()));
        arguments.extend(common(release, &values));
        // The timeout of helm is for each of hooks before, objects, hooks after, and a rollback.
        let deadline = timeout.saturating_mul(4).saturating_add(PREPARATION);
        run(&arguments, deadline).await.map(drop)
    }

    fn options(&self, release: &Release, action: Action, was_deployed: bool) -> Vec<&'static str> {
        let (manner, is_4) = (release.manner, self.major == 4);
        let mut options = match action {
            Action::Upgrade => vec!["upgrade", "--reset-values"],
            Action::Resume => vec!["install", "--replace"],
            _ => vec!["install"],
        };
        // Only an upgrade is taken back: the objects of a failed installation show its cause, and the next run
        // goes on with them.
        let may_undo = action == Action::Upgrade && was_deployed;
        // Helm 4 also waits for custom resources. A FluxInstance is not ready while its source fails, and helm would
        // time out without a word about that.
        let wait = if is_4 && Followed::of(release).is_some() {
            "--wait=legacy"
        } else {
            "--wait"
        };
        for (is_wanted, option) in [
            // After a server-side apply `helm` would own each field together with helm-controller, and a value
            // that is later removed from Git would stay in the cluster.
            (is_4, "--server-side=false"),
            (manner.waits, wait),
            (manner.waits && manner.waits_for_jobs, "--wait-for-jobs"),
            (may_undo && manner.cleans_up, "--cleanup-on-fail"),
            (
                may_undo && manner.rolls_back,
                if is_4 {
                    "--rollback-on-failure"
                } else {
                    "--atomic"
                },
            ),
        ] {
            options.extend(is_wanted.then_some(option));
        }
        options
    }
}

fn common(release: &Release, values: &Memory) -> Vec<String> {
    let chart = &release.chart;
    let mut arguments = vec![
        format!("--namespace={}", release.namespace),
        format!("--values={}", values.path()),
    ];
    arguments.extend(
        chart
            .version
            .iter()
            .map(|version| format!("--version={version}")),
    );
    arguments.extend(chart.repository.iter().map(|url| format!("--repo={url}")));
    arguments.extend(chart.is_plain_http.then(|| "--plain-http".to_owned()));
    arguments.extend(["--", &release.name, &chart.reference].map(str::to_owned));
    arguments
}

fn memory(text: &str) -> Result<Memory, Error> {
    Memory::new(text)
        .map_err(|error| Error::Failed(format!("cannot prepare the input for helm: {error}")))
}

async fn run(arguments: &[String], deadline: Duration) -> Result<String, Error> {
    let mut command = Command::new("helm");
    // These would lead to another cluster, to records that Flux does not find, or to values in a log.
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("HELM_KUBE") || text.starts_with("HELM_DRIVER") || text == "HELM_DEBUG"
        {
            command.env_remove(&name);
        }
    }
    // No cache of kinds: an earlier cluster may have had the same address.
    command
        .env("KUBECACHEDIR", "/dev/null")
        .env("KUBECONFIG", "/dev/null");
    command.env("HELM_NO_PLUGINS", "1").args(arguments);
    match Runner::guarded()
        .timeout(deadline)
        .output(&mut command)
        .await
    {
        Ok(output) if output.status.success() => {
            Ok(String::from_utf8_lossy(&output.stdout).into_owned())
        }
        Ok(output) => Err(Error::Failed(format!(
            "helm: {}",
            program::complaint(&output)
        ))),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Err(Error::NoHelm),
        Err(error) => Err(Error::Failed(format!("helm: {error}"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::installation::Manner;

    #[test]
    fn only_an_upgrade_of_what_was_deployed_is_taken_back() {
        let release = Release {
            manner: Manner {
                waits: true,
                rolls_back: true,
                ..Manner::default()
            },
            ..Release::default()
        };
        for (major, action, was_deployed, expected) in [
            (3, Action::Install, false, "install --wait"),
            (3, Action::Upgrade, false, "upgrade --reset-values --wait"),
            (
                3,
                Action::Upgrade,
                true,
                "upgrade --reset-values --wait --atomic",
            ),
            (
                4,
                Action::Resume,
                true,
                "install --replace --server-side=false --wait",
            ),
            (
                4,
                Action::Upgrade,
                true,
                "upgrade --reset-values --server-side=false --wait --rollback-on-failure",
            ),
        ] {
            assert_eq!(
                Helm { major }
                    .options(&release, action, was_deployed)
                    .join(" "),
                expected
            );
        }
    }
}
