//! Differences: their paths, values, origins, secrecy and effects.

use nico_talos_config::{
    Configuration, Difference, Effect, Input, Role, Secrets, compare, generate,
};

use crate::fixtures::{bundle, control_plane, input, patch, patched, running, talos};

/// A contract, the patch of what runs, the patch of what is wanted, and the one difference.
#[rustfmt::skip]
const CHANGES: &[(u32, &str, &str, &str, Effect)] = &[
    (12, "machine: {sysctls: {vm.nr_hugepages: '1024'}}", "machine: {sysctls: {vm.nr_hugepages: 2048}}", r#"machine.sysctls."vm.nr_hugepages": 1024 -> 2048"#, Effect::Immediate),
    (12, "machine: {certSANs: [a]}", "machine: {certSANs: [a, a]}", "machine.certSANs: [a] -> [a, a]", Effect::Immediate),
    (12, "", "machine: {nodeLabels: {a: ''}}", r#"machine.nodeLabels.a: (not set) -> """#, Effect::Immediate),
    (12, "machine: {kubelet: {extraConfig: {a: 1}}}", "machine: {kubelet: {extraConfig: {a: '1'}}}", r#"machine.kubelet.extraConfig.a: 1 -> "1""#, Effect::Immediate),
    (12, "", "machine: {kubelet: {extraConfig: {a: false}}}", "machine.kubelet.extraConfig.a: (not set) -> false", Effect::Immediate),
    (12, "cluster: {coreDNS: {disabled: false}}", "cluster: {coreDNS: {disabled: true}}", "cluster.coreDNS.disabled: false -> true", Effect::Immediate),
    (12, "", "cluster: {allowSchedulingOnControlPlanes: true}", "cluster.allowSchedulingOnControlPlanes: false -> true", Effect::Immediate),
    (12, "cluster: {allowSchedulingOnControlPlanes: true}", "", "cluster.allowSchedulingOnControlPlanes: true -> false", Effect::Immediate),
    (12, "", "cluster: {discovery: {enabled: false}}", "cluster.discovery.enabled: true -> false", Effect::Immediate),
    (12, "", "cluster: {discovery: {registries: {kubernetes: {disabled: false}}}}", "cluster.discovery.registries.kubernetes.disabled: true -> false", Effect::Immediate),
    (12, "", "cluster: {network: {cni: {name: none}}}", "cluster.network.cni.name: flannel -> none", Effect::ClusterNetwork),
    (12, "", "machine: {kernel: {modules: [{name: zfs}]}}", "machine.kernel.modules[zfs]: (not set) -> present", Effect::Immediate),
    (12, "", "cluster: {etcd: {extraArgs: {a: b}}}", "cluster.etcd.extraArgs.a: (not set) -> b", Effect::Immediate),
    (14, "", "cluster: {etcd: {extraArgs: {a: b}}}", "cluster.etcd.extraArgs.a: (not set) -> b", Effect::Reboot),
    (14, "", "{kind: KernelModuleConfig, name: zfs}", "KernelModuleConfig/zfs: (not set) -> present", Effect::Reboot),
    (14, "", "{kind: VolumeConfig, name: EPHEMERAL, encryption: {keys: [{nodeID: {}}]}}", "VolumeConfig/EPHEMERAL.encryption.keys: (not set) -> [{nodeID: {}}]", Effect::Reboot),
    (14, "", "{kind: FutureConfig, a: false}", "FutureConfig.a: (not set) -> false", Effect::Immediate),
    (13, "", "{kind: EnvironmentConfig, variables: {A: b}}", "EnvironmentConfig.variables.A: (not set) -> b", Effect::Reboot),
    (12, "", "machine: {udev: {rules: [a]}}", "machine.udev.rules: (not set) -> [a]", Effect::Reboot),
    (12, "", "machine: {features: {diskQuotaSupport: false}}", "machine.features.diskQuotaSupport: true -> false", Effect::Reboot),
    (11, "", "machine: {features: {rbac: false}}", "machine.features.rbac: true -> false", Effect::Reboot),
    (12, "machine: {files: [{path: /a, permissions: 0644}]}", "machine: {files: [{path: /a, permissions: 644}]}", "machine.files[/a].permissions: 0o644 -> 0o1204", Effect::Reboot),
    (12, "{kind: LinkConfig, name: eth0, mtu: 1500}", "{kind: LinkConfig, name: eth0, mtu: 9000}", "LinkConfig/eth0.mtu: 1500 -> 9000", Effect::Network),
    (12, "{kind: DHCPv4Config, name: eth0}", "", "DHCPv4Config/eth0: present -> (not set)", Effect::Network),
    (12, "{kind: EthernetConfig, name: a}", "{kind: EthernetConfig, name: a, rings: {rx: 0}}", "EthernetConfig/a.rings.rx: (not set) -> 0", Effect::Network),
    (11, "machine: {network: {interfaces: [{interface: a, mtu: 1}]}}", "machine: {network: {interfaces: [{interface: a, mtu: 2}]}}", "machine.network.interfaces[a].mtu: 1 -> 2", Effect::Network),
    (11, "machine: {network: {interfaces: [{deviceSelector: {driver: a}}]}}", "machine: {network: {interfaces: [{deviceSelector: {driver: b}}]}}", r#"machine.network.interfaces[b].deviceSelector: glob("a", link.driver) -> glob("b", link.driver)"#, Effect::Network),
    (12, "", "machine: {install: {disk: /dev/sdb}}", "machine.install.disk: /dev/sda -> /dev/sdb", Effect::Install),
    (14, "", "{kind: UnattendedInstallConfig, installer: {image: a}}", "UnattendedInstallConfig.installer.image: (not set) -> a", Effect::Install),
    (14, "{kind: KubeletConfig, image: 'a:v1.33.1-fat'}", "{kind: KubeletConfig, image: 'a:v1.34.0-fat'}", "KubeletConfig.image: a:v1.33.1-fat -> a:v1.34.0-fat", Effect::Kubernetes),
    (12, "cluster: {proxy: {image: 'a:v1.33.1'}}", "cluster: {proxy: {image: 'b:v1.33.1'}}", "cluster.proxy.image: a:v1.33.1 -> b:v1.33.1", Effect::Immediate),
    (12, "", "machine: {token: a.b}", "machine.token: differs", Effect::ClusterSecrets),
    (14, "", "{kind: KubeEtcdEncryptionConfig, config: {resources: [{providers: [{identity: {}}]}]}}", "KubeEtcdEncryptionConfig.config.resources: differs", Effect::Immediate),
];

fn shown(differences: &[Difference]) -> Vec<(String, Effect)> {
    differences
        .iter()
        .map(|difference| (difference.to_string(), difference.effect))
        .collect()
}

#[test]
fn a_change_is_one_difference_with_its_effect() {
    let mut wrong = Vec::new();
    for (minor, before, after, expected, effect) in CHANGES {
        let (before, after) = (
            running(&control_plane(*minor, before)),
            control_plane(*minor, after),
        );
        let differences = shown(&compare(&before, &after, talos(*minor)));
        if differences != [((*expected).to_owned(), *effect)] || before.digest() == after.digest() {
            wrong.push((expected, differences));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn another_registry_does_not_bring_the_next_version_along() {
    let [before, after] = ["a:v1.33.1", "b:v1.34.0"]
        .map(|image| control_plane(12, &format!("machine: {{kubelet: {{image: '{image}'}}}}")));
    let expected = [
        (
            "machine.kubelet.image: a:v1.33.1 -> b:v1.33.1".to_owned(),
            Effect::Immediate,
        ),
        (
            "machine.kubelet.image: b:v1.33.1 -> b:v1.34.0".to_owned(),
            Effect::Kubernetes,
        ),
    ];
    assert_eq!(shown(&compare(&before, &after, talos(12))), expected);
}

#[test]
fn a_difference_names_the_line_that_makes_it() {
    let before = control_plane(12, "machine: {certSANs: [a]}");
    let text = "machine:\n  certSANs:\n    - a\n  nodeLabels:\n    $patch: delete\n  features:\n    hostDNS:\n      forwardKubeDNSToHost: false";
    let after = patched(before.clone(), text);
    let differences = compare(&running(&before), &after, talos(12));
    let origins: Vec<String> = differences
        .iter()
        .map(|difference| difference.origin.as_ref().unwrap().to_string())
        .collect();
    assert_eq!(
        origins,
        ["patch.yaml:3", "patch.yaml:8", "patch.yaml:4"],
        "{differences:#?}"
    );
    assert!(
        compare(&running(&after), &control_plane(12, ""), talos(12))
            .iter()
            .all(|difference| difference.origin.is_none())
    );
}

/// Compares in both directions, and looks for the secret in every way of showing the result.
#[track_caller]
fn assert_hidden(plain: &Configuration, secret: &Configuration, case: &str) {
    for differences in [
        compare(plain, secret, talos(14)),
        compare(secret, plain, talos(14)),
    ] {
        let all = format!(
            "{differences:?} {:?} {}",
            shown(&differences),
            serde_json::to_string(&differences).unwrap()
        );
        assert!(
            differences.iter().any(|difference| difference.is_secret),
            "{case}: {all}"
        );
        assert!(
            !all.contains("hush") && !all.contains("LS0t"),
            "{case}: {all}"
        );
    }
}

#[test]
fn secrets_only_differ() {
    let plain = control_plane(13, "");
    for text in [
        "machine: {files: [{path: /a, content: hush}]}",
        "machine: {files: [{path: /a, content: hush}, {path: /a, content: hush}]}",
        "machine: {registries: {config: {a.io: {auth: {username: hush, password: hush}, tls: {clientIdentity: {key: hush}}}}}}",
        "machine: {registries: {mirrors: {a.io: {endpoints: ['https://me:hush@b.io']}}}}",
        "machine: {env: {https_proxy: 'http://me:hush@proxy', API_TOKEN: hush}}",
        "machine: {install: {extraKernelArgs: ['siderolink.api=https://a?jointoken=hush']}}",
        "machine: {pods: [{spec: {containers: [{env: [{name: A, value: hush}]}]}}]}",
        "machine: {systemDiskEncryption: {state: {keys: [{static: {passphrase: hush}}]}}}",
        "machine: {network: {interfaces: [{interface: wg0, wireguard: {privateKey: hush}, vip: {ip: a, hcloud: {apiToken: hush}}}]}}",
        "cluster: {inlineManifests: [{name: a, contents: hush}], extraManifestHeaders: {Authorization: hush}}",
        "cluster: {apiServer: {extraArgs: {oidc-client-secret: hush}}}",
        "{kind: ExtensionServiceConfig, name: a, environment: [A=hush], configFiles: [{mountPath: /a, content: hush}]}",
        "{kind: WireguardConfig, name: a, privateKey: hush, peers: [{presharedKey: hush}]}",
        "{kind: RegistryAuthConfig, name: a, username: hush, auth: hush, identityToken: hush}",
        "{kind: KubeInlineManifestConfig, name: a, manifest: hush}",
        "{kind: CRICustomizationConfig, name: a, content: hush}",
    ] {
        assert_hidden(&plain, &control_plane(13, text), text);
    }
}

#[test]
fn another_bundle_differs_in_nothing_but_the_secrets_of_the_cluster() {
    let secrets = Secrets::from_value(&bundle("hushed"), "secrets.yaml").unwrap();
    for (minor, role, count) in [
        (13, Role::ControlPlane, 14),
        (14, Role::ControlPlane, 14),
        (14, Role::Worker, 6),
    ] {
        let ours = generate(&input(minor), role);
        let other = generate(
            &Input {
                secrets: secrets.clone(),
                ..input(minor)
            },
            role,
        );
        assert_hidden(&ours, &other, "bundle");
        let differences = compare(&ours, &other, talos(14));
        assert_eq!(differences.len(), count, "{differences:#?}");
        assert!(
            differences
                .iter()
                .all(|difference| difference.is_secret
                    && difference.effect == Effect::ClusterSecrets)
        );
    }
}

#[test]
fn values_from_an_encrypted_file_or_variable_only_differ() {
    let before = control_plane(13, "machine: {certSANs: [a], sysctls: {a: hush1}}");
    let mut encrypted = before.clone();
    encrypted
        .patch(&patch("machine: {certSANs: [hush], sysctls: {a: hush2}}").secret())
        .unwrap();
    assert_hidden(&running(&before), &encrypted, "file");
    let text =
        "machine: {certSANs: [a.hush.org], registries: {mirrors: {hush.org: {endpoints: [a]}}}}";
    let mut substituted = patched(before.clone(), text);
    substituted.mark_secret("hush.org");
    assert_hidden(&running(&before), &substituted, "variable");
}
