//! `upgrade-k8s`.

use k8s_openapi::api::apps::v1::DaemonSet;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::Api;
use nico_simulated_cluster::talos::{Defect, Options, Point};
use nico_testbed::eventually;

use super::lab::{DEADLINE, Lab};

const UPGRADE: &str = "upgrade-k8s --yes";
const INVENTORY: &str = "talos-bootstrap-manifests-inventory";

/// t#6796: talosctl hung when the virtual IP moved.
#[tokio::test]
async fn components_are_upgraded_in_order_without_the_virtual_ip_also_after_a_kill() {
    let lab = Lab::new("1.13", 3, 1).await;
    lab.talos.want(None, Some("v1.36.1")).unwrap();
    let maps: Api<ConfigMap> = Api::namespaced(lab.talos.client(), "kube-system");
    let inventory =
        serde_json::json!({"metadata": {"name": INVENTORY}, "data": {"default_old__Service": ""}});
    maps.create(
        &Default::default(),
        &serde_json::from_value(inventory).unwrap(),
    )
    .await
    .unwrap();
    let holder = lab.talos.vip_holder().unwrap();
    let applying = lab
        .talos
        .hold("cp-2", Point::AfterCall("ApplyConfiguration"));
    let first = lab.start(UPGRADE);
    applying.reached().await;
    lab.kill(first).await;
    applying.release();

    let mut second = lab.start(UPGRADE);
    second.until("upgrade kube-controller-manager").await;
    lab.talos.power_off(&holder).await;
    second.until(&format!("{holder} is unreachable")).await;
    lab.talos.power_on(&holder);
    let ended = second.end().await;
    let steps = ended
        .has(
            0,
            &["Service default/old is no longer a bootstrap manifest"],
        )
        .output
        .lines()
        .filter_map(|it| it.split_once(": upgrade "));
    let mut order = Vec::from_iter(steps.map(|(_, component)| component));
    order.dedup();
    let expected =
        ["apiserver", "controller-manager", "scheduler", "proxy"].map(|it| format!("kube-{it}"));
    assert_eq!(order, [&expected[..], &["kubelet".to_owned()]].concat());

    for node in lab.nodes().list(&Default::default()).await.unwrap() {
        assert_eq!(
            node.status.unwrap().node_info.unwrap().kubelet_version,
            "v1.36.1"
        );
    }
    let listed = maps.get(INVENTORY).await.unwrap().data.unwrap();
    assert!(
        listed.contains_key("kube-system_kube-proxy_apps_DaemonSet"),
        "{listed:?}"
    );
    let sets: Api<DaemonSet> = Api::namespaced(lab.talos.client(), "kube-system");
    let pod = sets
        .get("kube-proxy")
        .await
        .unwrap()
        .spec
        .unwrap()
        .template
        .spec
        .unwrap();
    assert!(
        pod.containers[0]
            .image
            .as_ref()
            .unwrap()
            .ends_with(":v1.36.1")
    );
    lab.nico("plan")
        .await
        .has(0, &["Kubernetes 1.36.1 (unchanged)", "Nothing to do."]);
}

/// t#7697: the kubelet was stopped for an image that could not be had.
#[tokio::test]
async fn all_images_are_pulled_before_anything_changes() {
    let lab = Lab::new("1.12", 1, 1).await;
    lab.talos.want(None, Some("v1.35.0")).unwrap();
    lab.talos.add_defect(
        "worker-1",
        Defect::ImageMissing("kubelet:v1.35.0".to_owned()),
    );
    lab.nico(UPGRADE)
        .await
        .has(1, &["worker-1: cannot pull kubelet"])
        .lacks("cannot pull the image at");
    assert_eq!(lab.calls("ApplyConfiguration"), [""; 0]);
}

#[tokio::test]
async fn removed_gates_and_api_versions_are_found_in_nodes_and_repository() {
    let gate = "machine:\n  kubelet:\n    extraConfig:\n      featureGates: {KMSv2: true}\n";
    let lab = Lab::with(Options {
        kubernetes: Some("1.31.4".to_owned()),
        patches: vec![gate.to_owned()],
        ..Options::new("1.10", 1, 0)
    })
    .await;
    lab.talos.want(None, Some("v1.32.4")).unwrap();
    let schema =
        "apiVersion: flowcontrol.apiserver.k8s.io/v1beta3\nkind: FlowSchema\nmetadata: {name: a}\n";
    lab.write("kubernetes/flow.yaml", schema);
    lab.write("kubernetes/kustomization.yaml", "resources: [flow.yaml]\n");
    let refusals = [
        "removes the feature gate KMSv2, which kubelet",
        "kubernetes/flow.yaml:1: Kubernetes dropped",
    ];
    lab.nico(UPGRADE).await.has(1, &refusals);
    lab.assert_is_untouched();
}

#[tokio::test]
async fn a_critical_issue_of_the_cluster_comes_first_unless_it_is_accepted() {
    let lab = Lab::new("1.13", 1, 1).await;
    lab.talos.want(None, Some("v1.36.1")).unwrap();
    lab.talos.power_off("worker-1").await;
    let upgrade = format!("{UPGRADE} --accept worker-1");
    eventually(DEADLINE, "the Node is not Ready", async || {
        let conditions = lab
            .nodes()
            .get("worker-1")
            .await
            .unwrap()
            .status
            .unwrap()
            .conditions;
        let is_down = conditions
            .unwrap()
            .iter()
            .any(|it| it.type_ == "Ready" && it.status != "True");
        is_down.then_some(()).ok_or("it is")
    })
    .await;
    lab.nico(&upgrade)
        .await
        .has(1, &["Node worker-1", "--accept-issues"]);
    lab.assert_is_untouched();
    lab.nico(&format!("{upgrade} --accept-issues"))
        .await
        .has(0, &[]);
}

#[tokio::test]
async fn a_manifest_that_does_not_become_ready_is_named_after_the_timeout() {
    let workload = "{apiVersion: apps/v1, kind: Deployment, metadata: {name: stuck, namespace: default}, spec: {\
        selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {\
        nodeSelector: {zone: nowhere}, containers: [{name: a, image: registry.invalid/a}]}}}}";
    let lab = Lab::with(Options {
        patches: vec![format!(
            "cluster: {{inlineManifests: [{{name: a, contents: '{workload}'}}]}}"
        )],
        ..Options::new("1.13", 1, 0)
    })
    .await;
    lab.talos.want(None, Some("v1.36.1")).unwrap();
    lab.nico(&format!("{UPGRADE} --accept-issues --ready-timeout 4s"))
        .await
        .has(1, &["Deployment stuck is not ready after 4 s"]);
}
