//! The same thing in two spellings, in an old field and in its document.

use nico_talos_config::{
    Cni, Configuration, Effect, Input, Role, compare, edits, generate, reboot_reasons,
};

use crate::fixtures::{control_plane, input, patch, patched, running, talos};

/// Pairs that mean the same. Every `7` in the second is a value that counts.
const SAME: &[(&str, &str)] = &[
    (
        "machine: {network: {hostname: a7}}",
        "{kind: HostnameConfig, auto: off, hostname: a7}",
    ),
    (
        "machine: {sysctls: {a: 7}, sysfs: {b: '7'}}",
        "{kind: SysctlConfig, params: {a: '7'}}\n---\n{kind: SysfsConfig, params: {b: 7}}",
    ),
    (
        "machine: {env: {A: 7}, udev: {rules: [a7]}}",
        "{kind: EnvironmentConfig, variables: {A: 7}}\n---\n{kind: UdevRulesConfig, rules: [a7]}",
    ),
    (
        "machine: {kernel: {modules: [{name: a}, {name: b7, parameters: [c7]}]}}",
        "{kind: KernelModuleConfig, name: b7, parameters: [c7]}\n---\n{kind: KernelModuleConfig, name: a}",
    ),
    (
        "machine: {network: {nameservers: ['2001:DB8:0::7'], searchDomains: [a7], disableSearchDomain: false}}",
        "{kind: ResolverConfig, nameservers: [{address: '2001:db8::7'}], searchDomains: {domains: [a7]}}",
    ),
    (
        "machine: {time: {disabled: false, servers: [a7], bootTimeout: 1m7s}}",
        "{kind: TimeSyncConfig, bootTimeout: 67s, ntp: {servers: [a7]}}",
    ),
    (
        "machine: {network: {extraHostEntries: [{ip: 10.0.0.7, aliases: [a7]}]}}",
        "{kind: StaticHostConfig, name: 10.0.0.7, hostnames: [a7]}",
    ),
    (
        "machine: {network: {kubespan: {enabled: yes, mtu: 1370}}}",
        "{kind: KubeSpanConfig, enabled: true, mtu: 1370, allowDownPeerBypass: false}",
    ),
    (
        "machine: {registries: {mirrors: {a.io: {endpoints: [a7], overridePath: true}, b.io: {endpoints: [b7], skipFallback: true}}, config: {a.io: {auth: {password: c7}, tls: {ca: Nw==}}}}}",
        "{kind: RegistryMirrorConfig, name: a.io, endpoints: [{url: a7, overridePath: true}]}\n---\n\
         {kind: RegistryMirrorConfig, name: b.io, endpoints: [{url: b7}], skipFallback: true}\n---\n\
         {kind: RegistryAuthConfig, name: a.io, password: c7}\n---\n{kind: RegistryTLSConfig, name: a.io, ca: '7'}",
    ),
    (
        "machine: {network: {interfaces: [{deviceSelector: {hardwareAddr: 'aa:07'}, dhcp: false, addresses: [10.0.0.7/8], routes: [{network: 0.0.0.0/0, gateway: 10.7.0.1}], mtu: 1700, vip: {ip: 10.0.7.1}}]}}",
        r#"{kind: LinkAliasConfig, name: ethSel0, selector: {match: 'mac(link.hardware_addr) == "aa:07"'}}
---
{kind: LinkConfig, name: ethSel0, up: true, mtu: 1700, addresses: [{address: 10.0.0.7/8}], routes: [{gateway: 10.7.0.1}]}
---
{kind: Layer2VIPConfig, name: 10.0.7.1, link: ethSel0}"#,
    ),
    (
        "machine: {network: {interfaces: [{interface: a, dhcp: true, dhcpOptions: {routeMetric: 7}}, {interface: bond0, bond: {mode: balance-rr, miimon: 70, deviceSelectors: [{driver: e7}]}, vlans: [{vlanId: 7, addresses: [10.0.0.7/8]}]}]}}",
        r#"{kind: DHCPv4Config, name: a, routeMetric: 7}
---
{kind: LinkAliasConfig, name: bond0-m0, selector: {match: 'glob("e7", link.driver)'}}
---
{kind: BondConfig, name: bond0, bondMode: balance-rr, miimon: 70, links: [bond0-m0]}
---
{kind: VLANConfig, name: bond0.7, vlanID: 7, parent: bond0, addresses: [{address: 10.0.0.7/8}]}"#,
    ),
    (
        "cluster: {inlineManifests: [{name: a, contents: b7}], extraManifests: [c7]}",
        "{kind: KubeInlineManifestConfig, name: a, manifest: b7}\n---\n{kind: KubeExternalManifestConfig, name: c, url: c7}",
    ),
    (
        "machine: {features: {kubernetesTalosAPIAccess: {enabled: true, allowedRoles: [a7]}}}",
        "{kind: KubeTalosAPIAccessConfig, allowedRoles: [a7]}",
    ),
    (
        "machine: {time: {}, kubelet: {extraArgs: {}, nodeIP: {validSubnets: []}}, install: {disk: a7}}\ncluster: {controlPlane: {localAPIServerPort: 6443}}",
        "machine: {install: {disk: a7}}",
    ),
];

