//! The fields, patches and variables of talhelper.

use nico_talos_config::{Role, Schematic};
use nico_talos_repository::Disk;
use serde_json::{Value, json};

use crate::folder::{
    Folder, HEAD, NODE, SCHEMATIC, assert_has, data, differences, document, version,
};

#[test]
fn nodes_have_what_the_file_says() {
    let repository = Folder::with_node(&format!(
        "    schematic: {{customization: {{systemExtensions: {{officialExtensions: [siderolabs/iscsi-tools]}}}}}}
    machineSpec: {{secureboot: true}}
  - hostname: two
    ipAddress: 192.0.2.2, 2001:db8::2
    installDiskSelector: {{serial: 0012}}
    talosImageURL: factory.talos.dev/installer/{SCHEMATIC}
    networkInterfaces: [{{deviceSelector: {{hardwareAddr: '02:00:00:00:00:AA'}}, dhcp: true}}]
  - {{hostname: pool, ipAddress: '192.0.2.3,192.0.2.4', ignoreHostname: true, installDisk: /dev/vda}}"
    ))
    .read();
    assert_eq!(
        (&*repository.name, repository.talos),
        ("home", version("1.12.6"))
    );
    assert_eq!(
        (repository.kubernetes, repository.warnings.len()),
        (version("1.34.1"), 0)
    );
    assert!(repository.secrets().is_some());
    let [one, two, three, four] = &repository.nodes[..] else {
        panic!("{repository:?}");
    };
    let id = Schematic::with_extensions(&["siderolabs/iscsi-tools"]).id();
    assert_eq!(
        one.installer.to_string(),
        format!("factory.talos.dev/metal-installer-secureboot/{id}:v1.12.6")
    );
    assert_eq!(one.extensions, Some(vec!["siderolabs/iscsi-tools".into()]));
    assert_eq!(
        (one.role, &one.disk),
        (Role::ControlPlane, &Some(Disk::Path("/dev/sda".into())))
    );
    assert_eq!(
        (two.role, &two.disk),
        (Role::Worker, &Some(Disk::Serial("0012".into())))
    );
    assert_eq!(
        (two.installer.schematic(), &two.extensions),
        (Some(SCHEMATIC), &None)
    );
    assert_eq!(two.addresses, ["192.0.2.2", "2001:db8::2"]);
    assert_eq!(two.macs, ["02:00:00:00:00:aa"]);
    assert_eq!(
        (&*three.name, &three.hostname, &three.extensions),
        ("192.0.2.3", &None, &Some(vec![]))
    );
    assert_eq!(four.addresses, ["192.0.2.4"]);
}

#[test]
fn nodes_of_the_same_name_keep_their_own_configurations() {
    let repository = Folder::with_node(&NODE.replace("sda", "sdb")).read();
    for (node, disk) in repository.nodes.iter().zip(["/dev/sda", "/dev/sdb"]) {
        let configuration = repository.configuration(node, repository.talos).unwrap();
        assert_eq!(
            document(&configuration, "v1alpha1")["machine"]["install"]["disk"],
            disk
        );
    }
}

const EVERYTHING: &str = r#"    nodeLabels: {zone: 1, disk: '{{ .MachineConfig.MachineInstall.InstallDisk | trimPrefix "/dev/" }}', bare: ""}
    nodeAnnotations: {note: a}
    nodeTaints: {gpu: "true:NoSchedule"}
    nameservers: [192.0.2.53]
    disableSearchDomain: true
    certSANs: [own]
    kernelModules: [{name: nbd, parameters: [nbds_max=8]}]
    machineFiles:
      - {content: '@files/a.toml', skipEnvsubst: true, permissions: 0o644, path: /var/a, op: create}
      - {content: '@files/token', permissions: 0o600, path: /var/b, op: create}
    schematic: {customization: {extraKernelArgs: [net.ifnames=0]}}
    extensionServices: [{name: nut, environment: [A=b], configFiles: [{content: a, mountPath: /a}]}]
    volumes: [{name: EPHEMERAL, provisioning: {maxSize: 40GiB}}]
    userVolumes: [{name: data, provisioning: {diskSelector: {match: "!system_disk"}, minSize: 1GiB}}]
    ingressFirewall:
      defaultAction: block
      rules: [{name: apid, portSelector: {ports: [50000], protocol: tcp}, ingress: [{subnet: 192.0.2.0/24}]}]
    extraManifests: [files/watchdog.yaml]
