//! Charts from registries, and their values against the real `helm`.

use nico_simulated_registry::{Fault, Registry, TestChart};

use super::{ANCHORS, EMPTY, Home, OCI, PATCHES, has, lacks, web};

#[test]
fn charts_come_from_registries_whose_faults_are_named() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let registry = runtime.block_on(Registry::start()).unwrap();
    for version in ["1.0.0+a", "1.10.0", "1.9.0", "2.0.0-rc.1"] {
        registry.push(&web(version));
    }
    let home = Home::new(EMPTY);
    let oci = format!("--plain-http --chart {}", registry.oci_url("web"));
    let http = format!(
        "--chart {}/web",
        registry.repository_url().trim_end_matches('/')
    );
    for (fault, more, words) in [
        (Fault::Slow, " --timeout 200ms", "timed out"),
        (Fault::Status(403), "", "denied access"),
        (Fault::Garbage, "", &registry.host()),
    ] {
        registry.fail(fault);
        home.refuses(&format!("shop/web {oci}{more}"), 3, words);
        registry.mend();
    }
    home.refuses(&format!("shop/web {http} --version 7"), 3, "no version 7");
    has(&home.new_app(&format!("shop/a {http}")), &["web 1.10.0"]);
    home.new_app(&format!("shop/b {oci}:1.0.0_a"));
    let source = home.read("clusters/home/apps/shop/b/app/ocirepository.yaml");
    has(&source, &["insecure: true", "tag: 1.0.0_a"]);
}

#[test]
fn helm_renders_its_own_starter_chart_with_the_values() {
    if !Home::has_program("helm") {
        return;
    }
    for (repository, file, pointer, expected) in [
        (
            ANCHORS,
            "apps/shop/site/app/helm/values.yaml",
            "",
            "ingressClassName: internal",
        ),
        (
            PATCHES,
            "kubernetes/apps/shop/site/app/helmrelease.yaml",
            "/spec/values",
            "name: envoy-internal",
        ),
    ] {
        let home = Home::new(repository);
        home.run("helm", "create ../charts/site", "", 0);
        home.new_app(
            "shop/site --chart oci://charts.example/site --offline ../charts --host site.example",
        );
        let values = home.yaml(file).pointer(pointer).unwrap().to_string();
        let rendered = home.run(
            "helm",
            "template site ../charts/site --values -",
            &values,
            0,
        );
        has(&rendered, &[expected, "site.example", "memory: 512Mi"]);
        lacks(&rendered, &["/headers", "chart-example"]);
    }
}

#[test]
fn the_schemas_of_subcharts_refuse_what_they_refuse_in_helm() {
    let schema = r#"{"required": ["user"], "additionalProperties": false, "properties": {"user": {}, "n": {},
        "enabled": {"type": "boolean"}, "global": {"properties": {"zone": {"type": "string"}}}}}"#;
    let db = TestChart::new("db", "1.0.0")
        .values("user: app")
        .file("values.schema.json", schema);
    let dependencies = "[{name: db, version: 1.x, alias: store, condition: store.enabled}]";
    let chart = TestChart::new("web", "3.0.0")
        .field("dependencies", dependencies)
        .subchart(&db);
    let home = Home::new(EMPTY);
    home.add(&chart);
    let has_helm = Home::has_program("helm");
    for (values, refusal) in [
        ("store: {'n': 1}", None),
        ("store: {n: 1}", Some("does not allow `store.false`")),
        ("store: {user: null}", Some("requires `store.user`")),
        ("store: {enabled: no, other: 1}", None),
        ("global: {zone: 1}", Some("rejects `store.global.zone`")),
    ] {
        home.write("../values.yaml", values);
        let line = format!("shop/web {OCI} --dry-run --values ../values.yaml");
        let code = i32::from(refusal.is_some());
        home.refuses(&line, code * 2, refusal.unwrap_or("Would add"));
        if has_helm {
            let line = "template ../charts/web-3.0.0.tgz --values ../values.yaml";
            home.run("helm", line, "", code);
        }
    }
}
