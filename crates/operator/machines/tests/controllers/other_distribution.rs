//! Tests that the host scripts treat the `units` and the `etcd-client` of a flake like those of a known
//! distribution.

use std::path::Path;

use nico_sandbox::{Sandbox, tools};

const DEPARTURE: &str = include_str!("../../src/departure.sh");
const GUARD_ETCD: &str = include_str!("../../src/nix/etcd.sh");

/// Creates the system `/var/new`, which describes its distribution, and a `systemctl` that logs stops.
const SETUP: &str = r#"mkdir -p /var/new/etc/systemd/system /var/new/etc/nico/kubernetes /var/empty-system \
    /var/fake /run/systemd/system
cd /var/new/etc
touch systemd/system/plane.service
printf 'store\nplane.service\n' >nico/kubernetes/units
echo data-directory=/var/store >nico/kubernetes/etcd-client
cp -r nico /etc/
printf '#!/bin/sh\n[ "$1" != stop ] || echo "$*"\n' >/var/fake/systemctl
chmod +x /var/fake/systemctl"#;

#[test]
fn its_units_are_stopped_on_departure_and_its_etcd_is_not_abandoned() {
    if let Err(missing) = tools::check(&[]) {
        nico_requirements::skip(&missing.to_string());
        return;
    }
    // The host never runs the `nico` binary, so any path works.
    let mut sandbox = Sandbox::create(Path::new("/bin/true")).unwrap();
    sandbox.add_hosts(&[("m", 11)]).unwrap();
    let run = |script: &str| {
        let output = sandbox.hosts()[0].run(script).unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stderr), "");
        String::from_utf8(output.stdout).unwrap()
    };
    run(SETUP);

    let abandons = |previous: &str| {
        let variables = "system=/var/new running=/var/new etcd_layouts='/var/k3s k3s'";
        let question = format!("would_abandon_etcd {previous} && echo yes");
        run(&format!("{variables}\n{GUARD_ETCD}{question}")) == "yes\n"
    };
    assert!(!abandons("/var/empty-system"));
    run("mkdir -p /var/store/member");
    assert!(abandons("/var/empty-system"));
    assert!(!abandons("/var/new"));

    let depart = |command: &str| {
        let variables = "PATH=/var/fake:$PATH units=k3s";
        run(&format!("{variables}\nset -- {command}\n{DEPARTURE}"))
    };
    let blocked = || run("find /run/systemd/system -name 'nio-leaving*' | grep -c .");
    assert_eq!(
        depart("stop"),
        "stop k3s.service store.service plane.service\n"
    );
    assert_eq!(blocked(), "3\n");
    // The reset configuration no longer names the units.
    run("rm -r /etc/nico/kubernetes");
    depart("allow");
    assert_eq!(blocked(), "0\n");
}
