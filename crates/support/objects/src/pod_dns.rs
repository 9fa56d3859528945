//! Validation of the DNS configuration and host aliases of pods.

use std::net::IpAddr;

use serde_json::Value;

use crate::Cause;

use super::names;
use super::values::{items, text};

/// What the resolver of Linux can use.
const MOST_NAMESERVERS: usize = 3;
const MOST_SEARCHES: usize = 32;
/// The length of all searches with spaces between them, in bytes.
const LONGEST_SEARCHES: usize = 2048;

/// Problems of how a pod resolves names; `path` leads to its spec.
pub(crate) fn validate(spec: &Value, path: &str) -> Vec<Cause> {
    let mut causes = configuration(spec, &format!("{path}.dnsConfig"));
    for (index, alias) in items(&spec["hostAliases"]).enumerate() {
        let path = format!("{path}.hostAliases[{index}]");
        causes.extend(address(&alias["ip"], format!("{path}.ip")));
        for (index, name) in items(&alias["hostnames"]).enumerate() {
            let field = format!("{path}.hostnames[{index}]");
            causes.extend(misnamed(&field, name, names::subdomain(text(name))));
        }
    }
    causes
}

fn configuration(spec: &Value, path: &str) -> Vec<Cause> {
    let config = &spec["dnsConfig"];
    if spec["dnsPolicy"] == "None" {
        if !config.is_object() {
            let why = "must provide `dnsConfig` when `dnsPolicy` is None";
            return vec![Cause::required(path, why)];
        }
        if items(&config["nameservers"]).next().is_none() {
            let why = "must provide at least one DNS nameserver when `dnsPolicy` is None";
            return vec![Cause::required(format!("{path}.nameservers"), why)];
        }
    }
    let mut causes = Vec::new();
    let servers = &config["nameservers"];
    if items(servers).count() > MOST_NAMESERVERS {
        let why = format!("must not have more than {MOST_NAMESERVERS} nameservers");
        causes.push(Cause::invalid(format!("{path}.nameservers"), servers, why));
    }
    for (index, server) in items(servers).enumerate() {
        causes.extend(address(server, format!("{path}.nameservers[{index}]")));
    }
    causes.extend(searches(&config["searches"], &format!("{path}.searches")));
    for (index, option) in items(&config["options"]).enumerate() {
        if text(&option["name"]).is_empty() {
            let field = format!("{path}.options[{index}]");
            causes.push(Cause::required(field, "must not be empty"));
        }
    }
    causes
}

fn searches(searches: &Value, path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    let domains: Vec<&str> = items(searches).map(text).collect();
    if domains.len() > MOST_SEARCHES {
        let why = format!("must not have more than {MOST_SEARCHES} search paths");
        causes.push(Cause::invalid(path, searches, why));
    }
    if domains.join(" ").len() > LONGEST_SEARCHES {
        let why = format!(
            "must not have more than {LONGEST_SEARCHES} characters (including spaces) in the \
             search list"
        );
        causes.push(Cause::invalid(path, searches, why));
    }
    for (index, domain) in domains.into_iter().enumerate() {
        if domain != "." {
            let domain = domain.strip_suffix('.').unwrap_or(domain);
            let problems = names::underscored_subdomain(domain);
            causes.extend(misnamed(
                &format!("{path}[{index}]"),
                &domain.into(),
                problems,
            ));
        }
    }
    causes
}

fn address(value: &Value, field: String) -> Option<Cause> {
    let why = "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)";
    let wrong = text(value).parse::<IpAddr>().is_err();
    wrong.then(|| Cause::invalid(field, value, why))
}

fn misnamed(field: &str, value: &Value, problems: Vec<String>) -> Vec<Cause> {
    let problems = problems.into_iter();
    problems
        .map(|why| Cause::invalid(field, value, why))
        .collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_pod_asks_servers_and_knows_hosts_that_there_can_be() {
        let config = |config: Value| json!({"dnsConfig": config});
        for (spec, wrong) in [
            (json!({"dnsPolicy": "None"}), "dnsConfig"),
            (
                json!({"dnsPolicy": "None", "dnsConfig": {}}),
                "dnsConfig.nameservers",
            ),
            (
                config(json!({"nameservers": ["x"]})),
                "dnsConfig.nameservers[0]",
            ),
            (
                config(json!({"nameservers": ["::1", "::2", "::3", "::4"]})),
                "dnsConfig.nameservers",
            ),
            (
                config(json!({"searches": [".", "_a.b_c.", "a_b c"]})),
                "dnsConfig.searches[2]",
            ),
            (
                config(json!({"searches": vec!["a"; 33]})),
                "dnsConfig.searches",
            ),
            (
                config(json!({"options": [{"name": "a"}, {"value": "b"}]})),
                "dnsConfig.options[1]",
            ),
            (
                json!({"hostAliases": [{"ip": "here"}]}),
                "hostAliases[0].ip",
            ),
            (
                json!({"hostAliases": [{"ip": "::1", "hostnames": ["a", "A_"]}]}),
                "hostAliases[0].hostnames[1]",
            ),
        ] {
            let causes = validate(&spec, "s");
            let found: Vec<&str> = causes.iter().map(|cause| cause.field.as_str()).collect();
            assert_eq!(found, [format!("s.{wrong}")], "{spec}");
        }
    }
}
