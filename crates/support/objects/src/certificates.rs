//! Validation of CertificateSigningRequests.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use x509_parser::certification_request::X509CertificationRequest;
use x509_parser::pem::Pem;
use x509_parser::prelude::FromDer as _;

use crate::Cause;

use super::names;
use super::values::{decoded, items, items_mut, put, set_default, text};

/// The signer that only older versions of the API know.
const LEGACY_SIGNER: &str = "kubernetes.io/legacy-unknown";
/// The shortest validity that may be asked for, in seconds.
const MIN_SECONDS: i64 = 600;
const MAX_DOMAIN: usize = 253;
/// A label, a dot and a subdomain.
const MAX_SIGNER_PATH: usize = 253 + 1 + 63;
const USAGES: &[&str] = &[
    "any",
    "cert sign",
    "client auth",
    "code signing",
    "content commitment",
    "crl sign",
    "data encipherment",
    "decipher only",
    "digital signature",
    "email protection",
    "encipher only",
    "ipsec end system",
    "ipsec tunnel",
    "ipsec user",
    "key agreement",
    "key encipherment",
    "microsoft sgc",
    "netscape sgc",
    "ocsp signing",
    "s/mime",
    "server auth",
    "signing",
    "timestamping",
];
/// Conditions that are never taken back.
const VERDICTS: &[&str] = &["Approved", "Denied", "Failed"];
/// Those of them that are given through `approval`.
const APPROVALS: &[&str] = &["Approved", "Denied"];
const STATUSES: &[&str] = &["False", "True", "Unknown"];

/// What a request says never changes. Who may approve it says nothing but that, and who issues
/// certificates leaves that as it is. `now` is the time, as the API has it.
pub fn before_update(request: &mut Value, old: &Value, subresource: Option<&str>, now: &str) {
    request["spec"] = old["spec"].clone();
    match subresource {
        Some("approval") => {
            let conditions = request["status"].get("conditions").cloned();
            request["status"] = old["status"].clone();
            put(&mut request["status"], "conditions", conditions);
        }
        Some("status") => {
            for condition in items_mut(request.pointer_mut("/status/conditions")) {
                let is_given = |given: &&Value| given["type"] == condition["type"];
                let given = items(&old["status"]["conditions"]).find(is_given);
                if let Some(given) = given.filter(|given| APPROVALS.contains(&text(&given["type"])))
                {
                    *condition = given.clone();
                }
            }
        }
        _ => return,
    }
    note_times(request, old, now);
}

/// Conditions say when they were written, and since when their status is what it is.
fn note_times(request: &mut Value, old: &Value, now: &str) {
    for condition in items_mut(request.pointer_mut("/status/conditions")) {
        let is_same = |known: &&Value| {
            known["type"] == condition["type"] && known["status"] == condition["status"]
        };
        let known = items(&old["status"]["conditions"]).find(is_same);
        let since = known.and_then(|known| known["lastTransitionTime"].as_str());
        set_default(condition, "lastUpdateTime", now.into());
        set_default(condition, "lastTransitionTime", since.unwrap_or(now).into());
    }
}

/// What is wrong with a request.
pub fn validate(request: &Value) -> Vec<Cause> {
    let spec = &request["spec"];
    let mut causes = Vec::new();
    if let Err(why) = parse_request(text(&spec["request"])) {
        causes.push(Cause::invalid("spec.request", &spec["request"], why));
    }
    causes.extend(validate_usages(&spec["usages"]));
    causes.extend(validate_signer(&spec["signerName"]));
    let seconds = &spec["expirationSeconds"];
    if seconds
        .as_i64()
        .is_some_and(|seconds| seconds < MIN_SECONDS)
    {
        let why = "may not specify a duration less than 600 seconds (10 minutes)";
        causes.push(Cause::invalid("spec.expirationSeconds", seconds, why));
    }
    causes.extend(validate_conditions(&request["status"]["conditions"]));
    causes
}

