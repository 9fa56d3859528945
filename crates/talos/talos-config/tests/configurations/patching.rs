//! Patches, against `talosctl machineconfig patch`, and their errors.

use nico_talos_config::{Configuration, Patch};
use nico_yaml::{Error, Origin};
use serde_json::json;

use crate::fixtures::{control_plane, patch, patched, with_api_version};
use crate::talosctl::Talosctl;

/// Contracts, and patches that are applied one after the other.
const ACCEPTED: &[(u32, &[&str])] = &[
    // Scalars.
    (
        12,
        &[
            "machine: {sysctls: {a: 1, b: true, c: 0x10, d: ~, e: 1.50, f: off, g: 0644, 7: x, h: 12:30}, certSANs: [~, 1]}",
            "machine: {kubelet: {extraConfig: {a: off, b: 0644, c: 1.50, e: ~, f: 1_000, g: 1e3, i: 089, j: 0b11, k: .5, l: +1, m: -0o7, n: '1', o: !!str 2}}}",
            "machine: {files: [{permissions: 0644}, {permissions: 644}, {permissions: 0o600}], install: {wipe: yes, legacyBIOSSupport: 'on', diskSelector: {serial: 0123}}}",
            "{kind: HostnameConfig, auto: off, hostname: 010}",
            r##"machine: {baseRuntimeSpecOverrides: {texts: ["", "~", "no", "1_0", "0o7", "1e3", ".5", "2001-01-01", "12:30", "<<", "- a", "a: b", "a #b", "#", "'", "*", "---", "a\tb", "a\n\n", "a\n\tb\n", "a\r\n", "\u0085é", ":a", "?a", "="]}}"##,
            "machine:\n  files:\n    - content: |\n        a\n         b\n    - content: >-\n        c\n        d\n    - content: \" e\\n\\tf \\n\\n\"\n    - content: |\n        no break at the end",
            "\u{feff}machine:\r\n  sysfs: &a {x: y, z: a}\r\n  env:\r\n    z: b\r\n    <<: *a\r\n  udev:\r\n    rules:\r\n      - |\r\n        one\r\n        two\r\n",
        ],
    ),
    // Empty values are ignored, false is not.
    (
        12,
        &[
            "machine: {sysctls: {a: b}, kubelet: {extraArgs: {a: b}, extraConfig: {a: 1, b: true, c: x, d: [1], e: {f: 1}, g: ~}}}",
            "machine: {sysctls: {a: ''}, kubelet: {image: '', extraArgs: {a: ''}, extraConfig: {a: 0, b: false, c: '', d: [1], e: {h: 2}, g: 1}}, install: ~}",
            "machine: {features: {kubePrism: {enabled: false, port: 0}}}\ncluster: {apiServer: {admissionControl: []}}",
            "{kind: NetworkDefaultActionConfig, ingress: block}",
            "{kind: NetworkDefaultActionConfig, ingress: accept}",
        ],
    ),
    // Lists.
    (
        12,
        &[
            "machine: {certSANs: [a], time: {servers: [a]}}\ncluster: {network: {podSubnets: [10.1.0.0/16], serviceSubnets: []}}",
            "machine: {certSANs: [a], time: {servers: [b]}}\ncluster: {apiServer: {auditPolicy: {rules: [{level: None}]}}}",
            "cluster: {apiServer: {admissionControl: [{name: PodSecurity, configuration: {exemptions: {namespaces: [kube-system]}}}, {name: B}]}}",
            "machine: {network: {interfaces: [{interface: a, mtu: 1, vlans: [{vlanId: 1, mtu: 2}]}, {interface: a, dhcp: true}, {deviceSelector: {driver: x}}, {deviceSelector: {physical: true}}]}}",
            "machine: {network: {interfaces: [{interface: a, vlans: [{vlanId: 0x1, dhcp: true}, {vlanId: 2}]}, {deviceSelector: {driver: x, busPath: ''}, mtu: 3}, {deviceSelector: {physical: true}}, {mtu: 4}]}}",
            "machine: {registries: {mirrors: {a.io: {endpoints: [a], overridePath: true}}}}",
            "machine: {registries: {mirrors: {a.io: {endpoints: [b]}, b.io: {endpoints: [c]}}}}",
        ],
    ),
    // Documents.
    (
        12,
        &[
            "{kind: ExtensionServiceConfig, name: a, configFiles: [{mountPath: /a, content: x}], environment: [A=1]}\n---\n---\n{kind: ExtensionServiceConfig, name: b, environment: [B=1]}",
            "{kind: ExtensionServiceConfig, name: a, configFiles: [{mountPath: /a, content: y}, {mountPath: /b, content: z}], environment: [A=2]}",
            "{kind: NetworkRuleConfig, name: a, portSelector: {ports: [1, 2-3], protocol: tcp}, ingress: [{subnet: 10.0.0.0/8}]}",
            "{kind: NetworkRuleConfig, name: a, portSelector: {ports: [4]}, ingress: [{subnet: 10.1.0.0/16}]}",
            "{kind: UserVolumeConfig, name: a, provisioning: {diskSelector: {match: system_disk}, minSize: 1GiB, maxSize: 2GiB, grow: true}}",
            "{kind: UserVolumeConfig, name: a, provisioning: {diskSelector: {match: '!system_disk'}, maxSize: 3GiB, grow: no}}",
            "{kind: VolumeConfig, name: EPHEMERAL, provisioning: {diskSelector: {match: system_disk}, minSize: 1GiB, maxSize: 2GiB, grow: true}}\n---\n{kind: OOMConfig, triggerExpression: 'true', sampleInterval: 90s}",
            "{kind: VolumeConfig, name: EPHEMERAL, provisioning: {grow: {$patch: delete}}}\n---\n{kind: OOMConfig, sampleInterval: 0s}",
            "{kind: BondConfig, name: b, miimon: 100, mtu: 1500}\n---\n{kind: KmsgLogConfig, name: a, url: 'tcp://a:1/x?y=1'}",
            "{kind: BondConfig, name: b, miimon: 0, mtu: 0}\n---\n{kind: KmsgLogConfig, name: a, url: 'udp://b:2'}",
            "{kind: LinkConfig, name: a, mtu: 1500, addresses: [{address: 10.0.0.1/8}]}\n---\n{kind: EthernetConfig, name: a, features: {tx: on, sg: true}}",
            "{kind: LinkConfig, name: a, up: false, addresses: [{address: 10.0.0.1/8}]}\n---\n{kind: EthernetConfig, name: a, features: {sg: off}}",
        ],
    ),
    // Deletions.
    (
        12,
        &[
            "machine: {nodeLabels: {node.kubernetes.io/exclude-from-external-load-balancers: {$patch: delete}, a: b}, time: {$patch: delete}, registries: {mirrors: {$patch: delete}}}",
            "cluster: {apiServer: {admissionControl: [{name: PodSecurity, $patch: delete}, {name: PodSecurity, configuration: {a: 1}}]}, proxy: {$patch: delete, mode: x}}",
            "cluster: {apiServer: {auditPolicy: {rules: {$patch: delete}}}}",
            "{kind: HostnameConfig, auto: {$patch: delete}, hostname: a}\n---\n{kind: LinkConfig, name: a, mtu: 1}\n---\n{kind: LinkConfig, name: b, mtu: 1}",
            "{kind: LinkConfig, name: a, $patch: delete}\n---\n{kind: LinkConfig, name: b, mtu: {$patch: delete}}",
            "{kind: HostnameConfig, $patch: delete}\n---\n{kind: HostnameConfig, hostname: b}",
        ],
    ),
    // JSON patches.
    (
        11,
        &[
            "- {op: add, path: /machine/sysctls, value: {a: 0x10, b: off, c: 1.50}}\n- {op: add, path: /machine/certSANs/-, value: a}\n- {op: add, path: /machine/certSANs/0, value: b}\n- {op: add, path: /machine/certSANs/-1, value: c}",
            r#"[{"op": "remove", "path": "/cluster/apiServer/admissionControl"}, {"op": "replace", "path": "/machine/time", "value": {"servers": ["a"]}}]"#,
            "- {op: remove, path: /machine/nodeLabels/node.kubernetes.io~1exclude-from-external-load-balancers}\n- {op: test, path: /machine/features/kubePrism/port, value: 7445}",
            "- {op: copy, from: /machine/sysctls, path: /machine/sysfs}\n- {op: move, from: /machine/certSANs/1, path: /machine/time/servers/0}\n- {op: replace, path: /machine/certSANs/0, value: d}",
        ],
    ),
];

