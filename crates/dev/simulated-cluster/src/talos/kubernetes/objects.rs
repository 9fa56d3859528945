//! The objects that kubelets and Talos write.

use std::net::Ipv4Addr;

use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use crate::api::{items, now};
use crate::talos::model::{Machine, NodeReport, StaticPod, system_uuid};
use crate::workloads::NO_NETWORK;

pub(super) const MIRROR: &str = "kubernetes.io/config.mirror";

/// A Node as its kubelet registers it.
pub(super) fn node(name: &str, address: Ipv4Addr) -> Value {
    let range = format!("10.244.{}.0/24", address.octets()[3]);
    json!({
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {"name": name, "labels": {
            "kubernetes.io/hostname": name, "kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64",
        }},
        "spec": {"podCIDR": range, "podCIDRs": [range]},
    })
}

/// The status of a Node that was `before`.
pub(super) fn node_status(report: &NodeReport, address: Ipv4Addr, before: &Value) -> Value {
    let (now, lacks_network) = (now(), report.ready == "True" && !report.has_network);
    let ready = if lacks_network { "False" } else { report.ready };
    let (reason, message) = match report.ready {
        _ if lacks_network => ("KubeletNotReady", NO_NETWORK),
        "True" => ("KubeletReady", "kubelet is posting ready status"),
        "False" => ("KubeletNotReady", "node is shutting down"),
        _ => ("NodeStatusUnknown", "Kubelet stopped posting node status."),
    };
    let was = &before["status"]["conditions"][0];
    let since = was["lastTransitionTime"].as_str();
    let since = since.filter(|_| was["status"] == ready).unwrap_or(&now);
    let capacity = json!({"cpu": "8", "memory": "16284932Ki", "pods": "110"});
    let uuid = system_uuid(address);
    json!({"status": {
        "addresses": [
            {"type": "InternalIP", "address": address},
            {"type": "Hostname", "address": report.name},
        ],
        "capacity": capacity,
        "allocatable": capacity,
        "conditions": [{"type": "Ready", "status": ready, "reason": reason,
            "message": message, "lastHeartbeatTime": now, "lastTransitionTime": since}],
        "nodeInfo": {
            "architecture": "amd64", "operatingSystem": "linux", "bootID": report.boot_id,
            "osImage": format!("Talos ({})", report.talos), "kubeletVersion": report.kubelet,
            "kubeProxyVersion": "", "kernelVersion": "6.18.0-talos",
            "containerRuntimeVersion": "containerd://2.2.0",
            "machineID": uuid.replace('-', ""), "systemUUID": uuid,
        },
    }})
}

/// The Pod that Talos gives the kubelet, after `controllers/k8s/control_plane_static_pod.go`.
pub(crate) fn static_pod(pod: &StaticPod) -> Value {
    let (component, image) = (pod.component, &pod.image);
    let tag = image.split('@').next().and_then(|it| it.rsplit(':').next());
    json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {
            "name": component,
            "namespace": "kube-system",
            "labels": {
                "tier": "control-plane", "k8s-app": component, "component": component,
                "app.kubernetes.io/name": component, "app.kubernetes.io/version": tag,
                "app.kubernetes.io/component": "control-plane",
                "app.kubernetes.io/managed-by": "Talos",
            },
            "annotations": {
                "talos.dev/config-version": pod.revision.to_string(),
                "talos.dev/secrets-version": "1", "talos.dev/config-file-version": "1",
            },
        },
        "spec": {
            "hostNetwork": true,
            "priorityClassName": "system-cluster-critical",
            "containers": [{"name": component, "image": image, "command": pod.command}],
        },
    })
}

