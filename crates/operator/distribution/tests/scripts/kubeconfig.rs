//! The search for the administrator's kubeconfig.

use nico_distribution::Distribution;
use nico_distribution::script::{NO_KUBECONFIG, read_kubeconfig};

use crate::host::{HOOKS, Host};

/// Asserts that the host has no kubeconfig, and returns the output.
fn not_found(host: &Host) -> String {
    let output = host.run_for(1, &read_kubeconfig());
    assert_eq!(output.status.code(), NO_KUBECONFIG.try_into().ok());
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn a_named_kubeconfig_hides_the_default_ones() {
    assert_eq!(not_found(&Host::empty()), "");
    for path in Distribution::ALL.map(Distribution::kubeconfig_path) {
        let host = Host::empty();
        host.write(path, "default");
        assert_eq!(
            host.succeeds(&read_kubeconfig()),
            format!("{path}\ndefault\n")
        );

        host.write(&format!("{HOOKS}/kubeconfig-path"), "/srv/my admin");
        assert_eq!(not_found(&host), "/srv/my admin\n");
        host.write("/srv/my admin", "named");
        assert_eq!(host.succeeds(&read_kubeconfig()), "/srv/my admin\nnamed\n");
    }
}

#[test]
fn the_files_of_a_kubeconfig_follow_it() {
    let json = r#"{"certificate-authority":"/pki/ca.pem","client-certificate":"/missing","client-key":"my key"}"#;
    let yaml = "certificate-authority: /pki/ca.pem # the CA\nclient-certificate-data: /pki/ca.pem\n\
                client-key: 'my key'";
    for document in [json, yaml] {
        let host = Host::empty();
        host.write("/pki/ca.pem", "CA");
        host.write("/etc/kubernetes/my key", "KEY");
        host.write("/etc/kubernetes/kubeconfig", document);
        let files = "#nico-file Q0E= /pki/ca.pem\n#nico-file S0VZ my key\n";
        assert_eq!(
            host.succeeds(&read_kubeconfig()),
            format!("/etc/kubernetes/kubeconfig\n{document}\n{files}")
        );
    }
}