/// Patches that Talos 1.12 refuses, and the beginning of our message.
const REFUSED: &[(&str, &str)] = &[
    (
        "machine:\n  nodeLabels:\n    a: {$patch: delete}",
        "3: machine.nodeLabels.a does not exist",
    ),
    (
        "machine: {time: {servers: {$patch: delete}}}",
        "1: machine.time.servers does not exist",
    ),
    (
        "cluster: {apiServer: {auditPolicy: {omitStages: {$patch: delete}}}}",
        "1: cluster.apiServer.auditPolicy.omitStages does not exist",
    ),
    (
        "cluster: {apiServer: {admissionControl: [{name: A, $patch: delete}]}}",
        "1: cluster.apiServer.admissionControl has no item",
    ),
    (
        "cluster: {apiServer: {admissionControl: [{name: PodSecurity, configuration: {$patch: delete}}]}}",
        "1: Talos cannot delete a field inside",
    ),
    (
        "cluster: {apiServer: {admissionControl: [{name: PodSecurity, configuration: {kind : 1}}]}}",
        "1: cluster.apiServer.admissionControl.configuration.kind is a string, and",
    ),
    (
        "{kind: LinkConfig, name: a, $patch: delete}",
        "1: there is no document LinkConfig/a",
    ),
    (
        "debug: true\n---\nmachine: {type: worker}",
        "3: duplicate v1alpha1 document",
    ),
    (
        "machine:\n  sysctl: {a: b}",
        "2: Talos has no field machine.sysctl; did you mean sysctls?",
    ),
    (
        "machine:\n  env:\n    a: 1\n    a: 2",
        "4: duplicate key \"a\"",
    ),
    (
        "kind: HostnameConfig",
        "1: HostnameConfig is missing `apiVersion",
    ),
    (
        "machine: {kubelet: [a]}",
        "1: machine.kubelet is a map, and",
    ),
    (
        "- {op: add, path: /debug, value: true}",
        "1: Talos does not accept JSON patches for multi-document configurations, and this one also has a HostnameConfig",
    ),
];

