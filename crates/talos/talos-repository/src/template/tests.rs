use serde_json::json;

use super::*;
use crate::yaml::Checked as _;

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
        data,
        &environment,
        vec!["hunter2".to_owned()],
        memory.recall(entry),
    );
    let expanded = expand(template, &Origin::new("a.tpl", 1), &mut context);
    Ok((
        expanded.map_err(|error| error.to_string())?,
        context.secrets,
    ))
}

/// Also run through helm, which has Go's engine and sprig, where it is installed.
const CASES: &[(&str, &str)] = &[
    ("{{ .Name }}/{{.Mtu}} {{ $.Off }}", "k8s-1/1500 false"),
    (
        "a \n {{- 1 -}} \n b {{-1}}{{/* }} */}}{{- /* c */ -}} c",
        "a1b -1c",
    ),
    (
        "{{ if .Off }}1{{ else if eq .Name `x` \"k8s-1\" }}2{{ else }}3{{ end }}",
        "2",
    ),
    ("{{ range .List }}{{ . }}{{ $.Mtu }}{{ end }}", "a1500b1500"),
    (
        "{{ range $i, $x := .List }}{{ $i }}{{ $x }}{{ end }}",
        "0a1b",
    ),
    (
        "{{ range $k, $v := .Map }}{{ $k }}{{ $v }}{{ end }}",
        "a<z1",
    ),
    ("{{ range .None }}x{{ else }}none{{ end }}", "none"),
    (
        "{{ with .Map }}{{ .z }}{{ end }}{{ with .Off }}x{{ end }}",
        "1",
    ),
    (
        "{{ $a := 1 }}{{ if true }}{{ $a = 2 }}{{ $a := 3 }}{{ end }}{{ $a }}",
        "2",
    ),
    (
        "{{ and .Off .Missing }} {{ or .Name .Missing }} {{ or .Off 0 }}",
        "false k8s-1 0",
    ),
    (
        "{{ index .Map \"x\" | default 9 }} {{ index .List 1 }} {{ (index . \"Map\").z }}",
        "9 b 1",
    ),
    (
        "{{ not (gt .Mtu 1500) }} {{ le .Mtu 1500 }} {{ ne .Name \"}}\" }}",
        "true true true",
    ),
    (
        "{{ printf \"%s:%d %q%% %v\" .Name .Mtu \"a\" .Off }}",
        "k8s-1:1500 \"a\"% false",
    ),
    (
        "{{ .Name | upper | replace \"-\" \"_\" | trimPrefix \"K\" | quote }}",
        "\"8S_1\"",
    ),
    (
        "{{ join \",\" .List | squote }} {{ splitList \"-\" .Name | last }}",
        "'a,b' 1",
    ),
    (
        "{{ toJson .Map }} {{ len .List }} {{ b64enc .Name }}",
        r#"{"a":"\u003c","z":1} 2 azhzLTE="#,
    ),
    (
        "{{ \"a\\nb\" | indent 2 }}{{ nindent 1 \"c\" }}",
        "  a\n  b\n c",
    ),
    (
        "{{ hasKey .Map \"z\" }} {{ has \"c\" .List }} {{ ternary 1 2 (hasPrefix \"k\" .Name) }}",
        "true false 1",
    ),
    (
        r#"{{ range list "1.13.9" "v1.14.0-rc.1" "1.14.1" "2.0.0" }}{{ $v := . }}{{ range list ">= 1.14.0-0" ">=1.14" "<1.14.0" "~1.13" "^1.13.2" "1.14.x" "1.13.9 || >1" "1.12 - 1.13" ">1.13, <=1.14" "!=1.14.1" }}{{ semverCompare . $v | ternary 1 0 }}{{ end }} {{ end }}{{ (semver "v1.14.2").Minor }}"#,
        "0011101101 1000000000 1100110010 1100001001 14",
    ),
    (
        r#"{{ range 6 }}{{ if eq . 1 }}{{ continue }}{{ end }}{{ if eq . 4 }}{{ break }}{{ end }}{{ . }}{{ end }}{{ block "own" .Name }}<{{ $ }}>{{ end }}{{ template "own" 1 }}"#,
        "023<k8s-1><1>",
    ),
    (
        r#"{{ printf "%02d|%-3s|%3s|%x|%.2f|%03d" 1 "a" "b" 255 1.5 -1 }} {{ .List }} {{ .Map }} {{ print 1 2 "a" 3 }} {{ cat 1 "a" }}"#,
        "01|a  |  b|ff|1.50|-01 [a b] map[a:< z:1] 1 2a3 1 a",
    ),
    (
        r#"{{ add 1 "2" .Mtu }} {{ sub 1 3 }} {{ mul 2 3 }} {{ div 7 2 }} {{ mod 7 2 }} {{ max 1 5 }} {{ int "010" }} {{ atoi "010" }} {{ addf 0.1 0.2 }} {{ divf 1 4 }} {{ ceil 1.2 }} {{ round 1.26 1 }} {{ until 3 }} {{ untilStep 1 6 2 }} {{ seq 3 1 }}"#,
        "1503 -2 6 3 1 5 8 10 0.3 0.25 2 1.3 [0 1 2] [1 3 5] 3 2 1",
    ),
    (
        r#"{{ $l := list 2 1 2 "" }}{{ uniq $l | compact }} {{ rest .List }} {{ initial .List }} {{ concat .List (list 1) | reverse }} {{ without $l 2 "" }} {{ mustAppend .List 1 }} {{ prepend .List 1 }} {{ slice $l 1 3 }} {{ chunk 1 .List }} {{ list "b" 1 | sortAlpha }}"#,
        "[2 1] [b] [a] [1 b a] [1] [a b 1] [1 a b] [1 2] [[a] [b]] [1 b]",
    ),
    (
        r#"{{ $d := dict "a" 1 "b" (dict "c" 0) }}{{ $_ := set $d "e" 2 }}{{ $_ = unset $d "a" }}{{ $_ = merge $d (dict "e" 3 "b" (dict "c" 4)) }}{{ toRawJson $d }} {{ dig "b" "c" 9 $d }} {{ dig "x" 9 $d }} {{ get $d "x" | quote }} {{ keys $d | sortAlpha }} {{ pick $d "e" }} {{ pluck "e" $d }} {{ mergeOverwrite (dict "a" 1) (dict "a" 2) }}"#,
        r#"{"b":{"c":4},"e":2} 4 9 "" [b e] map[e:2] [2] map[a:2]"#,
    ),
    (
        r#"{{ coalesce "" .Off .Name }} {{ all 1 .Off }} {{ any 1 .Off }} {{ kindIs "slice" .List }} {{ kindOf .Map }} {{ (fromJson "{\"a\": \"b\"}").a }} {{ toPrettyJson .List }}"#,
        "k8s-1 false true true map b [\n  \"a\",\n  \"b\"\n]",
    ),
    (
        r#"{{ trunc 3 .Name }} {{ trunc -1 .Name }} {{ substr 1 3 .Name }} {{ repeat 2 "a" }} {{ trimAll "k1" .Name }} {{ title "a b-c" }} {{ snakecase "FirstName" }} {{ kebabcase "firstName" }} {{ camelcase "first_name" }} {{ nospace "a b" }} {{ (split "-" .Name)._1 }} {{ (splitn "." 2 "a.b.c")._1 }} {{ abbrev 4 .Name }}"#,
        "k8s 1 8s aa 8s- A B-C first_name first-name FirstName ab 1 b.c k...",
    ),
    (
        r#"{{ regexMatch "^k" .Name }} {{ regexFind "[0-9]+$" .Name }} {{ regexFindAll "[0-9]" .Name -1 }} {{ regexReplaceAll "(.)-(.)" .Name "${2}${1}" }} {{ regexSplit "[8-]" .Name -1 }} {{ regexQuoteMeta "a.b-c" }}"#,
        r"true 1 [8 1] k81s [k s 1] a\.b-c",
    ),
    (
        r#"{{ b64dec "YQ==" }} {{ b32enc "abc" }} {{ b32dec "MFRGG===" }} {{ sha1sum "" | trunc 8 }} {{ sha256sum "" | trunc 8 }} {{ adler32sum "a" }} {{ base "/a/b.c" }} {{ dir "/a/b.c" }} {{ ext "/a/b.c" }} {{ clean "a/../../b/" }} {{ $u := urlParse "https://[::1]:6443/a?b" }}{{ $u.hostname }} {{ $u.host }} {{ $u.path }}"#,
        "a MFRGG=== abc da39a3ee e3b0c442 6422626 b.c /a .c ../b ::1 [::1]:6443 /a",
    ),
    (
        r#"{{ hello }} {{ html "<a b='c'>&\"" 1 }} {{ js "<a='b'>\\\n é" }} {{ urlquery "a b/é~+" }} {{ urlParse "https://u:p@a:1/b?c=d#e" | urlJoin }} {{ dict "host" "a" "path" "b c" | urlJoin }}"#,
        "Hello! &lt;a b=&#39;c&#39;&gt;&amp;&#34;1 \\u003Ca\\u003D\\'b\\'\\u003E\\\\\\u000A é a+b%2F%C3%A9~%2B https://u:p@a:1/b?c=d#e //a/b%20c",
    ),
    (
        r#"{{ wrap 5 "a b c  defghijk l mnopqrs" }}|{{ wrapWith 3 "/" "a bcdefgh i" }}|{{ range list 0 5 12 }}{{ abbrevboth . 10 "1234 5678 9123 456" }} {{ end }}"#,
        "a b c\ndefghijk\nl\nmnopqrs|a/bcd/efg/h i|1234 56... ...5678... ...123 456 ",
    ),
    (
        r#"{{ range list "0" "95" "-3600" "x" }}{{ duration . }} {{ end }}{{ range list "2h10m5s" "1h" "-1.5m" "2400h" "5" }}{{ durationRound . }} {{ end }}"#,
        "0s 1m35s -1h0m0s 0s 2h 60m 1m 3mo 0s ",
    ),
    (
        r#"{{ $d := toDate "2006-01-02T15:04:05Z07:00" "2024-02-28T23:04:05Z" }}{{ $d }} {{ unixEpoch $d }} {{ dateInZone "Mon Jan _2 3:04PM 06 MST Z07:00 -0700 5.000" (dateModify "-1h30m" $d) "UTC" }} {{ htmlDateInZone 86400 "UTC" }} {{ toDate "2006-01-02" "2017-12-31" | date "02/01/2006" }} {{ mustToDate "2 January 2006" "3 May 2020" | htmlDate }} {{ toDate "2006-01-02 15:04 -0700" "2020-01-01 02:00 +0200" | unixEpoch }}"#,
        "2024-02-28 23:04:05 +0000 UTC 1709161445 Wed Feb 28 9:34PM 24 UTC Z +0000 5.000 1970-01-02 31/12/2017 2020-05-03 1577836800",
    ),
    (
        r#"{{ decryptAES "key" "MDEyMzQ1Njc4OWFiY2RlZnni0JvSQqvrJhwa1CakOOMb8J43ojQLp18rE0cQxqR6" }} {{ derivePassword 1 "long" "password" "user" "example.com" }}"#,
        "longer than one block ZedaFaxcZaso9*",
    ),
    (
        r#"{{ $n := mul 19 5 }}{{ duration 95 }} {{ duration $n }} {{ int64 3600 | duration }} {{ int 7 | duration }} {{ durationRound 1.5 }} {{ int64 7300000000000 | durationRound }}"#,
        "0s 1m35s 1h0m0s 0s 0s 2h",
    ),
    (
        r#"{{ $d := toDate "2006-01-02 15:04:05 -07" "2024-02-03 04:05:06.120 +02" }}{{ dateInZone "Janet Month 789 __2 002 _2006 pm 05.00 05,999 .9x -07 Z07 -070000 Z07:00:00 %d" $d "Asia/Kolkata" }}|{{ dateInZone "15 Z07 MST" $d "No/Where" }}"#,
        "Janet Month 789  34 034 _2024 am 06.12 06,12 .1x +05 +05 +053000 +05:30:00 %d|02 Z UTC",
    ),
    (
        r#"{{ toDate "Mon, 02 Jan 06 3:04:05.000PM MST" "Mon, 03 Feb 99 1:02:03.500PM UTC" }}|{{ toDate "15:04Z07" "10:30Z" }}|{{ toDate "2006 002Z0700" "2024 060+0530" }}|{{ toDate "2006" "x" | dateModify "x" }}"#,
        "1999-02-03 13:02:03.5 +0000 UTC|0000-01-01 10:30:00 +0000 UTC|2024-02-29 00:00:00 +0530 +0530|0001-01-01 00:00:00 +0000 UTC",
    ),
    (
        r#"{{ randAlpha 9 | regexMatch "^[A-Za-z]{9}$" }} {{ randNumeric 3 | regexMatch "^[0-9]{3}$" }} {{ randAlphaNum 4 | len }} {{ randAscii 5 | len }} {{ randBytes 4 | len }} {{ randInt 3 4 }} {{ shuffle "aba" | splitList "" | sortAlpha }} {{ uuidv4 | len }} {{ eq uuidv4 uuidv4 }} {{ htpasswd "a" "b" | trunc 9 }} {{ encryptAES "k" "longer than one block" | decryptAES "k" }} {{ now | dateModify "-150m" | durationRound }} {{ now | dateModify "-2h" | ago | trunc 4 }} {{ date "2006" "x" | len }}"#,
        "true true 4 5 8 3 [a a b] 36 false a:$2a$10$ longer than one block 2h 2h0m 4",
    ),
    (
        r#"{{ $ca := genPrivateKey "ecdsa" | genCAWithKey "a" 1 }}{{ $ca = buildCustomCert (b64enc $ca.Cert) (b64enc $ca.Key) }}{{ $own := genPrivateKey "ed25519" | genSignedCertWithKey "b" nil (list "c") 1 $ca }}{{ trunc 27 $own.Cert }} {{ trunc 27 $own.Key }}"#,
        "-----BEGIN CERTIFICATE----- -----BEGIN PRIVATE KEY-----",
    ),
];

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
        return eprintln!("SKIPPED, nothing was tested: helm is not installed");
    };
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    let printed = yaml::parse(&String::from_utf8(output.stdout).unwrap(), "").unwrap();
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
        ("{{ printf \"%d\" `a` }}", "the function `printf`"),
        ("{{ if .Off }}\n", "`if` without `end`"),
        ("{{ end }}", "outside of a block"),
        ("{{ .Name", "`{{` without `}}`"),
        ("{{ (.Name }}", "`(` without `)`"),
        ("{{ $a }}", "the undeclared variable `$a`"),
        ("{{ }}", "an empty command"),
        ("{{ 'é' }}", "the character `'`"),
        (&"{{ if 1 }}".repeat(100), "deeply nested"),
    ] {
        let error = run(&format!("a:\n{template}")).err().unwrap();
        assert!(error.starts_with("a.tpl:2: "), "{error}");
        assert!(
            error.contains(expected) && error.contains("--rendered DIR"),
            "{error}"
        );
    }
}

#[test]
fn values_have_the_lines_of_the_template() {
    let template =
        "{{- if .Off }}\nx: 1\n{{- end }}\na:\n{{- range .List }}\n  - {{ . }}\n{{- end }}\nb: 2\n";
    let (expanded, _) = run(template).unwrap();
    let document = expanded.parse(&expanded.text, "a.tpl").unwrap().remove(0);
    let lines: Vec<_> = document
        .list("a")
        .unwrap()
        .iter()
        .map(|item| item.place().line)
        .collect();
    assert_eq!(lines, [6, 6]);
    assert_eq!(document.get("b").unwrap().place().line, 8);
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
