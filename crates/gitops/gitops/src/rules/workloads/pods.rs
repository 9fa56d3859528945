//! Workloads and their Pod templates, for all kinds.

use crate::graph::Graph;
use crate::kustomize::Object;
use crate::yaml::Node;

/// A workload and its Pod template.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Workload<'a> {
    /// The Deployment, StatefulSet, DaemonSet, Job or other object.
    pub object: &'a Object,
    /// The Pod template.
    pub template: &'a Node,
}

/// The workloads of the repository.
pub(crate) fn workloads(graph: &Graph) -> impl Iterator<Item = Workload<'_>> {
    graph.all_objects().filter_map(|object| {
        let template = match (object.group(), object.kind()) {
            ("apps", "Deployment" | "StatefulSet" | "DaemonSet" | "ReplicaSet")
            | ("batch", "Job") => object.spec(&["template"]),
            ("batch", "CronJob") => object.spec(&["jobTemplate", "spec", "template"]),
            ("", "Pod") => Some(&object.node),
            _ => None,
        }?;
        Some(Workload { object, template })
    })
}

impl<'a> Workload<'a> {
    /// The Pod specification.
    pub(crate) fn pod(&self) -> Option<&'a Node> {
        self.template.get("spec")
    }

    /// The containers, without init containers.
    pub(crate) fn containers(&self) -> impl Iterator<Item = &'a Node> {
        let containers = self.pod().and_then(|pod| pod.get("containers"));
        containers.map_or(&[][..], Node::items).iter()
    }

    /// All containers, with init containers.
    pub(crate) fn all_containers(&self) -> impl Iterator<Item = &'a Node> {
        let init = self.pod().and_then(|pod| pod.get("initContainers"));
        self.containers().chain(init.map_or(&[][..], Node::items))
    }

    /// `spec.replicas`; none if something else decides it.
    pub(crate) fn replicas(&self) -> Option<u64> {
        match self.object.spec(&["replicas"]) {
            Some(node) => node.to_json().as_u64(),
            None => matches!(self.object.kind(), "Deployment" | "StatefulSet").then_some(1),
        }
    }

    /// True if a label selector matches its Pods. `matchExpressions` are not supported, and match none.
    pub(crate) fn is_selected_by(&self, selector: &Node) -> bool {
        let has_expressions = selector
            .get("matchExpressions")
            .is_some_and(|list| !list.items().is_empty());
        let wanted = selector.get("matchLabels").map_or(&[][..], Node::fields);
        let labels = self.template.path(&["metadata", "labels"]);
        !has_expressions
            && wanted.iter().all(|field| {
                let label = labels.and_then(|labels| labels.get(&field.key));
                label.and_then(Node::scalar_text) == field.node.scalar_text()
            })
    }
}