fn attempt(mut configuration: Configuration, text: &str) -> Result<Configuration, Error> {
    configuration.patch(&Patch::parse(&with_api_version(text), "patch.yaml", 1)?)?;
    Ok(configuration)
}

#[test]
fn patches_do_what_they_do_in_talosctl() {
    let Some(talosctl) = Talosctl::find() else {
        return;
    };
    for (minor, patches) in ACCEPTED {
        let base = control_plane(*minor, "");
        let ours = patches.iter().copied().fold(base.clone(), patched);
        let texts: Vec<String> = patches.iter().copied().map(with_api_version).collect();
        let theirs = talosctl.patch(&base.to_yaml(), &texts).unwrap();
        let rewritten = talosctl.patch(&ours.to_yaml(), &[]).unwrap();
        for (ours, theirs) in rewritten.lines().zip(theirs.lines()) {
            assert_eq!(ours, theirs, "{patches:#?}");
        }
        assert_eq!(rewritten, theirs);
        // Talos fills in empty fields and respells values when it writes.
        let theirs = Configuration::parse(&theirs, "talosctl").unwrap();
        assert_eq!(
            nico_talos_config::compare(&theirs, &ours, crate::fixtures::talos(*minor)),
            []
        );
    }
    let base = control_plane(12, "").to_yaml();
    for (text, _) in REFUSED {
        assert!(
            talosctl.patch(&base, &[with_api_version(text)]).is_err(),
            "{text}"
        );
    }
}

