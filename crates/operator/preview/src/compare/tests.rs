use serde_json::{Value, json};

use super::*;
use crate::derivations::Package;

const SYSTEMD: &str = "/nix/store/aaaa-systemd-260";

/// Builds a system from units such as `a.service+ [Service] ExecStart=1`. A `+` makes `multi-user.target` want the
/// unit, a `-` masks it, and `|` separates units.
fn system(units: &str) -> System {
    let mut all = json!({});
    for unit in units.split('|').filter(|it| !it.is_empty()) {
        let mut words = unit.split_whitespace();
        let name = words.next().unwrap();
        let wanted_by = Vec::from_iter(name.ends_with('+').then_some("multi-user.target"));
        all[name.trim_end_matches(['+', '-'])] = json!({
            "enable": !name.ends_with('-'), "text": Vec::from_iter(words).join("\n"), "wantedBy": wanted_by,
        });
    }
    let systemd = json!({
        "units": all, "package": SYSTEMD,
        "script": "mkdir -p $out\nfor i in systemd-journald.service systemd-hostnamed.service; do\n",
    });
    serde_json::from_value(json!({"path": units, "systemd": systemd})).unwrap()
}

fn actions(old: &System, new: &System) -> String {
    let units = systems(old, new, Host::default()).units;
    let units = units.iter().map(|it| {
        let doubt = if it.if_active { "?" } else { "" };
        format!("{:?}{doubt} {}", it.action, it.name)
    });
    Vec::from_iter(units).join(", ")
}

#[test]
fn the_settings_of_a_changed_service_select_its_action() {
    let service = |settings| system(&format!("a.service+ [Service] ExecStart=1 {settings}"));
    for (old, new, expected) in [
        ("", "User=x", "Restart"),
        ("", "User=x X-StopIfChanged=false", "Restart"),
        ("", "User=x X-RestartIfChanged=false", "Skip"),
        ("X-RestartIfChanged=false", "User=x", "Restart"),
        ("", "X-ReloadIfChanged=true X-RestartIfChanged=no", "Reload"),
        ("", "User=x [Unit] RefuseManualStop=yes", "Skip"),
        ("", "[Unit] X-OnlyManualStart=true", "Skip"),
        ("", "[Unit] X-Restart-Triggers=1", "Restart"),
        ("", "[Unit] X-Reload-Triggers=1", "Reload"),
        ("", "User=x [Unit] X-Reload-Triggers=1", "Restart"),
        ("[Unit] X-Reload-Triggers=1", "", ""),
        ("ExecReload=1", "ExecReload=2", "Reload"),
        ("ExecReload=1", "", ""),
        ("", "[Unit] Description=x OnFailure=b.service", ""),
        ("", "#User=x [Install] WantedBy=b.target", ""),
        ("User=x Group=y", "Group=y User=x", ""),
        ("", "ExecStart= ExecStart=1", ""),
        ("Type=oneshot", "Type=oneshot User=x", "Start"),
        ("Type=oneshot RemainAfterExit=yes", "User=x", "Restart"),
        ("[Unit] ConditionPathExists=/a", "User=x", "Restart?"),
    ] {
        let found = actions(&service(old), &service(new));
        let found = found.trim_end_matches(" a.service");
        assert_eq!(found, expected, "{old} -> {new}");
    }
}

