use super::*;

const UNIT: &str = "/etc/systemd/system/k3s.service";
const CONFIG: &str = "/etc/rancher/k3s/config.yaml";
const DROP_IN: &str = "/etc/rancher/k3s/config.yaml.d/10.yaml";

type Texts<'a> = &'a [(&'a str, &'a str)];

fn files(texts: Texts<'_>) -> Files {
    texts
        .iter()
        .map(|it| (it.0.to_owned(), it.1.to_owned()))
        .collect()
}

fn k3s(flags: &str, others: Texts<'_>) -> Files {
    let unit = format!("[Service]\nExecStart=/bin/k3s server {flags}\n");
    files(&[&[(UNIT, &*unit)], others].concat())
}

fn held(old: &Files, new: &Files) -> String {
    let held = changes(old, new).into_iter().filter(|it| it.risk.is_some());
    Vec::from_iter(held.map(|it| it.summary)).join("; ")
}

#[test]
fn a_flag_is_found_however_it_is_written() {
    let on = "secrets-encryption: true";
    let table: &[(&str, Texts<'_>)] = &[
        ("--secrets-encryption", &[]),
        ("-secrets-encryption=1", &[]),
        ("\\\n '--secrets-encryption' \\\n --debug", &[]),
        (
            "$MORE\nEnvironment=\"MORE=--debug --secrets-encryption\"",
            &[],
        ),
        (
            "${MORE}\nEnvironmentFile=-/env",
            &[("/env", "MORE='--secrets-encryption'")],
        ),
        (
            "\nExecStart=\nExecStart=/start",
            &[(
                "/start",
                "[ -d /x ]\nexec k3s server --secrets-encryption \"$@\"",
            )],
        ),
        (
            "\nExecStart=/bin/sh -c 'k3s server --secrets-encryption'",
            &[],
        ),
        ("", &[(CONFIG, r#"{"secrets-encryption":true}"#)]),
        (
            "",
            &[(CONFIG, "\u{feff}---\r\nsecrets-encryption: yes # CIS\r\n")],
        ),
        (
            "",
            &[(CONFIG, "debug: true\ndebug: true\nsecrets-encryption: true")],
        ),
        ("", &[(CONFIG, "secrets-encryption: false"), (DROP_IN, on)]),
        ("-c /own.yaml", &[("/own.yaml", on)]),
        (
            "\nEnvironment=K3S_CONFIG_FILE=/own.yaml",
            &[("/own.yaml", on)],
        ),
    ];
    for (flags, others) in table {
        let found = held(&k3s("", &[]), &k3s(flags, others));
        assert_eq!(
            found, "secrets-encryption changes from false to true",
            "{flags} {others:?}"
        );
    }
}

#[test]
fn safe_changes_and_other_spellings_are_not_held() {
    let dual = "--cluster-cidr 10.0.0.0/16,fd00::/56";
    let table: &[(&str, &str, Texts<'_>)] = &[
        ("", "--disable-network-policy --tls-san=a", &[]),
        ("", "--flannel-backend=vxlan -d /var/lib/rancher/k3s/", &[]),
        (
            "",
            "\n# --secrets-encryption",
            &[(CONFIG, "# secrets-encryption: true")],
        ),
        (
            "",
            "--secrets-encryption=false",
            &[(CONFIG, "secrets-encryption: true")],
        ),
        (
            dual,
            "",
            &[
                (CONFIG, "cluster-cidr: [10.0.0.0/16]"),
                (DROP_IN, "cluster-cidr+: fd00::/56"),
            ],
        ),
        ("--cluster-init", "--server https://a:6443", &[]),
        ("--cluster-init", "", &[]),
        (
            "--disable=traefik --disable servicelb",
            "",
            &[(CONFIG, "disable: 'servicelb, traefik'")],
        ),
        ("--disable=traefik", "", &[]),
        (
            "--service-cidr=10.96.0.0/16",
            "--service-cidr=10.96.0.1/16 --cluster-dns=10.96.0.10",
            &[],
        ),
        (
            "-i fd00::1",
            "--node-ip=fd00::1 --cluster-cidr=FD00:42:0::/56 --cluster-dns=fd00:43::a",
            &[],
        ),
        ("--data-dir=/a", "", &[(CONFIG, "d: /a")]),
        ("--data-dir=/a", "-d /a\nEnvironment=K3S_DATA_DIR=/b", &[]),
        ("--secrets-encryption", "--secrets-encryption false", &[]),
        (
            "--datastore-endpoint=https://a,https://b",
            "--datastore-endpoint=https://b,https://c",
            &[],
        ),
        (
            "--datastore-endpoint=postgres://b/k?password=old",
            "--datastore-endpoint=postgresql://b/k?password=new&sslmode=require",
            &[],
        ),
        (
            "--datastore-endpoint=mysql://a:old@b",
            "--datastore-endpoint=mysql://a:new@b",
            &[],
        ),
    ];
    for (old, new, others) in table {
        assert_eq!(held(&k3s(old, &[]), &k3s(new, others)), "", "{new}");
    }
    assert_eq!(held(&Files::new(), &k3s("--secrets-encryption", &[])), "");
}

fn rke2(environment: &str, config: &str) -> Files {
    let unit = format!("ExecStart=rke2 server\nEnvironment={environment}");
    files(&[
        ("/etc/systemd/system/rke2-server.service", &unit),
        ("/etc/rancher/rke2/config.yaml", config),
    ])
}

fn k0s(spec: &str) -> Files {
    let unit = (
        "/etc/systemd/system/k0scontroller.service",
        "ExecStart=/start",
    );
    files(&[unit, ("/etc/k0s/k0s.yaml", &format!("spec: {{{spec}}}"))])
}

#[test]
fn a_setting_is_derived_as_its_distribution_derives_it() {
    let flags = |flags| k3s(flags, &[]);
    let charts = |names| k0s(&format!("extensions: {{helm: {{charts: [{names}]}}}}"));
    for (old, new, expected) in [
        (
            flags("--disable=servicelb"),
            flags("--disable servicelb,traefik"),
            "disable gains traefik",
        ),
        (
            flags(""),
            flags("--vpn-auth-file=/a"),
            "flannel-backend changes from vxlan to that of vpn-auth",
        ),
        (
            flags(""),
            flags("--etcd-arg force-new-cluster"),
            "etcd's force-new-cluster changes from false to true",
        ),
        (
            flags(""),
            flags("--kube-apiserver-arg=service-account-issuer-=a"),
            "service-account-issuer changes from the default to -a",
        ),
        (
            flags("--datastore-endpoint=mysql://a:se@c,r?et@tcp(b)/old"),
            flags("--datastore-endpoint=mysql://a:secret@tcp(b)/new?password=secret"),
            "datastore-endpoint changes from mysql://a@tcp(b)/old to mysql://a@tcp(b)/new",
        ),
        (
            rke2("", ""),
            rke2("RKE2_CNI=cilium", ""),
            "cni changes from canal to cilium",
        ),
        (
            rke2("", "cni: cilium"),
            rke2("RKE2_CNI=calico", "cni: [cilium]"),
            "",
        ),
        (
            rke2("", ""),
            rke2("RKE2_CIS_PROFILE=cis", ""),
            "profile changes from unset to cis",
        ),
        (
            rke2("", ""),
            rke2("", "disable: rke2-snapshot-controller-crd"),
            "disable gains rke2-snapshot-controller-crd",
        ),
        (
            rke2("", ""),
            rke2("RKE_INGRESS_CONTROLLER=none", ""),
            "ingress-controller changes from the default to none",
        ),
        (rke2("", ""), rke2("", "enable-servicelb: true"), ""),
        (
            rke2("", "enable-servicelb: true"),
            rke2("", ""),
            "enable-servicelb changes from true to false",
        ),
        (
            charts("{name: a}, {name: b}"),
            charts("{name: b}, {name: c}"),
            "extensions.helm.charts loses a",
        ),
        (
            k0s(""),
            k0s("Network: {podcidr: 10.1.0.0/16}"),
            "network.podCIDR changes from 10.244.0.0/16 to 10.1.0.0/16",
        ),
        (
            k0s("network: {calico: {mode: ipip}}"),
            k0s("network: {calico: {mode: bird}}"),
            "",
        ),
    ] {
        assert_eq!(held(&old, &new), expected);
    }
}

#[test]
fn kubernetes_restarts_for_the_files_that_it_reads_at_its_start() {
    let registries = "/etc/rancher/k3s/registries.yaml";
    let template = "/var/lib/rancher/k3s/agent/etc/containerd/config.toml.tmpl";
    let common = [
        (CONFIG, "server: a\nkubelet-arg: [config=/etc/kubelet]"),
        ("/etc/kubelet", "a"),
        ("/etc/env", ""),
    ];
    let system = |role, changed: Texts<'_>| {
        let unit =
            format!("ExecStart=k3s {role} --token-file /etc/token\nEnvironmentFile=-/etc/env");
        files(&[&[(UNIT, &*unit), ("/etc/token", "a")], &common[..], changed].concat())
    };
    for (path, text, restarts) in [
        (DROP_IN, "debug: true", true),
        (DROP_IN, "debug: [", true),
        (registries, "mirrors: {}", true),
        (template, "a", true),
        ("/etc/kubelet", "b", true),
        ("/etc/env", "A=b", true),
        (DROP_IN, "# Nothing yet.", false),
        (
            CONFIG,
            "cluster-init: true\nkubelet-arg:\n- config=/etc/kubelet",
            false,
        ),
        ("/etc/token", "b", false),
        (
            "/etc/rancher/k3s/config.yaml.d/10.yaml.bak",
            "debug: true",
            false,
        ),
        ("/etc/motd", "a", false),
    ] {
        let expected = restarts.then(|| Restart {
            unit: "k3s",
            files: vec![path.to_owned()],
        });
        for role in ["server", "agent"] {
            let (old, new) = (system(role, &[]), system(role, &[(path, text)]));
            assert_eq!(restart(&old, &new), expected, "{role} {path} {text}");
            assert_eq!(restart(&new, &old), expected, "{role} {path} {text}");
        }
    }
    assert_eq!(
        restart(&Files::new(), &k3s("", &[(DROP_IN, "debug: true")])),
        None
    );
}

#[test]
fn a_datastore_is_named_without_its_password() {
    let found = held(
        &k3s("", &[]),
        &k3s("--datastore-endpoint=postgres://a:secret@b", &[]),
    );
    assert_eq!(
        found,
        "the datastore changes from SQLite to an external database"
    );
    let init = |data| held(&k3s("", data), &k3s("--cluster-init", data));
    assert_eq!(init(&[]), "the datastore changes from SQLite to etcd");
    assert_eq!(
        init(&[("/var/lib/rancher/k3s/server/db/etcd/name", "a")]),
        ""
    );
}

#[test]
fn each_distribution_passes_flags_to_its_api_server_in_its_own_way() {
    for (unit, file, text) in [
        (
            "rke2-server",
            "/etc/rancher/rke2/config.yaml",
            "kube-apiserver-arg: [--encryption-provider-config=/a]",
        ),
        (
            "k0scontroller",
            "/etc/k0s/k0s.yaml",
            "spec: {api: {extraArgs: {encryption-provider-config: /a}}}",
        ),
        (
            "kubelet",
            "/etc/kubeadm/cluster.json",
            "apiServer: {extraArgs: [{name: encryption-provider-config, value: /a}]}",
        ),
    ] {
        let unit = format!("/etc/systemd/system/{unit}.service");
        let [old, new] = ["{}", text].map(|it| files(&[(&unit, "ExecStart=/start"), (file, it)]));
        assert_eq!(
            held(&new, &old),
            "encryption-provider-config changes from set to unset"
        );
        assert!(changes(&old, &new)[0].is_irreversible(), "{unit}");
    }
}

#[test]
fn only_what_k0s_workers_read_restarts_them() {
    for (spec, restarts) in [
        ("api: {sans: [a]}", &[][..]),
        ("network: {kubeProxy: {mode: ipvs}}", &[false]),
        ("workerProfiles: [{name: default}]", &[true, false]),
    ] {
        let found = changes(&k0s(""), &k0s(spec));
        assert!(found.iter().all(|it| it.risk.is_none()));
        assert_eq!(
            Vec::from_iter(found.iter().map(|it| it.restarts_workers)),
            restarts,
            "{spec}"
        );
    }
}

#[test]
fn the_manual_lists_every_setting_that_is_held_or_restarts_workers() {
    let page = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../../docs/guide/critical-settings.md"
    );
    let page = std::fs::read_to_string(page).unwrap();
    for setting in TABLE
        .iter()
        .filter(|it| it.restarts_workers || !matches!(it.class, Class::Safe))
    {
        assert!(
            page.contains(setting.name.trim_start_matches("etcd's ")),
            "{}",
            setting.name
        );
    }
}
