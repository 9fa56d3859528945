//! The check of the host's own API server, against a fake one that demands a client certificate.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fs, thread};

use base64::prelude::{BASE64_STANDARD, Engine};
use nico_distribution::Distribution::{self, K0s, K3s, Kubeadm, Rke2};
use nico_distribution::{ApiServer, LocalEtcd};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig, ServerConnection, StreamOwned};

use crate::host::{Certificates, Host, has};

const VERSION: &str =
    "{\n  \"minor\": \"34\",\n  \"gitVersion\": \"v1.34.3+k0s\",\n  \"goVersion\": \"go1.24\"\n}";

/// Answers `GET /healthz`, `GET /readyz` and `GET /version` until the test ends, and returns the port.
fn serve(tls: &Certificates, status: u16, body: &'static str) -> u16 {
    let certificate = |pem: &str| CertificateDer::from_pem_slice(pem.as_bytes()).unwrap();
    let provider = Arc::new(nico_tls::provider());
    let mut roots = RootCertStore::empty();
    roots.add(certificate(&tls.ca)).unwrap();
    let clients = WebPkiClientVerifier::builder_with_provider(roots.into(), provider.clone());
    let key = PrivateKeyDer::from_pem_slice(tls.key.as_bytes()).unwrap();
    let config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_client_cert_verifier(clients.allow_unauthenticated().build().unwrap())
        .with_single_cert(vec![certificate(&tls.certificate)], key);
    let config = Arc::new(config.unwrap());
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    thread::spawn(move || {
        for socket in listener.incoming().flatten() {
            let connection = ServerConnection::new(config.clone()).unwrap();
            let mut stream = StreamOwned::new(connection, socket);
            let lines = BufReader::new(&mut stream).lines().map_while(Result::ok);
            let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
            let response = match head.first().map(String::as_str) {
                Some("GET /healthz HTTP/1.1") => Some((status, body)),
                _ if stream.conn.peer_certificates().is_none() => Some((401, "")),
                Some("GET /readyz HTTP/1.1") => Some((status, body)),
                Some("GET /version HTTP/1.1") => Some((200, VERSION)),
                _ => None,
            };
            if let Some((status, body)) = response {
                let length = body.len();
                let _ = write!(
                    stream,
                    "HTTP/1.1 {status} \r\ncontent-length: {length}\r\n\r\n{body}"
                );
                let _ = stream.flush();
            }
        }
    });
    port
}

fn control_plane(distribution: Distribution, tls: &Certificates, port: u16) -> Host {
    let host = Host::with_unit(distribution);
    let [ca, certificate, key] =
        [&tls.ca, &tls.certificate, &tls.key].map(|it| BASE64_STANDARD.encode(it));
    let kubeconfig = format!(
        "clusters:\n- cluster:\n    certificate-authority-data: {ca}\n    \
         server: https://127.0.0.1:{port}\nusers:\n- name: default\n  user:\n    \
         client-certificate-data: {certificate}\n    client-key-data: {key}\n"
    );
    host.write(distribution.kubeconfig_path(), &kubeconfig);
    // The default ports of the other components are not this test's.
    let settings = match distribution {
        K0s => "/etc/k0s/k0s.yaml".to_owned(),
        _ => format!("/etc/rancher/{distribution}/config.yaml"),
    };
    if distribution != Kubeadm {
        host.write(&settings, "secure-port: 1\n");
    }
    host
}

#[test]
fn the_controller_manager_the_scheduler_and_the_virtual_ip_are_checked() {
    if !has(&["curl"]) {
        return;
    }
    let tls = Certificates::new("127.0.0.1");
    let host = control_plane(Kubeadm, &tls, 0);
    let listen = |component: &str, port: u16| {
        let flags = format!(
            "- --advertise-address=127.0.0.1\n- --bind-address=127.0.0.1\n- --secure-port={port}\n"
        );
        host.write(
            &format!("/etc/kubernetes/manifests/{component}.yaml"),
            &flags,
        );
    };
    let problem = || host.inspect().component_problem.unwrap_or_default();
    let healthy = serve(&tls, 200, "ok");
    listen("kube-apiserver", healthy);
    listen("kube-controller-manager", healthy);
    assert_eq!(
        problem(),
        "the static Pod manifest of kube-scheduler does not exist"
    );
    listen("kube-scheduler", serve(&tls, 500, ""));
    assert_eq!(
        problem(),
        "kube-scheduler is not healthy: /healthz returned status 500"
    );
    listen("kube-scheduler", healthy);
    assert_eq!(problem(), "");

    host.unit(
        "virtual-ip",
        "Environment=\"CHECK=/check.sh\"\nEnvironment=VIRTUAL_IP=10.0.0.10 API_KEY=/key\n",
    );
    host.write("/check.sh", "[ \"$API_KEY\" = /key ]");
    host.fake("systemctl", "echo 7");
    host.fake("ip", "echo \"2: eth0 inet $5/32\"");
    assert_eq!(
        (problem().as_str(), host.inspect().holds_virtual_ip),
        ("", Some(true))
    );
    host.fake("ip", "");
    host.write("/run/virtual-ip/state", "FAULT\n");
    assert!(
        problem().ends_with("keepalived is in the state FAULT"),
        "{}",
        problem()
    );
    assert_eq!(host.inspect().holds_virtual_ip, Some(false));
    host.fake("systemctl", "echo 0");
    assert!(
        problem().ends_with("virtual-ip.service is not running"),
        "{}",
        problem()
    );
    host.write(
        "/check.sh",
        "echo 'curl: (22) returned error: 401' >&2; exit 22",
    );
    assert!(
        problem().ends_with("fails: returned error: 401"),
        "{}",
        problem()
    );
}

