//! Validation of webhook client configurations: a URL, or a Service of the cluster.

use serde_json::Value;
use x509_parser::pem::Pem;

use crate::Cause;

use super::names;
use super::values::{decoded, text};

const FORM: &str = "; desired format: https://host[/path]";

/// What is wrong with the `clientConfig` of a webhook; `field` leads to it.
pub fn validate(config: &Value, field: &str) -> Vec<Cause> {
    let (url, service) = (&config["url"], &config["service"]);
    if url.is_null() == service.is_null() {
        let why = "exactly one of url or service is required";
        return vec![Cause::required(field, why)];
    }
    match url.as_str() {
        Some(url) => validate_url(url, &format!("{field}.url")),
        None => validate_service(service, &format!("{field}.service")),
    }
}

/// What is wrong with a `caBundle`. One certificate that can be read is enough, and so is nothing.
pub fn authority_problem(bundle: &Value) -> Option<&'static str> {
    let encoded = text(bundle);
    if encoded.is_empty() {
        return None;
    }
    let bundle = decoded(encoded).unwrap_or_default();
    let mut blocks = Pem::iter_from_buffer(&bundle).flatten();
    let is_certificate = |block: Pem| block.label == "CERTIFICATE" && block.parse_x509().is_ok();
    (!blocks.any(is_certificate)).then_some("no certificate that can be read in PEM")
}

/// The parts of an address that matter here; those that are not there are empty.
#[derive(Default)]
struct Address<'a> {
    scheme: &'a str,
    user: &'a str,
    host: &'a str,
    query: &'a str,
    fragment: &'a str,
}

impl<'a> Address<'a> {
    fn parse(url: &'a str) -> Self {
        let (rest, fragment) = url.split_once('#').unwrap_or((url, ""));
        let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (scheme, rest) = rest.split_once(':').unwrap_or(("", rest));
        let authority = rest.strip_prefix("//").unwrap_or_default();
        let authority = authority.split('/').next().unwrap_or_default();
        let (user, host) = authority.rsplit_once('@').unwrap_or(("", authority));
        Self {
            scheme,
            user,
            host,
            query,
            fragment,
        }
    }
}

fn validate_url(url: &str, field: &str) -> Vec<Cause> {
    let address = Address::parse(url);
    let mut causes = Vec::new();
    let mut refuse =
        |value: &str, why: &str| causes.push(Cause::invalid(field, &value.into(), why));
    if address.scheme != "https" {
        let why = format!("'https' is the only allowed URL scheme{FORM}");
        refuse(address.scheme, &why);
    }
    if address.host.is_empty() {
        refuse("", &format!("host must be specified{FORM}"));
    }
    for (part, what) in [
        (address.user, "user information is"),
        (address.fragment, "fragments are"),
        (address.query, "query parameters are"),
    ] {
        if !part.is_empty() {
            refuse(part, &format!("{what} not permitted in the URL"));
        }
    }
    causes
}

fn validate_service(service: &Value, field: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    for part in ["name", "namespace"] {
        if text(&service[part]).is_empty() {
            causes.push(Cause::required(format!("{field}.{part}"), ""));
        }
    }
    let port = &service["port"];
    if port
        .as_i64()
        .is_some_and(|port| !(1..=65535).contains(&port))
    {
        let why = "port is not valid: must be between 1 and 65535, inclusive";
        causes.push(Cause::invalid(format!("{field}.port"), port, why));
    }
    let path = text(&service["path"]);
    let refuse = |why: String| Cause::invalid(format!("{field}.path"), &path.into(), why);
    if matches!(path, "" | "/") {
        return causes;
    }
    if path == "//" {
        causes.push(refuse("segment[0] may not be empty".to_owned()));
        return causes;
    }
    if !path.starts_with('/') {
        causes.push(refuse("must start with a '/'".to_owned()));
    }
    // Whatever the first character is, it is taken for the slash.
    let mut steps = path.chars();
    steps.next();
    let steps = steps.as_str();
    for (index, step) in steps
        .strip_suffix('/')
        .unwrap_or(steps)
        .split('/')
        .enumerate()
    {
        if step.is_empty() {
            causes.push(refuse(format!("segment[{index}] may not be empty")));
            continue;
        }
        for problem in names::subdomain(step) {
            causes.push(refuse(format!("segment[{index}]: {problem}")));
        }
    }
    causes
}

