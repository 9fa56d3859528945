//! `upgrade` and `rollback`.

use std::fs;

use kube::api::Patch;
use nico_simulated_cluster::talos::{Defect, Fault, FaultRule, Point};
use nico_testbed::eventually;
use serde_json::json;

use super::lab::{DEADLINE, Lab};

fn assert_all_installed_once(lab: &Lab, version: &str) {
    for node in lab.talos.nodes() {
        assert_eq!(
            (node.version.as_str(), node.installations.len()),
            (version, 1),
            "{node:?}"
        );
        assert!(node.has_way_back, "{node:?}");
    }
}

/// t#13802 for the budget.
#[tokio::test]
async fn a_rolling_upgrade_ends_after_a_budget_and_a_ctrl_c_with_each_node_installed_once() {
    let lab = Lab::new("1.13", 3, 2).await;
    lab.talos
        .deploy("web", &["worker-1", "cp-3"])
        .await
        .unwrap();
    lab.talos.deploy("database", &["worker-2"]).await.unwrap();
    lab.talos.add_budget("database").await.unwrap();
    lab.talos.move_leader("cp-1");
    lab.want_talos("v1.14.1");
    let upgrade = "upgrade --yes";

    let down = lab.talos.hold("cp-2", Point::Down);
    let mut first = lab.start(upgrade);
    down.reached().await;
    first.interrupt();
    first.until("interrupted").await;
    down.release();
    first.end().await.has(
        1,
        &[
            "Order: worker-1, cp-2, cp-3, cp-1, worker-2.",
            "stopped: interrupted",
        ],
    );
    assert_eq!(lab.calls("Reboot"), ["worker-1 POWERCYCLE", "cp-2 DEFAULT"]);
    lab.assert_is_tidy().await;

    let blocked = [
        "default/database-",
        "is blocked by PodDisruptionBudget database",
        "worker-2: uncordon",
    ];
    let mut second = lab.start(upgrade);
    second.until("is blocked by").await;
    second.interrupt();
    second.end().await.has(1, &blocked);
    lab.nico("upgrade --yes --drain-timeout 1s")
        .await
        .has(1, &blocked);
    assert_eq!(lab.talos.node("worker-2").installations, [""; 0]);
    lab.assert_is_tidy().await;

    lab.talos.remove_budget("database").await.unwrap();
    lab.nico(upgrade).await.has(0, &["Done."]);
    assert_all_installed_once(&lab, "v1.14.1");
    lab.assert_is_tidy().await;
    lab.nico(upgrade).await.has(0, &["Nothing to do."]);
    lab.nico("apply --yes").await.has(0, &[]);
    lab.nico("plan").await.has(0, &["Nothing to do."]);
}

/// u#575: Talos' own drain, which overrides budgets, finds nothing left.
#[tokio::test]
async fn the_old_call_comes_after_our_drain_and_after_pulls_and_an_encrypted_snapshot() {
    let lab = Lab::new("1.12", 3, 1).await;
    lab.talos
        .deploy("web", &["worker-1", "cp-2"])
        .await
        .unwrap();
    lab.want_talos("v1.13.9");
    let called = lab.talos.hold("worker-1", Point::BeforeCall("Upgrade"));
    let upgrade = lab.start("upgrade --yes");
    called.reached().await;
    let left = nico_drain::pods::to_move(&lab.talos.client(), "worker-1")
        .await
        .unwrap();
    assert_eq!(left, []);
    assert!(lab.talos.nodes().iter().all(|it| it.pulled.len() == 1));
    let snapshot = fs::read_dir(lab.path("home/.local/state/nico/etcd"))
        .unwrap()
        .next()
        .unwrap();
    assert!(
        fs::read(snapshot.unwrap().path())
            .unwrap()
            .starts_with(b"age-encryption.org/v1")
    );
    let other = lab.nico("upgrade --yes").await;
    other.has(1, &["is already working on this cluster"]);
    called.release();
    upgrade.end().await.has(0, &["transfer etcd leadership"]);
    assert_all_installed_once(&lab, "v1.13.9");
    lab.assert_is_tidy().await;
}

/// t#14002: a second installation would replace the system that runs.
#[tokio::test]
async fn a_command_that_is_killed_after_an_installation_is_followed_by_a_reboot_alone() {
    for point in [
        Point::AfterCall("Lifecycle.Upgrade"),
        Point::BeforeCall("Reboot"),
        Point::Down,
    ] {
        let lab = Lab::new("1.13", 1, 1).await;
        lab.want_talos("v1.14.1");
        let hold = lab.talos.hold("worker-1", point);
        let first = lab.start("upgrade --yes");
        hold.reached().await;
        lab.kill(first).await;
        hold.release();
        lab.nico("status").await.has(
            3,
            &[
                "`nico talos upgrade` was interrupted",
                "The Node is cordoned",
            ],
        );
        lab.nico("upgrade --yes")
            .await
            .has(0, &["finish `nico talos upgrade` with v1.14.1"]);
        assert_all_installed_once(&lab, "v1.14.1");
        lab.assert_is_tidy().await;
    }
}

