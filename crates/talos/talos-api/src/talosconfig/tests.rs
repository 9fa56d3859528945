use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use rcgen::{CertificateParams, DnType, KeyPair, SignatureAlgorithm};
use rustls::pki_types::UnixTime;
use rustls::server::WebPkiClientVerifier;
use x509_parser::parse_x509_certificate;

use super::*;
use crate::CredentialsError;

/// A certificate with the role `os:reader` that ends in `year`, and its key, as PEM.
fn pair(algorithm: &'static SignatureAlgorithm, year: i32) -> (String, String) {
    let key = KeyPair::generate_for(algorithm).unwrap();
    let mut parameters = CertificateParams::default();
    (parameters.distinguished_name).push(DnType::OrganizationName, "os:reader");
    parameters.not_after = rcgen::date_time_ymd(year, 1, 2);
    let certificate = parameters.self_signed(&key).unwrap();
    (certificate.pem(), key.serialize_pem())
}

fn fields(certificate: &str, key: &str) -> String {
    let (crt, key) = (
        BASE64_STANDARD.encode(certificate),
        BASE64_STANDARD.encode(key),
    );
    format!("ca: {crt}, crt: {crt}, key: {key}")
}

fn usual_fields() -> String {
    let (certificate, key) = pair(&rcgen::PKCS_ED25519, 2999);
    fields(&certificate, &key.replace("PRIVATE", "ED25519 PRIVATE"))
}

fn parse(bytes: &[u8], name: Option<&str>) -> Result<Context, TalosconfigError> {
    Context::parse(bytes, Path::new("config"), name)
}

fn shown(addresses: &[Address]) -> Vec<String> {
    addresses.iter().map(Address::to_string).collect()
}

#[test]
fn files_are_looked_for_in_the_order_of_talosctl() {
    for (variables, expected) in [
        (&[][..], &["/home/me/.talos/config"][..]),
        (&[("TALOS_HOME", "/talos")], &["/talos/config"]),
        (&[("TALOSCONFIG", "")], &["/home/me/.talos/config"]),
        (
            &[("TALOS_HOME", "/talos"), ("TALOSCONFIG", "own")],
            &["own", "/talos/config"],
        ),
    ] {
        let variable = |name: &str| Some(variables.iter().find(|it| it.0 == name)?.1.into());
        let expected = expected.iter().chain([&OF_SERVICE_ACCOUNT]);
        let expected: Vec<PathBuf> = expected.map(PathBuf::from).collect();
        assert_eq!(default_paths(&variable, Some("/home/me".into())), expected);
    }
}

#[test]
fn a_named_context_overrules_the_current_one_and_others_may_be_broken() {
    let usual = usual_fields();
    let file = format!(
        "context: on\ncontexts:\n  broken: {{crt: '?'}}\n  2024: {{target: old, {usual}}}\n  \
         on: {{endpoints: [a, '[::1]:1'], nodes: [b, 'A:50000'], proxy-url: direct, {usual}}}\n"
    );
    let current = parse(file.as_bytes(), None).unwrap();
    assert_eq!(shown(&current.addresses()), ["a", "[::1]:1", "b"]);
    assert_eq!(format!("{:?}", current.proxy), "Proxy(direct)");
    assert_eq!(current.credentials.roles(), ["os:reader"]);
    assert!(!current.credentials.is_admin());
    let named = parse(file.as_bytes(), Some("2024")).unwrap();
    assert_eq!(shown(&named.endpoints), ["old"]);
}

#[test]
fn a_file_is_read_as_any_editor_saves_it() {
    let (certificate, key) = pair(&rcgen::PKCS_ECDSA_P256_SHA256, 2999);
    let fields = fields(&certificate.replace('\n', "\r\n"), &key);
    let file = format!("\u{feff}context: a\r\ncontexts:\r\n  a: {{{fields}}}\r\n");
    let little = file.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let big = file.encode_utf16().flat_map(u16::to_be_bytes).collect();
    for bytes in [little, big, file.into_bytes()] {
        assert_eq!(parse(&bytes, None).unwrap().name, "a");
    }
}

