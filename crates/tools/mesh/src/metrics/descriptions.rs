//! Descriptions of this crate's metrics, for the documentation.

use nico_runtime::metrics::Metric;

/// Metrics of `nico mesh run`.
pub const DESCRIPTIONS: &[Metric] = &[
    Metric::gauge(
        "kaput_not_nodes",
        &["state"],
        "Nodes: `ready`, `without_cidrs`, `unreadable_cidrs`, `host_missing`, `ambiguous`, `inconsistent`, `refused`",
    ),
    Metric::gauge(
        "kaput_not_rules",
        &["network", "state"],
        "egress rules by their state in the last reconciliation: `in_sync`, `missing`, `drifted`, \
         `surplus`, `held`, `overlapping`",
    ),
    Metric::counter(
        "kaput_not_writes_total",
        &["verb", "result"],
        "egress rule writes: `ok`, `gone`, `refused`, `unknown` (no response, so the write may \
         have succeeded), `skipped`, `not_leading`",
    ),
    Metric::counter(
        "kaput_not_api_requests_total",
        &["endpoint", "code"],
        "requests to Netmaker: `login`, `hosts`, `nodes`, `networks`, `egress`; the code is \
         `none` if there was no response",
    ),
    Metric::histogram(
        "kaput_not_api_request_duration_seconds",
        &[],
        "time until Netmaker starts to respond",
    ),
    Metric::histogram(
        "kaput_not_pass_duration_seconds",
        &[],
        "duration of a whole reconciliation",
    ),
    Metric::gauge(
        "kaput_not_last_success_timestamp_seconds",
        &[],
        "Unix time of the last reconciliation that ended with all rules in sync",
    ),
    Metric::gauge(
        "kaput_not_leader",
        &[],
        "1 on the leader, which writes the rules, otherwise 0",
    ),
];
