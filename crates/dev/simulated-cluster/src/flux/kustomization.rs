//! Kustomizations, after kustomize-controller's `kustomization_controller.go`.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::apply::{Owner, inventory};
use super::build;
use super::context::{Context, KUSTOMIZE, SOURCES, duration, occasion, target, uid};
use super::health::Wait;
use super::report::Report;
use crate::api::{condition, items, text};

/// By uid, those that are applied and wait for their objects: the occasion, the inventory, the wait.
#[derive(Default)]
pub(super) struct Kustomizations(BTreeMap<String, (String, Value, Wait)>);

/// Refuses unless all of `dependsOn` are ready; gives them with their names.
pub(super) async fn dependencies(
    context: &mut Context,
    object: &Value,
) -> Result<Vec<(String, Value)>, String> {
    let mut all = Vec::new();
    for reference in items(&object["spec"]["dependsOn"]) {
        let (version, kind) = (text(&object["apiVersion"]), text(&object["kind"]));
        let key = target(object, reference);
        let shown = format!("{}/{}", key.0, key.1);
        let found = context
            .get(version, kind, key)
            .await
            .map_err(|why| match version {
                KUSTOMIZE => format!("dependency '{shown}' not found: {why}"),
                _ => format!("unable to get '{shown}' dependency: {why}"),
            })?;
        if found["status"]["observedGeneration"] != found["metadata"]["generation"]
            || condition(&found, "Ready")["status"] != "True"
        {
            return Err(format!("dependency '{shown}' is not ready"));
        }
        all.push((shown, found));
    }
    Ok(all)
}

async fn check_dependencies(
    context: &mut Context,
    object: &Value,
    revision: &str,
) -> Result<(), String> {
    let own = &object["spec"]["sourceRef"];
    for (shown, other) in dependencies(context, object).await? {
        let source = &other["spec"]["sourceRef"];
        let is_shared =
            source["kind"] == own["kind"] && target(&other, source) == target(object, own);
        if is_shared && other["status"]["lastAppliedRevision"] != revision {
            return Err(format!("dependency '{shown}' revision is not up to date"));
        }
    }
    Ok(())
}

impl Kustomizations {
    pub(super) async fn reconcile(
        &mut self,
        context: &mut Context,
        object: &Value,
        default_keys: Option<(&str, &str)>,
    ) -> Option<Report> {
        let spec = &object["spec"];
        let (kind, key) = (
            text(&spec["sourceRef"]["kind"]),
            target(object, &spec["sourceRef"]),
        );
        let source = context.get(SOURCES, kind, key).await;
        let artifact = source
            .as_ref()
            .map_or(&Value::Null, |it| &it["status"]["artifact"]);
        let Some(revision) = artifact["revision"].as_str() else {
            context.attempts.remove(&uid(object));
            let empty = "Source artifact not found, retrying in 30s".to_owned();
            return Some(Report::failed(
                "ArtifactFailed",
                source.err().unwrap_or(empty),
            ));
        };
        if !context.is_due(object, revision) {
            return None;
        }
        let (uid, occasion) = (uid(object), occasion(object, revision));
        let (inventory, mut wait) = match self.0.remove(&uid).filter(|it| it.0 == occasion) {
            Some((_, inventory, wait)) => (inventory, wait),
            None => {
                if let Err(why) = check_dependencies(context, object, revision).await {
                    return Some(Report::failed("DependencyNotReady", why));
                }
                match apply(context, object, artifact, default_keys).await {
                    Ok(applied) => applied,
                    Err(report) => return Some(finish(context, object, revision, report)),
                }
            }
        };
        let report = match wait.poll(context).await {
            None => {
                self.0.insert(uid, (occasion, inventory.clone(), wait));
                let report = Report::progressing("Reconciliation in progress".to_owned());
                let report = report.and(["Healthy", "Unknown", "Progressing"]);
                return Some(
                    report
                        .with("lastAttemptedRevision", revision.into())
                        .with("inventory", inventory),
                );
            }
            Some(Ok(())) => Report::ready(
                "ReconciliationSucceeded",
                format!("Applied revision: {revision}"),
            )
            .with("lastAppliedRevision", revision.into()),
            Some(Err(why)) => {
                let message = format!(
                    "health check failed after {:?}: {why}",
                    wait.since.elapsed()
                );
                Report::failed("HealthCheckFailed", message).and([
                    "Healthy",
                    "False",
                    "HealthCheckFailed",
                ])
            }
        };
        Some(finish(
            context,
            object,
            revision,
            report.with("inventory", inventory),
        ))
    }
}

fn finish(context: &mut Context, object: &Value, revision: &str, report: Report) -> Report {
    let intervals = [
        &object["spec"]["retryInterval"],
        &object["spec"]["interval"],
    ];
    context.rest(
        object,
        revision,
        duration(&intervals[usize::from(report.is_ready())..]),
    );
    report.with("lastAttemptedRevision", revision.into())
}

/// Gives the inventory, and the wait for the health checks.
async fn apply(
    context: &mut Context,
    object: &Value,
    artifact: &Value,
    default_keys: Option<(&str, &str)>,
) -> Result<(Value, Wait), Report> {
    let (spec, root) = (&object["spec"], context.artifact(text(&artifact["digest"])));
    let path = text(&spec["path"]);
    let folder = root.join(path.trim_start_matches('/'));
    if !folder.is_dir() || path.split('/').any(|it| it == "..") {
        let message =
            format!("kustomization path not found: stat {path}: no such file or directory");
        return Err(Report::failed("ArtifactFailed", message));
    }
    let built = build::objects(context, object, (&root, &folder), default_keys).await;
    let mut objects = built.map_err(|why| Report::failed("BuildFailed", why))?;
    let owner = Owner {
        object,
        manager: "kustomize-controller",
        group: "kustomize.toolkit.fluxcd.io",
    };
    let applied = owner.apply(context, &mut objects).await;
    applied.map_err(|why| Report::failed("ReconciliationFailed", why))?;
    let inventory = inventory(&objects);
    if spec["prune"] == true {
        let pruned = owner.prune(context, &inventory).await;
        pruned.map_err(|why| Report::failed("PruneFailed", why))?;
    }
    if spec["wait"] == true {
        objects.retain(|it| {
            it["kind"] != "Kustomization"
                || target(it, &it["metadata"]) != target(object, &object["metadata"])
        });
    } else {
        let check = |it: &Value| {
            let version = it["apiVersion"].as_str().unwrap_or("apps/v1");
            json!({"apiVersion": version, "kind": it["kind"], "metadata": it})
        };
        objects = items(&spec["healthChecks"]).iter().map(check).collect();
    }
    Ok((
        inventory,
        Wait::new(objects, duration(&[&spec["timeout"], &spec["interval"]])),
    ))
}