fn paths(running: &Configuration, wanted: &Configuration, minor: u32) -> Vec<String> {
    compare(running, wanted, talos(minor))
        .into_iter()
        .map(|difference| difference.path)
        .collect()
}

#[test]
fn the_spelling_makes_no_difference_and_every_value_does() {
    for (old, new) in SAME {
        let (before, after) = (control_plane(11, old), control_plane(13, new));
        // Links keep their values in the move, but Talos treats the two forms differently.
        let moved = Vec::from_iter(
            old.contains("interfaces")
                .then_some("machine.network.interfaces"),
        );
        assert_eq!(paths(&before, &after, 14), moved, "{old}");
        assert_eq!(paths(&after, &before, 14), moved, "{old}");
        assert_eq!(before.digest(), after.digest(), "{old}");
        for (index, _) in new.match_indices('7') {
            let changed = format!("{}8{}", &new[..index], &new[index + 1..]);
            assert_ne!(
                paths(&before, &control_plane(13, &changed), 14),
                moved,
                "{changed}"
            );
        }
    }
}

#[test]
fn a_selector_takes_the_name_that_its_alias_has_and_its_place_in_the_list_does_not_count() {
    let old = |interfaces: &str| {
        control_plane(
            12,
            &format!("machine: {{network: {{interfaces: [{interfaces}]}}}}"),
        )
    };
    let (first, second) = (
        "{deviceSelector: {driver: a}, mtu: 1}",
        "{deviceSelector: {driver: b}, mtu: 2}",
    );
    assert_eq!(
        paths(
            &old(&format!("{first}, {second}")),
            &old(&format!("{second}, {first}")),
            12
        ),
        [""; 0]
    );
    let new = control_plane(
        12,
        "{kind: LinkAliasConfig, name: lan, selector: {match: link.driver == 'a'}}\n---\n{kind: LinkConfig, name: lan, mtu: 1}",
    );
    assert_eq!(paths(&old(first), &new, 12), ["machine.network.interfaces"]);
    assert_eq!(paths(&new, &old(first), 12), ["machine.network.interfaces"]);
}

/// The options of a typical repository.
fn typical(minor: u32, role: Role) -> Configuration {
    let names = vec!["127.0.0.1".to_owned(), "192.0.2.10".to_owned()];
    let input = Input {
        api_server_sans: names.clone(),
        machine_sans: names,
        pod_subnets: vec!["10.42.0.0/16".to_owned()],
        cni: Some(Cni::Custom(vec!["https://example.com/cni.yaml".to_owned()])),
        installer_image: Some("a/b:v1".to_owned()),
        allow_scheduling_on_control_planes: true,
        local_api_server_port: Some(5443),
        sysctls: [("a".to_owned(), "1".to_owned())].into(),
        registry_mirrors: [("a.io".to_owned(), vec!["https://b.io".to_owned()])].into(),
        ..input(minor)
    };
    let old = "machine: {kubelet: {extraConfig: {maxPods: 200}, nodeIP: {validSubnets: [10.0.0.0/8]}}, nodeLabels: {a: b}}\n\
               cluster: {proxy: {disabled: true}, coreDNS: {disabled: true}, scheduler: {extraArgs: {bind-address: 0.0.0.0}}}";
    let new = "{kind: KubeletConfig, config: {maxPods: 200}}\n---\n\
               {kind: KubeNodeConfig, nodeIP: {validSubnets: [10.0.0.0/8]}, labels: {a: b}}\n---\n\
               {kind: KubeProxyConfig, enabled: false}\n---\n{kind: KubeCoreDNSConfig, enabled: false}\n---\n\
               {kind: KubeSchedulerConfig, extraArgs: {bind-address: [0.0.0.0]}}";
    patched(generate(&input, role), if minor < 14 { old } else { new })
}

