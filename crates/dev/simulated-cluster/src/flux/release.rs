//! HelmReleases, after helm-controller's `helmrelease_controller.go` and `internal/reconcile`.
//!
//! A release of the same name that somebody else has made is upgraded. Objects of other releases are
//! taken over, unless `disableTakeOwnership` is set.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::sync::oneshot;

use super::context::{
    BACKOFF, Context, SOURCES, documents, duration, message, or, sha256, target, uid,
};
use super::kustomization::dependencies;
use super::programs::run;
use super::report::Report;
use super::storage::last_release;
use crate::api::{condition, items, name, namespace, now, text};

/// The pause after which nothing is tried again by itself.
const FOR_GOOD: Duration = Duration::from_secs(365 * 24 * 3600);

/// A run of helm.
struct Action {
    /// The HelmRelease as it was at the start.
    object: Value,
    inputs: String,
    is_install: bool,
    /// The entry of the history, without status and times.
    snapshot: Value,
    outcome: oneshot::Receiver<Result<(), String>>,
}

#[derive(Default)]
pub(super) struct Releases {
    running: BTreeMap<String, Action>,
    /// By uid: the inputs of the last run, and how often they have failed.
    failures: BTreeMap<String, (String, i64)>,
}

impl Releases {
    pub(super) async fn reconcile(
        &mut self,
        context: &mut Context,
        object: &Value,
    ) -> Option<Report> {
        if let Some(action) = self.running.get_mut(&uid(object)) {
            let outcome = action.outcome.try_recv().ok()?;
            let action = self.running.remove(&uid(object))?;
            let is_current =
                action.object["metadata"]["generation"] == object["metadata"]["generation"];
            let report = self.finish(context, &action, outcome);
            context.wake.notify_one();
            return is_current.then_some(report);
        }
        self.begin(context, object).await.unwrap_or_else(Some)
    }

    async fn begin(
        &mut self,
        context: &mut Context,
        object: &Value,
    ) -> Result<Option<Report>, Report> {
        let artifact = artifact(context, object).await?;
        let values = values(context, object).await;
        let values = values
            .map_err(|why| Report::failed("ValuesError", why))?
            .to_string();
        let inputs = format!("{} {}", artifact["digest"], sha256(&values));
        let is_settled = matches!(
            text(&condition(object, "Ready")["reason"]),
            "InstallSucceeded" | "UpgradeSucceeded" | "InstallFailed" | "UpgradeFailed"
        );
        if !context.is_due(object, &inputs) && is_settled {
            return Ok(None);
        }
        let ready = dependencies(context, object).await;
        ready.map_err(|why| Report::failed("DependencyNotReady", why))?;
        let failed = |why| Report::failed("StateError", why);
        let (spec, own) = (&object["spec"], namespace(object));
        let space = or(&spec["targetNamespace"], own);
        if space != or(&spec["storageNamespace"], own) {
            return Err(failed(
                "the sandbox needs storageNamespace to be the targetNamespace".to_owned(),
            ));
        }
        let prefixed = format!("{}-{}", text(&spec["targetNamespace"]), name(object));
        let release = or(&spec["releaseName"], prefixed.trim_start_matches('-'));
        let chart = context.artifact(text(&artifact["digest"]));
        let metadata = std::fs::read_to_string(chart.join("Chart.yaml")).unwrap_or_default();
        let metadata: Value = serde_json::from_str(&metadata).unwrap_or_default();
        let stored = last_release(&context.api, space, release)
            .await
            .map_err(failed)?;
        let (last, state) = (
            stored["version"].as_u64().unwrap_or(0),
            &stored["info"]["status"],
        );
        let mut snapshot = json!({"name": release, "namespace": space, "version": last,
            "chartName": metadata["name"], "chartVersion": metadata["version"],
            "configDigest": format!("sha256:{}", sha256(&values)), "digest": format!("sha256:{}", sha256(&inputs))});
        let known = &object["status"]["history"][0];
        if state == "deployed" && known["version"] == last && known["digest"] == snapshot["digest"]
        {
            context.rest(object, &inputs, FOR_GOOD);
            return Ok(Some(succeeded(known)));
        }
        snapshot["version"] = (last + 1).into();
        let (is_install, verb) = if last == 0 {
            (true, "install")
        } else {
            (false, "upgrade")
        };
        let timeout = duration(&[&spec[verb]["timeout"], &spec["timeout"]]);
        let mut helm = context
            .home
            .command("helm", &[verb, "--namespace", space, "--values=-"]);
        helm.env("KUBECONFIG", context.home.0.join("kubeconfig"));
        helm.arg(format!("--timeout={}ms", timeout.as_millis()));
        let flags = [
            // An upgrade applies as the revision before it did, and only the server knows conflicts.
            (
                "--force-conflicts",
                is_install || stored["apply_method"] == "ssa",
            ),
            ("--wait", spec[verb]["disableWait"] != true),
            (
                "--take-ownership",
                spec[verb]["disableTakeOwnership"] != true,
            ),
            ("--create-namespace", spec[verb]["createNamespace"] == true),
            ("--skip-crds", is_install && spec[verb]["crds"] == "Skip"),
            ("--reset-values", !is_install),
        ];
        helm.args(flags.iter().filter(|it| it.1).map(|it| it.0));
        helm.args(["--", release]).arg(chart);
        let ((sender, outcome), wake) = (oneshot::channel(), context.wake.clone());
        tokio::spawn(async move {
            let _ = sender.send(run(helm, &values).await.map(drop));
            wake.notify_one();
        });
        let message = format!(
            "Running '{verb}' action with timeout of {}m{}s",
            timeout.as_secs() / 60,
            timeout.as_secs() % 60
        );
        let report = Report::progressing(message)
            .with("lastAttemptedRevision", metadata["version"].clone())
            .with("lastAttemptedReleaseAction", verb.into())
            .with(
                "lastAttemptedConfigDigest",
                snapshot["configDigest"].clone(),
            )
            .with(
                "lastAttemptedGeneration",
                object["metadata"]["generation"].clone(),
            )
            .with("storageNamespace", space.into());
        let action = Action {
            object: object.clone(),
            inputs,
            is_install,
            snapshot,
            outcome,
        };
        self.running.insert(uid(object), action);
        Ok(Some(report))
    }

