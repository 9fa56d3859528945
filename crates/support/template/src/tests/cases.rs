//! Templates, and their output in Go.

/// Also run through helm, which has Go's engine and sprig, where it is installed.
pub(super) const CASES: &[(&str, &str)] = &[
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
    (
        r#"{{ $a := dict }}{{ $b := $a }}{{ $l := list $a }}{{ $_ := set $b "x" 1 }}{{ range $l }}{{ $_ := set . "y" 2 }}{{ end }}{{ block "put" dict "to" $a }}{{ $_ := set .to "z" 3 }}{{ end }}{{ $c := deepCopy $a }}{{ $_ = unset (first $l) "x" }}{{ $a }} {{ $c }}"#,
        r#"map[y:2 z:3] map[x:1 y:2 z:3]"#,
    ),
    (
        r#"{{ $in := dict "a" 1 }}{{ $m := merge (dict) (dict "in" $in "n" nil) (dict "in" (dict "b" 2)) }}{{ $in }} {{ $m }} {{ $_ := set (pick $m "in").in "c" 3 }}{{ $_ = mergeOverwrite $m (dict "in" (dict "a" 0)) }}{{ $in }} {{ $s := splitList "," "b,a" }}{{ $_ = sortAlpha $s }}{{ $s }}"#,
        r#"map[a:1 b:2] map[in:map[a:1 b:2]] map[a:0 b:2 c:3] [a b]"#,
    ),
    (
        r#"{{ 'a' }} {{ '\n' }} {{ 'é' }} {{ "\x41\101\u00e9\xc3\xa9" }} {{ 0x1F }} {{ 0b11 }} {{ 0o17 }} {{ 017 }} {{ 1_000 }} {{ +1 }} {{ -.5 }} {{ 1e6 }} {{ 0x1.8p-1 }} {{ 1-2i }} {{ if ($x := 2.) }}{{ typeOf $x }}{{ end }}"#,
        r#"97 10 233 AAéé 31 3 15 15 1000 1 -0.5 1e+06 0.75 (1-2i) float64"#,
    ),
    (
        r#"{{ printf "%+d|% d|%#x|%#o|%O|%#b|%.3d|%c|%q|%#U|%*d|%[1]T" 1 2 255 8 8 2 7 65 10 233 -3 4 }} {{ printf "%e|%.3G|%#g|%+08.2f|%x|%b" 1.5 1e-7 1.5 1.5 1.5 1.5 }}"#,
        r#"+1| 2|0xff|010|0o10|0b10|007|A|'\n'|U+00E9 'é'|4  |int 1.500000e+00|1E-07|1.50000|+0001.50|0x1.8p+00|6755399441055744p-52"#,
    ),
    (
        r#"{{ printf "% X|%+q|%#q|%q|%#v|%03d" "ab" "é\a" "a" .List .Map (until 2) }} {{ printf "%d %s" "a" }} {{ printf "" 1 }}"#,
        r#"61 62|"\u00e9\a"|`a`|["a" "b"]|map[string]interface {}{"a":"<", "z":1}|[000 001] %!d(string=a) %!s(MISSING) %!(EXTRA int=1)"#,
    ),
    (
        r#"{{ $t := toDate "2006-01-02T15:04Z07" "2024-01-31T10:30+02" }}{{ $t.Format "15:04 -07" }} {{ $t.UTC.Hour }} {{ $t.Month }} {{ printf "%02d" $t.Month }} {{ $t.Weekday }} {{ $t.Unix }} {{ $u := $t.AddDate 0 1 0 }}{{ toJson $u }} {{ $u.Sub $t }} {{ ($u.Sub $t).Hours }} {{ $t.Before now.UTC }} {{ ($t.Truncate 3600e9).Minute }}"#,
        r#"10:30 +02 8 January 01 Wednesday 1706689800 "2024-03-02T10:30:00+02:00" 744h0m0s 744 true 0"#,
    ),
    (
        r#"{{ $v := semver "v1.14-rc.1+b" }}{{ $v }} {{ $v.Original }} {{ $v.Prerelease }} {{ $v.Metadata }} {{ $v.IncPatch }} {{ $v.IncMinor }} {{ semver "1.14.0" | $v.LessThan }} {{ $v.Compare (semver "1.2.3") }} {{ $v.SetPrerelease "" }}"#,
        r#"1.14.0-rc.1+b v1.14-rc.1+b rc.1 b 1.14.0 1.15.0 true 1 1.14.0+b"#,
    ),
    (
        r#"{{ range list "k8s-1" "HTTPServer" "Bld4Floor3rd" "http2xx" "_a.b  c" }}{{ snakecase . }} {{ camelcase . }} {{ end }}{{ divf 2 3 }} {{ round -1.26 1 }} {{ has 1 (list (add 0 1)) }} {{ (urlParse "/a%20b").path }} {{ toJson (list 2.0 (rest list)) }}"#,
        r#"k_8s_1 K8s1 http_server Httpserver bld4_floor_3rd Bld4Floor3rd http_2xx Http2xx _a.b__c _A.b C 0.6666666666666667 -1.3 false /a b [2,null]"#,
    ),
];