#[test]
fn the_kind_of_a_unit_and_its_dependencies_select_its_action() {
    // `V` is 1 in the running system, and 2 in the new one.
    for (units, expected) in [
        ("a.service [Service] ExecStart=V", "Restart? a.service"),
        ("a.service [Service] ExecStart=V Type=oneshot", ""),
        (
            "a.service+ [Service] ExecStart=1 Type=oneshot|b.path+ [Path] PathExists=V",
            "Start a.service",
        ),
        (
            "var-lib-my\\x2ddb.mount+ [Mount] What=V|a.service+ [Unit] RequiresMountsFor=/var/lib/my-db/data",
            "Restart a.service, Restart var-lib-my\\x2ddb.mount",
        ),
        ("a.timer+ [Timer] OnCalendar=V", "Restart a.timer"),
        ("a.socket+ [Socket] ListenStream=V", "Skip a.socket"),
        ("a.path+ [Path] PathExists=V|a.slice+ [Slice] X=V", ""),
        ("a.target+ [Unit] After=V", ""),
        ("a.mount+ [Mount] Options=V", "Reload a.mount"),
        ("a.mount+ [Mount] What=V", "Restart a.mount"),
        ("nix.mount+ [Mount] What=V", "Reload nix.mount"),
        (
            "a.service [Service] ExecStart=V|a.socket+ [Socket] ListenStream=V",
            "Restart a.socket, Stop? a.service",
        ),
        (
            "a.service [Service] ExecStart=V X-StopIfChanged=false|a.socket+",
            "Restart? a.service",
        ),
        (
            "a.service [Service] ExecStart=V Sockets=b.socket X-NotSocketActivated=true|b.socket+",
            "Restart b.socket, Restart? a.service",
        ),
        (
            "a@.service [Service] ExecStart=V|b.target+ [Unit] Wants=a@x.service",
            "Restart a@x.service, Restart? a@.service",
        ),
        (
            "a.service [Service] ExecStart=V|b.service+ [Unit] Requires=a.service|c.service+ [Unit] PartOf=b.service \
             |d.service+ [Unit] Wants=a.service",
            "Restart a.service, Restart b.service, Restart c.service",
        ),
        (
            "a.target+ [Unit] X-StopOnReconfiguration=true Description=V|b.service+ [Unit] PartOf=a.target",
            "Restart b.service",
        ),
    ] {
        let [old, new] = ["1", "2"].map(|value| system(&units.replace('V', value)));
        assert_eq!(actions(&old, &new), expected, "{units}");
    }
}

#[test]
fn units_are_started_and_stopped_when_they_are_added_and_removed() {
    for (old, new, expected) in [
        ("", "a.service+|b.service", "Start a.service"),
        ("a.service", "a.service+", "Start a.service"),
        ("a.service+", "a.service", ""),
        ("a.service+|b.timer", "", "Stop a.service, Stop? b.timer"),
        ("a.service+", "a.service-", "Stop a.service"),
        (
            "a@.service [Service] ExecStart=1|a@x.service+ [Service] Nice=1",
            "a@.service [Service] ExecStart=1",
            "Stop a@x.service",
        ),
        ("a.timer+ [Unit] X-StopOnRemoval=no", "", "Skip a.timer"),
        (
            "systemd-journald.service [Service] Nice=1",
            "",
            "Restart systemd-journald.service",
        ),
    ] {
        let found = actions(&system(old), &system(new));
        assert_eq!(found, expected, "{old} -> {new}");
    }
}

#[test]
fn a_changed_socket_gets_a_warning() {
    let [old, new] = [1, 2].map(|port| system(&format!("a.socket+ [Socket] ListenStream={port}")));
    let why = &systems(&old, &new, Host::default()).units[0].why;
    assert!(why.ends_with("may not work until you restart it"), "{why}");
}

#[test]
fn a_unit_from_a_package_changes_with_its_package() {
    let mut old = system("nix-daemon.service+|systemd-hostnamed.service|other.service+");
    old.systemd.packages = vec!["/nix/store/aaaa-nix-2.34".to_owned()];
    let mut new = old.clone();
    new.path.push('2');
    new.systemd.packages = vec!["/nix/store/bbbb-nix-2.35".to_owned()];
    assert_eq!(actions(&old, &new), "Restart nix-daemon.service");
    new.systemd.package = Some(SYSTEMD.replace("aaaa", "bbbb"));
    assert_eq!(
        actions(&old, &new),
        "Restart nix-daemon.service, Restart systemd-journald.service, Restart? systemd-hostnamed.service"
    );
    let remarks = systems(&old, &new, Host::default()).remarks;
    assert_eq!(remarks[0], "systemd re-executes itself");
    assert!(remarks[1].ends_with(": nix, systemd"), "{remarks:?}");
}

