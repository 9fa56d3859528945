use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::runtime::{reflector, watcher};
use nico_api::condition;
use nico_api::etcd_backup::LastBackup;
use nico_api::kubernetes_cluster::{
    BlockerStatus, EtcdClusterStatus, EtcdMemberStatus, Phase, PlaneStatus, RolloutStatus,
    conditions,
};
use nico_runtime::metrics::differences;
use prometheus_client::encoding::text::encode;

use super::*;
use crate::fixtures::{World, at};

/// Records a sample for every metric and returns the exported text. With `is_deleted`, the cluster is
/// deleted first.
fn exported(is_deleted: bool) -> String {
    let mut registry = Registry::default();
    let metrics = Metrics::register(&mut registry);
    let world = World::of_one_control_plane_and_one_worker().applied();
    let mut cluster = world.observed.cluster.clone();
    let status = cluster.status.get_or_insert_default();
    status.phase = Some(Phase::Ready);
    status.data_plane = Some(PlaneStatus {
        total: 1,
        ..PlaneStatus::default()
    });
    status.last_backup = Some(LastBackup {
        location: None,
        copies: vec![],
        opens_with_ssh_key: true,
        name: "home-1".to_owned(),
        time: Time(at(5)),
        size: 1,
    });
    condition::set(
        &mut status.conditions,
        conditions::BACKED_UP,
        true.into(),
        "",
        "",
        None,
        at(5),
    );
    status.blockers = vec![BlockerStatus::default()];
    status.certificate = Some(nico_api::kubernetes_cluster::CertificateStatus {
        machine: "cp-01".to_owned(),
        file: "a.crt".to_owned(),
        not_after: Time(at(100)),
    });
    status.etcd = Some(EtcdClusterStatus {
        members: vec![EtcdMemberStatus::default()],
        ..EtcdClusterStatus::default()
    });
    status.rollout = Some(RolloutStatus {
        total: 2,
        started_at: Some(Time(at(10))),
        ..RolloutStatus::default()
    });
    let (store, mut writer) = reflector::store();
    writer.apply_watcher_event(&watcher::Event::Apply(DeserializeGuard(
        Ok(cluster.clone()),
    )));
    metrics.read_from(store);

    let (namespace, name) = ("default", "home");
    metrics.succeeded(namespace, name, Duration::from_millis(5));
    for error_type in ERROR_TYPES {
        metrics.failed(namespace, name, error_type);
    }
    for configuration in world.observed.configurations.values() {
        let created = Action::CreateConfiguration(Box::new(configuration.clone()));
        metrics.done(namespace, name, &created);
    }
    let deleted = Action::DeleteConfiguration {
        machine: "w-01".parse().unwrap(),
        name: "home-w-01".to_owned(),
        uid: String::new(),
    };
    metrics.done(namespace, name, &deleted);
    metrics
        .kubeconfig_success
        .get_or_create(&cluster_labels(namespace, name))
        .inc();
    metrics.kubeconfig_failed(namespace, name);
    metrics.set_kubeconfig_expiry(namespace, name, Some(at(100)));
    for role in [Role::ControlPlane, Role::Worker] {
        metrics.selected(namespace, name, role, 1);
    }
    let mut status = cluster.status.clone().unwrap();
    let selected = std::mem::take(&mut status.selected_data_plane_machines);
    metrics.record_selection(namespace, name, &status, at(100));
    status.selected_data_plane_machines = selected;
    metrics.record_selection(namespace, name, &status, at(130));
    metrics.became_ready(60.0);
    for outcome in Outcome::ALL {
        let result = RolloutResult {
            outcome: *outcome,
            finished_after: (*outcome == Outcome::Finished).then_some(90.0),
        };
        metrics.record_rollout(namespace, name, &result);
    }
    if is_deleted {
        writer.apply_watcher_event(&watcher::Event::Delete(DeserializeGuard(Ok(cluster))));
        metrics.forget(namespace, name);
    }
    let mut text = String::new();
    encode(&mut text, &registry).unwrap();
    text
}

#[test]
fn each_metric_is_described_as_it_is_exported() {
    let differences = differences(descriptions::DESCRIPTIONS, &exported(false));
    assert_eq!(differences, [""; 0]);
}

/// Dashboards depend on these names, most of which the predecessor (homystack/NICO) also exported.
#[test]
fn every_released_metric_is_exported() {
    let exported_metrics = nico_runtime::metrics::exported(&exported(false));
    for name in [
        "clusters_total",
        "clusters_by_phase",
        "cluster_control_plane_nodes",
        "cluster_worker_nodes",
        "cluster_reconcile_duration_seconds",
        "cluster_reconcile_success_total",
        "cluster_reconcile_errors_total",
        "nixos_configs_created_total",
        "nixos_configs_deleted_total",
        "kubeconfig_generation_success_total",
        "kubeconfig_generation_errors_total",
        "machine_selection_duration_seconds",
        "machines_selected",
        "operator_info",
        "cluster_ready_seconds",
        "rollout_duration_seconds",
        "rollout_nodes",
        "rollouts_total",
    ] {
        assert!(
            exported_metrics.contains_key(&format!("nico_{name}")),
            "nico_{name}"
        );
    }
}

#[test]
fn deleting_a_cluster_removes_its_series() {
    assert!(exported(false).contains("cluster=\"home\""));
    let left = exported(true);
    assert!(!left.contains("cluster=\"home\""), "{left}");
}

#[test]
fn selection_duration_starts_at_the_first_reconcile_with_too_few_machines() {
    let text = exported(false);
    let line = "nico_machine_selection_duration_seconds_sum{namespace=\"default\",cluster=\"home\",role=\"worker\"} 30.0";
    assert!(text.contains(line), "{text}");
}