    fn finish(
        &mut self,
        context: &mut Context,
        action: &Action,
        outcome: Result<(), String>,
    ) -> Report {
        let (object, mut snapshot) = (&action.object, action.snapshot.clone());
        snapshot["status"] = if outcome.is_ok() {
            "deployed"
        } else {
            "failed"
        }
        .into();
        (snapshot["firstDeployed"], snapshot["lastDeployed"]) = (now().into(), now().into());
        let earlier = self
            .failures
            .remove(&uid(object))
            .filter(|it| it.0 == action.inputs);
        let (report, pause) = match outcome {
            Ok(()) => (succeeded(&snapshot), FOR_GOOD),
            Err(why) => {
                let failures = earlier.map_or(1, |it| it.1 + 1);
                self.failures
                    .insert(uid(object), (action.inputs.clone(), failures));
                let (verb, reason) = if action.is_install {
                    ("install", "InstallFailed")
                } else {
                    ("upgrade", "UpgradeFailed")
                };
                let why = why.split_once(" FAILED: ").map_or(&*why, |it| it.1);
                let (space, release) = (text(&snapshot["namespace"]), text(&snapshot["name"]));
                let message = format!(
                    "Helm {verb} failed for release {space}/{release} with chart {}: {why}",
                    chart(&snapshot)
                );
                let retries = object["spec"][verb]["remediation"]["retries"]
                    .as_i64()
                    .unwrap_or_default();
                let goes_on = object["spec"][verb]["strategy"]["name"] == "RetryOnFailure";
                let (report, pause) = match !goes_on && (0..failures).contains(&retries) {
                    true => (Report::stalled(reason, message), FOR_GOOD),
                    false => (Report::failed(reason, message), BACKOFF),
                };
                (report.and(["Released", "False", reason]), pause)
            }
        };
        context.rest(object, &action.inputs, pause);
        report.with("history", vec![snapshot].into())
    }
}

