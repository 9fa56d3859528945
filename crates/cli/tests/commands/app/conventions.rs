//! The form and the places of the files, as the other apps have them.

use nico_requirements::shared_or_skip;
use nico_simulated_registry::TestChart;

use super::{ANCHORS, EMPTY, HTTP, Home, OCI, PATCHES, PLAIN, files, has, lacks};

#[test]
fn what_the_root_gives_by_patches_is_not_repeated() {
    let home = Home::new(PATCHES);
    let output = home.new_app(&format!("shop/web {OCI}"));
    has(
        &output,
        &[
            "web 1.2.0",
            "internally at web.${HOME_DOMAIN}",
            "no new error",
        ],
    );
    let read = |file: &str| home.read(&format!("kubernetes/apps/shop/{file}"));
    assert_eq!(
        read("web/ks.yaml"),
        "---\napiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\nmetadata:\n  name: web\nspec:\n  \
         interval: 20m\n  path: ./kubernetes/apps/shop/web/app\n  postBuild:\n    substituteFrom:\n      \
         - name: cluster-settings\n        kind: ConfigMap\n  prune: true\n  sourceRef:\n    kind: GitRepository\n    \
         name: flux-system\n    namespace: flux-system\n  targetNamespace: shop\n"
    );
    assert_eq!(
        read("kustomization.yaml"),
        "---\napiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization\nnamespace: shop\ncomponents:\n  \
         - ../../components/settings\nresources:\n  - ./namespace.yaml\n  - ./web/ks.yaml\n"
    );
    has(&read("namespace.yaml"), &["name: shop", "prune: disabled"]);
    lacks(&read("namespace.yaml"), &["privileged"]);
    let release = read("web/app/helmrelease.yaml");
    has(
        &release,
        &[
            "name: envoy-internal",
            "sectionName: https",
            "memory: 512Mi",
        ],
    );
    lacks(&release, &["retries", "replicas", "ingress"]);
    has(
        &read("web/app/ocirepository.yaml"),
        &["interval: 15m", "tag: 1.2.0"],
    );
    lacks(&read("web/app/ocirepository.yaml"), &["login"]);

    if let Some(built) = home.flux(
        "flux-system",
        "cluster-apps",
        "kubernetes/flux/ks.yaml",
        "kubernetes/apps",
    ) {
        has(
            &built,
            &["path: ./kubernetes/apps/shop/web/app", "name: shop\n"],
        );
    }
}

#[test]
fn the_examples_give_the_form_but_not_their_mistakes() {
    let home = Home::new(&ANCHORS.replace('\n', "\r\n"));
    let output = home.new_app(&format!("shop/web {HTTP} --version ~1.0 --secret TOKEN"));
    has(
        &output,
        &["web 1.0.0", "ClusterSecretStore vault", "in `envFrom`"],
    );
    let applier = home.read("apps/shop/web/ks.yaml");
    has(
        &applier,
        &[
            "---\r\n# yaml-language-server: $schema=https://schemas.example/ks.json\r\n",
            "name: &app web",
            "app.kubernetes.io/name: *app",
            "interval: 15m\r\n  timeout: 5m\r\n  wait: true",
            "GitRepository\r\n    name: flux-system\r\n    namespace: flux-system",
            "dependsOn:\r\n    - name: eso",
        ],
    );
    lacks(&applier, &["tier"]);
    let release = &home.yaml("apps/shop/web/app/helmrelease.yaml")["spec"];
    assert_eq!(release["install"]["remediation"]["retries"], 3);
    assert_eq!(release["upgrade"]["remediation"]["retries"], 5);
    assert_eq!(
        release["chart"]["spec"]["sourceRef"]["namespace"],
        "flux-system"
    );
    let values = home.read("apps/shop/web/app/helm/values.yaml");
    has(
        &values,
        &["className: internal", "web.${DOMAIN}", "name: web-secret"],
    );
    lacks(&values, &["external-dns"]);
    has(
        &home.read("meta/repos/web.yaml"),
        &["interval: 2h", "url: https://charts.example\r"],
    );
    assert_eq!(
        home.read("meta/repos/kustomization.yaml"),
        "resources:\r\n  # The first one.\r\n  - ./known.yaml\r\n  - ./web.yaml\r\n"
    );
    assert_eq!(
        home.read("apps/kustomization.yaml"),
        "resources: [./base, ./shop]\r\n"
    );
    if let Some(built) = home.flux(
        "flux-system",
        "web",
        "apps/shop/web/ks.yaml",
        "apps/shop/web/app",
    ) {
        has(
            &built,
            &[
                "kind: ExternalSecret",
                "- kind: ConfigMap\n    name: web-values-",
            ],
        );
    }

    home.write("template/apps/base/kustomization.yaml.j2", "");
    let known = "--chart https://known.example --chart-name web --offline ../charts";
    let output = home.new_app(&format!(
        "base/public {known} --ingress external --host www"
    ));
    has(
        &output,
        &[
            "HelmRepository known",
            "from the internet",
            "same edit in template/",
        ],
    );
    lacks(&output, &["meta/repos"]);
    let values = home.read("apps/base/public/app/helm/values.yaml");
    has(
        &values,
        &[
            "className: external",
            "www.${DOMAIN}",
            "/target: \"external.${DOMAIN}\"",
        ],
    );
}

