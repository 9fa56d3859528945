//! The ways in which k0s differs from the other distributions.

use nico_distribution::{Distribution, Survey, script};

use crate::host::Host;

#[test]
fn a_worker_has_the_ca_of_its_kubeconfig() {
    let ca = |file: &str, text| {
        let host = Host::with_unit(Distribution::K0s);
        host.write(&format!("/var/lib/k0s/{file}"), text);
        Survey::parse(&host.succeeds(&script::restore::survey()))
            .unwrap()
            .ca
            .unwrap()
    };
    assert_eq!(
        ca("kubelet.conf", "    certificate-authority-data: Y2E=\n"),
        ca("pki/ca.crt", "ca")
    );
}

#[test]
fn an_api_server_that_k0s_keeps_restarting_is_explained_by_its_own_error() {
    let host = Host::with_unit(Distribution::K0s);
    host.fake("journalctl", r#"echo 'level=info msg="Error: unknown flag: --typo" component=kube-apiserver'; echo respawning"#);
    let output = host.succeeds(&script::inspect());
    assert!(
        output.contains("api-server: not-ready unknown flag: --typo; "),
        "{output}"
    );
}

#[test]
fn a_restart_ends_only_once_the_controller_has_written_its_certificates() {
    let host = Host::with_unit(Distribution::K0s);
    host.write("/var/lib/k0s/pki/server.crt", "");
    host.fake("systemctl", "");
    host.fake(
        "k0s",
        r#"echo >>"$NICO_ROOT/asked"; [ "$(grep -c '' "$NICO_ROOT/asked")" = 3 ]"#,
    );
    host.succeeds(&script::restart_kubernetes());
    assert_eq!(std::fs::read(host.path("/asked")).unwrap().len(), 3);
}
