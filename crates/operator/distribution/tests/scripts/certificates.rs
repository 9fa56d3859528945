//! Reading and renewing certificates.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use nico_distribution::Certificate;
use nico_distribution::Distribution::{K0s, K3s, Kubeadm, Rke2};
use nico_distribution::script::{read_certificates, renew_certificates};
use rcgen::{CertificateParams, KeyPair, date_time_ymd};

use crate::host::Host;

/// Returns a certificate that expires at the start of a year, followed by its key.
fn pem(year: i32) -> (String, String) {
    let (mut parameters, key) = (CertificateParams::default(), KeyPair::generate().unwrap());
    parameters.not_after = date_time_ymd(year, 1, 1);
    (
        parameters.self_signed(&key).unwrap().pem(),
        key.serialize_pem(),
    )
}

#[test]
fn the_first_certificate_to_expire_is_found_and_no_key_is_printed() {
    for (distribution, first, later, ignored) in [
        (
            K3s,
            "/var/lib/rancher/k3s/agent/client-kubelet.crt",
            "/var/lib/rancher/k3s/server/tls/client-admin.crt",
            "/var/lib/rancher/k3s/server/tls/client-ca.crt",
        ),
        (
            Rke2,
            "/var/lib/rancher/rke2/server/tls/etcd/client.crt",
            "/var/lib/rancher/rke2/agent/serving-kubelet.crt",
            "/var/lib/rancher/rke2/agent/old.crt",
        ),
        (
            K0s,
            "/var/lib/k0s/pki/server.crt",
            "/var/lib/k0s/pki/admin.crt",
            "/var/lib/k0s/pki/ca.crt",
        ),
        (
            Kubeadm,
            "/etc/kubernetes/scheduler.conf",
            "/etc/kubernetes/pki/apiserver.crt",
            "/etc/kubernetes/pki/ca.crt",
        ),
    ] {
        let host = Host::with_unit(distribution);
        assert_eq!(
            Certificate::first_to_expire(&host.succeeds(&read_certificates())),
            None
        );
        for (file, year) in [(first, 2030), (later, 2031), (ignored, 2029)] {
            let (certificate, key) = pem(year);
            let [data, key_data] = [&certificate, &key].map(|it| BASE64_STANDARD.encode(it));
            let content = match file.rsplit_once('.') {
                Some((_, "conf")) => format!(
                    "    client-certificate-data: {data}\n    client-key-data: {key_data}\n"
                ),
                _ => key + &certificate,
            };
            host.write(file, &content);
        }
        let output = host.succeeds(&read_certificates());
        for line in output.lines() {
            let printed = BASE64_STANDARD
                .decode(line.split(' ').nth(1).unwrap())
                .unwrap();
            assert!(
                !String::from_utf8(printed).unwrap().contains("KEY-----"),
                "{line}"
            );
        }
        let found = Certificate::first_to_expire(&output).unwrap();
        assert_eq!((&*found.file, found.not_after), (first, 1_893_456_000));
    }
}

#[test]
fn only_a_control_plane_node_of_kubeadm_needs_a_command_to_renew() {
    for (distribution, is_control_plane, runs) in [
        (Kubeadm, true, true),
        (Kubeadm, false, false),
        (K3s, true, false),
    ] {
        let host = Host::with_unit(distribution);
        host.fake("kubeadm", r#"echo "$*" >"$NICO_ROOT/called""#);
        if is_control_plane {
            host.write("/etc/kubernetes/manifests/kube-apiserver.yaml", "");
        }
        host.succeeds(&renew_certificates());
        let called = std::fs::read_to_string(host.path("/called")).ok();
        assert_eq!(called.as_deref(), runs.then_some("certs renew all\n"));
    }
}

#[test]
fn the_certificate_of_the_port_6443_of_k3s_counts() {
    let (host, file) = (
        Host::with_unit(K3s),
        "/var/lib/rancher/k3s/server/tls/dynamic-cert.json",
    );
    let [certificate, key] = <[_; 2]>::from(pem(2030)).map(|it| BASE64_STANDARD.encode(it));
    host.write(
        file,
        &format!(r#"{{"data":{{"tls.crt":"{certificate}","tls.key":"{key}"}}}}"#),
    );
    let output = host.succeeds(&read_certificates());
    assert_eq!(Certificate::first_to_expire(&output).unwrap().file, file);
    assert!(!output.contains(&key));
}
