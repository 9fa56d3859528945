//! Finds values that a CRD accepts although NICO cannot use them, such as a name that no object can have.

use nico_api::names::MachineName;
use nico_gates::invalid_rollout_fields;
use nico_ssh::PublicKey;
use nico_terminal::text::printable;
use serde_json::Value;

use crate::schema::shown;

pub(crate) fn invalid(object: &Value) -> Vec<(String, String)> {
    let mut names = Vec::new();
    collect_reference(&object["metadata"], "metadata", &mut names);
    collect(&object["spec"], "spec", &mut names);
    let invalid_name = |(field, name): (String, &str)| {
        let is_subdomain = name.parse::<MachineName>().is_ok();
        let (is_valid, rule) = match field.ends_with(".namespace") {
            true => (
                name.is_empty() || (is_subdomain && name.len() <= 63 && !name.contains('.')),
                "at most 63 lowercase letters, digits and '-'",
            ),
            false => (is_subdomain, "lowercase letters, digits, '-' and '.'"),
        };
        let problem = format!(
            "{field} is {name:?}, which no object can have; use {rule}, with a letter or digit at each end"
        );
        (!is_valid).then_some((field, problem))
    };
    let names = names.into_iter().filter_map(invalid_name);
    let spec = &object["spec"];
    names
        .chain(invalid_limit(
            &spec["rollout"]["maxUnavailableWorkers"],
            "spec.rollout.maxUnavailableWorkers",
        ))
        .chain(invalid_groups(spec))
        .chain(invalid_limit(
            &spec["remediation"]["maxUnhealthy"],
            "spec.remediation.maxUnhealthy",
        ))
        .chain(crate::power::invalid(&spec["power"]))
        .chain(crate::nodes::invalid(spec))
        .chain(invalid_version(spec))
        .chain(invalid_rollout_fields(object))
        .chain(invalid_endpoint(spec))
        .chain(invalid_host_keys(spec, "spec"))
        .chain(password_in_url(&spec["gitRepo"], "spec.gitRepo"))
        .chain(password_in_url(
            &spec["flux"]["gitRepo"],
            "spec.flux.gitRepo",
        ))
        .collect()
}

/// Checks the host keys of a machine and of its jump hosts. A key is not quoted, because it may be a private one.
fn invalid_host_keys(host: &Value, path: &str) -> Vec<(String, String)> {
    let items = |field: &str| host[field].as_array().into_iter().flatten().enumerate();
    let mut invalid = Vec::new();
    for (index, key) in items("sshHostKeys") {
        if key
            .as_str()
            .is_some_and(|it| it.trim().parse::<PublicKey>().is_err())
        {
            let field = format!("{path}.sshHostKeys[{index}]");
            let problem = format!(
                "{field} is not a public key in OpenSSH format; copy the line in /etc/ssh/ssh_host_ed25519_key.pub"
            );
            invalid.push((field, problem));
        }
    }
    for (index, jump) in items("proxyJump") {
        invalid.extend(invalid_host_keys(
            jump,
            &format!("{path}.proxyJump[{index}]"),
        ));
    }
    invalid
}

/// Checks the text and not a parsed URL, because the API server's error for a malformed URL would quote the password.
pub(crate) fn password_in_url(url: &Value, field: &str) -> Option<(String, String)> {
    let (_, rest) = url.as_str()?.split_once("://")?;
    let (user, _) = rest.split('/').next()?.rsplit_once('@')?;
    let problem = format!(
        "{field} is a URL with a password, which anyone who can read the object can see; remove it, use a Secret \
         with the credentials, and replace the password if it was pushed"
    );
    user.contains(':').then(|| (field.to_owned(), problem))
}

