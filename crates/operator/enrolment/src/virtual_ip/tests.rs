use serde_json::json;

use super::*;

fn machine(name: &str) -> Machine {
    let machine = json!({"metadata": {"name": name}, "spec": {}});
    serde_json::from_value(machine).unwrap()
}

/// The output of `ip` on a k3s node with DHCP for both families, and with Docker.
const OUTPUT: &str = r"1: lo    inet 127.0.0.1/8 scope host lo\       valid_lft forever preferred_lft forever
2: eno1    inet 10.0.0.N/24 brd 10.0.0.255 scope global dynamic noprefixroute eno1\       valid_lft 85786sec preferred_lft 74986sec
2: eno1    inet6 fd00::N/128 scope global dynamic noprefixroute \       valid_lft 42586sec preferred_lft 42586sec
2: eno1    inet6 fe80::N/64 scope link \       valid_lft forever preferred_lft forever
3: cni0    inet 10.42.0.1/24 brd 10.42.0.255 scope global cni0\       valid_lft forever preferred_lft forever
default via 10.0.0.1 dev eno1 proto dhcp src 10.0.0.N metric 1002
10.0.0.0/24 dev eno1 proto dhcp scope link src 10.0.0.N metric 1002
10.9.0.0/24 via 10.0.0.1 dev eno1
10.42.0.0/24 dev cni0 proto kernel scope link src 10.42.0.1
172.17.0.0/16 dev docker0 proto kernel scope link src 172.17.0.1 linkdown
fd00::/64 dev eno1 proto ra metric 1002 pref medium
fe80::/64 dev eno1 proto kernel metric 256 pref medium
";

/// Returns the hosts cp-11, cp-12 and so on, each described by some words. There is also a worker at 10.0.0.21.
fn hosts(descriptions: &[&str]) -> Hosts {
    let host = |(description, number): (&&str, u8)| {
        let mut output = OUTPUT.replace('N', &number.to_string());
        if description.contains("holds") {
            output += "2: eno1    inet 10.0.0.10/32 scope global eno1\n";
            output += "2: eno1    inet 10.0.0.9/24 scope global secondary eno1\n";
            output += "2: eno1    inet6 fd00::10/128 scope global nodad\nfd00::10 dev eno1\n";
        }
        if description.contains("elsewhere") {
            output = output.replace("10.0.0.", "10.0.1.").replace("fd00", "fd01");
        }
        Host {
            machine: machine(&format!("cp-{number}")),
            is_member: description.contains("member"),
            is_leaving: description.contains("leaving"),
            network: match description.contains("off") {
                true => Err("timed out".to_owned()),
                false => Ok(Network::parse(&output)),
            },
        }
    };
    let hosts = descriptions.iter().zip(11..).map(host).collect();
    Hosts::new(hosts, [("10.0.0.21", "w".to_owned())])
}

fn matches(finding: &Finding, expected: &str) -> bool {
    let (kind, words) = expected.split_once(' ').unwrap();
    let finding = format!("{finding:?}");
    finding.starts_with(kind) && finding.contains(words)
}

#[test]
fn only_subnets_that_all_hosts_are_directly_in_are_suggested() {
    let subnets = |descriptions: &[&str]| format!("{:?}", hosts(descriptions).subnets());
    assert_eq!(
        subnets(&["off", "", "holds", "elsewhere leaving"]),
        "[10.0.0.0/24, fd00::/64]"
    );
    assert_eq!(subnets(&["", "elsewhere"]), "[]");
}

#[test]
fn an_address_that_cannot_work_fails_without_a_probe() {
    for (address, second, expected) in [
        ("10.0.0.12", "", "the address of cp-12"),
        ("fd00::12", "", "the address of cp-12"),
        ("10.0.0.21", "", "the address of w"),
        ("10.0.0.0", "", "network address of 10.0.0.0/24"),
        ("fd00::", "", "network address of fd00::/64"),
        ("10.0.0.255", "off", "broadcast address"),
        (
            "10.0.1.10",
            "",
            "cp-11, cp-12; choose an address in 10.0.0.0/24 or fd00::/64",
        ),
        ("10.9.0.10", "", "not in the subnet"),
        ("10.42.0.10", "", "not in the subnet"),
        ("fe80::10", "", "not in the subnet"),
        ("fd01::10", "off", "not in the subnet of cp-11;"),
        (
            "10.0.0.10",
            "elsewhere",
            "of cp-12; the control plane nodes share no",
        ),
    ] {
        let hosts = hosts(&["", second]);
        let (findings, prober) = hosts.judge(address.parse().unwrap());
        assert!(
            matches!(&findings[..], [Finding::Failed(it)] if it.contains(expected))
                && prober.is_none(),
            "{address}: {findings:?}"
        );
    }
}

