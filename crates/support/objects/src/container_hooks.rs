//! Validation of probes and lifecycle hooks of containers.

use serde_json::Value;

use crate::Cause;

use super::names;
use super::values::{fields, items, text};

const SCHEMES: &[&str] = &["HTTP", "HTTPS"];
const NOT_NEGATIVE: &str = "must be greater than or equal to 0";
const PORT: &str = "must be between 1 and 65535, inclusive";
const TIMES: &[&str] = &[
    "initialDelaySeconds",
    "timeoutSeconds",
    "periodSeconds",
    "successThreshold",
    "failureThreshold",
];
const PROBES: &[&str] = &["livenessProbe", "readinessProbe", "startupProbe"];
const HANDLERS: &[&str] = &["exec", "httpGet", "tcpSocket", "grpc", "sleep"];

/// Problems of the probes and hooks of a container that runs in a pod with this `spec`; `path` leads
/// to the container.
pub(crate) fn validate(container: &Value, spec: &Value, path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    let grace = spec["terminationGracePeriodSeconds"].as_i64();
    for hook in ["postStart", "preStop"] {
        let handler = &container["lifecycle"][hook];
        if handler.is_object() {
            let path = format!("{path}.lifecycle.{hook}");
            causes.extend(handles(handler, &path));
            causes.extend(sleeps(&handler["sleep"], grace, format!("{path}.sleep")));
        }
    }
    for name in PROBES {
        let probe = &container[*name];
        if probe.is_object() {
            causes.extend(probes(probe, name, &format!("{path}.{name}")));
        }
    }
    causes
}

/// Problems of a container that ends before the others begin: nothing is done to it.
pub(crate) fn validate_initial(container: &Value, path: &str) -> Vec<Cause> {
    let set = std::iter::once(&"lifecycle").chain(PROBES);
    let set = set.filter(|name| container[**name].is_object());
    let why = "may not be set for init containers without restartPolicy=Always";
    set.map(|name| Cause::forbidden(format!("{path}.{name}"), why))
        .collect()
}

fn probes(probe: &Value, name: &str, path: &str) -> Vec<Cause> {
    let mut causes = handles(probe, path);
    for time in TIMES {
        if probe[*time].as_i64().is_some_and(|number| number < 0) {
            let field = format!("{path}.{time}");
            causes.push(Cause::invalid(field, &probe[*time], NOT_NEGATIVE));
        }
    }
    let grace = &probe["terminationGracePeriodSeconds"];
    let field = format!("{path}.terminationGracePeriodSeconds");
    if name == "readinessProbe" {
        if !grace.is_null() {
            let why = "must not be set for readinessProbes";
            causes.push(Cause::invalid(field, grace, why));
        }
        return causes;
    }
    if grace.as_i64().is_some_and(|seconds| seconds <= 0) {
        causes.push(Cause::invalid(field, grace, "must be greater than 0"));
    }
    let successes = &probe["successThreshold"];
    if successes.as_i64().is_some_and(|count| count != 1) {
        let field = format!("{path}.successThreshold");
        causes.push(Cause::invalid(field, successes, "must be 1"));
    }
    causes
}

/// Nobody sleeps longer than the pod may take to end.
fn sleeps(sleep: &Value, grace: Option<i64>, field: String) -> Option<Cause> {
    let (seconds, grace) = (sleep["seconds"].as_i64()?, grace?);
    let why = format!("must be non-negative and less than terminationGracePeriodSeconds ({grace})");
    let wrong = !(0..=grace).contains(&seconds);
    wrong.then(|| Cause::invalid(field, &seconds.into(), why))
}

/// A handler does one thing.
fn handles(handler: &Value, path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    let mut given = fields(handler)
        .filter(|(name, value)| HANDLERS.contains(&name.as_str()) && value.is_object());
    let Some((name, action)) = given.next() else {
        return vec![Cause::required(path, "must specify a handler type")];
    };
    causes.extend(acts(name, action, &format!("{path}.{name}")));
    for (name, _) in given {
        let why = "may not specify more than 1 handler type";
        causes.push(Cause::forbidden(format!("{path}.{name}"), why));
    }
    causes
}

fn acts(name: &str, action: &Value, path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    match name {
        "exec" if items(&action["command"]).next().is_none() => {
            causes.push(Cause::required(format!("{path}.command"), ""));
        }
        "httpGet" => {
            if text(&action["path"]).is_empty() {
                causes.push(Cause::required(format!("{path}.path"), ""));
            }
            causes.extend(port(&action["port"], path));
            let scheme = &action["scheme"];
            if !SCHEMES.contains(&text(scheme)) {
                let field = format!("{path}.scheme");
                causes.push(Cause::not_supported(field, scheme, SCHEMES));
            }
            causes.extend(misnamed_headers(action, &format!("{path}.httpHeaders")));
        }
        "tcpSocket" | "grpc" => causes.extend(port(&action["port"], path)),
        _ => {}
    }
    causes
}