fn chart(snapshot: &Value) -> String {
    format!(
        "{}@{}",
        text(&snapshot["chartName"]),
        text(&snapshot["chartVersion"])
    )
}

fn succeeded(snapshot: &Value) -> Report {
    let version = &snapshot["version"];
    let (verb, reason) = if version == 1 {
        ("install", "InstallSucceeded")
    } else {
        ("upgrade", "UpgradeSucceeded")
    };
    let (space, release) = (text(&snapshot["namespace"]), text(&snapshot["name"]));
    let message = format!(
        "Helm {verb} succeeded for release {space}/{release}.v{version} with chart {}",
        chart(snapshot)
    );
    Report::ready(reason, message).and(["Released", "True", reason])
}

/// The artifact of the chart. For `spec.chart`, a HelmChart is made first.
async fn artifact(context: &mut Context, object: &Value) -> Result<Value, Report> {
    let failed = |why| {
        Report::failed(
            "ArtifactFailed",
            format!("could not get Source object: {why}"),
        )
    };
    let (reference, template) = (
        &object["spec"]["chartRef"],
        &object["spec"]["chart"]["spec"],
    );
    let own = format!("{}-{}", namespace(object), name(object));
    let (kind, key) = match reference.is_null() {
        true => (
            "HelmChart",
            (target(object, &template["sourceRef"]).0, &*own),
        ),
        false => (text(&reference["kind"]), target(object, reference)),
    };
    if reference.is_null() {
        let source = &template["sourceRef"];
        let chart = json!({"apiVersion": SOURCES, "kind": kind, "metadata": {"name": own}, "spec": {
            "chart": template["chart"], "version": template["version"], "interval": object["spec"]["interval"],
            "sourceRef": {"kind": source["kind"], "name": source["name"]}}});
        let path = context.path(SOURCES, kind, key).await.map_err(failed)?;
        let path = format!("{path}?fieldManager=helm-controller&force=true");
        context
            .api
            .apply(&path, &chart)
            .await
            .map_err(message)
            .map_err(failed)?;
    }
    let mut source = context.get(SOURCES, kind, key).await.map_err(failed)?;
    let ready = condition(&source, "Ready");
    if ready["status"] != "True" || ready["observedGeneration"] != source["metadata"]["generation"]
    {
        let why = ready["message"]
            .as_str()
            .filter(|_| ready["status"] == "False");
        let why = why.unwrap_or("latest generation of object has not been reconciled");
        return Err(Report::failed(
            "SourceNotReady",
            format!("{kind} '{}/{}' is not ready: {why}", key.0, key.1),
        ));
    }
    Ok(source["status"]["artifact"].take())
}

async fn values(context: &mut Context, object: &Value) -> Result<Value, String> {
    let (mut values, namespace) = (json!({}), namespace(object));
    for source in items(&object["spec"]["valuesFrom"]) {
        let (kind, name) = (text(&source["kind"]), text(&source["name"]));
        let key = or(&source["valuesKey"], "values.yaml");
        let failed = |why| {
            format!(
                "could not resolve {kind} chart values reference '{namespace}/{name}' with key '{key}': {why}"
            )
        };
        let content = match context.data(kind, (namespace, name)).await {
            Ok(mut data) => data
                .remove(key)
                .ok_or_else(|| failed("key not found".to_owned()))?,
            Err(_) if source["optional"] == true => continue,
            Err(why) => return Err(failed(why)),
        };
        let more = match source["targetPath"].as_str() {
            Some(path) => path
                .rsplit('.')
                .fold(content.into(), |inner: Value, key| json!({key: inner})),
            None => documents(&content)
                .map_err(failed)?
                .pop()
                .unwrap_or_default(),
        };
        merge(&mut values, &more);
    }
    merge(&mut values, &object["spec"]["values"]);
    Ok(values)
}

fn merge(values: &mut Value, more: &Value) {
    for (key, value) in more.as_object().into_iter().flatten() {
        match values[key].is_object() && value.is_object() {
            true => merge(&mut values[key], value),
            false => values[key] = value.clone(),
        }
    }
}
