mod cases;

use serde_json::json;

use super::*;
use cases::CASES;

fn run(template: &str) -> Result<(Expanded, Vec<String>), String> {
    run_with(&Memory::default(), 0, template)
}

fn run_with(
    memory: &Memory,
    entry: usize,
    template: &str,
) -> Result<(Expanded, Vec<String>), String> {
    let data = json!({
        "Name": "k8s-1", "Mtu": 1500, "Off": false, "None": [], "List": ["a", "b"],
        "Map": {"z": 1, "a": "<"}, "Password": "hunter2",
    });
    let environment = [("TOKEN".to_owned(), "t0ken".to_owned())].into();
    let mut context = Context::new(
        data.into(),
        &environment,
        vec!["hunter2".to_owned()],
        memory.recall(entry),
    );
    context.is_strict = true;
    let expanded = expand(template, &Origin::new("a.tpl", 1), &mut context);
    Ok((
        expanded.map_err(|error| error.to_string())?,
        context.secrets,
    ))
}

#[test]
fn templates_give_what_go_gives() {
    for (template, expected) in CASES {
        assert_eq!(run(template).unwrap().0.text, *expected, "{template}");
    }
}

/// Not among the cases, because helm has a `fromJson` of its own.
#[test]
fn only_the_function_with_must_fails_on_invalid_json() {
    assert_eq!(run("{{ fromJson `{` | empty }}").unwrap().0.text, "true");
    assert!(run("{{ mustFromJson `{` }}").is_err());
}

#[test]
fn go_agrees_with_the_expected_texts() {
    let chart = tempfile::tempdir().unwrap();
    let mut template = "{{ with .Values }}".to_owned();
    for (index, (case, _)) in CASES.iter().enumerate() {
        let definition = format!("{{{{ define \"{index}\" }}}}{case}{{{{ end }}}}");
        template =
            format!("{definition}{template}\nc{index}: {{{{ include \"{index}\" . | toJson }}}}");
    }
    std::fs::create_dir(chart.path().join("templates")).unwrap();
    for (file, text) in [
        ("Chart.yaml", "{apiVersion: v2, name: a, version: 1.0.0}"),
        (
            "values.yaml",
            "{Name: k8s-1, 'Off': false, None: [], List: [a, b], Map: {a: <}}",
        ),
        ("templates/a.yaml", &(template + "{{ end }}")),
    ] {
        std::fs::write(chart.path().join(file), text).unwrap();
    }
    let mut helm = std::process::Command::new("helm");
    // Numbers in a file would be floats to helm.
    helm.args(["template", "--set", "Mtu=1500,Map.z=1"])
        .arg(chart.path());
    let Ok(output) = helm.output() else {
        return nico_requirements::skip("helm is not installed");
    };
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    let printed = nico_yaml::read(&String::from_utf8(output.stdout).unwrap(), "", 1).unwrap();
    for (index, (case, expected)) in CASES.iter().enumerate() {
        assert_eq!(
            printed[0].to_json()[format!("c{index}")],
            *expected,
            "{case}"
        );
    }
}

#[test]
fn anything_else_is_refused_with_its_line() {
    for (template, expected) in [
        ("{{ mustToDate `2006` `x` }}", "the function `mustToDate`"),
        ("{{ randInt 1 1 }}", "the function `randInt`"),
        (
            "{{ buildCustomCert `YQ==` `YQ==` }}",
            "the function `buildCustomCert`",
        ),
        ("{{ .Map.typo }}", "`.Map.typo`, which has no value"),
        ("{{ template \"a\" }}", "the undefined template"),
        (
            "{{ define `a` }}{{ template `a` }}{{ end }}{{ template `a` }}",
            "deeply nested",
        ),
        ("{{ break }}", "outside of `range`"),
        (
            "{{ semverCompare `>= 1` `latest` }}",
            "the function `semverCompare`",
        ),
        ("{{ eq .Mtu \"1500\" }}", "the function `eq`"),
        ("{{ printf `%p` .Map }}", "a memory address"),
        ("{{ printf `%[2]d` 1 }}", "argument index"),
        (
            "{{ set .Map `a` (list $) }}",
            "a dictionary that contains itself",
        ),
        ("{{ merge .Map $ }}", "a dictionary that contains itself"),
        ("{{ \"\\xff\" }}", "not UTF-8"),
        ("{{ 9223372036854775808 }}", "too large"),
        ("{{ now.ISOWeek }}", "method of `time.Time`"),
        ("{{ if .Off }}\n", "`if` without `end`"),
        ("{{ end }}", "outside of a block"),
        ("{{ .Name", "`{{` without `}}`"),
        ("{{ (.Name }}", "`(` without `)`"),
        ("{{ $a }}", "the undeclared variable `$a`"),
        ("{{ }}", "an empty command"),
        ("{{ 'ab' }}", "exactly one character"),
        (&"{{ if 1 }}".repeat(100), "deeply nested"),
    ] {
        let error = run(&format!("a:\n{template}")).err().unwrap();
        assert!(error.starts_with("a.tpl:2: "), "{error}");
        assert!(
            error.contains(expected) && error.ends_with("is not supported"),
            "{error}"
        );
    }
}

