//! Events about workloads.

use serde_json::json;

use crate::controllers::recorder::{self, Notice};

use super::control::Control;
use super::pod::Owner;

/// Records an Event of type Normal. It is no failure if that does not work: nothing depends on it.
pub(super) async fn record(control: &Control, about: Owner<'_>, reason: &str, message: &str) {
    write(control, about, "Normal", reason, message).await;
}

/// Records an Event of type Warning.
pub(super) async fn warn(control: &Control, about: Owner<'_>, reason: &str, message: &str) {
    write(control, about, "Warning", reason, message).await;
}

async fn write(control: &Control, about: Owner<'_>, level: &str, reason: &str, message: &str) {
    let component = match about.kind {
        "Pod" if reason.ends_with("Scheduled") || reason == "FailedScheduling" => {
            "default-scheduler".to_owned()
        }
        "Pod" => "kubelet".to_owned(),
        kind => format!("{}-controller", kind.to_lowercase()),
    };
    let metadata = &about.object["metadata"];
    let subject = json!({
        "apiVersion": about.api_version, "kind": about.kind,
        "namespace": metadata["namespace"], "name": metadata["name"], "uid": metadata["uid"],
        "resourceVersion": metadata["resourceVersion"],
    });
    let notice = Notice {
        component: &component,
        level,
        reason,
        message,
    };
    recorder::record(&control.api, subject, notice).await;
}
