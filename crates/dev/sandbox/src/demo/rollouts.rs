//! The steps that need real Kubernetes: a workload, a good commit and a bad one.
//!
//! Each claim that the demo prints is checked on the workload cluster itself, and fails the demo if
//! it is not true.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use kube::Client;
use kube::api::Api;
use nico_api::kubernetes_cluster::{KubernetesClusterStatus, conditions};
use nico_api::{KubernetesCluster, condition};

use super::DemoError;
use super::availability::{Availability, Probes};
use super::commands::MANIFEST;
use super::narrator::{Narrator, REFRESH};
use super::terminal::Style;
use crate::kubeadm::Settings;
use crate::manifests::CLUSTER_NAME;
use crate::stack::Stack;

/// How long a rollout may take; several times the usual.
const TIMEOUT: Duration = Duration::from_secs(420);

/// The old API server may take 30 s to end, and only then can the new one refuse its flag.
const IMPATIENCE: &str = "nodeReadyTimeout: 45s";
const MAX_PODS: &str = "--max-pods=64";
const MISTYPED_FLAG: &str = "--audit-log-maxagee=30";

const KUBECONFIG: &str = "--kubeconfig=home.kubeconfig";

/// How a rollout ended.
#[derive(Debug)]
enum Outcome {
    Finished,
    Stopped {
        failed: Vec<String>,
        message: String,
    },
}

impl Narrator {
    pub(super) async fn deploy_workload(
        &mut self,
        stack: &Stack,
        begun: Instant,
    ) -> Result<(), DemoError> {
        let kubectl = stack.kubectl();
        self.user(&kubectl, &[KUBECONFIG, "apply", "-f", "web.yaml"])
            .await?;
        for workload in ["deployment/web", "daemonset/client"] {
            let wait = [KUBECONFIG, "rollout", "status", workload, "--timeout=3m"];
            self.unless_interrupted(kubectl.run(&wait)).await??;
        }
        self.terminal.done(
            begun.elapsed(),
            "two Pods on the workers are serving a client",
        );
        Ok(())
    }

    pub(super) async fn tell_of_rollouts(
        &mut self,
        stack: &Stack,
        mut settings: Settings,
    ) -> Result<(), DemoError> {
        let begun = self
            .step("A good commit: nodes are updated one at a time, and workers are drained first");
        settings.kubelet_flags = vec![MAX_PODS];
        self.terminal.command(&format!(
            "$EDITOR settings.nix    # kubeletFlags = [ \"{MAX_PODS}\" ];"
        ));
        let commit = self.push_settings(stack, &settings, "Allow 64 Pods on a node")?;
        self.follow_rollout(stack, &commit).await?;
        self.check_max_pods(stack).await?;
        self.check_client(stack).await?;
        self.terminal.done(
            begun.elapsed(),
            "every node runs the commit, and no request failed",
        );

        let begun = self.step("A bad commit: a typo in an API server flag");
        // The default would make the audience wait ten minutes for the rollback.
        let repository = stack.sandbox().repository();
        let manifest = repository.read(MANIFEST)?;
        let (start, _) = manifest.split_once("rollout:").unwrap_or_default();
        repository.write(
            MANIFEST,
            &format!("{start}rollout: {{minHealthyTime: 5s, {IMPATIENCE}}}\n"),
        )?;
        self.terminal
            .command(&format!("$EDITOR {MANIFEST}    # {IMPATIENCE}"));
        self.stop_bad_commit(stack, settings.clone()).await?;
        self.terminal.command("git revert --no-commit HEAD");
        repository.write(MANIFEST, &manifest)?;
        let revert = self.push_settings(stack, &settings, "Revert the flag")?;
        self.follow_rollout(stack, &revert).await?;
        self.check_client(stack).await?;
        self.terminal.done(
            begun.elapsed(),
            "the cluster is Ready, and no request failed",
        );
        Ok(())
    }

    async fn stop_bad_commit(
        &mut self,
        stack: &Stack,
        mut settings: Settings,
    ) -> Result<(), DemoError> {
        let client = stack.client().await?;
        let hosts = stack.sandbox().hosts().iter();
        let control_planes: Vec<_> = hosts
            .filter(|host| host.name().starts_with("cp-"))
            .collect();
        let availability = Availability::start(&control_planes).map_err(DemoError::Probe)?;
        let mut probes = availability.subscribe();
        let is_probed = probes.wait_for(|probes| probes.len() == control_planes.len());
        drop(self.unless_interrupted(is_probed).await?);
        self.availability = Some(availability);

        settings.api_server_flags = vec![MISTYPED_FLAG];
        self.terminal.command(&format!(
            "$EDITOR settings.nix    # apiServerFlags = [ \"{MISTYPED_FLAG}\" ];"
        ));
        let commit = self.push_settings(stack, &settings, "Keep audit logs for 30 days")?;
        let stopped_and_recovered = async {
            let Outcome::Stopped { failed, message } = outcome(&client, &commit).await? else {
                return Err(DemoError::Rollout(
                    "the bad commit reached every node".to_owned(),
                ));
            };
            let recovered = probes.wait_for(|probes| probes.values().all(|it| it.is_ready));
            match tokio::time::timeout(TIMEOUT, recovered).await {
                Ok(Ok(probes)) => Ok((failed, probes.clone())),
                _ => Err(DemoError::Rollout(format!(
                    "an API server is still down after: {message}"
                ))),
            }
        };
        let result = self
            .with_view(&client, Instant::now(), stopped_and_recovered)
            .await;
        self.availability = None;
        let (failed, probes) = result??;
        self.show_status(stack, "was rolled back").await?;
        for claim in containment(&failed, &probes).map_err(DemoError::Rollout)? {
            self.terminal.line(Style::Good, &format!("      ✓ {claim}"));
        }
        Ok(())
    }

