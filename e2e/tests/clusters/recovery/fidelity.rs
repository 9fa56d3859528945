//! Checks that a cluster is as it was: all its objects, its Pod network, and its hosts.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use anyhow::{Context, Result, ensure};
use nico_sandbox::distribution::Distribution;
use serde_json::{Value, json};

use super::cluster::{Cluster, Kind};

/// The starts of `KIND NAMESPACE/NAME` that docs/guide/recovery.md lists as exceptions.
const EXCEPTIONS: &[&str] = &[
    "Event ",
    "Lease ",
    "Endpoints ",
    "EndpointSlice ",
    "CertificateSigningRequest ",
    "EtcdMember ",
    "ControlNode ",
    "Secret kube-system/k3s-serving",
    "Secret kube-system/bootstrap-token-",
    "Secret kube-system/kubeadm-certs",
    "ConfigMap kube-public/cluster-info",
    "ConfigMap kube-system/kubeadm-config",
];

pub(super) type Objects = BTreeMap<String, Value>;

fn runs_pods(cluster: &Cluster<'_>) -> bool {
    cluster.kind == Kind::Kubeadm || cluster.kind.is_release()
}

/// Changes a cluster as its users do.
pub(super) async fn customize(cluster: &Cluster<'_>) -> Result<()> {
    let mut commands = vec![
        "label nodes --all --overwrite topology.kubernetes.io/zone=rack-a",
        "annotate nodes --all --overwrite example.com/owner=storage",
        "taint nodes --all --overwrite dedicated=db:PreferNoSchedule",
    ];
    if runs_pods(cluster) {
        fs::write(
            cluster.lab.kubectl.directory().join("probe.yaml"),
            include_str!("probe.yaml"),
        )?;
        commands.push("apply --filename=probe.yaml");
    }
    if cluster.kind == Kind::Kubeadm {
        // Without workers, NICO has removed the taint.
        let untaint = "taint nodes cp-01 cp-02 cp-03 node-role.kubernetes.io/control-plane-";
        commands.extend((!cluster.workers.is_empty()).then_some(untaint));
        commands.extend([
            "label nodes --all node.kubernetes.io/exclude-from-external-load-balancers-",
            r#"patch -n kube-system configmap kube-proxy --patch={"data":{"edited":"yes"}}"#,
            r#"patch -n kube-system configmap kubelet-config --patch={"data":{"edited":"yes"}}"#,
            r#"patch -n kube-system daemonset kube-proxy --patch={"spec":{"revisionHistoryLimit":3}}"#,
        ]);
    }
    for command in commands {
        cluster.kubectl("cp-01", command).await?;
    }
    cluster
        .wait_for("the Pods", async |_| connect_pods(cluster).await)
        .await
}

/// Reads every object of every kind, without its status.
pub(super) async fn objects(cluster: &Cluster<'_>) -> Result<Objects> {
    let host = cluster.control_plane[0];
    let kinds = cluster
        .kubectl(host, "api-resources --verbs=list,watch --output=name")
        .await?;
    let kinds = Vec::from_iter(kinds.lines()).join(",");
    let mut objects = Objects::new();
    for mut object in items(cluster, &format!("{kinds} --all-namespaces")).await? {
        let [kind, namespace, name] =
            ["/kind", "/metadata/namespace", "/metadata/name"].map(|it| text(&object, it));
        let key = format!("{kind} {namespace}/{name}");
        let is_static =
            object["metadata"]["annotations"]["kubernetes.io/config.mirror"].is_string();
        // The simulated distributions have an inner API server, which makes a CA of its own on an emptied host.
        let is_simulated = !runs_pods(cluster) && name == "kube-root-ca.crt";
        let is_k0s = cluster.kind.distribution() == Some(Distribution::K0s);
        // Each controller orders the arguments of kube-proxy at random, so a new leader may roll it out again.
        let is_reordered = is_k0s
            && name.starts_with("kube-proxy")
            && matches!(kind, "DaemonSet" | "ControllerRevision" | "Pod");
        if is_simulated
            || is_reordered
            || is_static
            || name.contains(".node-password.")
            || EXCEPTIONS.iter().any(|it| key.starts_with(it))
        {
            continue;
        }
        if kind == "Node"
            && let Some(annotations) = object["metadata"]["annotations"].as_object_mut()
        {
            annotations
                .retain(|key, _| !key.starts_with("etcd.") && !key.starts_with("k3s.io/node-"));
        }
        if key == "ConfigMap kube-system/extension-apiserver-authentication" && is_k0s {
            object["data"]["requestheader-client-ca-file"] = json!(null);
        }
        for field in ["resourceVersion", "managedFields"] {
            object["metadata"][field] = json!(null);
        }
        object["status"] = json!(null);
        objects.insert(key, object);
    }
    ensure!(
        objects.keys().any(|it| it.starts_with("Node ")),
        "{objects:?}"
    );
    Ok(objects)
}

