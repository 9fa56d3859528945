//! Topology labels that Pods get from their Nodes.

use serde_json::{Value, json};

use crate::codec;
use crate::state::Api;
use crate::status::Status;

const PLACES: &[&str] = &[
    "topology.kubernetes.io/region",
    "topology.kubernetes.io/zone",
];

/// Labels an object with the place of a Node, if there is such a Node. Labels that the object has
/// stay.
///
/// # Errors
/// 500 if the storage does not work.
pub(super) async fn label(api: &Api, object: &mut Value, node: &str) -> Result<(), Status> {
    let Some(nodes) = api
        .registry
        .find("", "v1", "nodes")
        .filter(|_| !node.is_empty())
    else {
        return Ok(());
    };
    let stored = api.storage.get(&nodes.key(None, node)).await;
    let Some(stored) = stored? else {
        return Ok(());
    };
    let node = codec::decode(&nodes, &stored)?;
    let metadata = &mut object["metadata"];
    for place in PLACES {
        let Some(value) = node["metadata"]["labels"].get(*place) else {
            continue;
        };
        if !metadata["labels"].is_object() {
            metadata["labels"] = json!({});
        }
        if metadata["labels"].get(*place).is_none() {
            metadata["labels"][*place] = value.clone();
        }
    }
    Ok(())
}