#[test]
fn the_server_of_the_kubeconfig_is_asked() {
    if !has(&["curl"]) {
        return;
    }
    let tls = Certificates::new("localhost");
    let port = serve(&tls, 200, "ok");
    for distribution in [K3s, Rke2, K0s] {
        let host = control_plane(distribution, &tls, port);
        let found = host.inspect();
        assert_eq!(found.api_server, ApiServer::Ready);
        // The other two have a Node, whose kubelet reports the version.
        let version = (distribution == K0s).then_some("v1.34.3+k0s");
        assert_eq!(found.version.as_deref(), version);
        fs::remove_file(host.command("curl")).unwrap();
        assert_eq!(host.inspect().api_server, ApiServer::Unknown);
    }
}

#[test]
fn kubeadm_is_asked_at_its_own_address_and_not_at_the_endpoint() {
    if !has(&["curl"]) {
        return;
    }
    let tls = Certificates::new("127.0.0.2");
    let host = control_plane(Kubeadm, &tls, serve(&tls, 200, "ok"));
    let body = "[+]ping ok\n[-]etcd failed: reason withheld\n[-]informer-sync failed\n";
    let port = serve(&tls, 500, body);
    for (advertised, bound) in [("127.0.0.1", "::"), ("127.0.0.2", "127.0.0.1")] {
        let manifest = format!(
            "    - --advertise-address={advertised}\n    - --bind-address={bound}\n    \
             - --secure-port={port}\n"
        );
        host.write("/etc/kubernetes/manifests/kube-apiserver.yaml", &manifest);
        let cause = "/readyz returned status 500 (failed checks: etcd,informer-sync)";
        assert_eq!(
            host.inspect().api_server,
            ApiServer::NotReady(cause.to_owned())
        );
    }
}

#[test]
fn a_disabled_api_server_is_unknown() {
    if !has(&["curl"]) {
        return;
    }
    let tls = Certificates::new("localhost");
    let port = serve(&tls, 200, "ok");
    for (flags, config, expected) in [
        ("--disable-apiserver", "", ApiServer::Unknown),
        ("", r#"{"disable-apiserver":true}"#, ApiServer::Unknown),
        (
            "--disable-apiserver=false",
            "disable-apiserver: false",
            ApiServer::Ready,
        ),
    ] {
        let host = control_plane(K3s, &tls, port);
        host.unit("k3s", &format!("ExecStart=k3s server {flags}"));
        host.write(
            "/etc/rancher/k3s/config.yaml",
            &format!("{config}\nsecure-port: 1"),
        );
        assert_eq!(host.inspect().api_server, expected, "{flags} {config}");
    }
}

#[test]
fn servers_that_hang_are_asked_concurrently() {
    if !has(&["curl"]) {
        return;
    }
    let tls = Certificates::new("localhost");
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = silent.local_addr().unwrap();
    let host = control_plane(K3s, &tls, address.port());
    host.configure_etcd(K3s, &tls, &format!("https://{address}"));
    host.write("/var/lib/rancher/k3s/server/db/etcd/member/snap/db", "data");

    let start = Instant::now();
    let found = host.inspect();
    assert!(
        start.elapsed() < Duration::from_secs(6),
        "two timeouts passed"
    );
    assert!(
        matches!(&found.api_server, ApiServer::NotReady(cause) if cause.contains("time")),
        "{found:?}"
    );
    assert!(
        matches!(&found.etcd, LocalEtcd::Down(cause) if cause.contains("time")),
        "{found:?}"
    );
    assert!(found.etcd_listens);

    fs::remove_file(host.path("/var/lib/rancher/k3s/server/tls/etcd/server-ca.crt")).unwrap();
    assert_eq!(host.inspect().etcd, LocalEtcd::Unknown);

    drop(silent);
    let found = host.inspect();
    assert!(matches!(found.etcd, LocalEtcd::Down(_)) && !found.etcd_listens);
}
