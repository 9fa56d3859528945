//! The distribution of a host, and whether it certainly has no etcd data.

use std::os::unix::fs::symlink;

use nico_distribution::Distribution::{self, K0s, K3s, Kubeadm};
use nico_distribution::{ApiServer, Inspection, LocalEtcd, Service, script};
use nico_etcd::MemberId;

use crate::host::{Host, has};

#[test]
fn an_emptied_host_has_no_distribution_and_no_data() {
    let host = Host::empty();
    host.path("/var/lib/rancher/k3s/server/");
    symlink("/dev/null", host.path("/etc/systemd/system/k3s.service")).unwrap();
    let expected = Inspection {
        boot_id: std::fs::read_to_string("/proc/sys/kernel/random/boot_id")
            .ok()
            .map(|it| it.trim().to_owned()),
        etcd: LocalEtcd::NoData,
        ..Inspection::default()
    };
    assert_eq!(host.inspect(), expected);
    host.succeeds(&script::leave_etcd());
    host.fails(
        &script::remove_etcd_member(MemberId(1)),
        "has no etcd member",
    );
}

#[test]
fn a_distribution_that_never_started_is_not_ready_and_has_no_data() {
    if !has(&["curl"]) {
        return;
    }
    for distribution in Distribution::ALL {
        let found = Host::with_unit(distribution).inspect();
        assert_eq!(found.distribution, Some(distribution));
        assert!(
            matches!(found.api_server, ApiServer::NotReady(_)),
            "{found:?}"
        );
        assert_eq!(found.etcd, LocalEtcd::NoData);
    }
}

#[test]
fn files_identify_a_distribution_unless_a_unit_does() {
    for (file, distribution) in [
        ("/var/lib/rancher/k3s/server/db/state.db", K3s),
        ("/var/lib/k0s/db/state.db", K0s),
        ("/etc/kubernetes/pki/apiserver-kubelet-client.crt", Kubeadm),
    ] {
        let host = Host::empty();
        host.write(file, "data");
        let found = host.inspect();
        assert_eq!(
            (found.distribution, found.etcd),
            (Some(distribution), LocalEtcd::NoData)
        );
        host.unit("rke2-server", "");
        assert_eq!(host.inspect().distribution, Some(Distribution::Rke2));
    }
}

#[test]
fn the_kubernetes_module_of_nixos_is_an_unknown_distribution() {
    let host = Host::empty();
    host.unit(
        "kubelet",
        "ExecStart=/bin/kubelet --pod-manifest-path=/etc/kubernetes/manifests",
    );
    host.write("/etc/kubernetes/cluster-admin.kubeconfig", "{}");
    host.write("/var/lib/kubelet/cpu_manager_state", "{}");
    let found = Inspection {
        boot_id: None,
        ..host.inspect()
    };
    assert_eq!(found, Inspection::default());
    host.fails(&script::leave_etcd(), "the distribution is unknown");
}

#[test]
fn any_sign_of_another_etcd_makes_its_state_unknown() {
    let listening = "   0: 0100007F:094B 00000000:0000 0A 00000000:00000000\n";
    for (path, text) in [
        ("/proc/net/tcp", listening),
        ("/proc/17/stat", "17 (etcd) S 1"),
        ("/etc/systemd/system/etcd.service", "[Service]"),
        ("/var/lib/store/member/wal/0.wal", "data"),
    ] {
        for host in [Host::empty(), Host::with_unit(Kubeadm)] {
            host.write(path, text);
            assert_eq!(host.inspect().etcd, LocalEtcd::Unknown, "{path}");
        }
    }
}

