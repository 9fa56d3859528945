//! The Go values that the templates of talhelper and topf see.

use crate::folder::{Folder, HEAD, NODE, assert_has, data, differences, document, version};

const SETTINGS: &str = r#"    nodeLabels: {zone: a}
    nodeAnnotations: {zone: '{{ .MachineConfig.MachineNodeLabels.zone }}'}
    patches:
      - |-
        machine:
          install: {wipe: false, diskSelector: {size: '>= 1.5 GiB'}}
          kubelet: {extraArgs: {v: 2}, extraConfig: {maxPods: 200}}
          time: {bootTimeout: 90s}
          files: [{path: /var/a, op: create, content: a, permissions: 0o644}]
          registries: {mirrors: {docker.io: {endpoints: ['https://mirror.example']}}}
          network: {interfaces: [{interface: bond0, bond: {mode: 802.3ad, miimon: 100}}]}
patches: ['@a.yaml']
"#;

/// A repository whose last patch puts the output of a template into a variable of the machine.
fn talhelper(template: &str) -> Folder {
    let folder = Folder::with_node(SETTINGS);
    folder.write(
        "talos/a.yaml",
        format!("machine:\n  env:\n    A: |-\n      {template}"),
    );
    folder
}

#[test]
fn talhelper_has_the_fields_and_methods_of_talos() {
    let cases = [
        ("{{ .MachineConfig.MachineNodeAnnotations.zone }}", "a"),
        (
            "{{ (index .MachineConfig.MachineRegistries.RegistryMirrors `docker.io`).MirrorEndpoints }}",
            "[https://mirror.example]",
        ),
        (
            "{{ range .Machine.Network.Devices }}{{ .DeviceBond.BondMode }} {{ .Bond.MIIMon }} {{ .MTU }} {{ .DHCP }}{{ end }}",
            "802.3ad 100 0 false",
        ),
        (
            "{{ with .Machine.Install }}{{ .InstallWipe }} {{ not .InstallWipe }} {{ not .Zero }}{{ end }}",
            "false false true",
        ),
        (
            "{{ toRawJson .Machine.Install.InstallDiskSelector.Size.MatchData }}",
            r#"{"Op":">=","Size":1610612736}"#,
        ),
        (
            "{{ .Machine.Kubelet.ExtraArgs.v }} {{ .Machine.Kubelet.KubeletExtraConfig.Object.maxPods }}",
            "[2] 200",
        ),
        (
            "{{ .MachineConfig.MachineTime.BootTimeout }} {{ (first .Machine.Files).FilePermissions }}",
            "1m30s 0o644",
        ),
        (
            "{{ .Machine.Type }} {{ .Machine.Type.IsControlPlane }} {{ .Cluster.Name }} {{ .Cluster.Endpoint.Port }}",
            "controlplane true home 6443",
        ),
        (
            "{{ (first .Cluster.ServiceCIDRs).Addr.Next }} {{ .Cluster.CNI.Name }} {{ .Cluster.Proxy.Enabled }}",
            "10.96.0.1 flannel true",
        ),
        (
            "{{ .Machine.NodeLabels.other | default `none` }} {{ toJson .Machine.Network.NameServers }} {{ len .Machine.Kernel.Modules }}",
            "none null 0",
        ),
    ];
    let (templates, expected): (Vec<_>, Vec<_>) = cases.into_iter().unzip();
    let main = document(
        &talhelper(&templates.join(" | ")).configuration("1.12.6"),
        "v1alpha1",
    );
    assert_eq!(main["machine"]["env"]["A"], expected.join(" | "));
}

#[test]
fn text_that_depends_on_the_go_process_is_refused() {
    for (template, cause) in [
        ("{{ .Machine.Install }}", "printing the Go struct"),
        (
            "{{ quote .Machine.Install.InstallWipe }}",
            "a memory address",
        ),
        ("{{ typeOf .Machine }}", "the Go name of Talos' type"),
        ("{{ .Cluster.Etcd.Image }}", "the build of talhelper"),
    ] {
        assert_has(&talhelper(template).error(), &["talos/a.yaml:4: ", cause]);
    }
}

#[test]
fn a_plan_hides_the_secrets_that_methods_return() {
    let plain = talhelper("a").configuration("1.12.6");
    for template in [
        "{{ .Cluster.Token.Secret }}",
        "{{ .Machine.Security.IssuingCA.Key }}",
        "{{ toJson .Cluster.ServiceAccount }}",
    ] {
        let found = differences(
            &plain,
            &talhelper(template).configuration("1.12.6"),
            "1.12.6",
        );
        assert!(
            matches!(&found[..], [one] if one.ends_with(" secret")),
            "{template}: {found:?}"
        );
    }
}

#[test]
fn an_undefined_variable_in_talenv_is_dropped_with_a_warning() {
    let folder = Folder::talhelper(&format!("{HEAD}{NODE}").replace("home", "${NAME}"));
    let repository = folder
        .write("talos/talenv.yaml", "NAME: home$FROM_OUTSIDE")
        .read();
    assert_eq!(repository.name, "home");
    assert_has(
        &repository.warnings.join("\n"),
        &["talos/talenv.yaml:1: the value of `NAME`"],
    );
}

#[test]
fn a_change_of_topf_data_reaches_the_later_templates_of_the_same_node() {
    let folder = Folder::new();
    let topf = "clusterName: home\nclusterEndpoint: https://192.0.2.10:6443\ntalosVersion: v1.12.6\n\
                kubernetesVersion: v1.34.1\nsecretsPath: secrets.sops.yaml\ndata: {seen: {}, day: 2024-02-03, text: '2024-03-04'}\n\
                nodes: [{host: one, ip: 192.0.2.1, role: control-plane}, {host: two, role: worker}]";
    folder
        .write("age.key", data("classic.key"))
        .write("talos/secrets.sops.yaml", data("talsecret.sops.yaml"))
        .write("talos/topf.yaml", topf)
        .write("talos/all/1.yaml.tpl", "{{ with .Data.seen }}{{ else }}{{ $_ := set .Data.seen .Node.Endpoint 1 }}{{ end }}")
        .write("talos/all/2.yaml.tpl", "machine: {env: {A: '{{ keys .Data.seen }} {{ and .Node.IP .Node.IP.Is4 | not }}', B: '{{ .Data.day.Month }} {{ .Data.text }}'}}");
    let repository = folder.read();
    for (node, expected) in repository
        .nodes
        .iter()
        .zip(["[192.0.2.1] false", "[two] true"])
    {
        let configuration = repository.configuration(node, version("1.12.6")).unwrap();
        let variables = &document(&configuration, "v1alpha1")["machine"]["env"];
        assert_eq!(
            [&variables["A"], &variables["B"]],
            [expected, "February 2024-03-04"]
        );
    }
    assert_has(
        &repository.all_warnings().join("\n"),
        &["talos/topf.yaml:6: a template changes `.Data`"],
    );
}
