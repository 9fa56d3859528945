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
        "egress rules as the last pass found them: `in_sync`, `missing`, `drifted`, `surplus`, `held`, `overlapping`",
    ),
    Metric::counter(
        "kaput_not_writes_total",
        &["verb", "result"],
        "writes of egress rules: `ok`, `gone`, `refused`, `unknown` (no answer, so it may have been done), `skipped`, `not_leading`",
    ),
    Metric::counter(
        "kaput_not_api_requests_total",
        &["endpoint", "code"],
        "requests to Netmaker: `login`, `hosts`, `nodes`, `networks`, `egress`; the code is `none` without an answer",
    ),
    Metric::histogram(
        "kaput_not_api_request_duration_seconds",
        &[],
        "time until Netmaker begins to answer",
    ),
    Metric::histogram(
        "kaput_not_pass_duration_seconds",
        &[],
        "duration of a whole pass",
    ),
    Metric::gauge(
        "kaput_not_last_success_timestamp_seconds",
        &[],
        "when a pass last found or left every rule as it should be, as Unix time",
    ),
    Metric::gauge(
        "kaput_not_leader",
        &[],
        "1 on the process that writes, otherwise 0",
    ),
];