controlPlane: {certSANs: [group], nameservers: [192.0.2.54]}
domain: home.local
allowSchedulingOnMasters: true
additionalMachineCertSans: &names [all]
additionalApiServerCertSans: *names
clusterPodNets: [10.42.0.0/16]
cniConfig: {name: custom, urls: ["https://example.com/cni.yaml"]}
inlineManifests: [{name: a, contents: "kind: Namespace"}]
imageFactory: {registryURL: images.example.com, installerURLTmpl: "{{.RegistryURL}}/{{.Mode}}:{{.Version}}"}
"#;

#[test]
fn each_field_goes_where_talhelper_puts_it() {
    let folder = Folder::with_node(EVERYTHING);
    folder
        .write("talos/files/a.toml", "# $kept\n[a]\n")
        .write("talos/files/token", "${UNSET:-abc}");
    folder.write(
        "talos/files/watchdog.yaml",
        "{apiVersion: v1alpha1, kind: WatchdogTimerConfig, device: /dev/watchdog0}",
    );
    let (old, new) = (
        folder.configuration("1.11.5"),
        folder.configuration("1.12.6"),
    );
    let at = |configuration, path: &str| {
        document(configuration, "v1alpha1")
            .pointer(path)
            .cloned()
            .unwrap_or_default()
    };
    for (path, expected) in [
        (
            "/machine/nodeLabels",
            json!({"zone": "1", "disk": "sda", "bare": ""}),
        ),
        ("/machine/nodeAnnotations", json!({"note": "a"})),
        ("/machine/nodeTaints", json!({"gpu": "true:NoSchedule"})),
        ("/machine/certSANs", json!(["all", "own", "group"])),
        (
            "/machine/kernel/modules",
            json!([{"name": "nbd", "parameters": ["nbds_max=8"]}]),
        ),
        (
            "/machine/files/0",
            json!({"content": "# $kept\n[a]\n", "permissions": 420, "path": "/var/a", "op": "create"}),
        ),
        ("/machine/files/1/content", json!("abc\n")),
        (
            "/machine/install/image",
            json!("images.example.com/metal:v1.12.6"),
        ),
        ("/cluster/allowSchedulingOnControlPlanes", json!(true)),
        (
            "/cluster/inlineManifests",
            json!([{"name": "a", "contents": "kind: Namespace"}]),
        ),
        (
            "/cluster/network/cni",
            json!({"name": "custom", "urls": ["https://example.com/cni.yaml"]}),
        ),
        ("/cluster/network/dnsDomain", json!("home.local")),
        ("/cluster/network/podSubnets", json!(["10.42.0.0/16"])),
        ("/cluster/network/serviceSubnets", json!(["10.96.0.0/12"])),
    ] {
        assert_eq!(
            [at(&old, path), at(&new, path)],
            [expected.clone(), expected],
            "{path}"
        );
    }
    for (path, expected) in [
        ("/machine/network/hostname", json!("one")),
        ("/machine/network/nameservers", json!(["192.0.2.53"])),
        ("/machine/network/disableSearchDomain", json!(true)),
        ("/machine/install/extraKernelArgs", json!(["net.ifnames=0"])),
    ] {
        assert_eq!(
            [at(&old, path), at(&new, path)],
            [expected, Value::Null],
            "{path}"
        );
    }
    assert_eq!(
        document(&new, "HostnameConfig"),
        json!({"auto": "off", "hostname": "one"})
    );
    let names = [&old, &new].map(|configuration| at(configuration, "/cluster/apiServer/certSANs"));
    assert_eq!(names, [json!(["192.0.2.10", "all"]), json!(["all"])]);
    let resolver = json!({"nameservers": [{"address": "192.0.2.53"}], "searchDomains": {"disableDefault": true}});
    assert_eq!(document(&new, "ResolverConfig"), resolver);
    let mut names = old.document_names();
    names.sort();
    let expected = "ExtensionServiceConfig/nut NetworkDefaultActionConfig NetworkRuleConfig/apid \
                    UserVolumeConfig/data VolumeConfig/EPHEMERAL WatchdogTimerConfig v1alpha1";
    assert_eq!(names.join(" "), expected);
    folder.validate(&old);
    folder.validate(&new);
}

#[test]
fn talos_1_14_gets_the_form_of_1_13() {
    let folder = Folder::with_node("");
    assert!(folder.configuration("1.14.0") == folder.configuration("1.13.2"));
}