#[test]
fn two_clusters_in_one_subnet_need_different_router_ids() {
    for (address, other, first, fails) in [
        ("fd00::10", "fd00::1:10", "", true),
        ("fd00::10", "fd00::10f", "", true),
        ("fd00::10", "fd00::1:10", "member holds", false),
        ("fd00::10", "fd00::1:9", "", false),
        ("10.0.0.10", "10.0.1.10", "", false),
    ] {
        let hosts = hosts(&[first, ""]).beside([(other, "cluster b".to_owned())].into_iter());
        let (findings, _) = hosts.judge(address.parse().unwrap());
        assert_eq!(
            matches(&findings[0], "Failed router ID 16"),
            fails,
            "{other}: {findings:?}"
        );
    }
}

#[test]
fn an_address_is_probed_unless_a_control_plane_node_holds_it() {
    const INSIDE: &str = "Passed is in the subnet";
    const UNKNOWN: &str = "Warning in the subnet of cp-11: timed out";
    let table: [(&[&str], &[&str], Option<&str>); 8] = [
        (&["", ""], &[INSIDE], Some("cp-11")),
        (&["off", ""], &[UNKNOWN], Some("cp-12")),
        (&["off"], &[UNKNOWN, "Warning is free: no control"], None),
        (
            &["member", "member holds"],
            &[INSIDE, "Passed held by cp-12"],
            None,
        ),
        (
            &["", "member leaving holds"],
            &[INSIDE, "Passed held by cp-12"],
            None,
        ),
        (&["", "member leaving off"], &[INSIDE], Some("cp-11")),
        (
            &["holds"],
            &[INSIDE, "Warning already assigned to cp-11"],
            None,
        ),
        (
            &["member holds", "member holds"],
            &[INSIDE, "Warning (cp-11, cp-12)"],
            None,
        ),
    ];
    for (descriptions, expected, expected_prober) in table {
        for address in ["10.0.0.10", "10.0.0.9", "fd00::10"] {
            let hosts = hosts(descriptions);
            let (findings, prober) = hosts.judge(address.parse().unwrap());
            assert!(
                findings.len() == expected.len()
                    && findings.iter().zip(expected).all(|(a, b)| matches(a, b)),
                "{address}, {descriptions:?}: {findings:?}"
            );
            let prober = prober.map(ResourceExt::name_any);
            assert_eq!(prober.as_deref(), expected_prober, "{descriptions:?}");
        }
    }
}

#[test]
fn an_address_is_free_only_if_its_resolution_has_failed() {
    const ANSWERED: &str = "10.0.0.10 dev eno1 lladdr 52:54:00:12:34:56 REACHABLE";
    const STATIC: &str = "10.0.0.10 dev eno1 lladdr 52:54:00:12:34:56 PERMANENT";
    for (second, entry, expected) in [
        ("", Ok("10.0.0.10 dev eno1 FAILED"), "Passed is free"),
        ("", Ok(ANSWERED), "Failed 52:54:00:12:34:56"),
        ("off", Ok(ANSWERED), "Failed is in use"),
        ("member off", Ok(ANSWERED), "Warning cp-12 cannot be asked"),
        ("", Ok(STATIC), "Warning static"),
        ("", Ok("10.0.0.10 dev eno1 INCOMPLETE"), "Warning did not"),
        ("", Ok("\n"), "Warning did not resolve"),
        ("", Err("timed out"), "Warning is free: timed out"),
    ] {
        let entry = entry.map(str::to_owned).map_err(str::to_owned);
        let address = "10.0.0.10".parse().unwrap();
        let finding = hosts(&["", second]).judge_neighbor(address, "cp-11", entry);
        assert!(matches(&finding, expected), "{expected}: {finding:?}");
    }
}
