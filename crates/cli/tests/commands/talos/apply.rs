//! `apply` for nodes that have a configuration.

use std::time::Duration;

use nico_simulated_cluster::talos::Point;

use super::lab::Lab;

const FILE: &str =
    "machine:\n  files:\n    - {path: /var/etc/a, op: create, permissions: 0o644, content: a}\n";

#[tokio::test]
async fn a_change_without_a_reboot_goes_node_by_node_and_leaves_kubernetes_as_it_is() {
    for version in ["1.10", "1.14"] {
        let lab = Lab::new(version, 1, 1).await;
        lab.edit("talos/patches/sysctls.yaml", "1024", "2048");
        let newer = if version == "1.10" {
            "v1.33.1"
        } else {
            "v1.37.0"
        };
        lab.talos.want(None, Some(newer)).unwrap();
        lab.nico("apply --yes").await.has(0, &["Done."]);
        assert_eq!(
            lab.calls("ApplyConfiguration"),
            ["worker-1 NO_REBOOT", "cp-1 NO_REBOOT"]
        );
        for node in lab.talos.nodes() {
            let configuration = node.persistent_configuration.unwrap();
            assert!(configuration.contains("2048") && !configuration.contains(newer));
            assert_eq!(node.reboots, 0);
        }
        lab.nico("apply --yes").await.has(0, &["Nothing to do."]);
    }
}

#[tokio::test]
async fn a_change_that_needs_a_reboot_is_staged_and_drained_also_after_a_kill() {
    let lab = Lab::new("1.13", 3, 1).await;
    lab.talos
        .deploy("web", &["worker-1", "cp-2"])
        .await
        .unwrap();
    lab.patch("file", FILE);
    let rebooting = lab.talos.hold("worker-1", Point::BeforeCall("Reboot"));
    let mut first = lab.start("apply --yes");
    rebooting.reached().await;
    first.interrupt();
    let acknowledged = first.until("interrupted: stopping after the current node");
    tokio::time::timeout(Duration::from_secs(5), acknowledged)
        .await
        .expect("Ctrl-C is acknowledged while the call is still pending");
    lab.kill(first).await;
    lab.nico("status").await.has(
        3,
        &["a different configuration will be loaded on the next boot"],
    );
    rebooting.release();
    lab.nico("apply --yes").await.has(0, &["drain, reboot"]);
    assert!(
        lab.calls("ApplyConfiguration")
            .iter()
            .all(|it| it.ends_with(" STAGED"))
    );
    assert!(lab.talos.nodes().iter().all(|it| it.reboots == 1));
    lab.assert_is_tidy().await;
    lab.nico("plan").await.has(0, &["Nothing to do."]);
}

#[tokio::test]
async fn a_change_of_the_network_is_tried_and_then_made_for_good() {
    let lab = Lab::new("1.12", 1, 1).await;
    lab.edit(
        "talos/talconfig.yaml",
        "        dhcp: false",
        "        dhcp: false\n        mtu: 9000",
    );
    lab.nico("apply --yes --node worker-1")
        .await
        .has(0, &["try mode"]);
    assert_eq!(
        lab.calls("ApplyConfiguration"),
        ["NO_REBOOT", "TRY", "NO_REBOOT"].map(|mode| format!("worker-1 {mode}"))
    );
    assert!(
        lab.talos
            .node("worker-1")
            .persistent_configuration
            .unwrap()
            .contains("9000")
    );
}

#[tokio::test]
async fn a_try_is_made_for_good_after_a_kill_too() {
    let lab = Lab::new("1.13", 1, 1).await;
    lab.edit(
        "talos/talconfig.yaml",
        "        dhcp: false",
        "        dhcp: false\n        mtu: 9000",
    );
    let mut first = lab.start("apply --node worker-1 -y --settle 1m");
    first.until("is loading its configuration").await;
    lab.kill(first).await;
    lab.nico("apply --yes --node worker-1")
        .await
        .has(0, &["Done."]);
    let calls = ["NO_REBOOT", "TRY", "NO_REBOOT"].map(|mode| format!("worker-1 {mode}"));
    assert_eq!(lab.calls("ApplyConfiguration"), calls);
    assert!(
        lab.talos
            .node("worker-1")
            .persistent_configuration
            .unwrap()
            .contains("9000")
    );
}

#[tokio::test]
async fn a_change_is_confirmed_only_over_a_new_connection() {
    let lab = Lab::new("1.13", 1, 1).await;
    lab.edit(
        "talos/talconfig.yaml",
        "        dhcp: false",
        "        dhcp: false\n        mtu: 9000",
    );
    let mut apply = lab.start("apply -y --settle 5s");
    apply
        .until("worker-1: apply the configuration in try mode")
        .await;
    lab.talos
        .until("the try", |it| {
            it.node("worker-1").configuration.unwrap().contains("9000")
        })
        .await;
    lab.talos.power_off("worker-1").await;
    apply.until("worker-1 is unreachable until").await;
    assert_eq!(
        lab.calls("ApplyConfiguration").last().unwrap(),
        "worker-1 TRY"
    );
}

#[tokio::test]
async fn a_cluster_whose_api_is_down_is_mended_only_on_nodes_that_are_accepted() {
    let lab = Lab::new("1.13", 3, 0).await;
    lab.talos.power_off("cp-2").await;
    lab.talos.power_off("cp-3").await;
    lab.edit("talos/patches/sysctls.yaml", "1024", "2048");
    let refused = lab.nico("apply --yes --accept cp-2,cp-3").await;
    refused.has(1, &["the Kubernetes API is unreachable"]);
    lab.assert_is_untouched();
    lab.nico("apply --yes --accept cp-1,cp-2,cp-3")
        .await
        .has(0, &[]);
    assert_eq!(lab.calls("ApplyConfiguration"), ["cp-1 NO_REBOOT"]);
}

#[tokio::test]
async fn a_random_value_is_sent_as_the_plan_showed_it() {
    let lab = Lab::new("1.13", 1, 0).await;
    lab.patch("id", "machine: {nodeAnnotations: {id: '{{ uuidv4 }}'}}");
    let ended = lab.nico("apply --yes").await;
    let warning = "talos/patches/id.yaml:1: the result of `uuidv4` can change at each run";
    ended.has(0, &[warning, "Done."]);
    let sent = lab.talos.node("cp-1").persistent_configuration.unwrap();
    let (_, rest) = sent.split_once("nodeAnnotations:").unwrap();
    let id = rest.split_whitespace().nth(1).unwrap().trim_matches('"');
    assert!(
        id.len() == 36 && ended.output.contains(id),
        "{id}: {ended:?}"
    );
    assert_eq!(lab.calls("ApplyConfiguration"), ["cp-1 NO_REBOOT"]);
}
