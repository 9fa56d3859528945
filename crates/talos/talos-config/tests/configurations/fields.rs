//! Single values in both forms, and validation.

use std::net::IpAddr;

use nico_talos_config::{
    Component, Configuration, Effect, Input, InstallDisk, Role, Secrets, Version, compare, generate,
};

use crate::fixtures::{
    ENDPOINT, KUBERNETES, bundle, control_plane, input, patched, talos, with_api_version, worker,
};
use crate::talosctl::Talosctl;

const OLD: &str = "
machine:
  network:
    hostname: k8s-1
    interfaces:
      - {deviceSelector: {hardwareAddr: 'AA:00:00:00:00:01'}, addresses: [192.0.2.11/24], vip: {ip: 192.0.2.10}}
      - {interface: bond0, bond: {deviceSelectors: [{permanentAddr: 'aa:00:00:00:00:02'}, {hardwareAddr: 'bb:*'}]},
         vlans: [{vlanId: 2, addresses: ['2001:db8::1/64']}]}
  install: {image: 'a/b:v1.14.0', diskSelector: {serial: 0123}}
  kubelet: {image: 'mirror:5000/kubelet:v1.33.1-slim@sha256:00'}
cluster:
  controlPlane: {localAPIServerPort: 5443}
  apiServer: {extraArgs: {v: [1, 2]}}
  proxy: {disabled: true}";

const NEW: &str = r#"
{kind: HostnameConfig, auto: off, hostname: k8s-1}
---
{kind: LinkAliasConfig, name: a, selector: {match: 'glob("AA:00:00:00:00:01", mac(link.hardware_addr))'}}
---
{kind: LinkAliasConfig, name: b, selector: {match: 'link.type == 1 && mac(link.permanent_addr) == "aa:00:00:00:00:02"'}}
---
{kind: LinkConfig, name: a, addresses: [{address: 192.0.2.11/24}]}
---
{kind: VLANConfig, name: v, vlanID: 2, parent: b, addresses: [{address: '2001:db8::1/64'}]}
---
{kind: Layer2VIPConfig, name: 192.0.2.10, link: a}
---
{kind: UnattendedInstallConfig, installer: {image: 'a/b:v1.14.0'}, provisioning: {diskSelector: {match: "disk.serial == '0123'"}}}
---
{kind: KubeletConfig, image: 'mirror:5000/kubelet:v1.33.1-slim@sha256:00'}
---
{kind: KubeAPIServerConfig, apiPort: 5443, extraArgs: {v: [1, 2]}}
---
{kind: KubeProxyConfig, enabled: false}"#;

fn both_forms() -> [Configuration; 2] {
    [control_plane(11, OLD), control_plane(14, NEW)]
}

#[test]
fn both_forms_give_the_same_values() {
    let address = |text: &str| text.parse::<IpAddr>().unwrap();
    for configuration in both_forms() {
        assert_eq!(configuration.validate(talos(14)), []);
        assert_eq!(configuration.role(), Some(Role::ControlPlane));
        assert_eq!(configuration.hostname().unwrap(), "k8s-1");
        assert_eq!(configuration.cluster_name().unwrap(), "home");
        assert_eq!(configuration.endpoint().unwrap(), ENDPOINT);
        assert_eq!(
            configuration.addresses(),
            ["192.0.2.11", "2001:db8::1"].map(address)
        );
        assert_eq!(
            configuration.hardware_addresses(),
            ["aa:00:00:00:00:01", "aa:00:00:00:00:02"]
        );
        assert_eq!(configuration.vip(), Some(address("192.0.2.10")));
        assert_eq!(
            configuration.installer().unwrap().version(),
            Some(talos(14))
        );
        let serial = InstallDisk::Selector([("serial".to_owned(), "0123".to_owned())].into());
        assert_eq!(configuration.install_disk(), Some(serial));
        assert_eq!(configuration.api_server_port(), 5443);
        let arguments = ["1", "2"].map(|value| ("v".to_owned(), value.to_owned()));
        assert_eq!(
            configuration.extra_arguments(Component::ApiServer),
            arguments
        );
        let versions = Component::ALL.map(|component| configuration.version(component));
        let running = Some(KUBERNETES);
        assert_eq!(versions, [running, running, running, None, running]);
        assert_eq!(
            configuration.os_ca_certificate().unwrap(),
            input(14).secrets.os_ca().certificate_pem()
        );
    }
}

#[test]
fn a_new_version_keeps_registry_and_variant_and_leaves_the_disabled_alone() {
    let next = Version::new(1, 34, 0);
    for mut configuration in both_forms() {
        assert!(!configuration.set_version(Component::Kubelet, KUBERNETES));
        let changed = Component::ALL.map(|component| configuration.set_version(component, next));
        assert_eq!(changed, [true, true, true, false, true]);
        assert_eq!(
            configuration.image(Component::Kubelet).unwrap(),
            "mirror:5000/kubelet:v1.34.0-slim"
        );
        assert_eq!(configuration.validate(talos(14)), []);
    }
    assert!(!worker(12, "").set_version(Component::ApiServer, next));
}

