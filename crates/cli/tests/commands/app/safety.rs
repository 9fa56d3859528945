//! Apps that stay internal, Secrets that stay secret, and repositories that stay whole.

use std::fs;

use nico_sops::{Identity, KeyKind, Keys};

use super::{ANCHORS, EMPTY, HTTP, Home, OCI, PATCHES, PLAIN, has, lacks, web};

fn with_sops(home: &Home, fields: &str) -> Keys {
    let identity = Identity::generate(KeyKind::Classic);
    let rule = format!(
        "{{encrypted_regex: '{fields}', age: {}}}",
        identity.recipient()
    );
    home.write(".sops.yaml", format!("creation_rules: [{rule}]\n"));
    Keys::from_text(identity.secret())
}

#[test]
fn an_app_is_never_external_unless_that_is_asked_for() {
    let home = Home::new(&ANCHORS.replace("name: internal", "name: nginx"));
    home.add(&web("3.0.0").values("ingress: {enabled: true, className: '', hosts: [a.example]}"));
    home.refuses(
        &format!("base/web {HTTP} --ingress internal"),
        3,
        "--class with one of: external, nginx",
    );
    home.refuses(
        &format!("base/web {HTTP} --class external"),
        3,
        "is not internal",
    );
    has(&home.new_app(&format!("base/web {HTTP}")), &["not exposed"]);
    assert_eq!(
        home.yaml("apps/base/web/app/helm/values.yaml")["ingress"].to_string(),
        r#"{"enabled":false}"#
    );
    has(
        &home.new_app(&format!("base/shop {HTTP} --class nginx")),
        &["IngressClass nginx"],
    );
}

#[test]
fn a_secret_for_sops_is_never_readable() {
    let home = Home::new(PATCHES);
    let line = format!("network/web {OCI} --secret TOKEN SALT --secret-values -");
    home.refuses(
        &format!("network/web {OCI} --secret TOKEN"),
        3,
        "cannot be stored safely",
    );
    for (fields, words) in [
        ("^data$", "leaves `stringData` unencrypted"),
        (".", "encrypts the kind and name"),
    ] {
        with_sops(&home, fields);
        home.refuses(&format!("network/web {OCI} --secret TOKEN"), 3, words);
    }
    let keys = with_sops(&home, "^stringData$");
    let mut said = home.refuses(
        &format!("network/web {OCI} --secret TOKEN=hunter2"),
        3,
        "includes a value",
    );
    said += &home.nico(&line, "hunter2\n", 3);
    let input = "\u{feff}TOKEN=hunter2 ${A}=\r\n";
    said += &home.nico(&format!("{line} --dry-run"), input, 0);
    said += &home.nico(&line, input, 0);
    let file = "kubernetes/apps/network/web/app/secret.sops.yaml";
    lacks(&(said + &home.read(file)), &["hunter2"]);
    let secret = &nico_sops::decrypt(&home.read(file), file, &keys)
        .unwrap()
        .unwrap()[0];
    assert_eq!(secret["stringData"]["TOKEN"], "hunter2 ${A}=");
    assert_eq!(secret["stringData"]["SALT"].as_str().unwrap().len(), 32);
    assert_eq!(
        secret["metadata"]["annotations"]["kustomize.toolkit.fluxcd.io/substitute"],
        "disabled"
    );
}

