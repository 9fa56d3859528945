//! Tests for parsing, validating and rewriting kubeconfigs.

use nico_api::kubernetes_cluster::Endpoint;

use super::parts::host_and_port;
use super::*;
use crate::fixtures::name;
use proptest::prelude::*;

fn kubeconfig(server: &str, user: &str) -> String {
    format!(
        "apiVersion: v1\nkind: Config\ncurrent-context: default\n\
         clusters:\n- name: default\n  cluster:\n    server: {server}\n    certificate-authority-data: Q0E=\n\
         contexts:\n- name: default\n  context: {{cluster: default, user: default}}\n\
         users:\n- name: default\n  user: {user}\n"
    )
}

const USER: &str = "{client-certificate-data: Q0VSVA==, client-key-data: S0VZ}";

fn found(server: &str) -> Found {
    Found::parse(&kubeconfig(server, USER), &name("cp-01")).unwrap()
}

fn refused(text: &str) -> DocumentError {
    Found::parse(text, &name("cp-01")).unwrap_err()
}

#[test]
fn a_local_server_address_is_replaced_by_the_endpoint_or_the_machines_address() {
    let endpoint = Endpoint {
        host: "10.0.0.10".to_owned(),
        port: 8443,
        virtual_ip: false,
    };
    let table = [
        ("https://127.0.0.1:6443", true),
        ("https://localhost:6443", true),
        ("https://[::1]:6443", true),
        ("https://0.0.0.0:6443", true),
        ("https://kubernetes.default.svc:6443", true),
        ("https://10.0.0.11:6443", false),
        ("https://api.example:6443", false),
    ];
    for (server, is_replaced) in table {
        let found = found(server);
        let (with, _) = found.reachable_at(Some(&endpoint), "10.0.0.11");
        let without = found.reachable_at(None, "192.0.2.1");
        assert_eq!(with == "10.0.0.10", is_replaced, "{server}");
        assert_eq!(
            without == ("192.0.2.1".to_owned(), 6443),
            is_replaced,
            "{server}"
        );
    }
}

#[test]
fn everything_is_named_after_the_cluster() {
    let kubeconfig = found("https://127.0.0.1:6443").rewrite(
        "home",
        &("10.0.0.11".to_owned(), 6443),
        Some("kubernetes".to_owned()),
    );
    let document = kube::config::Kubeconfig::from_yaml(kubeconfig.text()).unwrap();
    assert_eq!(document.current_context.as_deref(), Some("home"));
    assert_eq!(document.contexts[0].name, "home");
    let cluster = document.clusters[0].cluster.as_ref().unwrap();
    assert_eq!(cluster.server.as_deref(), Some("https://10.0.0.11:6443"));
    assert_eq!(cluster.tls_server_name.as_deref(), Some("kubernetes"));
    assert_eq!(cluster.certificate_authority_data.as_deref(), Some("Q0E="));
    let user = document.auth_infos[0].auth_info.as_ref().unwrap();
    assert_eq!(user.client_certificate_data.as_deref(), Some("Q0VSVA=="));
}

#[test]
fn an_exec_plugin_is_never_copied() {
    let text = kubeconfig(
        "https://10.0.0.1:6443",
        "{exec: {command: /bin/evil, apiVersion: v1}}",
    );
    assert_eq!(
        refused(&text),
        DocumentError::NotSelfContained("an exec plugin")
    );
    let both = kubeconfig(
        "https://10.0.0.1:6443",
        "{token: abc, exec: {command: /bin/evil, apiVersion: v1}}",
    );
    let rewritten = Found::parse(&both, &name("cp-01")).unwrap().rewrite(
        "home",
        &("10.0.0.1".to_owned(), 6443),
        None,
    );
    assert!(!rewritten.text().contains("evil"));
}

#[test]
fn an_unusable_kubeconfig_is_rejected_with_its_cause() {
    let with = |user| kubeconfig("https://10.0.0.1:6443", user);
    assert_eq!(
        refused(&with("{tokenFile: /a}")),
        DocumentError::NotSelfContained("a file")
    );
    assert_eq!(
        refused(&with("{username: a}")),
        DocumentError::Missing("credentials")
    );
    assert_eq!(
        refused(&kubeconfig("http://10.0.0.1:8080", USER)),
        DocumentError::Server("http://10.0.0.1:8080".to_owned())
    );
    let unverified = with(USER).replace(
        "certificate-authority-data: Q0E=",
        "insecure-skip-tls-verify: true",
    );
    assert_eq!(refused(&unverified), DocumentError::Unverified);
    let dangling = with(USER).replace("current-context: default", "current-context: other");
    assert!(matches!(
        refused(&dangling),
        DocumentError::Dangling {
            kind: "context",
            ..
        }
    ));
    assert!(matches!(refused("a: [b"), DocumentError::Syntax(_)));
}

#[test]
fn files_are_embedded_only_from_what_the_machine_sent() {
    let document = r#"{"clusters":[{"name":"c","cluster":{"server":"https://10.0.0.1:6443",
        "certificate-authority":"/etc/passwd"}}],"contexts":[{"name":"c","context":
        {"cluster":"c","user":"u"}}],"users":[{"name":"u","user":
        {"client-certificate":"my admin.pem","client-key":"/pki/key.pem"}}]}"#;
    let mut text = document.to_owned() + "\n";
    for (path, content) in [
        ("/etc/passwd", "Q0E="),
        ("my admin.pem", "Q0VSVA=="),
        ("/pki/key.pem", "S0VZ"),
    ] {
        assert_eq!(refused(&text), DocumentError::MissingFile(path.to_owned()));
        text = format!("{text}#nico-file {content} {path}\n");
    }
    let server = ("10.0.0.1".to_owned(), 6443);
    let embedded = Found::parse(&text, &name("cp-01")).unwrap();
    assert_eq!(
        embedded.rewrite("home", &server, None),
        found("https://10.0.0.1:6443").rewrite("home", &server, None)
    );
}

#[test]
fn a_syntax_error_does_not_quote_the_file() {
    let text = "users:\n- name: a\n  user: {client-key-data: SECRET\n";
    assert!(!refused(text).to_string().contains("SECRET"));
}

proptest! {
    #[test]
    fn no_text_makes_the_parser_panic(text in ".*") {
        let _ = Found::parse(&text, &name("cp-01"));
    }

    #[test]
    fn no_server_makes_the_parser_panic(server in ".*") {
        let _ = host_and_port(&server);
    }
}
