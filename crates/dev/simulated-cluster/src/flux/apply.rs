//! Server-side apply in stages, the inventory, and pruning, after fluxcd/pkg/ssa.

use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};

use super::context::{Context, message};
use super::health::{Wait, describe};
use crate::api::{items, name, namespace, text};

/// How often, and for how long, new definitions are looked at.
const ESTABLISHING: (Duration, Duration) = (Duration::from_millis(20), Duration::from_secs(60));

/// The object on whose behalf others are applied.
pub(super) struct Owner<'a> {
    pub object: &'a Value,
    pub manager: &'static str,
    /// The prefix of its labels and annotations.
    pub group: &'static str,
}

impl Owner<'_> {
    fn mark<'a>(&self, object: &'a Value, key: &str) -> &'a str {
        let (metadata, key) = (&object["metadata"], format!("{}/{key}", self.group));
        let label = metadata["labels"][&key].as_str();
        label.unwrap_or(text(&metadata["annotations"][&key]))
    }

    /// Definitions and namespaces come first. Nothing of a stage is applied if its dry run fails.
    pub(super) async fn apply(
        &self,
        context: &mut Context,
        objects: &mut [Value],
    ) -> Result<(), String> {
        for object in &mut *objects {
            if object["kind"] == "Secret" && !object["sops"].is_null() {
                return Err(format!(
                    "{} is SOPS encrypted, configuring decryption is required for this secret to be reconciled",
                    describe(object)
                ));
            }
            self.normalize(object);
        }
        let is_definition = |it: &&Value| it["kind"] == "CustomResourceDefinition";
        let (first, second): (Vec<&Value>, Vec<&Value>) = objects
            .iter()
            .partition(|it| is_definition(it) || it["kind"] == "Namespace");
        for object in &first {
            self.send(context, object, "").await?;
        }
        let definitions = first.into_iter().filter(is_definition).cloned().collect();
        let mut wait = Wait::new(definitions, ESTABLISHING.1);
        while wait.poll(context).await.transpose()?.is_none() {
            tokio::time::sleep(ESTABLISHING.0).await;
        }
        for query in ["&dryRun=All", ""] {
            for object in &second {
                self.send(context, object, query).await?;
            }
        }
        Ok(())
    }

    fn normalize(&self, object: &mut Value) {
        let labels = &mut object["metadata"]["labels"];
        if let Some(labels) = labels.as_object_mut() {
            // `flux build` has set them for a Kustomization of another name.
            labels.shift_remove("kustomize.toolkit.fluxcd.io/name");
            labels.shift_remove("kustomize.toolkit.fluxcd.io/namespace");
        }
        labels[format!("{}/name", self.group)] = name(self.object).into();
        labels[format!("{}/namespace", self.group)] = namespace(self.object).into();
        if object["kind"] == "Secret" && object["stringData"].is_object() {
            let plain = object
                .as_object_mut()
                .and_then(|it| it.shift_remove("stringData"));
            for (key, value) in plain.iter().filter_map(Value::as_object).flatten() {
                // What is no text is left for the server to refuse.
                let encoded = value.as_str().map(|it| BASE64_STANDARD.encode(it).into());
                object["data"][key] = encoded.unwrap_or_else(|| value.clone());
            }
        }
    }

    async fn send(&self, context: &mut Context, object: &Value, query: &str) -> Result<(), String> {
        let (version, kind, shown) = (
            text(&object["apiVersion"]),
            text(&object["kind"]),
            describe(object),
        );
        let path = context
            .path(version, kind, (namespace(object), name(object)))
            .await;
        let path = path.map_err(|why| format!("{shown} dry-run failed: {why}"))?;
        let skips = match self.mark(object, "ssa").to_lowercase().as_str() {
            "ignore" => true,
            "ifnotpresent" => context.api.get(&path).await.map_err(message)?.is_some(),
            _ => self.mark(object, "reconcile") == "disabled",
        };
        if skips {
            return Ok(());
        }
        let path = format!("{path}?fieldManager={}&force=true{query}", self.manager);
        context
            .api
            .apply(&path, object)
            .await
            .map(drop)
            .map_err(|error| match error {
                kube::Error::Api(it) if it.code == 404 => {
                    format!("{shown} not found: {}", it.message)
                }
                kube::Error::Api(it) if !it.reason.is_empty() => {
                    format!("{shown} dry-run failed ({}): {}", it.reason, it.message)
                }
                other => format!("{shown} dry-run failed: {}", message(other)),
            })
    }

    /// Deletes the owner's objects that are not in the new inventory.
    pub(super) async fn prune(
        &self,
        context: &mut Context,
        inventory: &Value,
    ) -> Result<(), String> {
        for entry in items(&self.object["status"]["inventory"]["entries"]) {
            let is_kept = items(&inventory["entries"])
                .iter()
                .any(|it| it["id"] == entry["id"]);
            let parts: Vec<&str> = text(&entry["id"]).split('_').collect();
            let (false, [space, words @ .., group, kind]) = (is_kept, &parts[..]) else {
                continue;
            };
            let version = format!("{group}/{}", text(&entry["v"]));
            let key = (*space, &*words.join("_").replace("__", ":"));
            let Ok(path) = context
                .path(version.trim_start_matches('/'), kind, key)
                .await
            else {
                continue;
            };
            let stale = context
                .api
                .get(&path)
                .await
                .map_err(message)?
                .unwrap_or_default();
            let owner = (self.mark(&stale, "namespace"), self.mark(&stale, "name"));
            if owner == (namespace(self.object), name(self.object))
                && self.mark(&stale, "prune") != "disabled"
            {
                context.api.delete(&path).await.map_err(message)?;
            }
        }
        Ok(())
    }
}

/// As `status.inventory`.
pub(super) fn inventory(objects: &[Value]) -> Value {
    let entries = objects.iter().map(|object| {
        let version = text(&object["apiVersion"]);
        let (group, version) = version.split_once('/').unwrap_or(("", version));
        let (name, kind) = (name(object).replace(':', "__"), text(&object["kind"]));
        json!({"id": format!("{}_{name}_{group}_{kind}", namespace(object)), "v": version})
    });
    json!({"entries": entries.collect::<Value>()})
}