#[test]
fn patches_of_the_group_come_first_and_global_ones_last() {
    let patch = |name| format!("patches: ['machine: {{certSANs: [{name}]}}']");
    for (overrides, expected) in [
        (false, json!(["group", "own", "global"])),
        (true, json!(["own", "global"])),
    ] {
        let [own, group, other, global] = ["own", "group", "other", "global"].map(patch);
        let rest = format!(
            "    {own}\n    overridePatches: {overrides}\n{global}\ncontrolPlane:\n  {group}\nworker:\n  {other}"
        );
        let configuration = Folder::with_node(&rest).configuration("1.12.6");
        assert_eq!(
            document(&configuration, "v1alpha1")["machine"]["certSANs"],
            expected
        );
    }
}

#[test]
fn a_difference_names_its_line_and_hides_what_is_secret() {
    let folder = Folder::with_node(
        r#"    nodeAnnotations:
      plain: ${plain}
      hidden: a-${registryPassword}
patches:
  - "@./patches/a.yaml"
  - "@../talos/patches/b.sops.yaml"
  - |-
    machine:
      env:
        INLINE: $FROM_OUTSIDE
domain: home.local
"#,
    );
    let patch = "# ${unset}\nmachine:\n{{- if false }}\n  a: b\n{{- end }}\n  env:\n    CLUSTER: {{ .ClusterConfig.ClusterName }}-$$\n";
    folder
        .write(
            "talos/talenv.yaml",
            "plain: public\nregistryPassword: overridden",
        )
        .write("talos/talenv.sops.yaml", data("talenv.sops.yaml"))
        .write("talos/patches/a.yaml", patch)
        .write("talos/patches/b.sops.yaml", data("patch.sops.yaml"));
    let wanted = folder.configuration("1.12.6");
    let machine = &document(&wanted, "v1alpha1")["machine"];
    assert_eq!(
        machine["nodeAnnotations"],
        json!({"plain": "public", "hidden": "a-hunter2-of-talenv"})
    );
    assert_eq!(
        machine["env"],
        json!({"CLUSTER": "home-$", "TOKEN": "hunter2-of-patch", "INLINE": "hunter2-of-environment"})
    );
    let running = Folder::with_node(
        "    nodeAnnotations: {plain: a, hidden: a}\n    patches: ['machine: {env: {CLUSTER: a, TOKEN: a, INLINE: a}}']",
    );
    let mut found = differences(&running.configuration("1.12.6"), &wanted, "1.12.6");
    found.sort();
    let expected = [
        "cluster.network.dnsDomain talos/talconfig.yaml:20",
        "machine.env.CLUSTER talos/patches/a.yaml:7",
        "machine.env.INLINE talos/talconfig.yaml:19 secret",
        "machine.env.TOKEN talos/patches/b.sops.yaml:4 secret",
        "machine.nodeAnnotations.hidden talos/talconfig.yaml:12 secret",
        "machine.nodeAnnotations.plain talos/talconfig.yaml:11",
    ];
    assert_eq!(found, expected);
    assert_has(&format!("{:?}", folder.read()), &["home"]);
}

#[test]
fn what_is_not_understood_is_refused_with_its_line() {
    for (rest, expected) in [
        (
            "    nodeLabels: {a: '{{ .MachineConfig.Typo }}'}",
            "`.MachineConfig.Typo`",
        ),
        ("patches: ['a: {{ toYaml . }}']", "the function `toYaml`"),
    ] {
        assert_has(
            &Folder::with_node(rest).error(),
            &["talos/talconfig.yaml:10: ", expected, "--rendered DIR"],
        );
    }
}

#[test]
fn fields_that_talhelper_ignores_are_warned_about_and_change_nothing() {
    let plain = Folder::with_node("").configuration("1.12.6");
    for (rest, expected) in [
        ("    future: 1", "the unknown field `future` is ignored"),
        ("future: 1", "the unknown field `future` is ignored"),
        (
            "worker: {installDisk: /dev/sda}",
            "`installDisk` is ignored",
        ),
        ("    machineSpec: {future: 1}", "`future` is ignored"),
        ("    nodelabels: {a: b}", "did you mean `nodeLabels`?"),
        ("unused: &unused {}", "`unused` is ignored"),
        (
            "    networkInterfaces: [{interface: a, cidr: 192.0.2.9/24}]",
            "talhelper ignores `cidr`",
        ),
        (
            "    networkInterfaces: [{interface: a, dummy: true}]",
            "talhelper ignores `dummy`",
        ),
        (
            "    networkInterfaces: [{interface: a, adresses: []}]",
            "`adresses` is ignored",
        ),
        ("    networkInterfaces: [{interface: a, ignore: true}]", ""),
        (
            "image: &image {customization: {}}\ncontrolPlane: {schematic: *image}",
            "",
        ),
        ("shared:\n  a: &a []\npatches: *a", ""),
    ] {
        let folder = Folder::with_node(rest);
        assert_eq!(folder.configuration("1.12.6"), plain, "{rest}");
        let warnings = folder.read().warnings.join("\n");
        match expected {
            "" => assert_eq!(warnings, ""),
            _ => assert_has(&warnings, &["talos/talconfig.yaml:10: ", expected]),
        }
    }
}

