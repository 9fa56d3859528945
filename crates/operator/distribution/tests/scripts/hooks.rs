//! The files with which a flake describes its distribution or replaces an operation.

use std::fs;
use std::time::{Duration, Instant};

use nico_distribution::Distribution::{K0s, K3s};
use nico_distribution::{ApiServer, Inspection, LocalEtcd, Service, script};
use nico_etcd::MemberId;

use crate::cluster::Cluster;
use crate::host::{HOOKS, Host, has};

#[test]
fn a_hook_replaces_the_built_in_operation() {
    for (hook, script, arguments) in [
        ("restart", script::restart_kubernetes(), ""),
        ("leave-etcd", script::leave_etcd(), ""),
        (
            "remove-etcd-member",
            script::remove_etcd_member(MemberId(0xa1)),
            "a1",
        ),
    ] {
        let host = Host::with_unit(K3s);
        host.fake("systemctl", "exit 1");
        // A hook that reads its input must not get the rest of the script.
        host.hook(
            hook,
            r#"echo "$(umask) [$*] [$(cat)]" >>"$NICO_ROOT/calls""#,
        );
        host.succeeds(&script);
        let calls = fs::read_to_string(host.path("/calls")).unwrap();
        assert_eq!(calls, format!("0022 [{arguments}] []\n"));

        host.hook(hook, "printf 'no quorum' >&2; exit 124");
        let failure = format!("no quorum\n{HOOKS}/{hook} exited with code 124\n");
        host.fails(&script, &failure);

        fs::remove_file(host.path(&format!("{HOOKS}/{hook}"))).unwrap();
        host.write(&format!("{HOOKS}/{hook}"), "#!/bin/sh");
        host.fails(&script, &format!("{hook} is missing or not executable"));
    }
}

#[test]
fn hooks_that_hang_are_ended_and_named() {
    let host = Host::empty();
    host.hook("restart", "trap '' TERM; echo draining >&2; sleep 600");
    host.hook("ready", "sleep 600");
    host.hook("needs-join", "sleep 600");
    let hurried = |script: String| format!("NICO_HOOK_TIMEOUT=1\n{script}");
    let start = Instant::now();
    let failure = format!("{HOOKS}/restart did not finish within 1 s");
    host.fails(&hurried(script::restart_kubernetes()), &failure);

    let found = Inspection::parse(&host.succeeds(&hurried(script::inspect()))).unwrap();
    let cause = |hook| format!("{HOOKS}/{hook} did not finish within 1 s");
    assert_eq!(found.api_server, ApiServer::NotReady(cause("ready")));
    assert_eq!(found.hook_error, Some(cause("needs-join")));
    assert!(!found.needs_join);
    assert!(start.elapsed() < Duration::from_secs(60));
}

#[test]
fn the_exit_codes_of_hooks_are_the_answers_of_an_inspection() {
    let host = Host::empty();
    for (code, needs_join, is_error) in [(0, true, false), (1, false, false), (2, false, true)] {
        let body = format!("echo 'hooks: no'; printf 'first\\nlast\\n\\n' >&2; exit {code}");
        host.hook("ready", &body);
        host.hook("needs-join", &body);
        let cause = |hook| format!("{HOOKS}/{hook} exited with code {code}: last");
        let expected = Inspection {
            boot_id: std::fs::read_to_string("/proc/sys/kernel/random/boot_id")
                .ok()
                .map(|it| it.trim().to_owned()),
            api_server: match code {
                0 => ApiServer::Ready,
                _ => ApiServer::NotReady(cause("ready")),
            },
            needs_join,
            hook_error: is_error.then(|| cause("needs-join")),
            has_hooks: true,
            // Not `NoData`, which would allow the removal of this host's member.
            etcd: LocalEtcd::Unknown,
            ..Inspection::default()
        };
        assert_eq!(host.inspect(), expected);
    }
}

#[test]
fn a_control_plane_without_a_node_is_recognized() {
    for (command, expected) in [
        ("k0s controller", true),
        ("k0s controller --enable-worker=false", true),
        ("k0s controller --enable-worker", false),
        (
            "k0s controller \\\n  --enable-worker=true --no-taints",
            false,
        ),
        ("k0s controller --single --debug", false),
        ("/nix/store/start", false),
    ] {
        let host = Host::empty();
        host.unit("k0scontroller", &format!("ExecStart={command}"));
        host.write("/nix/store/start", "exec k0s controller --enable-worker");
        assert_eq!(host.inspect().has_no_node, expected, "{command}");
    }

    let with_kubelet = Host::with_unit(K0s);
    with_kubelet.write("/var/lib/k0s/kubelet.conf", "kind: Config");
    let worker = Host::empty();
    worker.unit("k0sworker", "ExecStart=k0s worker");
    for host in [with_kubelet, worker, Host::with_unit(K3s)] {
        assert!(!host.inspect().has_no_node);
        host.write(&format!("{HOOKS}/no-node"), "");
        assert!(host.inspect().has_no_node);
    }
}

#[test]
fn the_units_of_another_distribution_are_checked_and_restarted() {
    let host = Host::empty();
    host.write(&format!("{HOOKS}/units"), "apiserver.service\nscheduler\n");
    host.unit("apiserver", "");
    host.unit("scheduler", "");
    let systemctl = r#"case $* in
        *MainPID*' apiserver scheduler') echo 0 ;;
        show*) echo active ;;
        *) echo "$*" ;;
        esac"#;
    host.fake("systemctl", systemctl);
    let found = host.inspect();
    assert_eq!(
        (found.distribution, found.service),
        (None, Service::Stopped)
    );
    assert_eq!(
        host.succeeds(&script::restart_kubernetes()),
        "restart apiserver.service scheduler.service\n"
    );
}

#[test]
fn an_etcd_that_the_flake_describes_is_inspected_and_left() {
    if !has(&["curl", "etcd"]) {
        return;
    }
    let cluster = Cluster::start(&[K3s, K3s]);
    let member = &cluster.members[1];
    let host = &member.host;
    let id = member.report_of(2).id;
    fs::remove_file(host.path("/etc/systemd/system/k3s.service")).unwrap();
    // The host now looks like RKE2 with a custom data directory.
    let (old, new) = (host.path("/var/lib/rancher/k3s"), host.path("/srv"));
    host.unit("rke2-server", "ExecStart=rke2 server --data-dir /srv");
    std::os::unix::fs::symlink(old, new).unwrap();
    assert_eq!(host.inspect().etcd, LocalEtcd::Unknown);

    let describe = |directory: &str| {
        let (url, tls) = (&member.client_url, "/srv/server/tls/etcd");
        let text = format!(
            "url={url}\nca={tls}/server-ca.crt\ncertificate={tls}/client.crt\n\
             key={tls}/client.key\ndata-directory={directory}\n"
        );
        host.write(&format!("{HOOKS}/etcd-client"), &text);
    };
    describe("");
    assert_eq!(host.inspect().etcd, LocalEtcd::Unknown);
    describe("/srv/empty");
    assert_eq!(host.inspect().etcd, LocalEtcd::NoData);
    describe("/srv/server/db/etcd");
    assert_eq!(member.report_of(2).id, id);
    host.succeeds(&script::leave_etcd());
    assert_ne!(cluster.members[0].report_of(1).members[0].id, id);
}