/// Reads the base64 of a PEM block, as far as it can be read without the key that signed it.
fn parse_request(encoded: &str) -> Result<(), String> {
    let not_a_request = || "PEM block type must be CERTIFICATE REQUEST".to_owned();
    let pem = decoded(encoded).map_err(|_| not_a_request())?;
    let (_, pem) = x509_parser::pem::parse_x509_pem(&pem).map_err(|_| not_a_request())?;
    if pem.label != "CERTIFICATE REQUEST" {
        return Err(not_a_request());
    }
    match X509CertificationRequest::from_der(&pem.contents) {
        Ok(([], _)) => Ok(()),
        Ok(_) => Err("asn1: syntax error: trailing data".to_owned()),
        Err(error) => Err(format!("asn1: {error}")),
    }
}

fn validate_usages(usages: &Value) -> Vec<Cause> {
    if items(usages).next().is_none() {
        return vec![Cause::required("spec.usages", "usages must be provided")];
    }
    let mut causes = Vec::new();
    let mut known = BTreeSet::new();
    for (index, usage) in items(usages).enumerate() {
        let field = format!("spec.usages[{index}]");
        if !USAGES.contains(&text(usage)) {
            causes.push(Cause::not_supported(field.as_str(), usage, USAGES));
        }
        if !known.insert(text(usage)) {
            causes.push(Cause::duplicate(field, usage));
        }
    }
    causes
}

/// A signer is a domain with a path, as `example.com/name`.
fn validate_signer(value: &Value) -> Vec<Cause> {
    let (field, signer) = ("spec.signerName", text(value));
    if signer.is_empty() {
        return vec![Cause::required(field, "signerName must be provided")];
    }
    if signer == LEGACY_SIGNER {
        let why = "the legacy signerName is not allowed via this API version";
        return vec![Cause::invalid(field, value, why)];
    }
    let parts: Vec<&str> = signer.split('/').collect();
    let [domain, path] = parts[..] else {
        let why = "must be a fully qualified domain and path of the form 'example.com/signer-name'";
        return vec![Cause::invalid(field, value, why)];
    };
    let mut causes = Vec::new();
    if domain.len() > MAX_DOMAIN {
        causes.push(Cause::too_long(field, MAX_DOMAIN));
    }
    let mut refuse = |part: &str, why: String| {
        causes.push(Cause::invalid(field, &part.into(), why));
    };
    refuse_first(domain, names::label, &mut refuse);
    if !domain.contains('.') {
        let why = "should be a domain with at least two segments separated by dots";
        refuse(domain, why.to_owned());
    }
    refuse_first(path, names::subdomain, &mut refuse);
    let longest = MAX_DOMAIN + 1 + MAX_SIGNER_PATH;
    if signer.len() > longest {
        causes.push(Cause::too_long(field, longest));
    }
    causes
}

/// Of a text with dots, the first part that is wrong.
fn refuse_first(
    text: &str,
    problems: fn(&str) -> Vec<String>,
    refuse: &mut impl FnMut(&str, String),
) {
    let label = text.split('.').find(|label| !problems(label).is_empty());
    for (label, why) in label.into_iter().flat_map(|label| {
        let problems = problems(label).into_iter();
        problems.map(move |why| (label, why))
    }) {
        refuse(text, format!("validating label {label:?}: {why}"));
    }
}

/// A request is approved, or denied, or neither.
fn validate_conditions(conditions: &Value) -> Vec<Cause> {
    let path = "status.conditions";
    let mut causes = Vec::new();
    let mut known = BTreeSet::new();
    for (index, condition) in items(conditions).enumerate() {
        let field = |name: &str| format!("{path}[{index}].{name}");
        let (kind, status) = (text(&condition["type"]), &condition["status"]);
        if kind.is_empty() {
            causes.push(Cause::required(field("type"), ""));
        }
        let statuses: &[&str] = if VERDICTS.contains(&kind) {
            &["True"]
        } else {
            STATUSES
        };
        match text(status) {
            "" => causes.push(Cause::required(field("status"), "")),
            status if statuses.contains(&status) => {}
            _ => causes.push(Cause::not_supported(field("status"), status, statuses)),
        }
        let opposite = match kind {
            "Approved" => "Denied",
            "Denied" => "Approved",
            _ => "",
        };
        if known.contains(opposite) {
            let why = "Approved and Denied conditions are mutually exclusive";
            causes.push(Cause::invalid(field("type"), &kind.into(), why));
        }
        if !kind.is_empty() && !known.insert(kind) {
            causes.push(Cause::duplicate(field("type"), &kind.into()));
        }
    }
    causes
}