#[test]
fn a_refused_patch_is_named_with_its_line() {
    let others = [
        ("machine: [a", "1: invalid YAML"),
        ("m\0a\0", "1: the text contains NUL bytes and may be UTF-16"),
        ("machine: {type: {{ .Role }}}", "1: a key must be a string"),
        (
            "machine: {time: {$$patch: delete}}",
            "1: `$$patch` is for tools",
        ),
        (
            "machine: {time: {$patch: replace}}",
            "1: Talos supports only `$patch: delete`",
        ),
        (
            "machine: {}\nsops: {}",
            "1: the document is still encrypted",
        ),
        (
            "machine: &a {time: *a}",
            "1: the alias is used inside its own anchor",
        ),
        ("- machine: {}", "1: a list is read as a JSON patch"),
        ("a text", "1: a document must be a map"),
    ];
    for (text, expected) in REFUSED.iter().chain(&others) {
        let error = attempt(control_plane(12, ""), text)
            .unwrap_err()
            .to_string();
        assert!(
            error.starts_with(&format!("patch.yaml:{expected}")),
            "{error}"
        );
    }
    let inline = Patch::parse("machine:\n  typo: 1", "talconfig.yaml", 40).unwrap_err();
    assert_eq!(inline.origin(), Some(&Origin::new("talconfig.yaml", 41)));
}

#[test]
fn aliases_and_nesting_have_limits() {
    let laughs: String = (1..30)
        .map(|level| format!("a{level}: &a{level} [*a{0}, *a{0}, *a{0}]\n", level - 1))
        .collect();
    for text in [format!("a0: &a0 x\n{laughs}"), "[".repeat(100_000)] {
        let error = Patch::parse(&text, "patch.yaml", 1)
            .unwrap_err()
            .to_string();
        assert!(
            ["aliases expand", "nest", "limit"]
                .iter()
                .any(|word| error.contains(word)),
            "{error}"
        );
    }
}

#[test]
fn an_empty_patch_is_harmless() {
    for text in [
        "",
        "\u{feff}\r\n",
        "# nothing\n",
        "---\n---\n",
        "{}",
        "[]",
        "null",
    ] {
        assert!(patch(text).is_empty(), "{text:?}");
        assert_eq!(
            control_plane(14, text),
            control_plane(14, "version: v1alpha1")
        );
    }
}

#[test]
fn a_patch_that_fails_changes_nothing() {
    let mut configuration = control_plane(12, "");
    let half = patch("debug: true\n---\n{kind: LinkConfig, name: a, $patch: delete}");
    configuration.patch(&half).unwrap_err();
    assert_eq!(configuration, control_plane(12, ""));
}

#[test]
fn the_advice_for_a_json_patch_does_what_that_would() {
    for (text, count) in [
        (
            "- {op: remove, path: /cluster/apiServer/admissionControl}",
            1,
        ),
        (
            "- {op: add, path: /machine/certSANs/-, value: a}\n- {op: remove, path: /machine/nodeLabels}",
            1,
        ),
        (
            "- {op: replace, path: /cluster/network/podSubnets/0, value: 10.1.0.0/16}",
            1,
        ),
        (
            "- {op: replace, path: /cluster/apiServer/admissionControl/0/configuration/defaults/warn, value: x}",
            2,
        ),
    ] {
        let error = attempt(control_plane(12, ""), text)
            .unwrap_err()
            .to_string();
        let advice = error.split_once("use this instead:").unwrap().1;
        let patches: Vec<&str> = advice.split("and this as the next patch:").collect();
        assert_eq!(patches.len(), count, "{error}");
        let advised = patches.into_iter().fold(control_plane(12, ""), patched);
        let alone = patched(
            control_plane(12, "{kind: HostnameConfig, $patch: delete}"),
            text,
        );
        assert_eq!(advised.documents()[0], alone.documents()[0], "{error}");
    }
}