#[test]
fn an_app_that_would_bring_an_error_changes_nothing() {
    let home = Home::new(PATCHES);
    home.write(
        "kubernetes/apps/old/kustomization.yaml",
        "resources: [gone.yaml]\n",
    );
    home.add(&web("3.0.0").file("values.schema.json", r#"{"required": ["licence"]}"#));
    let line = format!("shop/web {OCI}");
    home.refuses(&line, 2, "the schema requires `licence`");
    home.add(&web("2.0.0").field("kubeVersion", ">=1.34.0"));
    home.write(".nico.yaml", "kubernetesVersion: '1.33'\n");
    home.refuses(
        &format!("{line} --version 2"),
        2,
        "requires Kubernetes >=1.34.0",
    );
    home.write("../values.yaml", "licence: ${UNKNOWN}\n");
    home.write(".nico.yaml", "strictSubstitution: true\n");
    let line = format!("{line} --values ../values.yaml");
    lacks(&home.refuses(&line, 2, "error[SUB001]"), &["gone.yaml"]);

    home.write("../values.yaml", "licence: free\n");
    home.write("kubernetes/apps/shop/web/app/helmrelease.yaml", "# mine\n");
    home.refuses(&line, 3, "helmrelease.yaml already exists");
    fs::remove_dir_all(home.path("kubernetes/apps/shop")).unwrap();
    home.refuses(
        &format!("{line} --dry-run"),
        0,
        "==> kubernetes/apps/shop/web/ks.yaml <==",
    );
    let baseline = "gitops check --write-baseline ../baseline.yaml --reason old";
    home.run(env!("CARGO_BIN_EXE_nico"), baseline, "", 0);
    let output = home.new_app(&format!("{line} --dry-run --baseline ../baseline.yaml"));
    lacks(&output, &["pre-existing error"]);
    has(&home.new_app(&line), &["1 pre-existing error"]);
    home.refuses(&line, 0, "nothing was changed");
    home.refuses(
        "shop/web --chart oci://charts.example/other --offline ../charts",
        3,
        "another chart",
    );
}

#[test]
fn no_app_is_written_where_flux_would_not_apply_it() {
    let home = Home::new(ANCHORS);
    home.write("apps/off/kustomization.yaml", "resources: []\n");
    home.refuses(&format!("off/web {HTTP}"), 2, "Flux would not apply");

    let home = Home::new(PLAIN);
    home.write(
        "apps/test/kustomization.yaml",
        "resources: [../base/wiki, gone.yaml]\n",
    );
    let output = home.new_app(&format!("shop/web {HTTP} --cluster test"));
    has(&output, &["until Kustomization flux-system/apps builds"]);

    let home = Home::new(PATCHES);
    fs::remove_dir_all(home.path("kubernetes/flux")).unwrap();
    home.refuses(&format!("shop/web {OCI}"), 3, "would not be applied");
}

#[test]
fn an_overlay_that_changes_the_new_release_is_named() {
    let home = Home::new(PLAIN);
    let overlay = |more: &str| {
        home.write(
            "apps/test/kustomization.yaml",
            format!("resources: [../base/wiki]\n{more}\n"),
        );
    };
    let line = format!("shop/web {HTTP} --cluster test --dry-run");
    overlay("namespace: wiki");
    home.refuses(
        &line,
        2,
        "apps/test/kustomization.yaml would turn shop/web into wiki/web",
    );

    overlay("patches: [{path: wiki.yaml, target: {kind: HelmRelease}}]");
    home.write(
        "apps/test/wiki.yaml",
        "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {name: wiki}\n\
         spec: {chart: {spec: {version: 1.0.0}}, values: {ingress: {className: nginx}}}\n",
    );
    home.refuses(
        &line,
        2,
        "apps/test/wiki.yaml would replace the version 1.2.0 with 1.0.0",
    );
    home.refuses(&line, 2, "also applies to this app");
    home.write("apps/live/kustomization.yaml", "resources: [../test]\n");
    let output = home.new_app(&format!(
        "{line} --version 1.0.0 --class nginx --host web.example"
    ));
    has(
        &output,
        &[
            "sets `chart.spec.version`, `values.ingress.className`",
            "clusters/live also reads these files",
            "IngressClass nginx",
        ],
    );
}

#[test]
fn the_same_command_completes_a_run_that_was_killed() {
    let (whole, home) = (Home::new(EMPTY), Home::new(EMPTY));
    let line = format!("shop/web {OCI}");
    whole.new_app(&line);
    let relative = |home: &Home| {
        let files = home.files().into_iter();
        Vec::from_iter(
            files
                .map(|(path, bytes)| (path.strip_prefix(home.path("")).unwrap().to_owned(), bytes)),
        )
    };
    let new = relative(&whole)
        .into_iter()
        .filter(|(path, _)| !home.path("").join(path).exists());
    let changes: Vec<_> = new
        .filter_map(|(path, bytes)| Some(serde_json::json!({"path": path, "after": bytes?})))
        .collect();
    let journal = serde_json::json!({"app": "shop/web", "changes": changes, "notes": []});
    home.write(nico_apps::JOURNAL, journal.to_string());
    let first = "clusters/home/apps/shop/web/app/helmrelease.yaml";
    home.write(first, whole.read(first));
    home.refuses(&format!("{line} --dry-run"), 3, "was interrupted");
    has(
        &home.new_app(&line),
        &["Completed the interrupted run for shop/web"],
    );
    assert!(relative(&home) == relative(&whole));
}
