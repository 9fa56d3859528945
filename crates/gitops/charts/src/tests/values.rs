//! Keys, schemas and defaults.

use super::comparison::{RELEASE, check, findings};

#[test]
fn keys_that_are_gone_are_found_at_their_line() {
    let sub = |values: &str| {
        format!(
            "{{}}\n== Chart.yaml\ndependencies: [{{name: db, version: '*', alias: store}}]\n\
                == charts/db/Chart.yaml\n== charts/db/values.yaml\n{values}"
        )
    };
    check(&[
        (
            "values:\n  a:\n    b: 2",
            "a: {b: 1, c: 1}",
            "a: {c: 1}",
            &["error 8 `a.b` was removed, and"],
        ),
        (
            "values: {port: 2}",
            "port: 1",
            "web: {port: 1}",
            &[
                "error 6 `port` was removed, and Helm will ignore your value; the chart has `web.port`",
            ],
        ),
        (
            "values: {a: {b: 2, c: 2}}",
            "a: {b: 1, c: 1}",
            "d: 1",
            &["error 6 `a` was removed"],
        ),
        (
            "values: {a: 1}",
            "a: 1",
            "",
            &["info 6 `a` was removed; you set it to its old default"],
        ),
        (
            "values: {replica: 2}",
            "replicas: 1",
            "replicas: 1",
            &["info 6 `replica` is unknown to both versions; the chart has `replicas`"],
        ),
        (
            "values: {a: 2}",
            "",
            "a: 1",
            &["info 6 `a` was ignored until now"],
        ),
        (
            "values: {a: 2}",
            "\n== templates/a\n{{ .Values.a }}",
            "\n== templates/a\n{{/* .Values.a */}}",
            &["error 6 `a` was removed"],
        ),
        (
            "values: {a: {b: 2}}",
            "a: {b: 1, c: 1}",
            "a: {c: 1}\n== templates/a\n{{ with .Values.a }}{{ .c }}{{ end }}{{ .b }}",
            &["error 6 `a.b` was removed"],
        ),
        (
            "values: {a: {b: 2}}",
            "a: {b: 1, c: 1}",
            "a: {c: 1}\n== templates/a\n{{ include \"x\" .Values.a }}",
            &["warning 6 `a.b` is no longer mentioned"],
        ),
        (
            "values: {env: {A: b}}",
            "env: {}",
            "env: []",
            &["warning 6 `env` is now a list in the chart, but your value is a mapping"],
        ),
        (
            "values: {store: {a: 2}}",
            &sub("a: 1"),
            &sub("b: 1"),
            &["error 6 `store.a` was removed"],
        ),
        (
            "values: {db: {a: 2}}",
            &sub("a: 1"),
            &sub("a: 1"),
            &["info 6 `db` is unknown to both"],
        ),
        (
            "values: {store: {a: 2}}",
            &sub("a: 1"),
            "",
            &["error 6 `store` was removed"],
        ),
        (
            "valuesFrom: [{kind: ConfigMap, name: more}]",
            "a: 0\nb: false",
            "a: 0",
            &["error 18 `b` was removed"],
        ),
        (
            "valuesFrom: [{kind: Secret, name: s, targetPath: a.b}]",
            "a: {b: x, c: 1}",
            "a: {c: 1}",
            &["error 6 `a.b` was removed"],
        ),
        (
            "valuesFrom: [{kind: Secret, name: s}]",
            "",
            "",
            &["info 0 the values of Secret s (Secrets are not read)"],
        ),
    ]);
}

#[test]
fn values_files_take_the_place_of_the_defaults() {
    let files = "  chart: {spec: {valuesFiles: [big.yaml], chart:";
    let release = RELEASE.replace("  chart: {spec: {chart:", files) + "  values: {a: {b: 2}}\n";
    let old = "\n== big.yaml\na: {b: 1, c: 1}";
    for (new, expected) in [
        (
            &*old.replace("c: 1", "c: 2"),
            "warning 6 the default of `a.c`",
        ),
        ("", "error 5 `valuesFiles`: 1.2.0 has no file big.yaml"),
    ] {
        let found = findings(&release, old, new);
        assert!(
            found.len() == 1 && found[0].starts_with(expected),
            "{found:?}"
        );
    }
}

