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
        (
            "",
            "--disable=traefik --disable servicelb --disable-network-policy --tls-san=a",
            &[],
        ),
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
    let unit = (
        "/etc/systemd/system/k0scontroller.service",
        "ExecStart=/start",
    );
    let k0s = |spec| files(&[unit, ("/etc/k0s/k0s.yaml", &format!("spec: {{{spec}}}"))]);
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
        assert!(page.contains(setting.name), "{}", setting.name);
    }
}