/// The CRD accepts any integer or string here, and a rollout would silently use a limit of 1.
fn invalid_limit(limit: &Value, field: &str) -> Option<(String, String)> {
    let is_valid = match limit.as_str() {
        Some(text) => text
            .strip_suffix('%')
            .is_some_and(|it| it.parse::<u32>().is_ok()),
        None => limit.as_i64().is_none_or(|it| it >= 1),
    };
    let problem = format!(
        "{field} is {}; use an integer of at least 1 without quotes, or a percentage such as 25%",
        printable(&limit.to_string())
    );
    (!is_valid).then_some((field.to_owned(), problem))
}

fn invalid_groups(spec: &Value) -> impl Iterator<Item = (String, String)> {
    let groups = spec["rollout"]["workerGroups"]
        .as_array()
        .into_iter()
        .flatten()
        .enumerate();
    groups.filter_map(|(index, group)| {
        let path = format!("spec.rollout.workerGroups[{index}]");
        let mut expressions = group["machineSelector"]["matchExpressions"]
            .as_array()
            .into_iter()
            .flatten();
        let is_invalid = |it: &Value| {
            (it["operator"] == "In" || it["operator"] == "NotIn") == it["values"][0].is_null()
        };
        if expressions.any(is_invalid) {
            let field = format!("{path}.machineSelector");
            return Some((
                field.clone(),
                format!("{field} is invalid: In and NotIn need values, and the others take none"),
            ));
        }
        invalid_limit(&group["maxUnavailable"], &format!("{path}.maxUnavailable"))
    })
}

fn invalid_version(spec: &Value) -> Option<(String, String)> {
    let (field, text) = (
        "spec.rollout.allowVersion",
        spec["rollout"]["allowVersion"].as_str()?,
    );
    let numbers = text.trim().trim_start_matches('v').split('.').take(2);
    let is_valid = numbers.filter(|it| it.parse::<u32>().is_ok()).count() == 2;
    let problem = format!("{field} is {text:?}; use a Kubernetes version such as 1.31.4");
    (!is_valid).then_some((field.to_owned(), problem))
}

/// Collects the names of other objects in a part of a spec, each with the path of its field.
fn collect<'a>(value: &'a Value, path: &str, names: &mut Vec<(String, &'a str)>) {
    for (index, item) in value.as_array().into_iter().flatten().enumerate() {
        let field = format!("{path}[{index}]");
        collect(item, &field, names);
        let machine = item.as_str().filter(|_| path.ends_with("Plane.machines"));
        names.extend(machine.map(|name| (field, name)));
    }
    for (key, child) in value.as_object().into_iter().flatten() {
        let field = format!("{path}.{key}");
        match key.ends_with("Ref") {
            true => collect_reference(child, &field, names),
            false => collect(child, &field, names),
        }
    }
}

fn collect_reference<'a>(reference: &'a Value, path: &str, names: &mut Vec<(String, &'a str)>) {
    for key in ["name", "namespace"] {
        names.extend(
            reference[key]
                .as_str()
                .map(|name| (format!("{path}.{key}"), name)),
        );
    }
}

fn invalid_endpoint(spec: &Value) -> Option<(String, String)> {
    let (field, endpoint) = ("spec.backup.s3.endpoint", &spec["backup"]["s3"]["endpoint"]);
    let text = endpoint
        .as_str()
        .filter(|it| it.contains("://") && !it.contains('@'))?;
    let url = text.parse::<http::Uri>().ok();
    let is_valid = url
        .as_ref()
        .and_then(http::Uri::authority)
        .is_some_and(|it| {
            let is_plain = |it: char| it.is_ascii_alphanumeric() || "-._[]:".contains(it);
            !it.host().is_empty()
                && it.host().chars().all(is_plain)
                && (it.port().is_some() || it.as_str() == it.host())
        });
    let advice = match text.contains(['$', '{']) {
        true => "NICO does not substitute variables",
        false => "write a host name and an optional port number, such as https://s3.example:9000",
    };
    (!is_valid).then(|| {
        (
            field.to_owned(),
            format!("{field} is {}; {advice}", shown(endpoint)),
        )
    })
}