#[tokio::test]
async fn a_node_boots_what_is_installed_before_it_gets_another_version_or_another_command() {
    let lab = Lab::new("1.13", 1, 1).await;
    lab.want_talos("v1.14.0");
    lab.talos
        .add_fault(FaultRule::new("Reboot", Fault::Refused(9, "not now".into())).times(1));
    lab.nico("upgrade --yes")
        .await
        .has(1, &["cannot reboot by power cycle: not now"]);
    assert_eq!(lab.cordoned().await, [""; 0]);
    lab.nico("rollback worker-1 --yes")
        .await
        .has(1, &["`nico talos upgrade` to resume it"]);
    lab.want_talos("v1.14.1");
    lab.nico("upgrade --yes").await.has(0, &[]);
    let worker = lab.talos.node("worker-1");
    assert_eq!((worker.version.as_str(), worker.reboots), ("v1.14.1", 2));
    lab.assert_is_tidy().await;
}

/// u#213
#[tokio::test]
async fn a_node_is_judged_by_version_and_boot_id_and_not_by_the_answer() {
    for (from, to, call) in [
        ("1.12", "v1.13.9", "Upgrade"),
        ("1.13", "v1.14.1", "Reboot"),
    ] {
        let lab = Lab::new(from, 1, 1).await;
        lab.want_talos(to);
        lab.talos
            .add_fault(FaultRule::new(call, Fault::BrokenAfter));
        lab.nico("upgrade --yes").await.has(
            0,
            &["no response", "Kubernetes API is down while it reboots"],
        );
        assert_all_installed_once(&lab, to);
        lab.assert_is_tidy().await;
    }
}

/// t#14146
#[tokio::test]
async fn an_image_that_starts_only_by_kexec_stops_the_rollout_at_its_first_node() {
    let lab = Lab::new("1.13", 1, 2).await;
    lab.want_talos("v1.14.1");
    lab.talos.add_defect("worker-1", Defect::NoColdBoot);
    lab.nico("upgrade --yes --reboot-timeout 5s")
        .await
        .has(1, &["stopped: worker-1"]);
    assert_eq!(lab.calls("Reboot"), ["worker-1 POWERCYCLE"]);
}

#[tokio::test]
async fn a_fallback_and_a_full_disk_are_said_and_stop_the_rest() {
    let lab = Lab::new("1.13", 1, 2).await;
    lab.want_talos("v1.14.1");
    lab.talos.add_defect_once("worker-1", Defect::FallsBack);
    lab.nico("upgrade --yes")
        .await
        .has(1, &["Talos fell back to 1.13.9", "Last log messages"]);
    lab.assert_is_tidy().await;
    lab.talos.add_defect_once("worker-1", Defect::DiskFull);
    lab.nico("upgrade --yes")
        .await
        .has(1, &["worker-1: cannot install", "space"]);
    assert_eq!(
        (lab.cordoned().await, lab.talos.node("cp-1").reboots),
        (vec![], 0)
    );
    lab.nico("upgrade --yes").await.has(0, &[]);
    lab.assert_is_tidy().await;
}

#[tokio::test]
async fn a_node_that_is_ill_after_its_upgrade_is_rolled_back_as_offered() {
    let lab = Lab::new("1.13", 1, 2).await;
    lab.want_talos("v1.14.1");
    lab.talos
        .add_defect_once("worker-1", Defect::IllAfterUpgrade);
    let offer = "`nico talos rollback worker-1` to roll it back";
    lab.nico("upgrade --yes --reboot-timeout 4s")
        .await
        .has(1, &[offer]);
    lab.nico("upgrade --yes --wait 1s")
        .await
        .has(3, &["nico: timed out"]);
    lab.nico("rollback WORKER-1 --yes").await.has(0, &[]);
    assert!(
        lab.talos
            .nodes()
            .iter()
            .all(|it| it.version == "v1.13.9" && it.ready)
    );
    lab.assert_is_tidy().await;
}

#[tokio::test]
async fn the_only_control_plane_is_rolled_back_without_kubernetes_when_that_is_said() {
    let lab = Lab::new("1.12", 1, 0).await;
    lab.want_talos("v1.13.9");
    lab.talos.add_defect_once("cp-1", Defect::IllAfterUpgrade);
    let mut upgrade = lab.start("upgrade --yes");
    upgrade.until("cp-1: install").await;
    lab.talos
        .until("its boot", |it| {
            it.node("cp-1").up && it.node("cp-1").version == "v1.13.9"
        })
        .await;
    lab.kill(upgrade).await;
    lab.talos
        .until("its etcd", |it| it.etcd().leader.is_some())
        .await;
    lab.nico("rollback cp-1 --yes --without-kubernetes")
        .await
        .has(0, &["Done."]);
    let node = lab.talos.node("cp-1");
    assert_eq!((node.version.as_str(), node.ready), ("v1.12.7", true));
}