#[test]
fn call_fails_as_in_both_tools() {
    let error = run("{{ call .Name }}").err().unwrap();
    assert!(error.contains("`call` needs a function"), "{error}");
}

#[test]
fn openssl_accepts_a_dsa_key() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, run("{{ genPrivateKey `dsa` }}").unwrap().0.text).unwrap();
    let mut openssl = std::process::Command::new("openssl");
    openssl
        .args(["pkey", "-check", "-noout", "-in"])
        .arg(file.path());
    let Ok(output) = openssl.output() else {
        return nico_requirements::skip("openssl is not installed");
    };
    assert!(output.stdout.starts_with(b"Key is valid"), "{output:?}");
}

#[test]
fn values_have_the_lines_of_the_template() {
    let template =
        "{{- if .Off }}\nx: 1\n{{- end }}\na:\n{{- range .List }}\n  - {{ . }}\n{{- end }}\nb: 2\n";
    let (expanded, _) = run(template).unwrap();
    let lines = expanded
        .text
        .lines()
        .zip(1..)
        .filter(|(text, _)| !text.is_empty());
    assert_eq!(
        Vec::from_iter(lines.map(|(_, line)| expanded.source_of(line))),
        [4, 6, 6, 8]
    );
}

#[test]
fn what_is_made_of_a_secret_is_secret() {
    let (_, secrets) = run("{{ b64enc .Password }} {{ env \"TOKEN\" }} {{ upper .Name }}").unwrap();
    assert_eq!(secrets, ["hunter2", "aHVudGVyMg==", "t0ken"]);
}

#[test]
fn a_template_that_is_cut_short_gives_text_or_an_error_with_its_line() {
    // With one memory, the slow hashes and keys are computed once.
    let memory = Memory::default();
    for (template, _) in CASES {
        // A complete call of `derivePassword` is not cached, and takes seconds without optimization.
        let template = template.trim_end_matches(r#"example.com" }}"#);
        for (end, _) in template.char_indices() {
            for tail in ["", "é}}", " }}"] {
                if let Err(error) = run_with(&memory, 0, &format!("{}{tail}", &template[..end])) {
                    assert!(error.starts_with("a.tpl:"), "{error}");
                }
            }
        }
    }
}

#[test]
fn changing_values_are_computed_once_for_each_node_and_warned_about() {
    let template = "{{ range 2 }}{{ randAlpha 20 }} {{ end }}\n{{ now }}\n{{ index .Map `x` }}";
    let memory = Memory::default();
    let text = |memory, entry| run_with(memory, entry, template).unwrap().0.text;
    let (first, secrets) = run_with(&memory, 0, template).unwrap();
    assert_eq!(text(&memory, 0), first.text);
    assert_ne!(text(&memory, 1)[..20], first.text[..20]);
    assert_ne!(first.text[..20], first.text[21..41]);
    assert_eq!(secrets[1..], [&first.text[..20], &first.text[21..41]]);
    assert!(first.text.ends_with("\n<no value>"));
    let warnings = memory.warnings();
    let expected = [
        "1: the result of `randAlpha` can",
        "2: the result of `now` can",
        "3: a value that is not set",
    ];
    assert_eq!(warnings.len(), expected.len());
    for (warning, expected) in warnings.iter().zip(expected) {
        assert!(
            warning.starts_with(&format!("a.tpl:{expected}")),
            "{warning}"
        );
    }
}

#[test]
fn a_signed_certificate_names_its_authority_and_its_addresses() {
    let template = r#"{{ $ca := genPrivateKey "ecdsa" | genCAWithKey "root" 2 }}{{ $ca.Cert }}
{{- (genPrivateKey "ecdsa" | genSignedCertWithKey "own" (list "192.0.2.1") (list "a.example") 3 $ca).Cert }}"#;
    let text = run(template).unwrap().0.text;
    let blocks = Vec::from_iter(x509_parser::pem::Pem::iter_from_buffer(text.as_bytes()).flatten());
    let [authority, own] = [0, 1].map(|at| blocks[at].parse_x509().unwrap());
    assert!(authority.is_ca() && !own.is_ca());
    assert_eq!(own.issuer().as_raw(), authority.subject().as_raw());
    let life = own.validity();
    assert_eq!(
        life.not_after.timestamp() - life.not_before.timestamp(),
        3 * 86_400
    );
    let names = format!(
        "{:?}",
        own.subject_alternative_name().unwrap().unwrap().value
    );
    assert!(
        names.contains("a.example") && names.contains("[192, 0, 2, 1]"),
        "{names}"
    );
}
