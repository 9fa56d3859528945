//! The outcome of a reconciliation, and the status that Flux makes of it.

use serde_json::{Value, json};

use super::context::{Context, REQUESTED_AT, message, sha256};
use crate::api::{name, namespace, new_condition, now, text, unless};

pub(super) struct Report {
    /// Type, status and reason of Ready, and of the conditions that have its message too.
    conditions: Vec<[&'static str; 3]>,
    message: String,
    /// Further fields of the status.
    fields: Value,
}

impl Report {
    fn new(status: &'static str, reason: &'static str, message: String) -> Self {
        Self {
            conditions: vec![["Ready", status, reason]],
            message,
            fields: json!({}),
        }
    }

    pub(super) fn ready(reason: &'static str, message: String) -> Self {
        Self::new("True", reason, message)
    }

    pub(super) fn failed(reason: &'static str, message: String) -> Self {
        Self::new("False", reason, message).and(["Reconciling", "True", "ProgressingWithRetry"])
    }

    /// A failure that is not tried again.
    pub(super) fn stalled(reason: &'static str, message: String) -> Self {
        Self::new("False", reason, message).and(["Stalled", "True", reason])
    }

    pub(super) fn progressing(message: String) -> Self {
        Self::new("Unknown", "Progressing", message).and(["Reconciling", "True", "Progressing"])
    }

    /// Of a source. Its artifact stays.
    pub(super) fn not_fetched(reason: &'static str, message: String) -> Self {
        Self::failed(reason, message).and(["FetchFailed", "True", reason])
    }

    /// Of a source whose content is in the folder of [`digest`].
    pub(super) fn stored(
        source: &Value,
        revision: &str,
        reason: &'static str,
        message: String,
    ) -> Self {
        let (old, digest) = (&source["status"]["artifact"], digest(source, revision));
        let kind = text(&source["kind"]).to_lowercase();
        let path = format!(
            "{kind}/{}/{}/{}.tar.gz",
            namespace(source),
            name(source),
            &digest[7..]
        );
        let url = format!("http://source-controller.flux-system.svc.cluster.local./{path}");
        let time = old["lastUpdateTime"]
            .as_str()
            .filter(|_| old["digest"] == digest);
        let artifact = json!({"revision": revision, "digest": digest, "path": path, "url": url,
            "lastUpdateTime": time.map_or_else(now, str::to_owned)});
        let stored = Self::ready(reason, message).and(["ArtifactInStorage", "True", reason]);
        stored.with("artifact", artifact)
    }

    pub(super) fn and(mut self, condition: [&'static str; 3]) -> Self {
        self.conditions.push(condition);
        self
    }

    pub(super) fn with(mut self, field: &str, value: Value) -> Self {
        self.fields[field] = value;
        self
    }

    pub(super) fn is_ready(&self) -> bool {
        self.conditions[0][1] == "True"
    }

    /// Writes the status, if it is news.
    pub(super) async fn write(self, context: &mut Context, object: &Value) -> Result<(), String> {
        let (metadata, mut status) = (&object["metadata"], self.fields);
        let shortened: String = self.message.chars().take(20_000).collect();
        let conditions = self.conditions.iter().map(|&[kind, status, reason]| {
            let mut condition = new_condition(object, [kind, status, reason, &shortened]);
            condition["observedGeneration"] = metadata["generation"].clone();
            condition
        });
        status["conditions"] = conditions.collect();
        if self.conditions.iter().all(|it| it[0] != "Reconciling") {
            status["observedGeneration"] = metadata["generation"].clone();
        }
        if self.conditions[0][1] != "Unknown" {
            status["lastHandledReconcileAt"] = metadata["annotations"][REQUESTED_AT].clone();
        }
        let mut fields = status.as_object().into_iter().flatten();
        if fields.all(|(key, value)| object["status"][key] == *value) {
            return Ok(());
        }
        let (version, kind) = (text(&object["apiVersion"]), text(&object["kind"]));
        let path = context
            .path(version, kind, (namespace(object), name(object)))
            .await?;
        let (path, patch) = (format!("{path}/status"), json!({"status": status}));
        let written = context.api.patch(&path, &patch).await;
        unless(&[404], written).map(drop).map_err(message)
    }
}

/// The digest of an artifact. There is no archive, so it is made of the source and the revision.
pub(super) fn digest(source: &Value, revision: &str) -> String {
    format!(
        "sha256:{}",
        sha256(&format!("{} {revision}", source["metadata"]["uid"]))
    )
}