#[test]
fn changes_to_fstab_affect_mounts_and_swap() {
    for (old, new, expected) in [
        (
            "",
            "/dev/a /srv/my-data ext4 rw",
            r"Start srv-my\x2ddata.mount",
        ),
        ("", "/dev/a /srv ext4 noauto", ""),
        (
            "/dev/a /srv ext4 rw",
            "/dev/a /srv ext4 ro",
            "Reload srv.mount",
        ),
        (
            "/dev/a /srv ext4 rw",
            "/dev/b /srv ext4 rw",
            "Restart srv.mount",
        ),
        ("/dev/a / ext4 rw", "/dev/b / ext4 rw", "Skip -.mount"),
        ("/dev/a / ext4 rw", "/dev/b / ext4 ro", "Reload -.mount"),
        ("a:/ /srv nfs x-systemd.automount", "", "Stop srv.automount"),
        ("/dev/a none swap pri=1", "", "Stop dev-a.swap"),
        ("/dev/a none swap pri=1", "/dev/a none swap pri=2", ""),
    ] {
        let [before, after] = [old, new].map(|fstab| {
            let mut system = system("");
            (system.path, system.systemd.fstab) = (fstab.to_owned(), Some(fstab.to_owned()));
            system
        });
        assert_eq!(actions(&before, &after), expected, "{old} -> {new}");
    }
}

#[test]
fn a_reboot_follows_from_the_kernel_the_inhibitors_and_the_policy() {
    let with_boot = |command: u8, boot: &Value| System {
        boot: serde_json::from_value(boot.clone()).unwrap(),
        ..system(&format!("a.service+ [Service] ExecStart={command}"))
    };
    let old = json!({"kernel": "a", "kernelVersion": "6.12", "inhibitors": {"dbus": "daemon"}});
    for (key, value, reason, is_deferred) in [
        ("kernel", json!("b"), "the kernel is rebuilt", false),
        ("initrd", json!("b"), "the initrd changes", false),
        ("modules", json!("b"), "the kernel modules change", false),
        (
            "parameters",
            json!(["quiet"]),
            "the kernel parameters change",
            false,
        ),
        ("inhibitors", json!({"other": "x"}), "", false),
        (
            "inhibitors",
            json!({"dbus": "broker"}),
            "dbus changes from daemon to broker",
            true,
        ),
        (
            "initInterface",
            json!(3),
            "the new systemd is incompatible with the running one",
            true,
        ),
    ] {
        let mut new = old.clone();
        new[key] = value;
        for (may_reboot, reboot) in [(true, Reboot::Yes), (false, Reboot::Required)] {
            let host = Host {
                may_reboot,
                ..Host::default()
            };
            let changes = systems(&with_boot(1, &old), &with_boot(2, &new), host);
            assert_eq!(changes.reboot_reasons.concat(), reason);
            let expected = if reason.is_empty() {
                Reboot::No
            } else {
                reboot
            };
            assert_eq!(changes.reboot, expected, "{new}");
            assert_eq!(changes.deferred, is_deferred, "{new}");
            assert_eq!(changes.units.is_empty(), is_deferred, "{new}");
            assert!(changes.remarks.is_empty());
        }
    }
}

#[test]
fn versions_are_ordered_as_nix_orders_them() {
    let ascending = [
        "1.9",
        "1.10pre1",
        "1.10",
        "1.10a",
        "1.10.1",
        "1.10.1+k3s1",
        "1.10.1+k3s2",
        "2",
    ];
    for pair in ascending.windows(2) {
        assert!(packages::order(pair[0], pair[1]).is_lt(), "{pair:?}");
    }
}

#[test]
fn packages_are_upgraded_added_removed_or_only_rebuilt() {
    let all = |text: &str| {
        let packages = text.split(", ").map(|line| {
            let words = Vec::from_iter(line.split(' '));
            let set = |text: &str| text.split('/').map(str::to_owned).collect();
            let package = Package {
                versions: set(words[1]),
                outputs: set(words[2]),
                is_direct: !line.starts_with("lib"),
            };
            (words[0].to_owned(), package)
        });
        packages.collect()
    };
    let (changes, rebuilt) = packages::compare(
        &all("a 1.9 x, b 2 x, c 1 x, e 1 x, f 1 x, g 1/3 x, libz 1 x, z 1 x"),
        &all("a 1.10 y, b 1 y, d 1 y, e 1 y, f 1 x/y, g 2/3 y, libz 2 y, z 2 y"),
    );
    let changes = changes
        .iter()
        .map(|it| format!("{} {:?}", it.name, it.change));
    assert_eq!(
        Vec::from_iter(changes).join(", "),
        "a Upgraded, b Downgraded, c Removed, d Added, g Changed, z Upgraded, libz Upgraded"
    );
    assert_eq!(rebuilt, ["e"]);
}
