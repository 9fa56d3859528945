//! FluxInstances, after flux-operator's `fluxinstance_controller.go` and `internal/builder`.

use std::collections::BTreeMap;
use std::fs;
use std::time::Duration;

use serde_json::{Value, json};

use super::apply::{Owner, inventory};
use super::build::kustomize;
use super::context::{
    BACKOFF, Context, KUSTOMIZE, SOURCES, documents, duration, occasion, or, sha256, uid,
};
use super::health::Wait;
use super::programs::run;
use super::report::Report;
use crate::api::{items, namespace, text};

const INTERVAL: Duration = Duration::from_secs(3600);

#[derive(Default)]
pub(super) struct Instances {
    /// What `flux install` has printed, by its arguments.
    exports: BTreeMap<Vec<String>, Vec<Value>>,
    /// By uid, those that wait for their objects: the occasion, the revision, the inventory, the wait.
    waiting: BTreeMap<String, (String, String, Value, Wait)>,
}

impl Instances {
    pub(super) async fn reconcile(
        &mut self,
        context: &mut Context,
        object: &Value,
    ) -> Option<Report> {
        if !context.is_due(object, "") {
            return None;
        }
        let (uid, occasion) = (uid(object), occasion(object, ""));
        let (revision, inventory, mut wait) =
            match self.waiting.remove(&uid).filter(|it| it.0 == occasion) {
                Some((_, revision, inventory, wait)) => (revision, inventory, wait),
                None => match self.install(context, object).await {
                    Ok(installed) => installed,
                    Err((report, pause)) => {
                        context.rest(object, "", pause);
                        return Some(report);
                    }
                },
            };
        let report = match wait.poll(context).await {
            None => {
                self.waiting
                    .insert(uid, (occasion, revision.clone(), inventory.clone(), wait));
                Report::progressing("Reconciliation in progress".to_owned())
            }
            Some(Ok(())) => {
                context.rest(object, "", INTERVAL);
                let message = format!(
                    "Reconciliation finished in {}s",
                    wait.since.elapsed().as_secs()
                );
                Report::ready("ReconciliationSucceeded", message)
                    .with("lastAppliedRevision", revision.as_str().into())
            }
            Some(Err(why)) => {
                context.rest(object, "", BACKOFF);
                Report::failed(
                    "ReconciliationFailed",
                    format!("reconciliation failed: {why}"),
                )
            }
        };
        Some(
            report
                .with("lastAttemptedRevision", revision.into())
                .with("inventory", inventory),
        )
    }

    /// Gives revision, inventory and wait; or the failure, and the time until the next try.
    async fn install(
        &mut self,
        context: &mut Context,
        object: &Value,
    ) -> Result<(String, Value, Wait), (Report, Duration)> {
        let built = self.build(context, object).await;
        let mut objects = built.map_err(|why| {
            (
                Report::stalled("BuildFailed", format!("build failed: {why}")),
                INTERVAL,
            )
        })?;
        let version = objects
            .iter()
            .find_map(|it| it["metadata"]["labels"]["app.kubernetes.io/version"].as_str());
        let revision = format!(
            "{}@sha256:{}",
            version.unwrap_or_default(),
            sha256(&object["spec"].to_string())
        );
        let owner = Owner {
            object,
            manager: "flux-operator",
            group: "fluxcd.controlplane.io",
        };
        let failed = |why| {
            (
                Report::failed(
                    "ReconciliationFailed",
                    format!("reconciliation failed: {why}"),
                ),
                BACKOFF,
            )
        };
        owner.apply(context, &mut objects).await.map_err(failed)?;
        let inventory = inventory(&objects);
        owner.prune(context, &inventory).await.map_err(failed)?;
        objects.retain(|it| {
            object["spec"]["wait"] != false && it["kind"] != "CustomResourceDefinition"
        });
        let timeout = duration(&[
            &object["metadata"]["annotations"]["fluxcd.controlplane.io/reconcileTimeout"],
        ]);
        Ok((revision, inventory, Wait::new(objects, timeout)))
    }

    async fn build(&mut self, context: &Context, object: &Value) -> Result<Vec<Value>, String> {
        let spec = &object["spec"];
        let mut arguments = vec![
            format!("--namespace={}", namespace(object)),
            format!("--registry={}", text(&spec["distribution"]["registry"])),
            format!(
                "--network-policy={}",
                spec["cluster"]["networkPolicy"] != false
            ),
        ];
        let components = items(&spec["components"]).iter();
        arguments.extend(components.map(|it| format!("--components={}", text(it))));
        if !self.exports.contains_key(&arguments) {
            let mut flux = context.home.command("flux", &["install", "--export"]);
            flux.args(&arguments);
            self.exports
                .insert(arguments.clone(), documents(&run(flux, "").await?.0)?);
        }
        let mut objects = self.exports[&arguments].clone();
        objects.extend(sync(object));
        let patches = &spec["kustomize"]["patches"];
        if !items(patches).is_empty() {
            objects = patch(context, objects, patches).await?;
        }
        for object in &mut objects {
            let metadata = &mut object["metadata"];
            metadata["labels"]["app.kubernetes.io/managed-by"] = "flux-operator".into();
            metadata["annotations"]["kustomize.toolkit.fluxcd.io/ssa"] = "Ignore".into();
        }
        Ok(objects)
    }
}

/// Definitions, which are most of the text, are left out of the build unless a patch names their kind.
async fn patch(
    context: &Context,
    objects: Vec<Value>,
    patches: &Value,
) -> Result<Vec<Value>, String> {
    const DEFINITION: &str = "CustomResourceDefinition";
    let is_named = patches.to_string().contains(DEFINITION);
    let (mut all, patched): (Vec<Value>, Vec<Value>) = objects
        .into_iter()
        .partition(|it| !is_named && it["kind"] == DEFINITION);
    let scratch = context.scratch()?;
    let (folder, yaml) = (
        scratch.path(),
        patched.iter().map(|it| format!("---\n{it}\n")),
    );
    fs::write(folder.join("flux.yaml"), yaml.collect::<String>()).map_err(|it| it.to_string())?;
    for yaml in kustomize(context, folder, folder, &json!({"patches": patches})).await? {
        all.extend(documents(&yaml)?);
    }
    Ok(all)
}

/// The source and the Kustomization of `spec.sync`.
fn sync(instance: &Value) -> Vec<Value> {
    let (sync, namespace) = (&instance["spec"]["sync"], namespace(instance));
    if sync.is_null() {
        return Vec::new();
    }
    let (kind, name) = (text(&sync["kind"]), or(&sync["name"], namespace));
    let metadata = json!({"name": name, "namespace": namespace});
    let key = if kind == "GitRepository" {
        "name"
    } else {
        "tag"
    };
    let mut source = json!({"apiVersion": SOURCES, "kind": kind, "metadata": metadata,
        "spec": {"interval": sync["interval"], "url": sync["url"], "ref": {key: sync["ref"]}}});
    if let Some(secret) = sync["pullSecret"].as_str() {
        source["spec"]["secretRef"]["name"] = secret.into();
    }
    let root = json!({"apiVersion": KUSTOMIZE, "kind": "Kustomization", "metadata": metadata, "spec": {
        "interval": "10m0s", "path": sync["path"], "prune": true, "sourceRef": {"kind": kind, "name": name}}});
    vec![source, root]
}