/// waifulabs/infrastructure#5721: since 1.13, Talos itself has no such check.
#[tokio::test]
async fn etcd_is_checked_at_the_start_and_again_before_each_reboot() {
    let lab = Lab::new("1.13", 3, 0).await;
    lab.talos.move_leader("cp-1");
    lab.want_talos("v1.14.1");
    for (defect, doubt) in [
        (
            Defect::EtcdDown,
            "cp-3 has an etcd member that does not respond",
        ),
        (Defect::EtcdLagging, "entries behind the etcd leader"),
        (Defect::EtcdAlarm, "NOSPACE"),
    ] {
        lab.talos.add_defect("cp-3", defect.clone());
        lab.nico("upgrade --yes --accept cp-3")
            .await
            .has(1, &[doubt]);
        lab.talos.cure("cp-3", &defect);
        lab.talos.until_ready().await;
    }
    lab.assert_is_untouched();
    let installing = lab.talos.hold("cp-2", Point::Installing);
    let mut upgrade = lab.start("upgrade --yes");
    installing.reached().await;
    lab.talos.add_defect("cp-3", Defect::EtcdDown);
    installing.release();
    upgrade.until("cp-2 is blocked: cp-3").await;
    assert_eq!(lab.calls("Reboot"), [""; 0]);
    lab.talos.cure("cp-3", &Defect::EtcdDown);
    upgrade.end().await.has(0, &[]);
    assert_all_installed_once(&lab, "v1.14.1");
    lab.assert_is_tidy().await;
}

#[tokio::test]
async fn two_control_planes_need_an_accepted_outage() {
    for (from, to) in [("1.12", "v1.13.9"), ("1.13", "v1.14.1")] {
        let lab = Lab::new(from, 2, 0).await;
        lab.want_talos(to);
        lab.nico("upgrade --yes").await.has(1, &["--accept-outage"]);
        lab.assert_is_untouched();
        lab.nico("upgrade --yes --accept-outage").await.has(0, &[]);
        assert_all_installed_once(&lab, to);
    }
}

#[tokio::test]
async fn the_cordon_of_somebody_else_holds_an_upgrade_up_and_outlasts_it() {
    let lab = Lab::new("1.13", 1, 2).await;
    let cordon = Patch::Merge(json!({"spec": {"unschedulable": true}}));
    lab.nodes()
        .patch("worker-2", &Default::default(), &cordon)
        .await
        .unwrap();
    lab.want_talos("v1.14.1");
    lab.nico("upgrade --yes")
        .await
        .has(1, &["worker-2 was cordoned by someone else"]);
    lab.nico("upgrade --yes --accept worker-2")
        .await
        .has(0, &[]);
    assert_all_installed_once(&lab, "v1.14.1");
    assert_eq!(lab.cordoned().await, ["worker-2"]);
}

#[tokio::test]
async fn flux_has_to_be_as_ready_after_a_node_as_before() {
    let lab = Lab::new("1.13", 1, 2).await;
    let client = lab.talos.client();
    let post = async |path: &str, body: serde_json::Value| {
        let request = http::Request::post(path).header("content-type", "application/json");
        client
            .request_text(request.body(body.to_string().into_bytes()).unwrap())
            .await
    };
    let definition = json!({
        "metadata": {"name": "kustomizations.kustomize.toolkit.fluxcd.io"},
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "spec": {"group": "kustomize.toolkit.fluxcd.io", "scope": "Namespaced",
            "names": {"kind": "Kustomization", "plural": "kustomizations"},
            "versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema":
                {"type": "object", "x-kubernetes-preserve-unknown-fields": true}}}]},
    });
    post(
        "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
        definition,
    )
    .await
    .unwrap();
    let fail = async |name: &str| {
        let failing = json!({
            "apiVersion": "kustomize.toolkit.fluxcd.io/v1", "kind": "Kustomization",
            "metadata": {"name": name}, "spec": {"sourceRef": {"kind": "GitRepository", "name": "a"}},
            "status": {"conditions": [{"type": "Ready", "status": "False", "reason": "BuildFailed"}]},
        });
        let path = "/apis/kustomize.toolkit.fluxcd.io/v1/namespaces/default/kustomizations";
        eventually(DEADLINE, "the kind is served", async || {
            post(path, failing.clone()).await
        })
        .await;
    };
    fail("before").await;
    lab.want_talos("v1.14.1");
    let down = lab.talos.hold("worker-1", Point::Down);
    let upgrade = lab.start("upgrade --yes --ready-timeout 2s");
    down.reached().await;
    fail("after").await;
    down.release();
    let reason = "not ready since the reboot of worker-1: Kustomization default/after";
    upgrade
        .end()
        .await
        .has(1, &[reason])
        .lacks("default/before");
    assert_eq!(lab.calls("Reboot").len(), 1);
    lab.assert_is_tidy().await;
}