/// `changed` names the objects that may differ, and the nodes whose Pods may.
pub(super) async fn expect(
    cluster: &Cluster<'_>,
    before: &Objects,
    changed: &[&str],
) -> Result<()> {
    let is_excused = |it: &Value| {
        ["/metadata/name", "/spec/nodeName"]
            .iter()
            .any(|field| changed.contains(&text(it, field)))
    };
    nico_e2e::eventually("all objects are as they were", async || {
        let after = objects(cluster).await?;
        let keys = BTreeSet::from_iter(before.keys().chain(after.keys()));
        let differences = Vec::from_iter(keys.into_iter().filter_map(|key| {
            let [old, new] = [before, &after].map(|it| it.get(key).unwrap_or(&Value::Null));
            (old != new && !is_excused(old) && !is_excused(new))
                .then(|| format!("{key}\n  was {old}\n  is  {new}"))
        }));
        ensure!(differences.is_empty(), "{}", differences.join("\n"));
        connect_pods(cluster).await.map(Some)
    })
    .await?;
    for host in cluster.control_plane.iter().chain(cluster.workers) {
        let traces = cluster.on(host, "find /etc /run /var/lib -xdev -name '*nico-restore*' -o -name '*nico-command*' -o -name '.*.replaced'; true")?;
        ensure!(traces.is_empty(), "{host} has {traces}");
    }
    let events = cluster.lab.kubectl(&["get", "events"]).await?;
    ensure!(
        events.contains("has the same data") && !events.contains("EtcdDiverged"),
        "{events}"
    );
    cluster.say(&format!("{} objects are as they were", before.len()));
    Ok(())
}

/// Connects from a Pod on each node to one on each node, which answers with its name.
async fn connect_pods(cluster: &Cluster<'_>) -> Result<()> {
    if !runs_pods(cluster) {
        return Ok(());
    }
    let pods = items(
        cluster,
        "pods --selector=app=probe --field-selector=status.phase=Running",
    )
    .await?;
    ensure!(
        pods.len() == items(cluster, "nodes").await?.len(),
        "{} Pods run",
        pods.len()
    );
    let names = Vec::from_iter(pods.iter().map(|it| text(it, "/metadata/name")));
    let urls = Vec::from_iter(
        pods.iter()
            .map(|it| format!("http://{}:8080/", text(it, "/status/podIP"))),
    )
    .join(" ");
    for name in &names {
        let answers = cluster
            .kubectl(
                "cp-01",
                &format!("exec {name} -- timeout 5 wget -q -O - {urls}"),
            )
            .await?;
        ensure!(
            Vec::from_iter(answers.lines()) == names,
            "{name} got {answers}"
        );
    }
    Ok(())
}

async fn items(cluster: &Cluster<'_>, query: &str) -> Result<Vec<Value>> {
    let list = cluster
        .kubectl(
            cluster.control_plane[0],
            &format!("get {query} --output=json"),
        )
        .await?;
    list.parse::<Value>()?["items"]
        .as_array()
        .cloned()
        .context("no list")
}

fn text<'a>(object: &'a Value, pointer: &str) -> &'a str {
    object
        .pointer(pointer)
        .and_then(Value::as_str)
        .unwrap_or_default()
}
