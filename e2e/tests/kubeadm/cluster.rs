//! A kubeadm cluster with a workload, and the checks that scenarios make on it.

use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use nico_api::kubernetes_cluster::{KubernetesClusterStatus, conditions};
use nico_api::{condition, labels};
use nico_e2e::{Lab, nico_binary, say};
use nico_sandbox::kubeadm::{self, Kubeadm, Settings};
use nico_sandbox::stack::Stack;
use nico_sandbox::{FIVE_HOSTS, Sandbox, manifests};
use nico_testbed::poll;
use serde_json::{Value, json};
use tokio::task::block_in_place;

/// The longest wait is for an upgrade of five nodes.
const DEADLINE: Duration = Duration::from_secs(720);

/// A sixth host, which is in no cluster at first.
pub(super) const SPARE: &str = "cp-04";

/// Starts six hosts with their Machines, and the operator.
pub(super) async fn start(kubeadm: &Kubeadm) -> Result<Lab> {
    let stack = block_in_place(|| {
        let mut sandbox = Sandbox::create(&nico_binary()?)?;
        kubeadm.install(&mut sandbox)?;
        sandbox.add_hosts(&[FIVE_HOSTS, &[(SPARE, 14)]].concat())?;
        anyhow::Ok(Stack::start(sandbox, &[])?)
    })?;
    let mut lab = Lab::on(stack).await?;
    lab.restart_operator()?;
    lab.create_machines().await?;
    let spare = json!({
        "apiVersion": "nio.homystack.com/v1alpha1", "kind": "Machine", "metadata": {"name": SPARE},
        "spec": {
            "ipAddress": lab.stack.sandbox().network().address(14),
            "sshUser": "root",
            "sshKeySecretRef": {"name": manifests::KEY_SECRET},
        },
    });
    lab.apply(&spare.to_string()).await?;
    Ok(lab)
}

/// Forms the cluster, and starts the workload with its client.
pub(super) async fn form(lab: &Lab) -> Result<()> {
    lab.apply(&manifests::kubeadm_cluster(lab.stack.sandbox()))
        .await?;
    wait_for(lab, "the cluster is Ready", is_settled).await?;
    let secret = lab.secrets().get("home-kubeconfig").await?;
    let kubeconfig = secret
        .data
        .context("the Secret is empty")?
        .remove("kubeconfig");
    let directory = lab.kubectl.directory();
    std::fs::write(
        directory.join("home.kubeconfig"),
        kubeconfig.context("no kubeconfig")?.0,
    )?;
    std::fs::write(directory.join("web.yaml"), kubeadm::WORKLOAD)?;
    kubectl(lab, &["apply", "-f", "web.yaml"]).await?;
    for workload in ["deployment/web", "daemonset/client"] {
        kubectl(lab, &["rollout", "status", workload, "--timeout=3m"]).await?;
    }
    Ok(())
}

/// Pushes settings, has the operator look at once, and returns the commit.
pub(super) async fn push(lab: &Lab, settings: &Settings, message: &str) -> Result<String> {
    let commit = settings.commit(lab.stack.sandbox().repository(), message)?;
    announce(lab, commit).await
}

/// Has the operator look for a commit at once, and returns that commit.
pub(super) async fn announce(lab: &Lab, commit: String) -> Result<String> {
    patch(
        lab,
        &json!({"metadata": {"annotations": {labels::RECONCILE_AT: commit}}}),
    )
    .await?;
    Ok(commit)
}

/// Applies a merge patch to the KubernetesCluster.
pub(super) async fn patch(lab: &Lab, patch: &Value) -> Result<()> {
    let patch = patch.to_string();
    lab.kubectl(&["patch", "kcluster", "home", "--type=merge", "-p", &patch])
        .await?;
    Ok(())
}

/// Pushes settings and waits until every node runs them.
pub(super) async fn roll_out(lab: &Lab, settings: &Settings, message: &str) -> Result<()> {
    let commit = push(lab, settings, message).await?;
    wait_for_success(lab, &commit, message).await
}

/// Waits until every node runs a commit.
pub(super) async fn wait_for_success(lab: &Lab, commit: &str, message: &str) -> Result<()> {
    let status = wait_for(lab, message, |status| {
        let is_current = status
            .revision
            .as_ref()
            .is_some_and(|it| it.commit == commit);
        is_current && is_settled(status) || has_failed(status, commit)
    })
    .await?;
    ensure!(
        !has_failed(&status, commit),
        "the rollout stopped: {:?}",
        status.rollout
    );
    Ok(())
}

pub(super) fn is_settled(status: &KubernetesClusterStatus) -> bool {
    condition::is_true(&status.conditions, conditions::READY)
        && !condition::is_true(&status.conditions, conditions::ROLLING_OUT)
}

pub(super) fn has_failed(status: &KubernetesClusterStatus, commit: &str) -> bool {
    let rolling_out = condition::find(&status.conditions, conditions::ROLLING_OUT);
    rolling_out.is_some_and(|it| it.reason == "NodeFailed")
        && status
            .rollout
            .as_ref()
            .is_some_and(|it| it.target_commit == commit)
}

/// Waits for a status that describes the present spec and satisfies `is_desired`.
pub(super) async fn wait_for(
    lab: &Lab,
    what: &str,
    is_desired: impl Fn(&KubernetesClusterStatus) -> bool,
) -> Result<KubernetesClusterStatus> {
    let look = async || {
        let cluster = lab.clusters().get("home").await?;
        let status = cluster.status.context("there is no status")?;
        let is_observed = status.observed_generation == cluster.metadata.generation;
        ensure!(
            is_observed && is_desired(&status),
            "the rollout is {:?}",
            status.rollout
        );
        Ok(status)
    };
    let status = poll(DEADLINE, |_| Duration::from_millis(500), look).await;
    status.map_err(|last| anyhow!("waited {DEADLINE:?} for: {what}; {last:?}"))
}

/// `kubectl` for the workload cluster.
pub(super) async fn kubectl(lab: &Lab, arguments: &[&str]) -> Result<String> {
    lab.kubectl(&[&["--kubeconfig=home.kubeconfig"], arguments].concat())
        .await
}

/// The output of a shell command that succeeds on a host.
pub(super) fn run_on(lab: &Lab, host: &str, command: &str) -> Result<String> {
    let sandbox = lab.stack.sandbox();
    let output = block_in_place(|| sandbox.host(host).map(|host| host.run(command)));
    let output = output.context("no such host")??;
    ensure!(output.status.success(), "`{command}` on {host}: {output:?}");
    Ok(String::from_utf8(output.stdout)?.trim().to_owned())
}

/// Waits until a shell command succeeds on a host.
pub(super) async fn wait_on(lab: &Lab, host: &str, command: &str) -> Result<String> {
    let look = async || run_on(lab, host, command);
    let output = poll(DEADLINE / 3, |_| Duration::from_millis(200), look).await;
    output.map_err(|last| anyhow!("waited {:?}: {last:?}", DEADLINE / 3))
}

pub(super) async fn ensure_that_no_request_failed(lab: &Lab) -> Result<()> {
    let count = kubectl(lab, &["logs", "daemonset/client", "--tail=1"]).await?;
    say(count.trim());
    ensure!(
        count.trim().ends_with(" requests, 0 failed"),
        "the client reports: {count}"
    );
    Ok(())
}
