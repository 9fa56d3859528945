//! Descriptions of this crate's metrics, for the documentation.

use nico_runtime::metrics::Metric;

/// Metrics of KubernetesClusters.
pub const DESCRIPTIONS: &[Metric] = &[
    Metric::gauge("nico_clusters_total", &["namespace"], "clusters"),
    Metric::gauge(
        "nico_clusters_by_phase",
        &["namespace", "phase"],
        "clusters in each phase",
    ),
    Metric::gauge(
        "nico_cluster_control_plane_nodes",
        &["namespace", "cluster", "status"],
        "control plane nodes: `ready` and `total`",
    ),
    Metric::gauge(
        "nico_cluster_worker_nodes",
        &["namespace", "cluster", "status"],
        "workers: `ready` and `total`",
    ),
    Metric::gauge(
        "nico_cluster_etcd_members",
        &["namespace", "cluster", "status"],
        "etcd members: `healthy` and `total`; absent if NICO cannot observe etcd",
    ),
    Metric::gauge(
        "nico_cluster_blockers",
        &["namespace", "cluster", "change", "reason"],
        "entries in `status.blockers`, which delay updates, reboots, removals and joins",
    ),
    Metric::gauge(
        "nico_cluster_blockers_by_class",
        &["namespace", "cluster", "class"],
        "the same entries as `Waiting`, `Unhealthy`, `Restarting` or `ChangingMembership`",
    ),
    Metric::gauge(
        "nico_machines_selected",
        &["namespace", "cluster", "role"],
        "machines that the cluster has claimed",
    ),
    Metric::histogram(
        "nico_machine_selection_duration_seconds",
        &["namespace", "cluster", "role"],
        "time from the first reconciliation that found too few machines until all were claimed",
    ),
    Metric::histogram(
        "nico_cluster_reconcile_duration_seconds",
        &["namespace", "cluster"],
        "duration of a reconciliation",
    ),
    Metric::counter(
        "nico_cluster_reconcile_success_total",
        &["namespace", "cluster"],
        "reconciliations that succeeded",
    ),
    Metric::counter(
        "nico_cluster_reconcile_errors_total",
        &["namespace", "cluster", "error_type"],
        "reconciliations that failed",
    ),
    Metric::counter(
        "nico_nixos_configs_created_total",
        &["namespace", "cluster", "role"],
        "NixosConfigurations created",
    ),
    Metric::counter(
        "nico_nixos_configs_deleted_total",
        &["namespace", "cluster"],
        "NixosConfigurations deleted",
    ),
    Metric::counter(
        "nico_kubeconfig_generation_success_total",
        &["namespace", "cluster"],
        "kubeconfigs published, renewals included",
    ),
    Metric::counter(
        "nico_kubeconfig_generation_errors_total",
        &["namespace", "cluster"],
        "failed attempts to get a kubeconfig",
    ),
    Metric::gauge(
        "nico_kubeconfig_expiry_timestamp_seconds",
        &["namespace", "cluster"],
        "when the client certificate of the published kubeconfig expires, as Unix time; absent if the kubeconfig has a token",
    ),
    Metric::gauge(
        "nico_support_end_timestamp_seconds",
        &["namespace", "cluster", "software"],
        "when the support for the oldest `NixOS`, `Kubernetes` or `Nixpkgs` of the nodes ends, as Unix time",
    ),
    Metric::gauge(
        "nico_certificate_expiry_timestamp_seconds",
        &["namespace", "cluster"],
        "when the first certificate of a node expires, as Unix time; CAs are not included",
    ),
    Metric::histogram(
        "nico_cluster_ready_seconds",
        &[],
        "time from the creation of a cluster until it was Ready for the first time",
    ),
    Metric::gauge(
        "nico_rollout_nodes",
        &["namespace", "cluster", "state"],
        "nodes of the current or last rollout: `updated`, `changing`, `failed`, `waiting`",
    ),
    Metric::histogram(
        "nico_rollout_duration_seconds",
        &[],
        "time from the start of a rollout until every node ran the target revision",
    ),
    Metric::counter(
        "nico_rollouts_total",
        &["namespace", "cluster", "outcome"],
        "rollouts by outcome: `finished`, `failed`, `refused` (the Kubernetes version change is \
         not allowed), `superseded` (by a newer revision)",
    ),
    Metric::gauge(
        "nico_etcd_size_bytes",
        &["namespace", "cluster"],
        "size of the database of the etcd member that is closest to its quota",
    ),
    Metric::gauge(
        "nico_etcd_quota_bytes",
        &["namespace", "cluster"],
        "size at which that member refuses writes",
    ),
    Metric::gauge(
        "nico_etcd_backup_timestamp_seconds",
        &["namespace", "cluster"],
        "when the last successful backup of etcd was taken, as Unix time",
    ),
    Metric::gauge(
        "nico_etcd_backup_failing",
        &["namespace", "cluster"],
        "1 if the last backup has failed, is overdue or is impossible, otherwise 0",
    ),
    Metric::gauge(
        "nico_cluster_stopped_machines",
        &["namespace", "cluster"],
        "the machines of a cluster from `nico stop` until it is back, otherwise 0",
    ),
    Metric::gauge(
        "nico_notification_provider_failing",
        &["namespace", "cluster", "provider"],
        "1 if notifications do not reach the provider, otherwise 0",
    ),
    Metric::gauge(
        "nico_operator_info",
        &["version"],
        "always 1; the label is the version of the operator",
    ),
];
