//! The chart's admission webhook, called by a real kube-apiserver.

use anyhow::{Context, Result, ensure};
use kube::api::{ObjectMeta, PostParams};
use nico_api::KubernetesCluster;
use nico_e2e::{Helm, Lab, Management, eventually, kubeadm_or_skip};
use serde_json::{Value, json};

const UPGRADE: &str = "upgrade nico charts/nico --namespace nico-system";
const UNREACHABLE: &str = "failed calling webhook";
const VALID: &str = "status.phase == 'Running'";
const INVALID: &str = "status.phase = 'Running'";
const POSITION: &str = "spec.rollout.gates[0].objects.expression is invalid: line 1, column 14";

#[tokio::test(flavor = "multi_thread")]
async fn invalid_values_and_forced_deletions_are_refused_and_no_other_write_needs_the_operator()
-> Result<()> {
    let Some(kubeadm) = kubeadm_or_skip().filter(|_| !Helm::is_missing()) else {
        return Ok(());
    };
    let (management, mut lab) = Management::start(&kubeadm, &[]).await?;
    let helm = &management.helm;
    lab.restart_operator()?;
    lab.run(async |lab| {
        is_checked(lab).await?;
        invalid_settings_are_refused(lab).await?;
        apply_protected(lab, "1d", &[]).await?;
        a_forced_apply_is_refused(lab, "run `nico delete safe`").await?;
        is_refused(
            apply_protected(lab, "99999999999999999999h", &[]).await,
            "290 years",
        )?;
        let backup = eventually("the operator manages the cluster", async || {
            let cluster = lab.clusters().get("home").await?;
            Ok(cluster.metadata.finalizers.is_some().then_some(cluster))
        })
        .await?;

        // The operator's `caBundle` survives an upgrade without its help.
        lab.stack.stop_operator();
        let bundle = ca_bundle(lab).await?;
        helm.run(UPGRADE)?;
        ensure!(ca_bundle(lab).await? == bundle);
        only_new_gates_and_windows_wait(lab).await?;
        restore(lab, backup).await?;
        a_forced_apply_is_refused(lab, "confirm-with-nico-delete").await?;

        helm.run(&format!("{UPGRADE} --set admission.failurePolicy=Ignore"))?;
        eventually("an invalid gate is stored", async || {
            apply(lab, "home", &rollout(INVALID, "UTC"), &[])
                .await
                .map(Some)
        })
        .await?;
        helm.run(&format!("{UPGRADE} --reset-values"))?;
        lab.restart_operator()?;
        is_checked(lab).await?;
        ensure!(ca_bundle(lab).await? == bundle);
        apply(lab, "home", &rollout(INVALID, "Asia/Tokyo"), &[]).await?;

        lab.nico(&["delete", "safe", "--yes", "--wait"]).await?;
        lab.kubectl(&["create", "namespace", "other"]).await?;
        apply_protected(lab, "1d", &["--namespace=other"]).await?;
        lab.kubectl(&["delete", "namespace", "other", "--timeout=3m"])
            .await?;

        let secret = ["secret/nico-admission-tls", "--namespace=nico-system"];
        lab.kubectl(&[&["delete"][..], &secret].concat()).await?;
        eventually("the certificate is replaced", async || {
            Ok((ca_bundle(lab).await? != bundle).then_some(()))
        })
        .await?;
        is_checked(lab).await?;
        ensure!(!lab.operator_log().contains("forbidden"));

        lab.stack.stop_operator();
        helm.run("uninstall nico --namespace nico-system")?;
        lab.kubectl(&[&["wait", "--for=delete"][..], &secret].concat())
            .await?;
        apply(lab, "home", &rollout(VALID, "UTC"), &[])
            .await
            .map(drop)
    })
    .await
}

async fn invalid_settings_are_refused(lab: &Lab) -> Result<()> {
    let zone = "spec.rollout.schedule.timeZone is \"CEST\"; use";
    // The cluster does not exist in the first round, has no gates in the second, and has valid ones in the third.
    for next in [
        json!({}),
        rollout(VALID, "UTC"),
        rollout(VALID, "Europe/Berlin"),
    ] {
        for (invalid, cause) in [
            (rollout(INVALID, "UTC"), POSITION),
            (rollout(VALID, "CEST"), zone),
        ] {
            for flags in [
                &[][..],
                &["--force"],
                &["--server-side", "--force-conflicts"],
            ] {
                let result = apply(lab, "home", &invalid, flags).await;
                is_refused(result, cause).with_context(|| flags.join(" "))?;
            }
        }
        apply(lab, "home", &next, &[]).await?;
    }
    // `--force` has not deleted the cluster.
    let generation = [
        "get",
        "kcluster/home",
        "--output=jsonpath={.metadata.generation}",
    ];
    ensure!(lab.kubectl(&generation).await? == "3");
    Ok(())
}

