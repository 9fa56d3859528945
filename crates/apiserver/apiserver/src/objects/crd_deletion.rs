//! Deletion of a CustomResourceDefinition: its objects go first, and its status reports the
//! progress.

use nico_objects::definitions::is_established;
use serde_json::{Value, json};

use super::conditions::{condition, set_condition};
use super::finalizers;
use super::values::items;

/// Marks a definition as going away. Its objects hold it.
pub(crate) fn mark_terminating(crd: &mut Value, now: &str) {
    crd["metadata"]["deletionTimestamp"] = now.into();
    let finalizers = &mut crd["metadata"]["finalizers"];
    if !items(finalizers).any(|finalizer| finalizer == finalizers::CUSTOM_RESOURCES) {
        match finalizers.as_array_mut() {
            Some(list) => list.push(finalizers::CUSTOM_RESOURCES.into()),
            None => *finalizers = json!([finalizers::CUSTOM_RESOURCES]),
        }
    }
    tell_deletion(crd, &Deletion::Pending, now);
}

/// How far the deletion of the objects of a definition is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Deletion {
    /// It has not begun.
    Pending,
    /// Some objects are still there.
    InProgress,
    /// It could not be done, for this reason; it is tried again.
    Failed(String),
    /// No object is there any more.
    Completed,
}

/// Says in the status how far the deletion of the objects of a definition is. When they have gone, they
/// hold it no longer; something else may.
pub(crate) fn tell_deletion(crd: &mut Value, deletion: &Deletion, now: &str) {
    let never_established = !is_established(crd);
    let (status, reason, message) = match deletion {
        Deletion::Pending => (
            "True",
            "InstanceDeletionPending",
            "CustomResourceDefinition marked for deletion; CustomResource deletion will begin soon",
        ),
        Deletion::InProgress => (
            "True",
            "InstanceDeletionInProgress",
            "CustomResource deletion is in progress",
        ),
        Deletion::Failed(why) => ("True", "InstanceDeletionFailed", why.as_str()),
        Deletion::Completed if never_established => (
            "False",
            "NeverEstablished",
            "resource was never established",
        ),
        Deletion::Completed => (
            "False",
            "InstanceDeletionCompleted",
            "removed all instances",
        ),
    };
    let condition = json!({
        "type": "Terminating", "status": status, "reason": reason, "message": message,
    });
    set_condition(&mut crd["status"], condition, now);
    if *deletion == Deletion::Completed
        && let Some(list) = crd["metadata"]["finalizers"].as_array_mut()
    {
        list.retain(|finalizer| finalizer != finalizers::CUSTOM_RESOURCES);
    }
}

/// Whether the deletion of the objects of a definition has not begun.
pub(crate) fn is_deletion_pending(crd: &Value) -> bool {
    let told = condition(&crd["status"], "Terminating");
    told.is_some_and(|told| told["reason"] == "InstanceDeletionPending")
}

/// Whether a definition is going away as soon as its objects have gone.
pub(crate) fn waits_for_objects(crd: &Value) -> bool {
    let mut finalizers = items(&crd["metadata"]["finalizers"]);
    !crd["metadata"]["deletionTimestamp"].is_null()
        && finalizers.any(|finalizer| finalizer == finalizers::CUSTOM_RESOURCES)
}

#[cfg(test)]
mod tests {
    use crate::objects::values::text;

    use super::*;

    #[test]
    fn the_status_tells_how_far_the_deletion_of_the_objects_is() {
        let established = json!({"type": "Established", "status": "True"});
        let mut crd = json!({
            "metadata": {"finalizers": ["example.com/hold"]},
            "status": {"conditions": [established]},
        });
        mark_terminating(&mut crd, "now");
        assert!(waits_for_objects(&crd) && is_deletion_pending(&crd));
        tell_deletion(&mut crd, &Deletion::InProgress, "now");
        assert!(waits_for_objects(&crd) && !is_deletion_pending(&crd));
        tell_deletion(&mut crd, &Deletion::Completed, "now");
        assert!(!waits_for_objects(&crd));
        assert_eq!(crd["metadata"]["finalizers"], json!(["example.com/hold"]));
        let told = &crd["status"]["conditions"][1];
        assert_eq!(
            (text(&told["status"]), text(&told["reason"])),
            ("False", "InstanceDeletionCompleted")
        );
    }
}