#[test]
fn without_a_kustomization_for_each_app_the_folder_is_listed_in_one_cluster() {
    let home = Home::new(PLAIN);
    home.refuses(
        &format!("shop/web {HTTP}"),
        3,
        "clusters/live, clusters/test",
    );
    let output = home.new_app(&format!("shop/web {HTTP} --cluster test"));
    has(
        &output,
        &["not exposed: the repository has no internal IngressClass"],
    );
    assert_eq!(
        home.read("apps/test/kustomization.yaml"),
        "resources:\n- ../base/wiki\n- ../base/web\n"
    );
    lacks(&home.read("apps/live/kustomization.yaml"), &["web"]);
    let listed = home.read("apps/base/web/kustomization.yaml");
    assert!(
        listed.ends_with("resources:\n- namespace.yaml\n- repository.yaml\n- release.yaml\n"),
        "{listed}"
    );
    let release = home.read("apps/base/web/release.yaml");
    assert!(release.starts_with("apiVersion"), "{release}");
    has(
        &release,
        &["namespace: shop", "releaseName: web", "interval: 50m"],
    );
    if let Some(built) = home.flux(
        "flux-system",
        "apps",
        "clusters/test/apps.yaml",
        "apps/test",
    ) {
        has(&built, &["url: https://charts.example", "name: shop\n"]);
    }
}

#[test]
fn the_first_app_is_an_example_for_the_second() {
    let home = Home::new(EMPTY);
    home.write(".nico.yaml", "fluxVersion: '2.5'\n");
    home.new_app(&format!("shop/web {OCI}"));
    home.new_app(&format!("tools/wiki {OCI}"));
    for file in [
        "namespace.yaml",
        "kustomization.yaml",
        "web/ks.yaml",
        "web/app/helmrelease.yaml",
    ] {
        let first = format!("clusters/home/apps/shop/{file}");
        let renamed = |text: &str| text.replace("shop", "tools").replace("web", "wiki");
        assert_eq!(home.read(&renamed(&first)), renamed(&home.read(&first)));
    }
    let app = "clusters/home/apps/shop/web";
    has(
        &home.read(&format!("{app}/app/ocirepository.yaml")),
        &["v1beta2"],
    );
    has(
        &home.read(&format!("{app}/ks.yaml")),
        &["&app web\n  namespace: flux-system", "wait: true"],
    );
    home.refuses(
        &format!("other/web {OCI}"),
        3,
        "Kustomization flux-system/web already exists",
    );
    if let Some(built) = home.flux(
        "flux-system",
        "web",
        &format!("{app}/ks.yaml"),
        &format!("{app}/app"),
    ) {
        has(&built, &["kind: HelmRelease", "namespace: shop"]);
    }
}