#[cfg(test)]
mod tests {
    use base64::Engine;
    use base64::prelude::BASE64_STANDARD;
    use serde_json::json;

    use super::*;

    fn problems(config: &Value) -> Vec<String> {
        let causes = validate(config, "c").into_iter();
        causes
            .map(|cause| format!("{}: {}", cause.field, cause.message))
            .collect()
    }

    #[test]
    fn a_webhook_is_at_an_address_or_at_a_service() {
        let service = json!({"name": "a", "namespace": "b", "port": 443, "path": "/x/y/"});
        assert_eq!(problems(&json!({"service": service})), [""; 0]);
        assert_eq!(problems(&json!({"url": "https://a.example:1/x"})), [""; 0]);
        let neither = ["c: Required value: exactly one of url or service is required"];
        assert_eq!(problems(&json!({})), neither);
        assert_eq!(
            problems(&json!({"url": "https://a", "service": {}})),
            neither
        );
    }

    #[test]
    fn an_authority_is_a_certificate() {
        let key = rcgen::KeyPair::generate().unwrap();
        let certificate = rcgen::CertificateParams::default()
            .self_signed(&key)
            .unwrap()
            .pem();
        for (bundle, is_fine) in [
            (String::new(), true),
            (certificate.clone(), true),
            (format!("{}{certificate}", key.serialize_pem()), true),
            (key.serialize_pem(), false),
            ("x".to_owned(), false),
        ] {
            let encoded = Value::from(BASE64_STANDARD.encode(&bundle));
            assert_eq!(authority_problem(&encoded).is_none(), is_fine, "{bundle}");
        }
    }

    #[test]
    fn an_address_has_a_host_and_a_path_and_no_more() {
        for (url, expected) in [
            (
                "http://a",
                vec![
                    "\"http\": 'https' is the only allowed URL scheme; desired format: https://host[/path]",
                ],
            ),
            (
                "https:///x",
                vec!["\"\": host must be specified; desired format: https://host[/path]"],
            ),
            (
                "https://u:p@a",
                vec!["\"u:p\": user information is not permitted in the URL"],
            ),
            (
                "https://a/?q=1#f",
                vec![
                    "\"f\": fragments are not permitted in the URL",
                    "\"q=1\": query parameters are not permitted in the URL",
                ],
            ),
        ] {
            let expected: Vec<String> = expected
                .iter()
                .map(|why| format!("c.url: Invalid value: {why}"))
                .collect();
            assert_eq!(problems(&json!({"url": url})), expected, "{url}");
        }
    }

    #[test]
    fn the_path_of_a_service_is_made_of_names() {
        for (path, expected) in [
            ("/", vec![]),
            ("//", vec!["segment[0] may not be empty"]),
            ("/a//b", vec!["segment[1] may not be empty"]),
            ("ab", vec!["must start with a '/'"]),
        ] {
            let service = json!({"name": "a", "namespace": "b", "path": path});
            let expected: Vec<String> = expected
                .iter()
                .map(|why| format!("c.service.path: Invalid value: {path:?}: {why}"))
                .collect();
            assert_eq!(problems(&json!({"service": service})), expected, "{path}");
        }
        let nameless = json!({"service": {"port": 0}});
        assert_eq!(
            problems(&nameless),
            [
                "c.service.name: Required value",
                "c.service.namespace: Required value",
                "c.service.port: Invalid value: 0: port is not valid: must be between 1 and 65535, \
                 inclusive",
            ]
        );
    }
}