#[test]
fn a_patch_without_an_at_sign_is_a_file_without_variables() {
    let folder = Folder::with_node("patches: [patches/time.yaml]");
    folder.write(
        "talos/patches/time.yaml",
        "machine: {time: {servers: [$a]}}",
    );
    let main = document(&folder.configuration("1.12.6"), "v1alpha1");
    assert_eq!(main["machine"]["time"]["servers"], json!(["$a"]));
}

#[test]
fn a_mistake_is_named_with_its_line() {
    for (rest, expected) in [
        ("    certSANs: a", "`certSANs` must be a list"),
        ("    ignoreHostname: 1", "true or false"),
        (
            "    talosImageURL: example.com:5000/installer:v1.12.6",
            "has a tag",
        ),
        ("  - {hostname: two}", "`ipAddress` is missing"),
        ("domain: ${unset}", "`unset` is not set"),
        ("patches: ['@gone.yaml']", "cannot read talos/gone.yaml"),
        ("patches: [{machine: {}}]", "must be a string"),
        ("patches: ['a: [']", "invalid YAML"),
        (
            "patches: ['[{op: remove, path: /machine/$FROM_OUTSIDE}]']",
            "/machine/(secret)",
        ),
    ] {
        assert_has(
            &Folder::with_node(rest).error(),
            &["talos/talconfig.yaml:10: ", expected],
        );
    }
    for (text, expected) in [
        ("# nothing", "talos/talconfig.yaml: the file is empty"),
        (HEAD, "`nodes` is missing or empty"),
        (
            &HEAD.replace("v1.12.6", "$FROM_OUTSIDE"),
            "talos/talconfig.yaml:2: `talosVersion`",
        ),
    ] {
        assert_has(&Folder::talhelper(text).error(), &[expected]);
    }
}

#[test]
fn secrets_are_never_made_anew_nor_guessed() {
    let folder = Folder::with_node("");
    folder.write("talos/talsecret.yaml", "cluster: {id: hunter2}");
    assert_has(
        &folder.error(),
        &[
            "talos/talsecret.yaml:1",
            "secrets differ from those in talos/talsecret.sops.yaml",
        ],
    );
    for name in ["talos/talsecret.yaml", "talos/talsecret.sops.yaml"] {
        std::fs::remove_file(folder.path(name)).unwrap();
    }
    assert_has(&folder.error(), &["talos/talsecret.sops.yaml is missing"]);
}

#[test]
fn an_empty_patch_is_one_warning() {
    let folder = Folder::with_node(&format!("{NODE}controlPlane: {{patches: ['@a.yaml']}}"));
    assert_eq!(
        folder
            .write("talos/a.yaml", "---\n# none\n")
            .read()
            .warnings,
        ["talos/a.yaml: the patch is empty"]
    );
}

#[test]
fn files_from_windows_give_the_same_configuration() {
    let folder = Folder::with_node("patches: # all\n  - |\n    machine:\n      env: {A: $A}\n");
    folder.write("talos/talenv.yaml", "A: b\n");
    let expected = folder.configuration("1.12.6");
    for name in [
        "talos/talconfig.yaml",
        "talos/talenv.yaml",
        "talos/talsecret.sops.yaml",
    ] {
        let text = format!("\u{feff}{}", folder.text(name).replace('\n', "\r\n"));
        folder.write(
            name,
            text.encode_utf16()
                .flat_map(u16::to_le_bytes)
                .collect::<Vec<_>>(),
        );
    }
    assert!(folder.configuration("1.12.6") == expected);
    assert_has(
        &folder.write("talos/talenv.yaml", b"A: caf\xe9").error(),
        &["talos/talenv.yaml", "UTF-8"],
    );
}