/// The same, with what the kubelet of a Node adds. Its hash changes with the Pod and the Node.
pub(super) fn mirror_pod(node: &Value, pod: &StaticPod) -> Value {
    let (name, uid) = (&node["metadata"]["name"], &node["metadata"]["uid"]);
    let mut mirror = static_pod(pod);
    let hash = Sha256::digest(format!("{uid}{mirror}"));
    let hash = hex::encode(&hash[..16]);
    let metadata = &mut mirror["metadata"];
    metadata["name"] = format!("{}-{}", pod.component, name.as_str().unwrap_or_default()).into();
    metadata["ownerReferences"] =
        json!([{"apiVersion": "v1", "kind": "Node", "name": name, "uid": uid, "controller": true}]);
    let annotations = &mut metadata["annotations"];
    annotations[MIRROR] = hash.as_str().into();
    annotations["kubernetes.io/config.hash"] = hash.into();
    annotations["kubernetes.io/config.source"] = "http".into();
    mirror["spec"]["nodeName"] = name.clone();
    mirror["spec"]["tolerations"] = json!([{"operator": "Exists", "effect": "NoExecute"}]);
    mirror
}

/// Whether one of these DaemonSets is a CNI that works: it writes the CNI's settings on the host, and
/// reaches the API server by kube-proxy or by an address that it was given.
pub(super) fn has_cni(daemon_sets: &[Value]) -> bool {
    let has_proxy = daemon_sets
        .iter()
        .any(|it| it["metadata"]["name"] == "kube-proxy");
    daemon_sets.iter().any(|daemon_set| {
        let pod = &daemon_set["spec"]["template"]["spec"];
        let mut variables = items(&pod["containers"])
            .iter()
            .flat_map(|it| items(&it["env"]));
        items(&pod["volumes"])
            .iter()
            .any(|it| it["hostPath"]["path"] == "/etc/cni/net.d")
            && pod["hostNetwork"] == true
            && (has_proxy || variables.any(|it| it["name"] == "KUBERNETES_SERVICE_HOST"))
    })
}

fn binding(name: &str, role: &str, subject: &Value) -> Value {
    json!({
        "apiVersion": "rbac.authorization.k8s.io/v1",
        "kind": "ClusterRoleBinding",
        "metadata": {"name": name},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": role},
        "subjects": [subject],
    })
}

fn proxy(image: &str) -> Vec<Value> {
    let labels = json!({"tier": "node", "k8s-app": "kube-proxy"});
    let daemon_set = json!({
        "apiVersion": "apps/v1",
        "kind": "DaemonSet",
        "metadata": {"name": "kube-proxy", "namespace": "kube-system", "labels": labels},
        "spec": {
            "selector": {"matchLabels": labels},
            "updateStrategy": {"type": "RollingUpdate", "rollingUpdate": {"maxUnavailable": 1}},
            "template": {"metadata": {"labels": labels}, "spec": {
                "hostNetwork": true,
                "priorityClassName": "system-cluster-critical",
                "serviceAccountName": "kube-proxy",
                "tolerations": [
                    {"operator": "Exists", "effect": "NoSchedule"},
                    {"operator": "Exists", "effect": "NoExecute"},
                ],
                "containers": [{"name": "kube-proxy", "image": image,
                    "command": ["/usr/local/bin/kube-proxy"]}],
            }},
        },
    });
    let account = json!({"apiVersion": "v1", "kind": "ServiceAccount",
        "metadata": {"name": "kube-proxy", "namespace": "kube-system"}});
    let subject =
        json!({"kind": "ServiceAccount", "name": "kube-proxy", "namespace": "kube-system"});
    vec![
        account,
        daemon_set,
        binding("kube-proxy", "system:node-proxier", &subject),
    ]
}

/// The bootstrap manifests of a control plane, by id. There is neither CNI nor CoreDNS.
pub(crate) fn manifests(machine: &Machine) -> Vec<(String, Vec<Value>)> {
    let Some(configuration) = machine.active().filter(|it| it.is_control_plane()) else {
        return Vec::new();
    };
    let nodes = json!({"apiGroup": "rbac.authorization.k8s.io", "kind": "Group",
        "name": "system:bootstrappers:nodes"});
    let bootstrap = binding(
        "system-bootstrap-node-bootstrapper",
        "system:node-bootstrapper",
        &nodes,
    );
    let mut manifests = vec![("01-csr-node-bootstrap".to_owned(), vec![bootstrap])];
    let image = configuration.proxy_image(machine.system.version);
    manifests.extend(image.map(|image| ("10-kube-proxy".to_owned(), proxy(&image))));
    let inline = configuration.inline_manifests().into_iter();
    manifests.extend(inline.map(|(name, objects)| (format!("99-{name}"), objects)));
    manifests
}