#[test]
fn keys_that_a_chart_still_takes_are_no_alarm() {
    let (ours, old) = ("values: {a: {b: {x: 2}}}", "a: {b: {}, c: 1}");
    let with = |rest: &str| format!("a: {{c: 1}}\n== {rest}");
    let template = |text: &str| with(&format!("templates/a.yaml\n{text}"));
    let schema = |text: &str| with(&format!("values.schema.json\n{text}"));
    let still = [
        "a:\n  c: 1\n  # b:\n  #   x: 1".to_owned(),
        "a: {b: {}, c: 1}".to_owned(),
        "a: {b: null, c: 1}".to_owned(),
        template("{{ $.Values.a.b.x }}"),
        template("{{- toYaml .Values.a | nindent 2 }}"),
        template("{{ with .Values.a }}{{ if .c }}{{ else }}{{ end }}{{ toYaml . }}{{ end }}"),
        template("{{ range $k, $v := .Values.a }}{{ end }}"),
        template("{{ $a := .Values.a }}{{ $a.b.x }}"),
        template("{{ index .Values \"a\" \"b\" \"x\" }}"),
        template("{{ if (.Values.a).b }}{{ end }}"),
        template("{{ dig \"b\" \"x\" 1 .Values.a }}"),
        template("{{ define \"x\" }}{{ .b.x }}{{ end }}{{ include \"x\" .Values.a }}"),
        with(
            "charts/common/Chart.yaml\ntype: library\n== charts/common/templates/_a.tpl\n{{ .context.Values.a.b }}",
        ),
        schema(
            r##"{"properties": {"a": {"$ref": "#/$defs/a"}}, "$defs": {"a": {"allOf": [{"properties": {"b": {}}}]}}}"##,
        ),
        schema(
            r#"{"properties": {"a": {"additionalProperties": {"type": ["object", "integer"]}}}}"#,
        ),
    ];
    for new in &still {
        check(&[(ours, old, new, &[])]);
    }
    check(&[
        (
            "values: {resources: {limits: {cpu: 1}}}",
            "resources: {}",
            "resources: {}",
            &[],
        ),
        (
            "values: {podAnnotations: {a.io/b: c}}",
            "podAnnotations: {}",
            "podAnnotations: {}",
            &[],
        ),
        ("values: {global: {domain: a}}", "", "", &[]),
        ("values: {a: null}", "a: 1", "", &[]),
        (
            "values: {a: {enabled: false, b: 2}}",
            "a: {enabled: true, b: 1}",
            "a: {enabled: true}",
            &["info 6 `a.b` was removed"],
        ),
        ("values: {a: 2}", "a: 1", "a: 1\nb: {c: 1}", &[]),
    ]);
}

