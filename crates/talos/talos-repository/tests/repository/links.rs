//! `networkInterfaces` of talhelper, as fields and as documents.

use serde_json::json;

use crate::folder::{Folder, assert_has, differences, document};

const INTERFACES: &str = r#"    networkInterfaces:
      - deviceSelector: {hardwareAddr: "02:00:00:00:00:01", physical: true}
        dhcp: false
        addresses: [192.0.2.1/24, "2001:DB8:0::1/64"]
        routes:
          - {network: 0.0.0.0/0, gateway: 192.0.2.254}
          - {network: 10.0.0.0/8, gateway: 192.0.2.253, metric: 5}
        mtu: 1500
        vip: {ip: 192.0.2.10}
        vlans:
          - {vlanId: 7, addresses: [198.51.100.1/24], vip: {ip: 198.51.100.10}, dhcp: true}
      - {interface: ethSel0, dhcp: true, dhcpOptions: {ipv4: false, ipv6: true, routeMetric: 9}}
      - interface: bond0
        bond:
          deviceSelectors: [{driver: igb}, {busPath: "0000:01*"}]
          mode: balance-tlb
          xmitHashPolicy: layer2
          miimon: 100
          updelay: 0
          resendIgmp: 2
          tlbDynamicLb: 1
          peerNotifyDelay: 200
      - {interface: br0, addresses: [203.0.113.1], bridge: {interfaces: [eth5], stp: {enabled: true}}}
      - interface: wg0
        wireguard:
          privateKey: AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=
          peers: [{publicKey: AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=, allowedIPs: [10.9.0.0/24]}]
"#;

#[test]
fn from_talos_1_12_on_interfaces_are_documents() {
    let folder = Folder::with_node(INTERFACES);
    let configuration = folder.configuration("1.12.6");
    let key = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";
    let expected = json!({
        "LinkAliasConfig/ethSel1": {
            "selector": {"match": "glob(\"02:00:00:00:00:01\", mac(link.hardware_addr)) && link.type == 1"},
        },
        "LinkConfig/ethSel1": {
            "addresses": [{"address": "192.0.2.1/24"}, {"address": "2001:db8::1/64"}],
            "routes": [{"gateway": "192.0.2.254"}, {"destination": "10.0.0.0/8", "gateway": "192.0.2.253", "metric": 5}],
            "mtu": 1500,
        },
        "Layer2VIPConfig/192.0.2.10": {"link": "ethSel1"},
        "VLANConfig/ethSel1.7": {"vlanID": 7, "parent": "ethSel1", "addresses": [{"address": "198.51.100.1/24"}]},
        "DHCPv4Config/ethSel1.7": {},
        "Layer2VIPConfig/198.51.100.10": {"link": "ethSel1.7"},
        "DHCPv6Config/ethSel0": {"routeMetric": 9},
        "LinkAliasConfig/bond0-m0": {"selector": {"match": "glob(\"igb\", link.driver)"}},
        "LinkAliasConfig/bond0-m1": {"selector": {"match": "glob(\"0000:01*\", link.bus_path)"}},
        "BondConfig/bond0": {
            "links": ["bond0-m0", "bond0-m1"], "bondMode": "balance-tlb", "xmitHashPolicy": "layer2", "miimon": 100,
            "resendIGMP": 2, "tlbLogicalLb": 1, "peerNotifDelay": 200,
        },
        "BridgeConfig/br0": {"links": ["eth5"], "stp": {"enabled": true}, "addresses": [{"address": "203.0.113.1/32"}]},
        "WireguardConfig/wg0": {"privateKey": key, "peers": [{"publicKey": key, "allowedIPs": ["10.9.0.0/24"]}]},
    });
    let names = configuration
        .document_names()
        .into_iter()
        .filter(|name| name.contains('/'));
    let found: serde_json::Value = names
        .map(|name| (name.clone(), document(&configuration, &name)))
        .collect();
    assert_eq!(found, expected);
    assert!(document(&configuration, "v1alpha1")["machine"]["network"]["interfaces"].is_null());
    folder.validate(&configuration);
}