#[test]
fn the_reference_repository_gets_apps_in_its_own_style() {
    let Some(reference) = shared_or_skip("gitops/anton-2025-06") else {
        return;
    };
    let home = Home::new("");
    for (path, bytes) in files(&reference) {
        if let Some(bytes) = bytes {
            home.write(
                path.strip_prefix(&reference).unwrap().to_str().unwrap(),
                bytes,
            );
        }
    }
    let output = home.new_app(&format!(
        "default/web {HTTP} --secret TOKEN --vault Homelab"
    ));
    has(
        &output,
        &[
            "flux/meta/repos/web.yaml",
            "onepassworditem.yaml",
            "operator.create",
            "pre-existing errors",
        ],
    );
    let applier = home.read("kubernetes/apps/default/web/ks.yaml");
    let depends =
        "  dependsOn:\n    - name: onepassword-connect\n      namespace: external-secrets\n";
    has(&applier, &[depends]);
    assert_eq!(
        applier.replace(depends, ""),
        home.read("kubernetes/apps/default/echo/ks.yaml")
            .replace("echo", "web")
    );
    let release = home.read("kubernetes/apps/default/web/app/helmrelease.yaml");
    has(&release, &["className: internal", "web.${SECRET_DOMAIN}"]);
    lacks(&release, &["-1", "cloudflared"]);

    for version in ["4.0.1", "4.1.0"] {
        home.add(&TestChart::new("app-template", version));
    }
    let chart = "--chart oci://ghcr.io/bjw-s-labs/helm/app-template --offline ../charts";
    let output = home.new_app(&format!(
        "media/tv {chart} --image r.example/tv:1.0 --port 80"
    ));
    has(&output, &["app-template 4.0.1", "IngressClass internal"]);
    has(
        &home.read("kubernetes/apps/media/kustomization.yaml"),
        &["components/common", "repos/app-template"],
    );
    assert!(!home.path("kubernetes/apps/media/namespace.yaml").exists());
    let app = "kubernetes/apps/media/tv";
    if let Some(built) = home.flux(
        "media",
        "tv",
        &format!("{app}/ks.yaml"),
        &format!("{app}/app"),
    ) {
        has(
            &built,
            &[
                "repository: r.example/tv",
                "tag: \"1.0\"",
                "namespace: media",
            ],
        );
    }
}

#[test]
fn a_new_source_gets_the_secret_of_its_registry_where_that_exists() {
    let home = Home::new(PATCHES);
    let source = |namespace: &str| {
        home.read(&format!(
            "kubernetes/apps/{namespace}/web/app/ocirepository.yaml"
        ))
    };
    has(&home.new_app(&format!("shop/web {OCI}")), &["`secretRef:"]);
    lacks(&source("shop"), &["login"]);
    home.new_app(&format!("network/web {OCI} --host other"));
    has(&source("network"), &["secretRef:", "name: login"]);

    let home = Home::new(PATCHES);
    home.new_app("network/web --chart oci://charts.example/team/web --offline ../charts");
    lacks(
        &home.read("kubernetes/apps/network/web/app/ocirepository.yaml"),
        &["login"],
    );
}

#[test]
fn routes_tell_the_domain_and_one_app_does_not_name_the_secret() {
    let home = Home::new(PLAIN);
    let release = home.read("apps/base/wiki/release.yaml");
    let more = "
  values:
    route: {app: {hostnames: ['{{ .Release.Name }}.home.example'], parentRefs: [{name: internal}]}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: internal, namespace: wiki}
spec: {gatewayClassName: edge, listeners: [{name: http, port: 80, protocol: HTTP}]}
---
apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata: {name: wiki-warehouse-login, namespace: wiki}
spec: {secretStoreRef: {kind: ClusterSecretStore, name: vault}}
---
apiVersion: external-secrets.io/v1
kind: ClusterSecretStore
metadata: {name: vault}
spec: {provider: {vault: {server: 'https://vault.example'}}}
";
    home.write(
        "apps/base/wiki/release.yaml",
        release.trim_end().to_owned() + more,
    );
    let output = home.new_app(&format!(
        "wiki/web {HTTP} --cluster live --secret TOKEN --dry-run"
    ));
    has(&output, &["web.home.example", "name: web-secret"]);
    lacks(&output, &["web-warehouse"]);
}