#[test]
fn a_file_that_cannot_be_used_is_refused_with_its_cause_and_never_quoted() {
    let usual = usual_fields();
    let (certificate, key) = pair(&rcgen::PKCS_ED25519, 2999);
    let (old, old_key) = pair(&rcgen::PKCS_ED25519, 2020);
    let with = |fields: &str| format!("context: a\ncontexts:\n  a: {{{fields}}}\n");
    let and = |field: &str| with(&format!("{field}, {usual}"));
    for (file, cause) in [
        (String::new(), "has no contexts"),
        ("context: \"\"\ncontexts: {}\n".into(), "has no contexts"),
        ("kind: Config\ncontexts: []".into(), "is a kubeconfig"),
        ("version: v1alpha1".into(), "no `contexts` map"),
        (with("key: hunter2") + "sops: {}", "encrypted with SOPS"),
        (with("key: hunter2 ]"), "line 3"),
        ("contexts: {a: {}, b: {}}".into(), "no current context"),
        (
            "context: c\ncontexts: {a: {}, b: {}}".into(),
            "one of: a, b",
        ),
        (with("auth: {siderov1: {identity: me}}"), "Omni"),
        (with("auth: {basic: {password: hunter2}}"), "auth.basic"),
        (with("endpoints: [a]"), "no `ca`"),
        (with("ca: hunter2!"), "`ca` is not base64"),
        (with(&fields("hunter2", &key)), "not a PEM certificate"),
        (with(&fields(&certificate, "hunter2")), "private key in PEM"),
        (with(&fields(&certificate, &old_key)), "does not match"),
        (with(&fields(&old, &old_key)), "expired on 2020-01-02"),
        (and("endpoints: a"), "`endpoints` is not a list"),
        (and("nodes: [192.0.2.1/24]"), "`nodes`: \"192.0.2.1/24\""),
        (and("proxy-url: 'ftp://me:hunter2@a'"), "`proxy-url`"),
    ] {
        let error = parse(file.as_bytes(), None).unwrap_err();
        assert!(error.to_string().contains(cause), "{cause}: {error}");
        assert!(!format!("{error:?}").contains("hunter2"), "{error:?}");
    }
}

#[test]
fn a_named_file_that_is_missing_is_not_made() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("talosconfig");
    let error = Context::load(Some(&file), None).unwrap_err();
    assert!(matches!(error, TalosconfigError::Read { .. }), "{error}");
    assert!(!file.exists());
}

#[test]
fn no_certificate_is_issued_with_the_key_of_another_authority() {
    let (authority, key) = pair(&rcgen::PKCS_ECDSA_P256_SHA256, 2999);
    let (_, other) = pair(&rcgen::PKCS_ECDSA_P256_SHA256, 2999);
    let issue = |key: &str| Credentials::issue(authority.as_bytes(), key.as_bytes(), HOUR);
    assert!(issue(&key).unwrap().is_admin());
    assert_eq!(issue(&other).unwrap_err(), CredentialsError::Mismatch);
}

const HOUR: Duration = Duration::from_hours(1);

/// A folder in which talosctl has run with each line; none if there is no talosctl.
fn made_by_talosctl(lines: &[&str]) -> Option<tempfile::TempDir> {
    let folder = tempfile::tempdir().unwrap();
    for line in lines {
        let mut command = Command::new("talosctl");
        command.args(line.split(' ')).current_dir(&folder);
        command.env("HOME", folder.path());
        match command.env("TALOSCONFIG", "talosconfig").output() {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
                nico_requirements::skip("talosctl is not installed");
                return None;
            }
            output => assert!(output.as_ref().unwrap().status.success(), "{output:?}"),
        }
    }
    Some(folder)
}

#[test]
fn the_talosconfig_of_talosctl_is_read_and_its_secrets_issue_a_certificate_like_its_own() {
    let Some(folder) = made_by_talosctl(&[
        "gen secrets",
        "gen config home https://192.0.2.1:6443 --with-secrets secrets.yaml -t talosconfig",
        "config endpoint 192.0.2.11 2001:db8::1 [2001:db8::2]:50001",
        "config node node.example.com",
    ]) else {
        return;
    };
    let context = Context::load(Some(&folder.path().join("talosconfig")), None).unwrap();
    assert_eq!(context.name, "home");
    let endpoints = ["192.0.2.11", "2001:db8::1", "[2001:db8::2]:50001"];
    assert_eq!(shown(&context.endpoints), endpoints);
    assert_eq!(shown(&context.nodes), ["node.example.com"]);
    assert_eq!(context.credentials.roles(), ["os:admin"]);

    let secrets = std::fs::read_to_string(folder.path().join("secrets.yaml")).unwrap();
    let secrets = yaml::parse(&secrets).unwrap();
    // That of Kubernetes has an ECDSA key, as Go writes it.
    for name in ["os", "k8s"] {
        let part = |field| pem(&secrets["certs"][name], field).unwrap();
        let issued = Credentials::issue(&part("crt"), &part("key"), HOUR).unwrap();
        assert!(issued.expires() <= jiff::Timestamp::now() + HOUR);
        let (roots, provider) = (Arc::clone(&issued.roots), Arc::new(nico_tls::provider()));
        let verifier = WebPkiClientVerifier::builder_with_provider(roots, provider);
        let (verifier, ours) = (verifier.build().unwrap(), &issued.identity.cert[0]);
        (verifier.verify_client_cert(ours, &[], UnixTime::now())).unwrap();
        if name == "os" {
            let [ours, theirs] = [ours, &context.credentials.identity.cert[0]]
                .map(|der| parse_x509_certificate(der).unwrap().1);
            assert_eq!(ours.issuer().as_raw(), theirs.issuer().as_raw());
            assert_eq!(ours.subject().to_string(), theirs.subject().to_string());
            let usages = [&ours, &theirs].map(|it| it.extended_key_usage().unwrap().unwrap().value);
            assert_eq!(usages[0], usages[1]);
        }
    }
}