#[test]
fn before_that_they_stay_as_they_are() {
    let folder = Folder::with_node(INTERFACES);
    let configuration = folder.configuration("1.11.5");
    assert_eq!(configuration.document_names(), ["v1alpha1"]);
    let interfaces = &document(&configuration, "v1alpha1")["machine"]["network"]["interfaces"];
    assert_eq!(interfaces.as_array().unwrap().len(), 5);
    assert_eq!(
        interfaces[0]["routes"][0],
        json!({"network": "0.0.0.0/0", "gateway": "192.0.2.254"})
    );
    folder.validate(&configuration);
}

#[test]
fn in_both_forms_a_change_names_its_line() {
    let [running, wanted] =
        ["1500", "9000"].map(|mtu| Folder::with_node(&INTERFACES.replace("1500", mtu)));
    for talos in ["1.11.5", "1.12.6"] {
        let found = differences(
            &running.configuration(talos),
            &wanted.configuration(talos),
            talos,
        );
        assert!(
            matches!(&found[..], [one] if one.ends_with("mtu talos/talconfig.yaml:17")),
            "{found:?}"
        );
    }
}

#[test]
fn an_interface_that_cannot_become_documents_is_an_error() {
    for (device, expected) in [
        ("{interface: a, vip: {typo: 192.0.2.9}}", "`ip`"),
        (
            "{interface: a, addresses: [192.0.2.1/33]}",
            "not an IP address with a prefix",
        ),
        (
            "{interface: a, routes: [{gateway: router}]}",
            "not an IP address",
        ),
        ("{dhcp: true}", "neither `interface` nor `deviceSelector`"),
        ("{deviceSelector: {}}", "the selector is empty"),
    ] {
        let error = Folder::with_node(&format!("    networkInterfaces: [{device}]")).error();
        assert_has(&error, &["talos/talconfig.yaml:10: ", expected]);
    }
}

#[test]
fn settings_that_talhelper_drops_from_its_documents_are_warned_about() {
    for (fields, path, dropped) in [
        (
            "vip: {ip: 192.0.2.9, hcloud: {apiToken: hunter2}}",
            "vip.hcloud",
            "hunter2",
        ),
        (
            "vip: {ip: 192.0.2.9, equinixMetal: {apiToken: hunter2}}",
            "vip.equinixMetal",
            "hunter2",
        ),
        (
            "bond: {mode: active-backup, interfaces: [b], primary: first}",
            "bond.primary",
            "primary:",
        ),
        (
            "dhcp: true, dhcpOptions: {duidv6: '0a0b'}",
            "dhcpOptions.duidv6",
            "duid",
        ),
        (
            "wireguard: {peers: [{publicKey: a, endpoint: 'peer.example:1'}]}",
            "endpoint",
            "peer.example",
        ),
    ] {
        let folder = Folder::with_node(&format!(
            "    networkInterfaces: [{{interface: a, {fields}}}]"
        ));
        let warning = format!("talos/talconfig.yaml:10: talhelper ignores `{path}`");
        assert_has(&folder.read().warnings.join("\n"), &[&warning]);
        assert!(
            folder.configuration("1.11.6").to_yaml().contains(dropped),
            "{path}"
        );
        assert!(
            !folder.configuration("1.12.6").to_yaml().contains(dropped),
            "{path}"
        );
    }
}

#[test]
fn a_bridge_keeps_its_vlan_filtering() {
    let folder = Folder::with_node(
        "    networkInterfaces: [{interface: br0, bridge: {interfaces: [a], vlan: {vlanFiltering: true}}}]",
    );
    let configuration = folder.configuration("1.12.6");
    let bridge = crate::folder::document(&configuration, "BridgeConfig/br0");
    assert_eq!(bridge["vlan"]["filtering"], true);
    folder.validate(&configuration);
}
