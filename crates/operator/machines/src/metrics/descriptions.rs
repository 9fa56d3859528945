//! Descriptions of this crate's metrics, for the documentation.

use nico_runtime::metrics::Metric;

/// Metrics of Machines.
pub const MACHINES: &[Metric] = &[
    Metric::gauge("nio_machines_total", &["namespace"], "Machines"),
    Metric::gauge(
        "nio_machines_discoverable",
        &["namespace"],
        "Machines that were recently reachable over SSH",
    ),
    Metric::gauge(
        "nio_machines_with_configuration",
        &["namespace"],
        "Machines that have a NixosConfiguration",
    ),
    Metric::counter(
        "nio_ssh_connections_total",
        &["namespace", "result"],
        "probes over SSH; `result` is a reason of the condition `Reachable`",
    ),
    Metric::histogram(
        "nio_ssh_connection_duration_seconds",
        &[],
        "duration of a probe",
    ),
];

/// Metrics of NixosConfigurations.
pub const CONFIGURATIONS: &[Metric] = &[
    Metric::gauge(
        "nio_configurations_total",
        &["namespace"],
        "NixosConfigurations",
    ),
    Metric::gauge(
        "nio_reboot_required",
        &["namespace", "configuration"],
        "1 if the applied system of a NixosConfiguration needs a reboot",
    ),
    Metric::counter(
        "nio_configurations_applied_total",
        &["namespace", "machine"],
        "configurations that were applied",
    ),
    Metric::counter(
        "nio_configurations_failed_total",
        &["namespace", "machine", "reason"],
        "failed attempts to apply a configuration",
    ),
    Metric::counter(
        "nio_git_lookups_total",
        &["result"],
        "requests to Git servers to resolve a branch or tag to a commit; `result` is `success` or `failure`",
    ),
    Metric::counter(
        "nio_git_clones_total",
        &["result"],
        "fetches from Git repositories; `result` is `success` or `failure`",
    ),
    Metric::histogram("nio_git_clone_duration_seconds", &[], "duration of a fetch"),
    Metric::counter(
        "nio_nixos_builds_total",
        &["build_type", "result"],
        "runs of Nix or nixos-anywhere; `build_type` is `evaluate`, `build`, `copy` or `install`; `result` is `success` or `failure`",
    ),
    Metric::histogram(
        "nio_nixos_build_duration_seconds",
        &["build_type"],
        "duration of a run of Nix or nixos-anywhere",
    ),
    Metric::counter(
        "nio_retries_total",
        &["namespace"],
        "retries of failed attempts",
    ),
    Metric::counter(
        "nio_retries_exhausted_total",
        &["namespace"],
        "failures that are not retried until the commit, the spec or a Secret changes",
    ),
];

/// Metrics that all controllers of this crate share.
pub const RECONCILIATIONS: &[Metric] = &[
    Metric::counter(
        "nio_errors_total",
        &["kind", "namespace", "error_type"],
        "errors of any kind: failed probes and attempts, missing prerequisites, rejected writes",
    ),
    Metric::counter(
        "nio_validation_errors_total",
        &["kind", "namespace"],
        "reconciliations of an object with an invalid spec",
    ),
    Metric::histogram(
        "nio_reconcile_duration_seconds",
        &["kind"],
        "duration of a reconciliation",
    ),
    Metric::counter(
        "nio_reconcile_errors_total",
        &["kind", "namespace", "error_type"],
        "reconciliations that failed",
    ),
];