/// The API server itself finds the typo, before any webhook, so kubectl tries to delete the cluster.
async fn a_forced_apply_is_refused(lab: &Lab, cause: &str) -> Result<()> {
    let uid = lab.clusters().get("safe").await?.metadata.uid;
    is_refused(apply_protected(lab, "daily", &["--force"]).await, cause)?;
    let after = lab.clusters().get("safe").await?.metadata;
    ensure!(after.uid == uid && after.deletion_timestamp.is_none());
    Ok(())
}

async fn apply_protected(lab: &Lab, interval: &str, flags: &[&str]) -> Result<String> {
    let spec = json!({"deletionProtection": true, "backup": {"interval": interval}});
    apply_spec(lab, "safe", spec, flags).await
}

async fn only_new_gates_and_windows_wait(lab: &Lab) -> Result<()> {
    is_refused(
        apply(lab, "home", &rollout(VALID, "UTC"), &[]).await,
        UNREACHABLE,
    )?;
    is_refused(
        apply(lab, "new", &rollout(VALID, "UTC"), &[]).await,
        UNREACHABLE,
    )?;
    apply(lab, "new", &Value::Null, &[]).await?;
    apply(lab, "new", &json!({"maxUnavailableWorkers": 2}), &[]).await?;
    lab.kubectl(&["annotate", "kcluster/home", "a=b"]).await?;
    let mut without_window = rollout(VALID, "UTC");
    without_window["schedule"].take();
    apply(lab, "home", &without_window, &[]).await.map(drop)
}

/// Creates a cluster from its backup, under another name. The manual has users do that while no operator runs.
async fn restore(lab: &Lab, mut backup: KubernetesCluster) -> Result<()> {
    backup.metadata = ObjectMeta {
        name: Some("restored".to_owned()),
        finalizers: backup.metadata.finalizers,
        ..ObjectMeta::default()
    };
    let parameters = PostParams::default();
    lab.clusters().create(&parameters, &backup).await?;
    Ok(())
}

/// Waits until the API server has loaded the webhook's current configuration.
async fn is_checked(lab: &Lab) -> Result<()> {
    eventually("the webhook answers", async || {
        let result = apply(
            lab,
            "probe",
            &rollout(INVALID, "UTC"),
            &["--dry-run=server"],
        )
        .await;
        is_refused(result, POSITION).map(Some)
    })
    .await
}

fn is_refused(result: Result<String>, cause: &str) -> Result<()> {
    let error = result.err().context("it was accepted")?;
    ensure!(error.to_string().contains(cause), "{error}");
    Ok(())
}

async fn ca_bundle(lab: &Lab) -> Result<String> {
    let path = "--output=jsonpath={.webhooks[0].clientConfig.caBundle}";
    lab.kubectl(&["get", "validatingwebhookconfiguration/nico-admission", path])
        .await
}

async fn apply(lab: &Lab, name: &str, rollout: &Value, flags: &[&str]) -> Result<String> {
    apply_spec(lab, name, json!({"rollout": rollout}), flags).await
}

async fn apply_spec(lab: &Lab, name: &str, mut spec: Value, flags: &[&str]) -> Result<String> {
    spec["gitRepo"] = json!("file:///none");
    spec["controlPlane"] = json!({"machines": ["cp-01"]});
    let cluster = json!({
        "apiVersion": "nico.homystack.com/v1alpha1", "kind": "KubernetesCluster", "metadata": {"name": name},
        "spec": spec,
    });
    let arguments = [&["apply", "-f", "-"], flags].concat();
    Ok(lab
        .kubectl
        .run_with_input(&arguments, &cluster.to_string())
        .await?)
}

fn rollout(expression: &str, zone: &str) -> Value {
    let objects = json!({"apiVersion": "v1", "kind": "Pod", "expression": expression});
    json!({
        "gates": [{"name": "pods", "objects": objects}],
        "schedule": {"timeZone": zone, "windows": [{"start": "22:00", "end": "04:00"}]},
    })
}