#[test]
fn a_missing_version_is_the_running_one_or_else_fits_the_other() {
    let folder = Folder::with_node("");
    folder.replace("talos/talconfig.yaml", "kubernetesVersion: v1.34.1\n", "");
    let mut repository = folder.read();
    assert_eq!(repository.kubernetes, version("1.35.0"));
    repository
        .assume_versions(version("1.11.6"), version("1.33.2"))
        .unwrap();
    assert_eq!(
        (repository.talos, repository.kubernetes),
        (version("1.12.6"), version("1.33.2"))
    );
}

#[test]
fn a_manifest_from_a_file_has_its_variables_substituted() {
    let folder = Folder::with_node("inlineManifests: [{name: a, contents: '@a.yaml'}]");
    folder.write(
        "talos/a.yaml",
        "kind: A\ndata:\n  b: ${FROM_OUTSIDE}\n  c: |\n    # kept\n",
    );
    let main = document(&folder.configuration("1.12.6"), "v1alpha1");
    let expected = "kind: A\ndata:\n  b: hunter2-of-environment\n  c: |\n    # kept\n";
    assert_eq!(main["cluster"]["inlineManifests"][0]["contents"], expected);
    assert_has(
        &folder.read().warnings.join("\n"),
        &["talhelper reformats talos/a.yaml"],
    );
    folder.write("talos/a.yaml", "key = value\nother = value\n");
    let main = document(&folder.configuration("1.12.6"), "v1alpha1");
    let folded = "key = value other = value\n";
    assert_eq!(main["cluster"]["inlineManifests"][0]["contents"], folded);
    assert_has(
        &folder.read().warnings.join("\n"),
        &["loses its line breaks"],
    );
    // As yq, which has talhelper's YAML library, rewrites them.
    for (text, expected) in [
        ("a b\nc\n\nd\n\n\ne # f\n", "|-\n  a b c\n  d\n\n  e\n"),
        ("\"a b\"\n", "\"a b\"\n"),
    ] {
        let main = document(
            &folder.write("talos/a.yaml", text).configuration("1.12.6"),
            "v1alpha1",
        );
        assert_eq!(main["cluster"]["inlineManifests"][0]["contents"], expected);
    }
    folder.write("talos/a.yaml", "[table]\nkey = value\n");
    assert_has(
        &folder.error(),
        &["talos/talconfig.yaml:10: ", "skipEnvsubst: true"],
    );
    folder.write("talos/a.yaml", data("talsecret.sops.yaml"));
    let main = document(&folder.configuration("1.12.6"), "v1alpha1");
    let contents = main["cluster"]["inlineManifests"][0]["contents"]
        .as_str()
        .unwrap();
    assert_has(
        contents,
        &["trustdinfo:", main["machine"]["token"].as_str().unwrap()],
    );
}

#[test]
fn templates_read_the_generated_configuration() {
    let folder = Folder::with_node(
        "    nodeAnnotations: {a: '{{ .ClusterConfig.ControlPlane.Endpoint }} {{ .MachineConfig.MachineKubelet.KubeletImage }}'}",
    );
    let main = document(&folder.configuration("1.12.6"), "v1alpha1");
    let text = main["machine"]["nodeAnnotations"]["a"].as_str().unwrap();
    assert_has(text, &["https://", "/kubelet:v"]);
}

#[test]
fn templates_read_tokens_and_certificates_and_a_plan_hides_them() {
    let plain =
        Folder::with_node("    nodeAnnotations: {a: a, b: b, c: c, d: d}").configuration("1.12.6");
    let folder = Folder::with_node(
        "    nodeAnnotations: {a: '{{ .MachineConfig.MachineToken }}', b: '{{ .ClusterConfig.ClusterSecret | sha256sum }}', \
         c: '{{ .ClusterConfig.ClusterCA.Key | toString | b64enc }}', d: '{{ .ClusterConfig.ControlPlane.Endpoint.Hostname }}'}",
    );
    let configuration = folder.configuration("1.12.6");
    let main = document(&configuration, "v1alpha1");
    let annotations = &main["machine"]["nodeAnnotations"];
    assert_eq!(annotations["a"], main["machine"]["token"]);
    assert_eq!(annotations["c"], main["cluster"]["ca"]["key"]);
    assert_eq!(annotations["d"], "192.0.2.10");
    let found = differences(&plain, &configuration, "1.12.6");
    let hidden = Vec::from_iter(found.iter().map(|it| it.ends_with(" secret")));
    assert_eq!(hidden, [true, true, true, false], "{found:?}");
}