#[test]
fn a_cluster_from_1_10_differs_from_later_contracts_only_in_what_they_really_add() {
    let everywhere = [
        "FilesystemTrimConfig.interval",
        "SecurityProfileConfig.workloadIsolation",
        "VolumeConfig/EPHEMERAL.mount.secure",
    ];
    let api_server = [
        "KubeAPIServerConfig.startupProbes",
        "KubeAuthenticationConfig.configuration.anonymous.conditions",
        "KubeAuthenticationConfig.configuration.anonymous.enabled",
        "KubeAuthenticationConfig.configuration.jwt",
    ];
    for (role, more) in [(Role::Worker, &[][..]), (Role::ControlPlane, &api_server)] {
        let mut expected = [&everywhere, more].concat();
        expected.sort_unstable();
        let plain = |minor, role| generate(&input(minor), role);
        for make in [typical, plain] {
            let old = running(&make(10, role));
            for minor in 10..=13 {
                assert_eq!(
                    compare(&old, &make(minor, role), talos(minor)),
                    [],
                    "{role} 1.{minor}"
                );
            }
            assert_eq!(paths(&old, &make(14, role), 14), expected, "{role}");
        }
    }
}

#[test]
fn retired_fields_are_kept_where_their_going_would_cost_a_reboot() {
    let old = running(&control_plane(10, "machine: {network: {hostname: a}}"));
    let wanted = control_plane(
        12,
        "machine: {sysctls: {a: b}}\n---\n{kind: HostnameConfig, auto: off, hostname: a}",
    );
    let retired = ["apidCheckExtKeyUsage", "rbac", "stableHostname"]
        .map(|field| format!("machine.features.{field}"));
    assert_eq!(reboot_reasons(&old, &wanted, talos(12)), retired);
    assert_eq!(reboot_reasons(&old, &wanted, talos(14)), [""; 0]);
    let kept = wanted.keeping_retired_fields(&old, talos(12));
    assert_eq!(reboot_reasons(&old, &kept, talos(12)), [""; 0]);
    assert_eq!(paths(&old, &kept, 12), ["machine.sysctls.a"]);
    assert_eq!(
        (kept.digest(), kept.validate(talos(12))),
        (wanted.digest(), vec![])
    );
}

#[test]
fn a_secret_is_also_hidden_in_the_place_that_it_moves_from() {
    let old = running(&control_plane(
        13,
        "machine: {time: {servers: [hunter2.example]}}",
    ));
    let mut new = control_plane(13, "");
    new.patch(&patch("{kind: TimeSyncConfig, ntp: {servers: [hunter2.example]}}").secret())
        .unwrap();
    let edits = edits(&old, &new, talos(13));
    assert!(
        edits.len() == 2 && !format!("{edits:?}").contains("hunter2"),
        "{edits:?}"
    );
}

#[test]
fn a_change_of_the_cni_or_the_subnets_is_recognized_in_every_form() {
    let cni = |name: &str| format!("cluster: {{network: {{cni: {{name: {name}}}}}}}");
    let services = "{kind: KubeNetworkConfig, serviceSubnets: [10.43.0.0/16]}";
    let no_flannel = "{kind: KubeFlannelCNIConfig, $patch: delete}";
    for (old, minor, new, changes) in [
        (cni("none"), 13, "", true),
        (cni("none"), 13, &cni("custom"), true),
        (cni("flannel"), 13, "", false),
        (cni("none"), 14, "", true),
        (cni("none"), 14, no_flannel, false),
        (String::new(), 14, no_flannel, true),
        (String::new(), 14, services, true),
        (String::new(), 14, "", false),
    ] {
        let edits = edits(
            &control_plane(13, &old),
            &control_plane(minor, new),
            talos(minor),
        );
        let found = edits
            .iter()
            .any(|it| it.difference.effect == Effect::ClusterNetwork);
        assert_eq!(found, changes, "{old} to {new}");
    }
}