fn misnamed_headers(action: &Value, field: &str) -> Vec<Cause> {
    let plain = |name: &str| name.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
    let names = items(&action["httpHeaders"]).map(|header| &header["name"]);
    let wrong = names.filter(|name| text(name).is_empty() || !plain(text(name)));
    let why = "a valid HTTP header must consist of alphanumeric characters or '-' (e.g. \
               'X-Header-Name', regex used for validation is '[-A-Za-z0-9]+')";
    wrong.map(|name| Cause::invalid(field, name, why)).collect()
}

/// A port is a number, or the name of one.
fn port(value: &Value, path: &str) -> Vec<Cause> {
    let field = format!("{path}.port");
    match value {
        Value::String(name) => {
            let problems = names::port(name).into_iter();
            problems
                .map(|why| Cause::invalid(field.clone(), value, why))
                .collect()
        }
        number => {
            let number = number.as_i64().unwrap_or_default();
            let wrong = !(1..=65535).contains(&number);
            let cause = wrong.then(|| Cause::invalid(field, &number.into(), PORT));
            cause.into_iter().collect()
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn problems(container: &Value) -> Vec<String> {
        let spec = json!({"terminationGracePeriodSeconds": 30});
        let causes = validate(container, &spec, "c").into_iter();
        causes.map(|cause| cause.field).collect()
    }

    #[test]
    fn a_probe_does_one_thing() {
        for (probe, wrong) in [
            (json!({"exec": {"command": ["x"]}}), &[][..]),
            (json!({"tcpSocket": {"port": "http"}}), &[]),
            (json!({}), &["c.livenessProbe"]),
            (json!({"exec": {}}), &["c.livenessProbe.exec.command"]),
            (
                json!({"exec": {"command": ["x"]}, "tcpSocket": {"port": 1}}),
                &["c.livenessProbe.tcpSocket"],
            ),
            (
                json!({"grpc": {"port": 70000}}),
                &["c.livenessProbe.grpc.port"],
            ),
            (
                json!({"httpGet": {"path": "/", "scheme": "FTP", "port": "x y"}}),
                &[
                    "c.livenessProbe.httpGet.port",
                    "c.livenessProbe.httpGet.scheme",
                ],
            ),
        ] {
            assert_eq!(problems(&json!({"livenessProbe": probe})), wrong, "{probe}");
        }
    }

    #[test]
    fn a_request_has_headers_that_can_be_sent() {
        let probe = |name: &str| {
            let headers = json!([{"name": name, "value": "x"}]);
            problems(&json!({"livenessProbe": {"httpGet": {
                "path": "/", "scheme": "HTTP", "port": 80, "httpHeaders": headers}}}))
        };
        assert!(probe("X-Any").is_empty());
        assert_eq!(probe("a b"), ["c.livenessProbe.httpGet.httpHeaders"]);
    }

    #[test]
    fn nobody_sleeps_longer_than_the_pod_lives() {
        let sleep = |seconds: i64| {
            problems(&json!({"lifecycle": {"preStop": {"sleep": {"seconds": seconds}}}}))
        };
        assert!(sleep(0).is_empty() && sleep(30).is_empty());
        assert_eq!(sleep(31), ["c.lifecycle.preStop.sleep"]);
    }

    #[test]
    fn only_readiness_may_need_more_than_one_success() {
        let probe = json!({"exec": {"command": ["x"]}, "successThreshold": 2, "periodSeconds": -1});
        assert_eq!(
            problems(&json!({"readinessProbe": probe})),
            ["c.readinessProbe.periodSeconds"]
        );
        assert_eq!(
            problems(&json!({"startupProbe": probe})),
            [
                "c.startupProbe.periodSeconds",
                "c.startupProbe.successThreshold"
            ]
        );
    }

    #[test]
    fn what_ends_first_has_no_probes() {
        let container = json!({"lifecycle": {"preStop": {}}, "readinessProbe": {}});
        let causes = validate_initial(&container, "c");
        let fields: Vec<&str> = causes.iter().map(|cause| cause.field.as_str()).collect();
        assert_eq!(fields, ["c.lifecycle", "c.readinessProbe"]);
    }
}
