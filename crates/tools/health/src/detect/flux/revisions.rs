//! A Kustomization that is Ready, at an old commit.

use crate::detect::{Context, Detector, Found};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "stale-revision",
    layer: Layer::Flux,
    finds: "A Kustomization is Ready but has been behind its source's revision for longer than its \
         interval and timeout.",
    severity: "warning",
    fix: "run `nico flux reconcile kustomization NS/NAME --with-source`, and check that the \
         webhook receiver works",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for kustomization in &context.world.kustomizations {
        let applied = &kustomization.status.last_applied_revision;
        if kustomization.spec.suspend || applied.is_empty() {
            continue;
        }
        let source = kustomization
            .spec
            .source_ref
            .of(&kustomization.metadata.namespace);
        let artifact = context
            .index
            .flux(&source)
            .and_then(|source| source.status().artifact.as_ref());
        let Some(artifact) = artifact.filter(|artifact| artifact.revision != *applied) else {
            continue;
        };
        let object: &dyn crate::facts::flux::FluxObject = kustomization;
        let allowed = crate::thresholds::Span(object.interval().saturating_add(object.timeout()));
        let Some(since) = artifact
            .last_update_time
            .filter(|since| context.age(*since) > allowed.0)
        else {
            continue;
        };
        let message = format!(
            "has applied {applied}, but {source} is at {}",
            artifact.revision,
        );
        let suspects = super::controller_of(context.world, "Kustomization");
        found
            .warning(kustomization.reference(), message)
            .since(Some(since))
            .suspects(suspects);
    }
}
