//! Partial objects: metadata alone, and bookmarks.

use serde_json::{Value, json};

use crate::objects;
use crate::registry::Kind;

/// The annotation of the bookmark that ends the initial events of a watch.
pub(crate) const INITIAL_EVENTS_END: &str = "k8s.io/initial-events-end";

/// The metadata of an object.
pub(crate) fn partial(kind: &Kind, object: &Value, meta_version: &str) -> Value {
    let mut metadata = object["metadata"].clone();
    objects::drop_annotated_fields(kind, &mut metadata);
    json!({
        "kind": "PartialObjectMetadata",
        "apiVersion": format!("meta.k8s.io/{meta_version}"),
        "metadata": metadata,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::registry::Registry;

    #[test]
    fn metadata_alone_have_no_annotations_that_stand_for_fields() {
        let template = "deprecated.daemonset.template.generation";
        let behavior = "autoscaling.alpha.kubernetes.io/behavior";
        for (group, version, plural, annotations, left) in [
            (
                "apps",
                "v1",
                "daemonsets",
                json!({template: "1"}),
                Value::Null,
            ),
            (
                "apps",
                "v1",
                "daemonsets",
                json!({template: "1", "a": "b"}),
                json!({"a": "b"}),
            ),
            (
                "apps",
                "v1",
                "deployments",
                json!({template: "1"}),
                json!({template: "1"}),
            ),
            (
                "autoscaling",
                "v1",
                "horizontalpodautoscalers",
                json!({behavior: "{}"}),
                Value::Null,
            ),
            (
                "autoscaling",
                "v2",
                "horizontalpodautoscalers",
                json!({behavior: "{}"}),
                json!({behavior: "{}"}),
            ),
        ] {
            let kind = Registry::new().find(group, version, plural).unwrap();
            let object = json!({"metadata": {"name": "a", "annotations": annotations}});
            let shown = partial(&kind, &object, "v1");
            assert_eq!(
                shown["metadata"]["annotations"], left,
                "{plural} {annotations}"
            );
        }
    }
}