    /// Waits until every node runs a commit.
    async fn follow_rollout(&mut self, stack: &Stack, commit: &str) -> Result<(), DemoError> {
        let client = stack.client().await?;
        match self
            .with_view(&client, Instant::now(), outcome(&client, commit))
            .await??
        {
            Outcome::Finished => Ok(()),
            Outcome::Stopped { message, .. } => Err(DemoError::Rollout(format!(
                "the rollout stopped: {message}"
            ))),
        }
    }

    fn push_settings(
        &mut self,
        stack: &Stack,
        settings: &Settings,
        message: &str,
    ) -> Result<String, DemoError> {
        stack
            .sandbox()
            .repository()
            .write(Settings::FILE, &settings.to_nix())?;
        self.push(stack, message)
    }

    async fn check_max_pods(&mut self, stack: &Stack) -> Result<(), DemoError> {
        let columns = "custom-columns=NAME:.metadata.name,PODS:.status.capacity.pods";
        let table = self
            .user(
                &stack.kubectl(),
                &[KUBECONFIG, "get", "nodes", "-o", columns],
            )
            .await?;
        let updated = table.lines().filter(|line| line.ends_with(" 64")).count();
        if updated != stack.sandbox().hosts().len() {
            return Err(DemoError::Rollout(format!(
                "only {updated} kubelets have {MAX_PODS}"
            )));
        }
        Ok(())
    }

    async fn check_client(&mut self, stack: &Stack) -> Result<(), DemoError> {
        let logs = [KUBECONFIG, "logs", "daemonset/client", "--tail=1"];
        let count = self.user(&stack.kubectl(), &logs).await?;
        if !count.trim_end().ends_with(" requests, 0 failed") {
            return Err(DemoError::Rollout(format!(
                "the client reports: {}",
                count.trim_end()
            )));
        }
        Ok(())
    }
}

/// Waits until the rollout of a commit has ended.
async fn outcome(client: &Client, commit: &str) -> Result<Outcome, DemoError> {
    let clusters = Api::<KubernetesCluster>::default_namespaced(client.clone());
    let deadline = Instant::now() + TIMEOUT;
    while Instant::now() < deadline {
        let status = clusters.get(CLUSTER_NAME).await?.status;
        if let Some(outcome) = status.and_then(|status| outcome_in(&status, commit)) {
            return Ok(outcome);
        }
        tokio::time::sleep(REFRESH).await;
    }
    Err(DemoError::Rollout(format!(
        "the rollout did not finish within {} s",
        TIMEOUT.as_secs()
    )))
}

fn outcome_in(status: &KubernetesClusterStatus, commit: &str) -> Option<Outcome> {
    let rolling_out = condition::find(&status.conditions, conditions::ROLLING_OUT)?;
    let is_current = status
        .revision
        .as_ref()
        .is_some_and(|it| it.commit == commit);
    if is_current
        && rolling_out.status == "False"
        && condition::is_true(&status.conditions, conditions::READY)
    {
        return Some(Outcome::Finished);
    }
    let rollout = status.rollout.as_ref()?;
    (rollout.target_commit == commit && rolling_out.reason == "NodeFailed").then(|| {
        Outcome::Stopped {
            failed: rollout.failed.clone(),
            message: rolling_out.message.clone(),
        }
    })
}

/// The claims that hold if only the one failed control plane was ever down; otherwise what happened.
fn containment(
    failed: &[String],
    probes: &BTreeMap<String, Probes>,
) -> Result<[String; 2], String> {
    let (down, up): (Vec<_>, Vec<_>) = probes.iter().partition(|(_, probes)| probes.failed > 0);
    match (&down[..], &up[..]) {
        ([(down, _)], [(first, of_first), (second, of_second)]) if failed == [down.as_str()] => {
            Ok([
                format!(
                    "the rollout stopped at {down}, which was rolled back and is serving again"
                ),
                format!(
                    "{first} and {second} stayed available: all {} /readyz probes passed",
                    of_first.passed + of_second.passed
                ),
            ])
        }
        _ => Err(format!(
            "the rollout failed on {failed:?}, and the /readyz probes were {probes:?}"
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_contained(failed: &str, failed_probes: [usize; 3]) -> bool {
        let probes = ["a", "b", "c"]
            .into_iter()
            .zip(failed_probes)
            .map(|(name, failed)| {
                (
                    name.to_owned(),
                    Probes {
                        failed,
                        ..Probes::default()
                    },
                )
            });
        containment(&[failed.to_owned()], &probes.collect()).is_ok()
    }

    #[test]
    fn a_bad_commit_is_contained_only_if_the_failed_control_plane_alone_was_down() {
        assert!(is_contained("b", [0, 9, 0]));
        assert!(!is_contained("b", [0, 9, 1]));
        assert!(!is_contained("b", [9, 0, 0]));
        assert!(!is_contained("b", [0, 0, 0]));
    }
}