#[test]
fn the_advice_shows_no_secret() {
    let mut configuration = control_plane(13, "");
    configuration.mark_secret("hush-domain");
    let text = "- {op: add, path: /machine/registries/config/hush-domain/auth/password, value: hush}\n\
                - {op: add, path: /machine/time/servers/-, value: ntp.hush-domain}";
    let encrypted = patch("- {op: add, path: /machine/env/A, value: hush}").secret();
    for patch in [patch(text), encrypted] {
        let error = configuration.patch(&patch).unwrap_err().to_string();
        assert!(
            error.contains("(secret)") && !error.contains("hush"),
            "{error}"
        );
    }
}

#[test]
fn the_documents_of_1_14_have_their_own_rules() {
    let first = "{kind: KubeletConfig, extraArgs: {a: [1, 2], b: x}, clusterDNS: [a]}";
    let second = "{kind: KubeletConfig, extraArgs: {a: [3], b: ''}, clusterDNS: [b]}\n---\n\
                  {kind: KubeNetworkConfig, podSubnets: [10.1.0.0/16]}\n---\n\
                  {kind: KubeAuthenticationConfig, configuration: {jwt: [a]}}";
    let documents = patched(control_plane(14, first), second).documents();
    let of = |kind: &str| {
        documents
            .iter()
            .find(|document| document["kind"] == kind)
            .unwrap()
    };
    assert_eq!(
        of("KubeletConfig")["extraArgs"],
        json!({"a": ["3"], "b": ""})
    );
    assert_eq!(of("KubeletConfig")["clusterDNS"], json!(["a", "b"]));
    assert_eq!(
        of("KubeNetworkConfig")["podSubnets"],
        json!(["10.1.0.0/16"])
    );
    assert_eq!(
        of("KubeAuthenticationConfig")["configuration"],
        json!({"jwt": ["a"]})
    );
    // Written for the Talos that the node is yet to run.
    assert_eq!(
        control_plane(13, "{kind: KubeFlannelCNIConfig, $patch: delete}"),
        control_plane(13, "")
    );
}

#[test]
fn a_json_value_is_a_patch_like_its_text() {
    for value in [
        json!({"machine": {"sysctls": {"a": 1}, "install": {"wipe": true}}}),
        json!([{"op": "remove", "path": "/machine/install"}]),
    ] {
        let mut configuration = control_plane(11, "");
        configuration
            .patch(&Patch::from_value(&value, Origin::new("a.yaml", 3)).unwrap())
            .unwrap();
        assert_eq!(configuration, control_plane(11, &value.to_string()));
        assert_ne!(configuration, control_plane(11, ""));
    }
}

#[test]
fn later_patches_replace_what_talos_replaces() {
    for (head, first, second, expected) in [
        (
            "ImageVerificationConfig, rules",
            "[{image: a, skip: true}, {image: b}]",
            "[{image: a, deny: true}, {image: c}]",
            "[{image: a, deny: true}, {image: b}, {image: c}]",
        ),
        (
            "KubeStaticPodConfig, name: a, pod",
            "{a: [1], b: 1}",
            "{a: [2]}",
            "{a: [2]}",
        ),
        (
            "CRIBaseRuntimeSpecConfig, overrides",
            "{a: [1], b: 1}",
            "{a: [2]}",
            "{a: [2]}",
        ),
        ("BGPInstanceConfig, name: a, advertise", "[a]", "[b]", "[b]"),
        (
            "BGPInstanceConfig, name: a, importRoutes",
            "[{a: a}]",
            "[{b: b}]",
            "[{b: b}]",
        ),
        (
            "BGPInstanceConfig, name: a, neighbors",
            "[{a: a}]",
            "[{b: b}]",
            "[{b: b}]",
        ),
    ] {
        let [first, second, expected] =
            [first, second, expected].map(|it| format!("{{kind: {head}: {it}}}"));
        let merged = patched(control_plane(14, &first), &second);
        assert_eq!(
            merged.documents(),
            control_plane(14, &expected).documents(),
            "{head}"
        );
    }
}
