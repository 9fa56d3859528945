//! Join credentials, with fake tools that print what the real ones print.

use std::fs;

use nico_distribution::Distribution::{K0s, K3s, Kubeadm};
use nico_distribution::JoinRole::{self, ControlPlane, Worker};
use nico_distribution::{JoinCredentials, says_needs_join, script};

use crate::host::{HOOKS, Host};

const TOKEN: &str = "abcdef.0123456789abcdef";

/// Passes the credentials from a control plane to a new host, and returns the input of its hook.
fn carried(control_plane: &Host, role: JoinRole) -> String {
    let output = control_plane.succeeds(&script::create_join_credentials(role));
    let credentials = JoinCredentials::read(&output);
    credentials.validate().unwrap();
    let host = Host::empty();
    host.hook("needs-join", r#"[ ! -e "$NICO_ROOT/input" ]"#);
    host.hook("join", r#"cat >"$NICO_ROOT/input""#);
    assert!(says_needs_join(&host.succeeds(&script::needs_join())));
    host.succeeds(&script::join(&credentials));
    assert!(!says_needs_join(&host.succeeds(&script::needs_join())));
    read(&host, "/input")
}

fn read(host: &Host, path: &str) -> String {
    fs::read_to_string(host.path(path)).unwrap()
}

#[test]
fn kubeadm_uploads_the_certificates_only_for_a_control_plane() {
    let (hash, key) = ("a".repeat(64), "b".repeat(64));
    let host = Host::with_unit(Kubeadm);
    let kubeadm = format!(
        r#"echo "$*" >>"$NICO_ROOT/calls"
        case $1 in
        token) echo 'kubeadm join api:6443 --token {TOKEN} --discovery-token-ca-cert-hash sha256:{hash} ' ;;
        init)
          for last; do :; done
          cat "${{last#--config=}}" >"$NICO_ROOT/config"
          printf '%s\n' '[upload-certs] Using certificate key:' {key} ;;
        esac"#
    );
    host.fake("kubeadm", &kubeadm);
    let worker = format!("token={TOKEN}\nca-cert-hash=sha256:{hash}\n");
    assert_eq!(carried(&host, Worker), worker);
    let calls = read(&host, "/calls");
    assert!(calls.contains(" --ttl=15m ") && !calls.contains("upload"));

    let create = script::create_join_credentials(ControlPlane);
    host.fails(&create, "kubectl is not installed");
    let cluster = "apiVersion: kubeadm.k8s.io/v1beta4\ncertificatesDir: /pki\n";
    host.fake("kubectl", &format!("printf '{cluster}'"));
    let control_plane = format!("{worker}certificate-key={key}\n");
    assert_eq!(carried(&host, ControlPlane), control_plane);
    let (config, calls) = (read(&host, "/config"), read(&host, "/calls"));
    assert!(config.ends_with(&format!("---\n{cluster}")), "{config}");
    assert!(!calls.contains(TOKEN) && !calls.contains(&key), "{calls}");

    host.fake("kubeadm", "echo 'a new format'");
    host.fails(&create, "kubeadm succeeded, but its output has no token");
    host.fake("kubeadm", "echo 'connection refused' >&2; exit 1");
    host.fails(&create, "refused\nkubeadm token exited with code 1");
}

#[test]
fn k0s_creates_a_token_for_the_role() {
    let host = Host::with_unit(K0s);
    host.fake("k0s", r#"echo "$*" >"$NICO_ROOT/call"; echo H4sIA+/a=="#);
    for (role, name) in [(ControlPlane, "controller"), (Worker, "worker")] {
        assert_eq!(carried(&host, role), "token=H4sIA+/a==\n");
        let call = format!("token create --role={name} --expiry=15m\n");
        assert_eq!(read(&host, "/call"), call);
    }
}

#[test]
fn credentials_from_a_hook_arrive_unchanged() {
    let host = Host::with_unit(K3s);
    let create = script::create_join_credentials(Worker);
    host.fails(
        &create,
        "provide /etc/nico/kubernetes/create-join-credentials",
    );
    let awkward = r#"password=it's "$HOME" `true` \n %s"#;
    host.write("/secret", awkward);
    let hook = r#"printf 'role=%s\n\n' "$1"; cat "$NICO_ROOT/secret""#;
    host.hook("create-join-credentials", hook);
    let expected = format!("role=control-plane\n{awkward}\n");
    assert_eq!(carried(&host, ControlPlane), expected);
}

#[test]
fn the_values_of_a_hook_that_fails_can_be_redacted() {
    let host = Host::empty();
    let hook = "set -x; echo password=open-sesame; exit 3";
    host.hook("create-join-credentials", hook);
    let output = host.run_for(1, &script::create_join_credentials(Worker));
    assert!(!output.status.success());
    let credentials = JoinCredentials::read(&String::from_utf8_lossy(&output.stdout));
    let message = credentials.redact(&String::from_utf8_lossy(&output.stderr));
    assert!(message.contains("password=[redacted]"), "{message}");
    assert!(message.ends_with("exited with code 3\n"), "{message}");
}

#[test]
fn a_join_that_did_not_happen_is_explained() {
    let host = Host::empty();
    let join = script::join(&JoinCredentials::read("credential: token=secret"));
    host.fails(&script::needs_join(), &format!("no {HOOKS}/needs-join"));
    host.hook("needs-join", "echo broken >&2; exit 2");
    host.fails(&script::needs_join(), "exited with code 2: broken");

    host.hook("needs-join", "exit 0");
    host.fails(&join, "join is missing or not executable");
    host.hook("join", "echo 'no route' >&2; exit 1");
    host.fails(&join, &format!("no route\n{HOOKS}/join exited with code 1"));
    host.hook("join", "exit 0");
    host.fails(&join, "needs-join still exits with code 0");
}
