//! The verdicts of `nico charts` against those of `helm`.

use std::path::Path;
use std::process::Command;

use nico_simulated_registry::TestChart;

use super::{Site, VALUES, answer, chart, findings};

pub(super) fn has_helm() -> bool {
    let is_there = Command::new("helm").arg("version").output().is_ok();
    if !is_there {
        nico_requirements::skip("there is no helm on the PATH");
    }
    is_there
}

/// The output of `helm template` for a chart of the site; none if it fails.
fn template(site: &Site, chart: &TestChart, values: &str) -> Option<String> {
    site.keep(chart);
    site.write("values.yaml", values);
    let mut helm = Command::new("helm");
    helm.current_dir(site.0.path());
    helm.args(["template", "--kube-version=1.33.1", "--values=values.yaml"]);
    helm.arg(Path::new("charts").join(chart.file_name()));
    Some(answer(helm))
        .filter(|(code, _)| *code == 0)
        .map(|(_, text)| text)
}

#[test]
fn schemas_and_kube_versions_are_refused_exactly_where_helm_refuses_them() {
    if !has_helm() {
        return;
    }
    let draft = r#""$schema": "http://json-schema.org/draft-07/schema#""#;
    let cases = [
        (
            "",
            r#""$schema": "http://json-schema.org/schema#", "required": ["a"]"#.to_owned(),
            "{a: null}",
        ),
        (
            "",
            r#""properties": {"a": {"type": "integer"}}"#.to_owned(),
            "{a: 2.0}",
        ),
        (
            "",
            r#""properties": {"a": {"format": "ipv4"}}"#.to_owned(),
            "{a: x}",
        ),
        (
            "",
            format!(r#"{draft}, "properties": {{"a": {{"format": "ipv4"}}}}"#),
            "{a: x}",
        ),
        (
            "",
            r#""properties": {"a": {"oneOf": [{"minimum": 1}, {"maximum": 3}]}}"#.to_owned(),
            "{a: 2}",
        ),
        (
            "",
            r#""properties": {"a": {}}, "additionalProperties": false"#.to_owned(),
            "{b: null}",
        ),
        (">=1.33.2-0", String::new(), "{}"),
        ("1.30 - 1.33", String::new(), "{}"),
        ("^1.34 || ~1.33.1", String::new(), "{}"),
        ("soon", String::new(), "{}"),
    ];
    let (site, mut refused) = (Site::new(), Vec::new());
    for (number, (range, schema, values)) in cases.iter().enumerate() {
        let name = format!("app-{number}");
        let plain = |version| TestChart::new(&name, version).values("a: 1");
        let new = plain("1.0.1")
            .field("kubeVersion", range)
            .file("values.schema.json", format!("{{{schema}}}"));
        site.keep(&plain("1.0.0"));
        site.app(&name, "http://127.0.0.1:1", "1.0.0", values);
        refused.push(template(&site, &new, values).is_none());
    }
    let (_, pins) = site.pins("--offline ../charts --kubernetes-version 1.33.1");
    for (number, case) in cases.iter().enumerate() {
        let has_error = findings(&pins[number])
            .iter()
            .any(|one| one.starts_with("error"));
        assert_eq!(has_error, refused[number], "{case:?}: {:#}", pins[number]);
    }
    assert!(refused.contains(&true) && refused.contains(&false));
}

/// The values that Helm gives to the templates become the only ones that the next version's schema allows.
#[test]
fn values_are_merged_as_helm_merges_them() {
    if !has_helm() {
        return;
    }
    let inner = TestChart::new("inner", "1.0.0").values("x: 1\nglobal: {deep: {a: 3, c: 3}}");
    let db = TestChart::new("db", "1.0.0")
        .values("q: 1\nr: {s: yes}\nd: 1\nexports: {e: {imported: 1, a: 9}}\nglobal: {g: 2, h: 2}")
        .subchart(&inner);
    let dependencies = "[{name: db, version: 1.x, alias: one, condition: 'none,one.enabled', \
        import-values: [e, {child: r, parent: m}]}, {name: db, version: 1.x, alias: two, tags: [spare]}]";
    let parent = |name: &str, version| {
        TestChart::new(name, version)
            .field("dependencies", dependencies)
            .values("a: 1\nat: {y: 1, 'n': 1, Off: 1}\nmode: 0644\nl: [1]\nm: {x: 1, w: 1}\none: {q: 5}\nglobal: {g: 1, deep: {a: 1, b: 1}}")
            .file("templates/all.yaml", "kind: All\nvalues: {{ toJson .Values }}\n")
            .subchart(&db)
    };
    let cases = [
        "{}",
        "{a: null, at: {'y': 2, 'n': 2}, l: [2], m: {x: null, z: 2}, new: {e: 1}}",
        "{one: {q: null, r: {t: 1}, inner: {x: 2}}, two: {d: null}}",
        "{global: {g: 7, deep: {b: 7}}, two: {global: {g: 8, own: 8}}}",
        "{one: {enabled: false}, tags: {spare: false}, m: 5}",
    ];
    let site = Site::new();
    for (number, values) in cases.iter().enumerate() {
        let name = format!("app-{number}");
        let printed = template(&site, &parent(&name, "1.0.0"), values).expect("helm renders it");
        let merged = printed
            .lines()
            .find_map(|line| line.strip_prefix("values: "))
            .unwrap();
        for (version, rule) in [
            ("1.0.1", format!(r#"{{"const": {merged}}}"#)),
            ("1.1.0", format!(r#"{{"not": {{"const": {merged}}}}}"#)),
        ] {
            site.keep(&parent(&name, version).file("values.schema.json", rule));
        }
        site.app(&name, "http://127.0.0.1:1", "1.0.0", values);
    }
    for (step, expected) in [("patch", false), ("minor", true)] {
        let (_, pins) = site.pins(&format!("--offline ../charts --to {step}"));
        for (number, values) in cases.iter().enumerate() {
            let is_refused = findings(&pins[number]).contains(&"error schema null".to_owned());
            assert_eq!(is_refused, expected, "{values}: {:#}", pins[number]);
        }
    }
}

#[test]
fn a_template_that_fails_is_an_error_if_there_is_a_helm() {
    if !has_helm() {
        return;
    }
    let site = Site::new();
    let failing = "{{ if .Values.legacy }}{{ fail \"legacy is over\" }}{{ end }}";
    let db = TestChart::new("db", "1.0.0")
        .values("legacy: false")
        .file("templates/check.yaml", failing);
    site.keep(&chart("app", "1.0.0"));
    site.keep(&chart("app", "1.0.1").values(&VALUES.replace("/app", "/next")));
    site.keep(
        &chart("app", "1.1.0")
            .field("kubeVersion", ">=1.99.0")
            .subchart(&db),
    );
    site.app(
        "app",
        "http://127.0.0.1:1",
        "1.0.0",
        "{db: {legacy: true}, image: {tag: a}}",
    );
    for (step, expected, part) in [
        ("patch", 0, "images.example/next a is new"),
        ("minor", 2, "legacy is over"),
    ] {
        let mut command = site.command(&format!("--offline ../charts --to {step} --output wide"));
        command.env("PATH", std::env::var_os("PATH").unwrap());
        let (code, text) = answer(command);
        assert!(
            code == expected && text.contains(part) && !text.contains("`helm` is not in the PATH"),
            "{text}"
        );
    }
    assert_eq!(site.run("--offline ../charts").0, 0);
}