#[test]
fn a_custom_data_directory_is_unknown() {
    let unit = "/etc/systemd/system/k3s.service";
    let config = "/etc/rancher/k3s/config.yaml";
    let default =
        "ExecStartPre=test -d /data\nExecStart=k3s server --data-dir /var/lib/rancher/k3s/";
    for (distribution, path, text, is_custom) in [
        (
            K3s,
            unit,
            "ExecStart=k3s server \\\n --data-dir=/data",
            true,
        ),
        (
            K3s,
            unit,
            "ExecStart=k3s server \\\n --debug \\\n -d /data",
            true,
        ),
        (K3s, unit, "Environment=\"K3S_DATA_DIR=/data\"", true),
        (
            K3s,
            unit,
            "ExecStart=k3s server --config /nix/store/a.yaml",
            true,
        ),
        (
            K3s,
            config,
            r#"{"cluster-init":true,"data-dir":"/data"}"#,
            true,
        ),
        (
            K3s,
            "/etc/rancher/k3s/config.yaml.d/a.yaml",
            "data-dir: /data",
            true,
        ),
        (K3s, "/etc/rancher/k3s/k3s.yaml", "kind: Config", true),
        (
            K0s,
            "/etc/systemd/system/k0scontroller.service",
            "k0s --data-dir=/data",
            true,
        ),
        (K3s, unit, default, false),
        (K3s, config, "# data-dir: /data", false),
    ] {
        let host = Host::with_unit(distribution);
        host.write("/nix/store/a.yaml", "data-dir: '/data'");
        host.write(path, text);
        let found = host.inspect();
        if is_custom {
            let unknown = (ApiServer::Unknown, LocalEtcd::Unknown);
            assert_eq!((found.api_server, found.etcd), unknown, "{text}");
            host.fails(&script::leave_etcd(), "not in its default data directory");
        } else {
            assert_eq!(found.etcd, LocalEtcd::NoData, "{text}");
        }
    }
}

#[test]
fn a_kubeadm_etcd_on_another_volume_is_unknown() {
    let host = Host::with_unit(Kubeadm);
    for (volume, expected) in [
        ("/var/lib/etcd", LocalEtcd::NoData),
        ("/data", LocalEtcd::Unknown),
    ] {
        let manifest =
            format!("  - --data-dir=/var/lib/etcd\n  - hostPath:\n      path: {volume}\n");
        host.write("/etc/kubernetes/manifests/etcd.yaml", &manifest);
        assert_eq!(host.inspect().etcd, expected);
    }
}

#[test]
fn a_stopped_service_means_a_failed_api_server_even_without_curl() {
    for (systemctl, expected) in [
        ("printf '0\\n\\n0\\n'", Service::Stopped),
        ("printf '0\\n\\n640\\n'", Service::Running),
        ("exit 1", Service::Unknown),
    ] {
        let host = Host::with_unit(K3s);
        host.fake("systemctl", systemctl);
        std::fs::remove_file(host.command("curl")).ok();
        host.write(
            "/etc/rancher/k3s/k3s.yaml",
            "server: https://127.0.0.1:6443",
        );
        let inspection = host.inspect();
        assert_eq!(inspection.service, expected, "{systemctl}");
        let has_failed = matches!(inspection.api_server, ApiServer::NotReady(_));
        assert_eq!(has_failed, expected == Service::Stopped, "{systemctl}");
    }
}

#[test]
fn the_role_of_a_system_is_read_from_its_own_units() {
    for (unit, text, is_control_plane) in [
        (
            "k3s",
            "ExecStart=/k3s-1.34/bin/k3s server \\\n --cluster-init",
            true,
        ),
        (
            "k3s",
            "ExecStart=/k3s-1.34/bin/k3s agent \\\n --server https://a",
            false,
        ),
        (
            "k3s",
            "Description=joins the k3s server\nExecStart=/bin/k3s agent",
            false,
        ),
        ("k3s", "ExecStart=/start", true),
        ("rke2-server", "ExecStart=/bin/wrapper", true),
        ("rke2-server", "", false),
        ("rke2-agent", "ExecStart=/bin/rke2 agent", false),
        ("k0s", "ExecStart=/bin/k0s controller", true),
        ("k0sworker", "ExecStart=/bin/k0s worker", false),
    ] {
        let host = Host::empty();
        host.unit("k3s", "ExecStart=/bin/k3s server");
        host.write("/start", "#!/bin/sh\nexec k3s server");
        host.write(&format!("/staged/etc/systemd/system/{unit}.service"), text);
        let found = host.succeeds(&script::find_control_plane("/staged"));
        assert_eq!(found.contains(unit), is_control_plane, "{text}: {found}");
        assert_eq!(found.is_empty(), !is_control_plane, "{text}: {found}");
    }
}

#[test]
fn the_database_that_a_failed_k0s_join_leaves_is_not_data() {
    for (path, text, has_data) in [
        ("/etc/k0s/k0s.yaml", "{}", false),
        ("/etc/k0s/k0s.yaml", "wal-dir: /fast", true),
        ("/var/lib/k0s/etcd/member/wal/0.wal", "data", true),
    ] {
        let host = Host::with_unit(K0s);
        host.write("/var/lib/k0s/etcd/member/snap/db", "data");
        host.write(path, text);
        assert_eq!(host.inspect().etcd != LocalEtcd::NoData, has_data, "{text}");
    }
}
