//! Reads Nodes with their notes and Pods, and writes a note together with our cordon.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::api::core::v1::{Node, Pod};
use kube::api::{ListParams, Patch, PatchParams};
use kube::{Api, Client, ResourceExt};
use nico_health::collect::{Scope, Wanted, collect};
use nico_health::flux::status::{State, status};
use nico_health::issue::Layer;
use nico_talos_config::{Component, Version};
use nico_talos_plan::cluster::{Host, NodeObject, STATIC_PODS};
use nico_talos_plan::note::{ANNOTATION, Note};
use serde_json::{Value, json};

use crate::machine::{Reading, version_of};

/// On a mirror Pod, the revision of the configuration that it runs.
const REVISION: &str = "talos.dev/config-version";

/// Errors about Nodes.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The API has failed.
    #[error(transparent)]
    Api(#[from] kube::Error),
    /// No Node has the boot id of a machine.
    #[error("the kubeconfig belongs to another cluster: none of its Nodes matches these machines")]
    OtherCluster,
    /// Somebody else has written the annotation.
    #[error(
        "cannot parse the annotation {ANNOTATION} of Node {0}; it may have been written by a \
         newer version of nico"
    )]
    UnreadableNote(String),
    /// The note or the cordon is not as it was observed.
    #[error("the Node was modified in the meantime")]
    Changed,
}

pub(super) async fn read(client: &Client, readings: &[&Reading]) -> Result<Vec<NodeObject>, Error> {
    let (all, of_control_plane) = (
        ListParams::default(),
        ListParams::default().labels("tier=control-plane"),
    );
    let (nodes, pods) = (
        Api::<Node>::all(client.clone()),
        Api::<Pod>::namespaced(client.clone(), "kube-system"),
    );
    let (nodes, mirrors) = tokio::try_join!(nodes.list(&all), pods.list(&of_control_plane))?;
    let mut objects = Vec::new();
    for node in &nodes {
        let reading = readings.iter().find(|it| it.node_name == node.name_any());
        let mut object = summary(node)?;
        if let Some(reading) = reading {
            object.components.extend(running(&mirrors.items, reading));
        }
        if object.note.is_some() {
            object.pods = nico_drain::pods::to_move(client, &object.name).await?;
        }
        objects.push(object);
    }
    let is_ours = |object: &NodeObject| {
        let mut same_name = readings.iter().filter(|it| it.node_name == object.name);
        same_name.any(|it| {
            let noted = object.note.as_ref().map(|note| &note.boot_id);
            it.host
                .boot_id
                .as_ref()
                .is_none_or(|id| *id == object.boot_id)
                || noted == Some(&object.boot_id)
        })
    };
    let has_joined = readings.iter().any(|it| it.host.unmet.is_empty());
    match !has_joined || objects.iter().any(is_ours) {
        true => Ok(objects),
        false => Err(Error::OtherCluster),
    }
}

/// The Nodes of machines whose Kubernetes is not asked.
pub(super) fn assumed(readings: &[&Reading], notes: &BTreeMap<String, Note>) -> Vec<NodeObject> {
    let noted = notes
        .keys()
        .filter(|name| readings.iter().all(|it| it.node_name != **name));
    let absent = noted.map(|name| (name, None));
    let present = readings.iter().map(|it| (&it.node_name, Some(&it.host)));
    let object = |(name, host): (&String, Option<&Host>)| NodeObject {
        name: name.clone(),
        is_ready: host.is_some(),
        is_unschedulable: notes.get(name).is_some_and(|note| note.cordoned),
        boot_id: host.and_then(|it| it.boot_id.clone()).unwrap_or_default(),
        components: host.map_or_default(|it| it.components.clone()),
        note: notes.get(name).cloned(),
        pods: Vec::new(),
    };
    present.chain(absent).map(object).collect()
}

fn summary(node: &Node) -> Result<NodeObject, Error> {
    let status = node.status.as_ref();
    let mut conditions = status
        .and_then(|it| it.conditions.as_ref())
        .into_iter()
        .flatten();
    let info = status.and_then(|it| it.node_info.as_ref());
    let kubelet = info.and_then(|it| it.kubelet_version.parse().ok());
    let note = node
        .annotations()
        .get(ANNOTATION)
        .map(|it| serde_json::from_str(it));
    Ok(NodeObject {
        name: node.name_any(),
        is_ready: conditions.any(|it| it.type_ == "Ready" && it.status == "True"),
        is_unschedulable: node.spec.as_ref().and_then(|it| it.unschedulable) == Some(true),
        boot_id: info.map_or_default(|it| it.boot_id.clone()),
        components: kubelet
            .map(|it| (Component::Kubelet, it))
            .into_iter()
            .collect(),
        note: note
            .transpose()
            .map_err(|_| Error::UnreadableNote(node.name_any()))?,
        pods: Vec::new(),
    })
}

/// The static Pods of a node that are ready with their latest configuration, with their versions.
fn running(mirrors: &[Pod], reading: &Reading) -> Vec<(Component, Version)> {
    let of = |component: Component| {
        let name = format!("{component}-{}", reading.node_name);
        let pod = mirrors.iter().find(|pod| pod.name_any() == name)?;
        let latest = reading.revisions.get(&component);
        let is_latest = latest.is_none_or(|it| pod.annotations().get(REVISION) == Some(it));
        let image = pod.spec.as_ref()?.containers.first()?.image.as_ref()?;
        (is_latest && nico_drain::pods::is_ready(pod)).then_some((component, version_of(image)?))
    };
    STATIC_PODS.into_iter().filter_map(of).collect()
}

/// Replaces the note `was`. The cordon follows the note in the same write, so that neither is ever
/// without the other, and one of somebody else is never taken for ours.
pub(crate) async fn write_note(
    client: &Client,
    name: &str,
    was: Option<&Note>,
    note: Option<&Note>,
) -> Result<(), Error> {
    let nodes: Api<Node> = Api::all(client.clone());
    let [was_ours, is_ours] = [was, note].map(|it| it.is_some_and(|it| it.cordoned));
    let mut conflicts = 0;
    loop {
        let node = nodes.get(name).await?;
        let now = summary(&node)?;
        if now.note.as_ref() != was || (is_ours && !was_ours && now.is_unschedulable) {
            return Err(Error::Changed);
        }
        let text = note.map_or(Value::Null, |note| json!(json!(note).to_string()));
        let mut patch = json!({"metadata": {
            "resourceVersion": node.resource_version(),
            "annotations": {ANNOTATION: text},
        }});
        if is_ours || was_ours {
            patch["spec"] = json!({"unschedulable": is_ours.then_some(true)});
        }
        match nodes
            .patch(name, &PatchParams::default(), &Patch::Merge(patch))
            .await
        {
            // Its kubelet writes to it too.
            Err(kube::Error::Api(status)) if status.code == 409 && conflicts < 5 => conflicts += 1,
            written => return Ok(written.map(drop)?),
        }
    }
}

/// The objects of Flux that are not ready; `None` if not all can be read.
pub(crate) async fn unready_flux(client: &Client) -> Option<Vec<String>> {
    let scope = Scope {
        namespace: None,
        wanted: Wanted::Alone(Layer::Flux),
        is_closer: false,
        timeout: Duration::from_secs(15),
    };
    let report = status(&collect(client, &scope).await.world, jiff::Timestamp::now());
    let unready = report
        .objects
        .iter()
        .filter(|it| !matches!(it.state, State::Ready | State::Suspended));
    report
        .unread
        .is_empty()
        .then(|| unready.map(|it| it.object.to_string()).collect())
}