/// Approval and denial are given through `approval`, a certificate through `status` and only once,
/// and no verdict is taken back.
pub fn validate_update(request: &Value, old: &Value, subresource: Option<&str>) -> Vec<Cause> {
    let path = "status.conditions";
    let has = |request: &Value, kind: &str| {
        items(&request["status"]["conditions"]).any(|condition| condition["type"] == kind)
    };
    let mut causes = Vec::new();
    for kind in VERDICTS {
        let verb = match (has(old, kind), has(request, kind)) {
            (true, false) => "remove",
            (false, true) if APPROVALS.contains(kind) && subresource != Some("approval") => "add",
            _ => continue,
        };
        let why = format!("updates may not {verb} a condition of type {}", json!(kind));
        causes.push(Cause::forbidden(path, why));
    }
    let (had, has) = (
        &old["status"]["certificate"],
        &request["status"]["certificate"],
    );
    if had == has {
        return causes;
    }
    let field = "status.certificate";
    if let Err(why) = check_certificates(text(has)) {
        causes.push(Cause::invalid(field, &"<certificate data>".into(), why));
    }
    if !text(had).is_empty() {
        let why = "updates may not modify existing certificate content";
        causes.push(Cause::forbidden(field, why));
    }
    causes
}

/// What is issued is the base64 of PEM blocks, or nothing.
fn check_certificates(encoded: &str) -> Result<(), String> {
    let blocks = decoded(encoded).unwrap_or_default();
    let mut count = 0;
    for block in Pem::iter_from_buffer(&blocks).map_while(Result::ok) {
        if block.label != "CERTIFICATE" {
            let label = block.label;
            return Err(format!(
                "only CERTIFICATE PEM blocks are allowed, found {label:?}"
            ));
        }
        block
            .parse_x509()
            .map_err(|error| format!("x509: {error}"))?;
        count += 1;
    }
    if count == 0 && !encoded.is_empty() {
        return Err("must contain at least one CERTIFICATE PEM block".to_owned());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use base64::Engine as _;
    use base64::engine::general_purpose::STANDARD;

    fn encoded_request() -> String {
        let key = rcgen::KeyPair::generate().unwrap();
        let names = rcgen::CertificateParams::new(Vec::new()).unwrap();
        let request = names.serialize_request(&key).unwrap();
        STANDARD.encode(request.pem().unwrap())
    }

    fn request() -> Value {
        json!({"spec": {
            "request": encoded_request(), "signerName": "example.com/anybody",
            "usages": ["client auth"], "expirationSeconds": 600}})
    }

    fn found(causes: &[Cause]) -> Vec<&str> {
        causes.iter().map(|cause| cause.field.as_str()).collect()
    }

    #[test]
    fn a_request_has_a_signer_and_usages() {
        assert_eq!(validate(&request()), []);
        for (field, value, expected) in [
            ("request", json!(""), "request"),
            ("request", json!(STANDARD.encode("no request")), "request"),
            ("expirationSeconds", json!(599), "expirationSeconds"),
            ("usages", json!([]), "usages"),
            ("usages", json!(["fun"]), "usages[0]"),
            ("usages", json!(["any", "any"]), "usages[1]"),
            ("signerName", json!(""), "signerName"),
            (
                "signerName",
                json!("kubernetes.io/legacy-unknown"),
                "signerName",
            ),
            ("signerName", json!("example.com"), "signerName"),
            ("signerName", json!("a.b/c/d"), "signerName"),
            ("signerName", json!("local/name"), "signerName"),
            ("signerName", json!("a.b/C"), "signerName"),
        ] {
            let mut request = request();
            request["spec"][field] = value.clone();
            let expected = [format!("spec.{expected}")];
            assert_eq!(found(&validate(&request)), expected, "{field}: {value}");
        }
    }

    #[test]
    fn a_pem_of_something_else_is_no_request() {
        let key = rcgen::KeyPair::generate().unwrap().serialize_pem();
        let why = parse_request(&STANDARD.encode(key)).unwrap_err();
        assert_eq!(why, "PEM block type must be CERTIFICATE REQUEST");
        let broken = "-----BEGIN CERTIFICATE REQUEST-----\nMAA=\n-----END CERTIFICATE REQUEST-----";
        let why = parse_request(&STANDARD.encode(broken)).unwrap_err();
        assert!(why.starts_with("asn1: "), "{why}");
    }

    fn with(conditions: &[(&str, &str)]) -> Value {
        let conditions: Vec<Value> = conditions
            .iter()
            .map(|(kind, status)| json!({"type": kind, "status": status}))
            .collect();
        json!({"status": {"conditions": conditions}})
    }

    #[test]
    fn a_verdict_is_a_clear_one() {
        for (conditions, expected) in [
            (&[("Approved", "True")][..], &[][..]),
            (&[("Other", "False")], &[]),
            (&[("Approved", "False")], &["status.conditions[0].status"]),
            (&[("", "True")], &["status.conditions[0].type"]),
            (
                &[("Failed", "True"), ("Failed", "True")],
                &["status.conditions[1].type"],
            ),
            (
                &[("Approved", "True"), ("Denied", "True")],
                &["status.conditions[1].type"],
            ),
        ] {
            let conditions = with(conditions);
            let causes = validate_conditions(&conditions["status"]["conditions"]);
            assert_eq!(found(&causes), expected, "{conditions}");
        }
    }

    #[test]
    fn verdicts_are_given_where_they_belong_and_stay() {
        let (none, approved) = (with(&[]), with(&[("Approved", "True")]));
        let failed = with(&[("Failed", "True")]);
        let certificate = |text: &str| json!({"status": {"certificate": STANDARD.encode(text)}});
        let key = rcgen::KeyPair::generate().unwrap();
        let names = rcgen::CertificateParams::new(Vec::new()).unwrap();
        let certified = certificate(&names.self_signed(&key).unwrap().pem());
        let (misnamed, broken) = (certificate(&key.serialize_pem()), certificate("x"));
        for (new, old, subresource, refused) in [
            (&approved, &none, Some("approval"), false),
            (&approved, &none, Some("status"), true),
            (&failed, &none, Some("status"), false),
            (&certified, &none, Some("status"), false),
            (&misnamed, &none, Some("status"), true),
            (&broken, &none, Some("status"), true),
            (&none, &certified, Some("status"), true),
            (&none, &approved, Some("approval"), true),
            (&approved, &approved, Some("status"), false),
        ] {
            let causes = validate_update(new, old, subresource);
            assert_eq!(
                !causes.is_empty(),
                refused,
                "{old} -> {new} {subresource:?}"
            );
        }
    }

    #[test]
    fn approval_changes_nothing_but_the_verdict() {
        let mut old = with(&[]);
        old["spec"] = json!({"signerName": "a.b/c"});
        let mut new = with(&[("Denied", "True")]);
        new["status"]["certificate"] = "mine".into();
        before_update(&mut new, &old, Some("approval"), "now");
        assert_eq!(new["spec"], old["spec"]);
        assert_eq!(new["status"]["certificate"], Value::Null);
        assert_eq!(new["status"]["conditions"][0]["type"], "Denied");
        let mut none = with(&[]);
        before_update(&mut none, &new, Some("approval"), "now");
        assert_eq!(none["status"]["conditions"], json!([]));
    }

    #[test]
    fn conditions_know_since_when_they_are_so() {
        let mut old = with(&[("Approved", "True"), ("Ready", "True")]);
        for condition in items_mut(old.pointer_mut("/status/conditions")) {
            condition["lastUpdateTime"] = "then".into();
            condition["lastTransitionTime"] = "then".into();
        }
        for (subresource, status, expected) in [
            ("approval", "True", [("now", "then"), ("now", "then")]),
            ("status", "True", [("then", "then"), ("now", "then")]),
            ("status", "False", [("then", "then"), ("now", "now")]),
        ] {
            let mut new = with(&[("Approved", "True"), ("Ready", status)]);
            before_update(&mut new, &old, Some(subresource), "now");
            let times = items(&new["status"]["conditions"]);
            let times: Vec<(&str, &str)> = times
                .map(|it| (text(&it["lastUpdateTime"]), text(&it["lastTransitionTime"])))
                .collect();
            assert_eq!(times, expected, "{subresource} {status}");
        }
    }
}