#[test]
fn only_new_refusals_of_a_schema_are_errors() {
    let schema = |text: &str| format!("a: 1\n== values.schema.json\n{text}");
    let of_a = |text: &str| schema(&format!(r#"{{"properties": {{"a": {text}}}}}"#));
    let (number, required) = (
        &of_a(r#"{"type": "integer"}"#),
        &schema(r#"{"required": ["a"]}"#),
    );
    let forms = &of_a(
        r#"{"oneOf": [{"type": "integer"}, {"type": "object", "properties": {"b": {"enum": [1]}}}]}"#,
    );
    let sub = |text: &str| {
        format!(
            "db: {{a: x}}\n== Chart.yaml\ndependencies: [{{name: db, version: '*', condition: db.enabled}}]\n\
                == charts/db/Chart.yaml\n== charts/db/values.yaml\n{}",
            text.replace("== ", "== charts/db/")
        )
    };
    let exclusive = &of_a(r#"{"type": "object", "not": {"anyOf": [{"required": ["b", "c"]}]}}"#)
        .replacen("a: 1", "a: {}", 1);
    check(&[
        (
            "values: {a: 2}",
            "a: {}",
            exclusive,
            &["error 6 the schema rejects `a`: it is not of type \"object\""],
        ),
        (
            "values: {a: {b: 1, c: 1}}",
            "a: {}",
            exclusive,
            &["error 6 the schema rejects `a`: it cannot have `b` and `c` together"],
        ),
        (
            "values: {a: '${PLAIN}'}",
            "a: 1",
            number,
            &["error 6 the schema rejects `a`: it is not of type \"integer\""],
        ),
        (
            "values: {a: x}",
            number,
            number,
            &["info 6 the schema rejects `a`"],
        ),
        ("values: {a: '${SEALED}'}", "a: 1", number, &[]),
        (
            "values: {a: x}\nupgrade: {disableSchemaValidation: true}",
            "a: 1",
            number,
            &["info 6 the schema rejects"],
        ),
        (
            "valuesFrom: [{kind: ConfigMap, name: more, valuesKey: port, targetPath: a}]\nvalues: {a: x}",
            "a: 1",
            number,
            &[],
        ),
        (
            "values: {a: null}",
            "a: 1",
            required,
            &["error 6 the schema requires `a`"],
        ),
        (
            "valuesFrom: [{kind: Secret, name: s}]",
            "a: 1",
            &schema(r#"{"required": ["b"]}"#),
            &[
                "warning 0 the schema requires `b`, unless",
                "info 0 the values of",
            ],
        ),
        (
            "values: {b: 2}",
            "a: 1\nb: 1",
            &schema(r#"{"properties": {"a": {}}, "additionalProperties": false}"#),
            &["error 6 the schema does not allow `b`"],
        ),
        (
            "values:\n  a:\n    b: 2",
            "a: 1",
            forms,
            &["error 8 the schema rejects `a.b`"],
        ),
        ("values: {a: {b: '${SEALED}'}}", "a: 1", forms, &[]),
        (
            "values: {a: x}",
            "a: 1",
            &of_a(r#"{"$ref": "https://schemas.example/a.json#/b"}"#),
            &["info 0 the parts of the schema of app"],
        ),
        (
            "values: {}",
            &sub("a: 1"),
            &sub(number),
            &["error 0 the schema rejects `db.a`"],
        ),
        (
            "values: {db: {enabled: false}}",
            &sub("a: 1"),
            &sub(number),
            &[],
        ),
    ]);
}

#[test]
fn defaults_count_where_they_meet_our_values() {
    check(&[
        (
            "values: {a: {b: 2}}",
            "a: {b: 1, chroot: 'sha256:1', image: {digestChroot: x}}",
            "a: {b: 1, chroot: 'sha256:2', image: {digestChroot: z}}",
            &[],
        ),
        (
            "values: {a: {b: 2}}",
            "a: {b: 1, c: {d: 1}}",
            "a: {b: 1, c: {d: 2}}",
            &["info 0 1 default that you do not override changed: `a.c.d`"],
        ),
        (
            "values: {resources: {requests: {cpu: 2}}}",
            "resources: {requests: {}, limits: {cpu: 2}}",
            "resources: {requests: {}, limits: {cpu: 1}}",
            &["warning 6 the default of `resources.limits.cpu`"],
        ),
        (
            "values: {a: {b: 2}}",
            "a: {b: 1, c: 1}",
            "a: {b: 1, c: 2}",
            &[
                "warning 6 the default of `a.c` changes from 1 to 2, inside `a`, which you customize",
            ],
        ),
        (
            "values: {a: {b: 3}}",
            "a: {b: 1}",
            "a: {b: 2}",
            &["info 6 the default of `a.b` changes from 1 to 2; your value overrides it"],
        ),
        (
            "values: {r: {cpu: 1}}",
            "r: {}",
            "r: {memory: 1Gi}\n== templates/a\n{{ toYaml .Values.r }}",
            &["warning 6 the default of `r.memory` changes from nothing to \"1Gi\""],
        ),
        (
            "values: {}",
            "a: {b: 1}",
            "a: {b: 2}",
            &["info 0 1 default that you do not override changed: `a.b` (1 → 2)"],
        ),
        (
            "values: {a: {b: 2}}",
            "a: {b: 1, c: ''}",
            "a: {b: 1, c: null, new: 1}",
            &[],
        ),
        (
            "values: {a: {enabled: false}}",
            "a: {enabled: true, c: 1}",
            "a: {enabled: true, c: 2}",
            &[],
        ),
    ]);
}

#[test]
fn a_key_that_only_defaults_or_comments_still_have_is_a_warning() {
    let chart =
        |values: &str, action: &str| format!("{values}\n== templates/a\n{{{{ {action} }}}}");
    let old = &chart("a: {b: 1}", ".Values.a.b");
    let (ours, unread) = (
        "values: {a: {b: 2}}",
        &["warning 6 `a.b` is no longer read"][..],
    );
    let list = &chart("l: [{host: a}]", "range .Values.l }}{{ .host");
    let items = "values: {l: [{host: b}]}";
    check(&[
        (ours, old, &chart("a: {b: 1, c: 1}", ".Values.a.c"), unread),
        (
            ours,
            old,
            &chart("a:\n  c: 1\n  # b: now c", ".Values.a.c"),
            unread,
        ),
        (ours, old, &chart("a: {b: 1}", "toYaml .Values.a"), &[]),
        (
            ours,
            old,
            &chart("a: {b: 1}", "if $a := .Values.a }}{{ $a.b"),
            &[],
        ),
        (
            items,
            list,
            &list.replace("host", "name"),
            &["warning 6 `l` has items with `host`", "info 6 the default"],
        ),
        (
            items,
            list,
            &chart("l: [{host: a}]", "toYaml .Values.l"),
            &[],
        ),
    ]);
}
