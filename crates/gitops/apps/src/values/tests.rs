//! The forms that charts have for their values.

use super::*;
use crate::request::{self, Ingress, Secret};

fn chart(values: &str, template: &str) -> Chart {
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir(folder.path().join("templates")).unwrap();
    for (path, text) in [
        ("Chart.yaml", "{apiVersion: v2, name: web, version: 1.0.0}"),
        ("values.yaml", values),
        ("templates/a.yaml", &format!("kind: Ingress\n{template}")),
    ] {
        std::fs::write(folder.path().join(path), text).unwrap();
    }
    Chart::from_folder(folder.path()).unwrap()
}

/// The values after some edits.
fn values(chart: &Chart, edit: &dyn Fn(&mut Values<'_>)) -> Value {
    let request = Request {
        app: "shop/web".parse().unwrap(),
        source: request::chart_address("oci://r.example/web", None, false)
            .unwrap()
            .0,
        cluster: None,
        ingress: Ingress::default(),
        secret: Secret::default(),
        image: None,
        port: None,
        values: None,
    };
    let mut values = Values::new(chart, &request).unwrap();
    edit(&mut values);
    values.ours
}

#[test]
fn the_host_is_set_in_the_form_of_the_chart() {
    let entrance = Entrance {
        host: "h".to_owned(),
        class: Some("c".to_owned()),
        gateway: Some(parse("name: g")),
        annotations: None,
    };
    let ingress = |rest: &str| format!("ingress: {{enabled: true, {rest}}}");
    for (defaults, template, expected) in [
        (
            "className: '', hosts: [{host: x, paths: [{path: /a}]}]",
            "",
            "className: c, hosts: [{host: h, paths: [{path: /a}]}]",
        ),
        (
            "className: '', hosts: [{host: x, paths: []}]",
            "",
            "className: c, hosts: [{host: h, paths: [/]}]",
        ),
        (
            "hosts: [x]",
            "{{ .Values.ingress.ingressClassName }}",
            "ingressClassName: c, hosts: [h]",
        ),
        (
            "className: '', hosts: []",
            "{{ .Values.ingress.hosts }}",
            "className: c, hosts: [h]",
        ),
        (
            "className: '', hosts: []",
            "{{ .host }}{{ .path }}",
            "className: c, hosts: [{host: h, paths: [{path: /, pathType: Prefix}]}]",
        ),
        (
            "ingressClassName: '', hostname: x",
            "",
            "ingressClassName: c, hostname: h",
        ),
    ] {
        let chart = chart(&ingress(defaults), template);
        let found = values(&chart, &|it| drop(it.open(&entrance)));
        assert_eq!(found, parse(&ingress(expected)), "{defaults}");
    }
    let route = "{enabled: false, parentRefs: [], hostnames: []}";
    let routed = "{enabled: true, hostnames: [h], parentRefs: [{name: g}]}";
    let both = "{enabled: false, className: '', host: x}";
    for (defaults, expected) in [
        (
            format!("route: {{main: {route}}}"),
            format!("route: {{main: {routed}}}"),
        ),
        (
            format!("{{httpRoute: {route}, ingress: {{enabled: true}}}}"),
            format!("{{ingress: {{enabled: false}}, httpRoute: {routed}}}"),
        ),
        (
            format!("{{server: {{ingress: {both}}}, api: {{ingress: {both}}}}}"),
            "server: {ingress: {enabled: true, className: c, host: h}}".to_owned(),
        ),
        (
            format!("{{a: {{ingress: {both}}}, b: {{ingress: {both}}}}}"),
            "{}".to_owned(),
        ),
        // Without a class, the default controller would take it, which may be the external one.
        (
            "ingress: {enabled: true, hosts: [x]}".to_owned(),
            "ingress: {enabled: false}".to_owned(),
        ),
        (
            "route: {enabled: false, host: x}".to_owned(),
            "{}".to_owned(),
        ),
    ] {
        let found = values(&chart(&defaults, ""), &|it| {
            it.close();
            it.open(&entrance).ok();
        });
        assert_eq!(found, parse(&expected), "{defaults}");
    }
}

#[test]
fn no_request_is_above_its_limit() {
    let of = |cpu, request, limit| {
        format!(
            "{{resources: {{requests: {{cpu: {cpu}, memory: {request}}}, limits: {{memory: {limit}}}}}}}"
        )
    };
    for (defaults, expected) in [
        ("resources: {}", of("10m", "128Mi", "512Mi")),
        (
            "resources: {requests: {cpu: 1, memory: 1Gi}, limits: null}",
            of("1", "1Gi", "2048Mi"),
        ),
        (
            "resources: {limits: {memory: 64M}}",
            of("10m", "64M", "64M"),
        ),
        (
            "{a: {resources: {}}, b: {enabled: false, resources: {}}}",
            format!("a: {}", of("10m", "128Mi", "512Mi")),
        ),
        ("rbac: {resources: [pods]}", "{}".to_owned()),
    ] {
        let found = values(&chart(defaults, ""), &|it| drop(it.set_resources()));
        assert_eq!(found, parse(&expected), "{defaults}");
    }
}

#[test]
fn a_secret_goes_where_the_chart_has_an_evident_place() {
    for (defaults, expected) in [
        (
            "{envFrom: [], env: []}",
            "envFrom: [{secretRef: {name: s}}]",
        ),
        ("{envFromSecret: '', env: {}}", "envFromSecret: s"),
        (
            "extraEnvs: [{name: A}]",
            "extraEnvs: [{name: A}, {name: K, valueFrom: {secretKeyRef: {name: s, key: K}}}]",
        ),
        (
            "server: {existingSecret: ''}",
            "server: {existingSecret: s}",
        ),
        ("{redis: {existingSecret: ''}, env: {}}", "{}"),
    ] {
        let found = values(&chart(defaults, ""), &|it| {
            it.set_secret("s", &["K".to_owned()]);
        });
        assert_eq!(found, parse(expected), "{defaults}");
    }
}
