//! The schemas of NICO's own kinds.

#[cfg(feature = "supplied-crds")]
use std::sync::OnceLock;

use serde_json::Value;

use super::versions;
use crate::load;
use crate::source::FileId;

/// The kinds that belong in a repository. A MachineOperation is a single request.
const KINDS: [(&str, &str); 3] = [
    ("nico.homystack.com", "KubernetesCluster"),
    ("nio.homystack.com", "Machine"),
    ("nio.homystack.com", "NixosConfiguration"),
];

#[cfg(feature = "supplied-crds")]
static SUPPLIER: OnceLock<fn() -> Vec<String>> = OnceLock::new();

/// Sets the function that returns NICO's CustomResourceDefinitions as YAML. Only the first call counts.
///
/// With the feature `supplied-crds`, checking an object of NICO's panics unless this was called before.
#[cfg(feature = "supplied-crds")]
pub fn supply_crds(supplier: fn() -> Vec<String>) {
    SUPPLIER.get_or_init(|| supplier);
}

#[cfg(feature = "supplied-crds")]
fn crds() -> Vec<String> {
    SUPPLIER.get().expect("`supply_crds` is called first")()
}

#[cfg(not(feature = "supplied-crds"))]
fn crds() -> Vec<String> {
    vec![
        include_str!("../../../../../crds/kubernetescluster.yaml").to_owned(),
        include_str!("../../../../../crds/machine.yaml").to_owned(),
        include_str!("../../../../../crds/nixosconfiguration.yaml").to_owned(),
    ]
}

/// The schema for `group/version/Kind`, if the kind is one of NICO's.
pub(super) fn schema(key: &str) -> Option<Value> {
    let (group, _) = key.split_once('/')?;
    let (_, kind) = key.rsplit_once('/')?;
    if !KINDS.contains(&(group, kind)) {
        return None;
    }
    let line = format!("kind: {kind}\n");
    let texts = crds().into_iter().filter(|text| text.contains(&line));
    let definitions = texts.flat_map(|text| load::parse(FileId::default(), &text).documents);
    let mut all = definitions.flat_map(|definition| versions(&definition));
    all.find_map(|(known, schema)| (known == key).then(|| schema.to_json()))
}
