//! Controllers of Flux that are not of one version.

use crate::detect::{Context, Detector, Found};
use crate::issue::{Layer, ObjectRef};

pub(super) static DETECTOR: Detector = Detector {
    id: "flux-version-skew",
    layer: Layer::Flux,
    finds: "The Flux controllers run different versions.",
    severity: "warning",
    fix: "finish the Flux upgrade",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    let mut versions: Vec<(&str, &str)> = super::controllers(context.world)
        .filter_map(|controller| {
            let metadata = &controller.metadata;
            metadata
                .label("app.kubernetes.io/part-of")
                .filter(|whole| *whole == "flux")?;
            let version = metadata.label("app.kubernetes.io/version")?;
            Some((version, metadata.name.as_str()))
        })
        .collect();
    versions.sort_unstable();
    let (Some((first, _)), Some((last, _))) = (versions.first(), versions.last()) else {
        return;
    };
    if first == last {
        return;
    }
    let told: Vec<String> = versions
        .iter()
        .map(|(version, name)| format!("{name} {version}"))
        .collect();
    let object = ObjectRef::new("Flux", "", "controllers");
    found.warning(
        object,
        format!("controller versions differ: {}", told.join(", ")),
    );
}
