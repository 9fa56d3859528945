use serde_json::json;

use super::*;

const HEAD: (&str, &[u8]) = ("Chart.yaml", b"name: web\nversion: 1.0.0\n");

fn archive(all: &[(&str, &[u8])]) -> Vec<u8> {
    let all = all.iter().map(|it| (it.0.to_owned(), it.1.to_vec()));
    files::pack(&all.collect()).unwrap()
}

fn refusal(archive: Vec<u8>) -> String {
    Chart::from_archive(archive).unwrap_err().to_string()
}

#[test]
fn fields_and_values_are_read_as_by_helm() {
    let head = "\u{feff}name: web\r\nversion: v1.2\r\nappVersion: 7\r\ndeprecated: true\r\n\
                kubeVersion: '>=1.25.0-0'\r\nannotations: {a: b}\r\n";
    let values = "# only a comment\n---\na: &a {b: yes, c: 0644}\nd: {<<: *a, e: ~}\nf: 1\nf: 2\n\
                  ---\na: {b: 'no'}\n";
    let chart = Chart::from_archive(archive(&[
        ("Chart.yaml", head.as_bytes()),
        ("requirements.yaml", b"dependencies: [{name: db, alias: x}]"),
        ("values.yaml", values.as_bytes()),
        ("values.schema.json", b"{\"type\": \"object\"}"),
    ]))
    .unwrap();
    assert_eq!(chart.version.as_str(), "v1.2");
    assert_eq!(chart.app_version.as_deref(), Some("7"));
    assert_eq!(chart.kube_version.as_deref(), Some(">=1.25.0-0"));
    assert!(chart.deprecated);
    assert_eq!(chart.annotations["a"], "b");
    assert_eq!(chart.dependencies[0]["alias"], "x");
    let expected =
        json!({"a": {"b": "no", "c": 420}, "d": {"b": true, "c": 420, "e": null}, "f": 2});
    assert_eq!(chart.values, expected);
    assert_eq!(chart.schema.unwrap()["type"], "object");
}

#[test]
fn empty_files_are_no_values_and_no_schema() {
    let all = [HEAD, ("values.yaml", b""), ("values.schema.json", b"\n")];
    let chart = Chart::from_archive(archive(&all)).unwrap();
    assert_eq!((chart.values, chart.schema), (json!({}), None));
}

#[test]
fn subcharts_are_found_in_folders_and_in_archives() {
    let inner = archive(&[HEAD, ("values.yaml", b"deep: true")]);
    let chart = Chart::from_archive(archive(&[
        HEAD,
        ("charts/db/Chart.yaml", b"name: db\nversion: 2.0.0"),
        ("charts/db/charts/web-1.0.0.tgz", &inner),
        ("charts/_ignored/a", b""),
        ("charts/db-2.0.0.tgz.prov", b""),
    ]))
    .unwrap();
    assert_eq!(chart.subcharts.len(), 1);
    assert_eq!(chart.subcharts[0].subcharts[0].values["deep"], true);
}

#[test]
fn a_refusal_names_the_file() {
    let whole = archive(&[HEAD]);
    let nested = (0..=DEEPEST).fold(whole.clone(), |inner, _| {
        archive(&[HEAD, ("charts/a.tgz", &inner)])
    });
    for (bytes, expected) in [
        (b"<html>".to_vec(), "not a gzip archive"),
        (whole[..whole.len() - 4].to_vec(), "truncated or corrupt"),
        (archive(&[("a", b"")]), "no Chart.yaml"),
        (archive(&[("Chart.yaml", b"name: a")]), "has no version"),
        (archive(&[HEAD, ("values.yaml", b"[")]), "values.yaml: "),
        (archive(&[HEAD, ("values.yaml", b"[1]")]), "not a mapping"),
        (archive(&[HEAD, ("..\\x", b"")]), "outside the chart"),
        (archive(&[HEAD, ("charts/a.tgz", b"")]), "charts/a.tgz: "),
        (nested, "more than 16 levels deep"),
    ] {
        let found = refusal(bytes);
        assert!(found.contains(expected), "{found}");
    }
}

#[test]
fn subcharts_share_the_limit_of_size() {
    let inner = archive(&[HEAD, ("zeros", &[0; 20_000])]);
    let outer = archive(&[HEAD, ("charts/a.tgz", &inner), ("charts/b.tgz", &inner)]);
    let load = |bytes| {
        let mut room = Room(bytes);
        Chart::of(files::unpack(&outer, &mut room)?, &mut room, 0)
    };
    assert!(load(60_000).is_ok());
    let found = load(40_000).unwrap_err().to_string();
    assert!(found.starts_with("charts/b.tgz: it is larger"), "{found}");
}
