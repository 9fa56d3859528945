//! Reads the settings of two systems, and the token of a server.

use nico_distribution::{Distribution, Inspection, TokenId, script, settings};

use crate::host::Host;

#[test]
fn each_system_is_read_with_its_own_files_and_those_of_the_host() {
    let host = Host::empty();
    let (unit, drop_ins) = (
        "etc/systemd/system/k3s.service",
        "etc/rancher/k3s/config.yaml.d",
    );
    host.write(
        &format!("/run/current-system/{unit}"),
        "ExecStart=k3s server",
    );
    for directory in ["/run/current-system", ""] {
        host.write(
            &format!("{directory}/{drop_ins}/removed.yaml"),
            "secrets-encryption: true",
        );
    }
    host.write(&format!("/{drop_ins}/by-hand.yaml"), "cluster-domain: home");
    host.write(
        &format!("/nix/store/new/{unit}"),
        "ExecStart=/nix/store/start",
    );
    host.write(
        "/nix/store/start",
        "exec k3s server \\\n --cluster-domain=home --flannel-backend none",
    );
    let [old, new] = settings::files_in(&host.succeeds(&script::read_settings("/nix/store/new")));
    let changes = settings::changes(&old, &new);
    assert_eq!(
        Vec::from_iter(changes.iter().map(|it| &it.summary)),
        [
            "secrets-encryption changes from true to false",
            "flannel-backend changes from vxlan to none"
        ]
    );
}

#[test]
fn a_worker_is_read_with_the_files_that_its_settings_name() {
    let host = Host::empty();
    let template = "/var/lib/rancher/rke2/agent/etc/containerd/config.toml.tmpl";
    for (system, name) in [("/run/current-system", "old"), ("/nix/store/new", "new")] {
        for (path, text) in [
            (
                "systemd/system/rke2-agent.service",
                "ExecStart=rke2 agent".to_owned(),
            ),
            (
                "rancher/rke2/config.yaml",
                format!("server: {name}\nresolv-conf: /etc/pods.conf"),
            ),
            ("rancher/rke2/registries.yaml", format!("mirrors: {name}")),
            ("pods.conf", name.to_owned()),
            (
                "tmpfiles.d/10-rke2.conf",
                format!("'L+' '{template}' '-' '-' '-' '-' /nix/store/{name}.tmpl"),
            ),
        ] {
            host.write(&format!("{system}/etc/{path}"), &text);
        }
        host.write(&format!("/nix/store/{name}.tmpl"), name);
    }
    let [old, new] = settings::files_in(&host.succeeds(&script::read_settings("/nix/store/new")));
    let restart = settings::restart(&old, &new).unwrap();
    assert_eq!(restart.unit, "rke2-agent");
    assert_eq!(
        restart.files,
        [
            "/etc/pods.conf",
            "/etc/rancher/rke2/registries.yaml",
            template
        ]
    );
}

#[test]
fn a_server_that_is_down_identifies_its_token_without_printing_it() {
    let host = Host::with_unit(Distribution::K3s);
    host.write(
        "/var/lib/rancher/k3s/server/token",
        "K10abc::server:secret\n",
    );
    host.fake("journalctl", r#"echo 'time="1" level=fatal msg="cannot use K10abc::server:secret at sql://me:secret@db"'"#);
    let output = host.succeeds(&script::inspect());
    assert!(
        output.contains("not-ready cannot use ...") && !output.contains("secret"),
        "{output}"
    );
    assert_eq!(
        Inspection::parse(&output).unwrap().token,
        Some(TokenId::of("secret"))
    );
}