#[test]
fn one_other_secret_makes_another_cluster() {
    let ours = control_plane(10, "");
    let differs = |other: &Configuration| {
        let differences = compare(&ours, other, talos(14));
        differences
            .iter()
            .any(|it| it.effect == Effect::ClusterSecrets)
    };
    assert!(!differs(&control_plane(14, "")));
    let pointers = "/cluster/id /cluster/secret /secrets/bootstraptoken /secrets/secretboxencryptionsecret /trustdinfo \
                    /certs/os /certs/k8s /certs/etcd /certs/k8saggregator /certs/k8sserviceaccount";
    for pointer in pointers.split_whitespace() {
        let mut mixed = bundle("hush");
        *mixed.pointer_mut(pointer).unwrap() = bundle("other").pointer(pointer).unwrap().clone();
        let secrets = Secrets::from_value(&mixed, "secrets.yaml").unwrap();
        let other = generate(
            &Input {
                secrets,
                ..input(14)
            },
            Role::ControlPlane,
        );
        assert!(differs(&other), "{pointer}");
    }
}

/// Mistakes for Talos 1.12, and the beginning of the message.
const MISTAKES: &[(&str, &str)] = &[
    (
        "machine:\n  network:\n    hostname: a",
        "3: the host name is set both",
    ),
    (
        "{kind: HostnameConfig, hostname: a}",
        "1: HostnameConfig sets a hostname, but `auto` still",
    ),
    (
        "machine: {features: {stableHostname: true}}",
        "1: machine.features.stableHostname cannot be combined with HostnameConfig",
    ),
    (
        "machine: {network: {nameservers: [1.1.1.1]}}\n---\n{kind: ResolverConfig, nameservers: [{address: 1.1.1.1}]}",
        "1: machine.network.nameservers cannot",
    ),
    (
        "machine: {time: {servers: [a]}}\n---\n{kind: TimeSyncConfig, enabled: true}",
        "1: machine.time.servers cannot",
    ),
    (
        "machine: {install: {extraKernelArgs: [a]}}",
        "1: machine.install.extraKernelArgs cannot",
    ),
    (
        "machine: {install: {wipe: 'true'}}",
        "1: machine.install.wipe must be true or false",
    ),
    (
        "{kind: SysctlConfig, params: {a: b}}",
        "1: SysctlConfig requires Talos 1.14",
    ),
    (
        "{kind: HostNameConfig}",
        "1: Talos 1.12 has no document kind HostNameConfig",
    ),
];

#[test]
fn a_mistake_is_named_where_a_person_wrote_it() {
    let of_1_14 = [
        (
            14,
            "machine: {kubelet: {nodeIP: {validSubnets: [a]}}}",
            "1: machine.kubelet cannot be combined with KubeletConfig",
        ),
        (
            14,
            "cluster: {network: {cni: {name: none}}}",
            "1: cluster.network cannot be combined with KubeNetworkConfig",
        ),
        (
            13,
            "{kind: KubeProxyConfig, enabled: false}",
            "1: KubeProxyConfig cannot be combined with cluster.proxy, which is generated",
        ),
    ];
    let of_1_12 = MISTAKES
        .iter()
        .map(|(text, expected)| (12, *text, *expected));
    for (minor, text, expected) in of_1_12.chain(of_1_14) {
        let errors = control_plane(minor, text).validate(talos(if minor == 12 { 12 } else { 14 }));
        assert_eq!(errors.len(), 1, "{text}: {errors:?}");
        assert!(
            errors[0]
                .to_string()
                .starts_with(&format!("patch.yaml:{expected}")),
            "{}",
            errors[0]
        );
    }
}

#[test]
fn the_advice_for_a_host_name_is_valid() {
    let errors = control_plane(12, MISTAKES[0].0).validate(talos(12));
    let mended = control_plane(12, errors[0].message().split_once("instead:").unwrap().1);
    assert_eq!(
        (mended.validate(talos(12)), mended.hostname()),
        (vec![], Some("a".to_owned()))
    );
}

#[test]
fn talosctl_refuses_the_same_mistakes() {
    let Some(talosctl) = Talosctl::find() else {
        return;
    };
    talosctl.run("gen secrets --talos-version v1.6").unwrap();
    let secrets = Secrets::parse(&talosctl.read("secrets.yaml"), "secrets.yaml").unwrap();
    let generated = |minor| {
        generate(
            &Input {
                secrets: secrets.clone(),
                ..input(minor)
            },
            Role::ControlPlane,
        )
    };
    let is_valid = |configuration: &Configuration| {
        talosctl.write("ours.yaml", &configuration.to_yaml());
        talosctl
            .run("validate --mode metal --config ours.yaml")
            .is_ok()
    };
    let named = patched(
        generated(12),
        "{kind: HostnameConfig, auto: off, hostname: a}",
    );
    assert!(is_valid(&named) && is_valid(&named.keeping_retired_fields(&generated(10), talos(12))));
    for (text, _) in MISTAKES {
        assert!(
            !is_valid(&patched(generated(12), text)),
            "{}",
            with_api_version(text)
        );
    }
}

#[test]
fn only_documents_of_a_newer_talos_are_left_out() {
    let text = "{kind: KubeSpanConfig}\n---\n{kind: KernelModuleConfig, name: a}\n---\n{kind: FutureConfig}";
    let (known, left_out) = worker(13, text).known_to(talos(13));
    assert_eq!(
        known.document_names(),
        [
            "v1alpha1",
            "HostnameConfig",
            "KubeSpanConfig",
            "FutureConfig"
        ]
    );
    assert_eq!(left_out, ["KernelModuleConfig/a"]);
}
