//! `nico charts` with a registry, a Helm repository and a folder.

mod helm;
mod secrets;

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::{Command, Output};

use nico_simulated_registry::{Fault, Options, Registry, TestChart};
use serde_json::{Value, json};
use tempfile::TempDir;

const NICO: &str = env!("CARGO_BIN_EXE_nico");

const SYNC: &str = "\
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: apps, namespace: flux-system}
spec: {path: ./apps, targetNamespace: web, sourceRef: {kind: GitRepository, name: flux-system}}
";

const VALUES: &str = "\
image: {repository: images.example/app, tag: ''}
replicas: 1
legacy: false
podAnnotations: {}
probe: {path: /, seconds: 5}
";

const OURS: &str = "
    replicas: 2
    legacy: true
    podAnnotations: {team: a}
    probe: {path: /ready}
    image: {tag: 3.0.0}";

const POD: &str = "\
apiVersion: v1
kind: Pod
metadata: {name: app}
spec: {containers: [{name: app, image: '{{ .Values.image.repository }}:{{ .Values.image.tag }}'}]}
";

/// A repository, and a folder of charts beside it.
struct Site(TempDir);

impl Site {
    fn new() -> Self {
        let site = Self(tempfile::tempdir().expect("a folder"));
        site.write("git/flux/sync.yaml", SYNC);
        site
    }

    fn write(&self, path: &str, content: impl AsRef<[u8]>) {
        let path = self.0.path().join(path);
        fs::create_dir_all(path.parent().expect("a parent")).expect("a folder");
        fs::write(path, content).expect("a file");
    }

    fn read(&self, path: &str) -> Vec<u8> {
        fs::read(self.0.path().join(path)).expect("a file")
    }

    fn keep(&self, chart: &TestChart) {
        self.write(&format!("charts/{}", chart.file_name()), chart.archive());
    }

    /// An app with an OCIRepository, or with a HelmRepository. Its values begin in line 6.
    fn app(&self, name: &str, url: &str, pin: &str, values: &str) {
        let (chart, kind, spec) = if url.starts_with("oci://") {
            let chart = format!("chartRef: {{kind: OCIRepository, name: {name}}}");
            (
                chart,
                "OCIRepository",
                format!(", insecure: true, ref: {{tag: {pin}}}"),
            )
        } else {
            let source = format!("{{kind: HelmRepository, name: {name}}}");
            let chart =
                format!("chart: {{spec: {{chart: {name}, version: {pin}, sourceRef: {source}}}}}");
            (chart, "HelmRepository", String::new())
        };
        let text = format!(
            "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {{name: {name}}}\n\
             spec:\n  {chart}\n  values: {values}\n---\napiVersion: source.toolkit.fluxcd.io/v1\n\
             kind: {kind}\nmetadata: {{name: {name}}}\nspec: {{url: '{url}'{spec}}}\n"
        );
        self.write(&format!("git/apps/{name}.yaml"), text);
    }

    /// The command, without `helm`, and without the user's proxies and credentials.
    fn command(&self, arguments: &str) -> Command {
        let mut command = Command::new(NICO);
        command.arg("charts").args(arguments.split_whitespace());
        command.current_dir(self.0.path().join("git")).env_clear();
        command
            .env("HOME", self.0.path())
            .env("PATH", self.0.path());
        command
    }

    fn run(&self, arguments: &str) -> (i32, String) {
        answer(self.command(arguments))
    }

    fn pins(&self, arguments: &str) -> (i32, Value) {
        let (code, text) = self.run(&format!("{arguments} --output json"));
        let report: Value = serde_json::from_str(&text).expect(&text);
        (code, report["pins"].clone())
    }
}

fn answer(mut command: Command) -> (i32, String) {
    let Output {
        status,
        stdout,
        stderr,
    } = command.output().expect("it runs");
    let text = String::from_utf8([stdout, stderr].concat()).expect("UTF-8");
    (status.code().expect("it ended by itself"), text)
}

/// `SEVERITY TOPIC LINE` of each finding.
fn findings(pin: &Value) -> Vec<String> {
    let all = pin["findings"].as_array().expect("a list").iter();
    all.map(|one| {
        format!(
            "{} {} {}",
            one["severity"], one["topic"], one["place"]["line"]
        )
        .replace('"', "")
    })
    .collect()
}

fn chart(name: &str, version: &str) -> TestChart {
    let chart = TestChart::new(name, version).field("appVersion", "3.0.0");
    chart.values(VALUES).file("templates/pod.yaml", POD)
}

fn breaking(version: &str) -> TestChart {
    let definition = "{kind: CustomResourceDefinition, metadata: {name: games.example.com}}";
    chart("app", version)
        .values(&VALUES.replace("legacy: false\n", "").replace('5', "1"))
        .file(
            "values.schema.json",
            r#"{"properties": {"replicas": {"maximum": 1}}}"#,
        )
        .file("crds/games.yaml", definition)
        .file("UPGRADE.md", "# 1.1.0\nBreaking: \x1b[2Jall of it.")
        .field("appVersion", "3.1.0")
        .field("kubeVersion", ">=1.34.0-0")
}

#[tokio::test(flavor = "multi_thread")]
async fn each_kind_of_break_is_found_and_a_harmless_change_is_none() {
    let options = Options {
        token: true,
        ..Options::default()
    };
    let (registry, site) = (Registry::start_with(options).await.unwrap(), Site::new());
    let harmless =
        chart("app", "1.0.1").values(&format!("# Reworded.\n{VALUES}metrics: {{enabled: false}}"));
    for chart in [
        chart("app", "1.0.0"),
        harmless,
        breaking("1.1.0"),
        chart("app", "1.2.0-rc.1"),
        chart("app", "2.0.0"),
    ] {
        registry.push(&chart);
        site.keep(&chart);
    }
    let (oci, classic) = (registry.oci_url("app"), registry.repository_url());
    for (url, more) in [(&oci, ""), (&classic, ""), (&oci, "--offline ../charts")] {
        site.app("app", url, "1.0.0", OURS);
        let asked = registry.requests().len();
        let (code, pins) = site.pins(&format!("--kubernetes-version 1.33 {more}"));
        let versions = ["patch", "minor", "major", "proposed"].map(|step| &pins[0][step]);
        assert_eq!(versions, ["1.0.1", "1.1.0", "2.0.0", "1.1.0"], "{pins:#}");
        let expected = [
            "error kubernetes null",
            "error schema 7",
            "error key 8",
            "warning crd null",
            "warning default 10",
            "warning image 11",
            "warning note null",
        ];
        assert_eq!(
            (code, findings(&pins[0])),
            (2, expected.map(String::from).to_vec()),
            "{pins:#}"
        );
        let (code, pins) = site.pins(&format!("web/app --to patch {more}"));
        assert_eq!((code, findings(&pins[0]).len()), (0, 0), "{pins:#}");
        assert_eq!(registry.requests().len() > asked, more.is_empty());
    }
    let (_, text) = site.run("");
    for part in [
        "→ 1.1.0",
        "2 errors",
        "apps/app.yaml:8",
        "`helm` is not in the PATH",
        "Kubernetes version is unknown",
    ] {
        assert!(
            text.contains(part) && !text.contains('\x1b'),
            "{part}: {text}"
        );
    }
    for (arguments, part) in [
        ("ap", "closest matches: web/app"),
        ("app --to 9.0.0", "cannot find version 9.0.0"),
        ("--to 2.0.0", "specify the app"),
    ] {
        let (code, text) = site.run(arguments);
        assert!(code == 3 && text.contains(part), "{arguments}: {text}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_source_that_fails_is_named_and_hides_no_other() {
    let (registry, site) = (Registry::start().await.unwrap(), Site::new());
    let cases = [
        ("a-slow", Some(Fault::Slow), json!("slow")),
        ("b-broken", Some(Fault::Garbage), json!("broken")),
        ("c-refusing", Some(Fault::Status(403)), json!("refused")),
        ("d-busy", Some(Fault::Status(429)), json!("rate-limited")),
        ("e-well", None, Value::Null),
    ];
    for (name, fault, _) in &cases {
        registry.push(&chart(name, "1.0.0"));
        registry.push(&chart(name, "1.0.1"));
        site.app(name, &registry.oci_url(name), "1.0.0", "{}");
        fault
            .iter()
            .for_each(|fault| registry.fail_at(name, *fault));
    }
    let (code, pins) = site.pins("--timeout 3s --write");
    for (index, (name, _, kind)) in cases.iter().enumerate() {
        assert_eq!(&pins[index]["failure"]["kind"], kind, "{name}: {pins:#}");
        let text = String::from_utf8(site.read(&format!("git/apps/{name}.yaml"))).unwrap();
        assert_eq!(text.contains("1.0.1"), kind.is_null(), "{name}");
    }
    assert_eq!(code, 3);
    let (_, text) = site.run("c-refusing");
    assert!(
        text.contains(&format!("{} denied access (403", registry.host())),
        "{text}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn write_changes_the_version_and_no_other_byte() {
    let (registry, site) = (Registry::start().await.unwrap(), Site::new());
    let digests = ["v1.0.0", "v1.0.12"].map(|version| registry.push(&chart("app", version)));
    let release = "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {name: app}\n\
        spec: {chartRef: {kind: OCIRepository, name: app}}\n";
    site.write("git/apps/release.yaml", release);
    let source = |version: &str, digest: &str| {
        format!(
            "\u{feff}# Größe: v1.0.0\r\napiVersion: source.toolkit.fluxcd.io/v1\r\nkind: OCIRepository\r\n\
             metadata: {{name: app}}\r\nspec:\r\n  url: {}\r\n  insecure: true\r\n  ref:\r\n    \
             tag:   &tag '{version}'  # not v1.0.0\r\n    digest: \"{digest}\"",
            registry.oci_url("app")
        )
    };
    let helmfile =
        |version: &str| format!("releases:\n  - name: app\n    version: {version} # 1.0.0\n");
    let encodings: [fn(String) -> Vec<u8>; 2] = [String::into_bytes, |text| {
        text.encode_utf16().flat_map(u16::to_le_bytes).collect()
    }];
    for encode in encodings {
        site.write(
            "git/apps/source.yaml",
            encode(source("v1.0.0", &digests[0])),
        );
        site.write("git/bootstrap/helmfile.yaml", helmfile("1.0.0"));
        let path = site.0.path().join("git/apps/source.yaml");
        fs::set_permissions(&path, fs::Permissions::from_mode(0o640)).unwrap();
        assert_eq!(site.run("").0, 0);
        assert_eq!(
            site.read("git/apps/source.yaml"),
            encode(source("v1.0.0", &digests[0]))
        );
        let (code, text) = site.run("--write");
        assert_eq!(code, 0, "{text}");
        assert_eq!(
            site.read("git/apps/source.yaml"),
            encode(source("v1.0.12", &digests[1]))
        );
        assert_eq!(
            site.read("git/bootstrap/helmfile.yaml"),
            helmfile("1.0.12").as_bytes()
        );
        assert_eq!(
            fs::metadata(&path).unwrap().permissions().mode() & 0o777,
            0o640
        );
        assert_eq!(fs::read_dir(path.parent().unwrap()).unwrap().count(), 2);
    }
    assert!(site.run("--write").1.contains("1 up to date"));
}

#[test]
fn write_leaves_errors_ranges_and_what_another_pin_shares() {
    let site = Site::new();
    let variable = "name: flux-system}, postBuild: {substitute: {BOTH: 1.0.0}}";
    site.write(
        "git/flux/sync.yaml",
        SYNC.replace("name: flux-system}", variable),
    );
    for (name, pin) in [
        ("app", "1.0.0"),
        ("range", "1.0.x"),
        ("left", "'${BOTH}'"),
        ("right", "'${BOTH}'"),
    ] {
        site.app(name, "http://127.0.0.1:1", pin, OURS);
        site.keep(&chart(name, "1.0.0"));
        site.keep(&chart(name, "1.1.0"));
    }
    site.keep(&breaking("1.1.0"));
    for (arguments, expected, part) in [
        ("app", 2, "not written: it has errors"),
        ("range", 1, "not written: version ranges"),
        ("left", 1, "not written: the same value also pins web/right"),
        ("left right", 0, "2 written"),
        ("app --force", 2, "1 written"),
    ] {
        let files = || {
            ["apps/app", "apps/range", "flux/sync"]
                .map(|name| site.read(&format!("git/{name}.yaml")))
        };
        let before = files();
        let (code, text) = site.run(&format!("{arguments} --write --offline ../charts"));
        assert!(
            code == expected && text.contains(part),
            "{arguments}: {code} {text}"
        );
        assert_eq!(files() == before, part.starts_with("not"), "{arguments}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pin_is_judged_by_the_version_that_flux_would_take() {
    let (registry, site) = (Registry::start().await.unwrap(), Site::new());
    let digests = ["1.0.0", "1.0.1", "1.1.0"].map(|version| registry.push(&chart("app", version)));
    registry.tag("app", &digests[1], "latest");
    for (pin, expected) in [
        ("latest".to_owned(), &[][..]),
        ("1.1.0, semver: ~1.0".to_owned(), &["info pin null"]),
        (
            format!("1.0.0, digest: '{}'", digests[1]),
            &["warning pin null"],
        ),
    ] {
        site.app("app", &registry.oci_url("app"), &pin, "{}");
        let (_, pins) = site.pins("");
        assert_eq!(
            [&pins[0]["current"], &pins[0]["proposed"]],
            ["1.0.1", "1.1.0"],
            "{pin}"
        );
        assert_eq!(findings(&pins[0]), expected, "{pin}");
    }
    site.write("git/apps/other.yaml", "kind: HelmRelease\nspec: [");
    let (code, text) = site.run("other");
    assert!(
        code == 3 && text.contains("errors in") && text.contains("apps/other.yaml"),
        "{text}"
    );
}

#[test]
fn every_release_of_a_real_repository_has_its_pin() {
    let Some(root) = nico_requirements::shared_or_skip("gitops/anton-2025-06") else {
        return;
    };
    let site = Site::new();
    let mut command = site.command("--offline . --output json --root");
    command.arg(root);
    let report: Value = serde_json::from_str(&answer(command).1).unwrap();
    let pins = report["pins"].as_array().unwrap();
    let releases = pins
        .iter()
        .flat_map(|pin| pin["releases"].as_array().unwrap());
    assert_eq!((pins.len(), releases.count()), (20, 22));
    assert_eq!(report["notJudged"], json!([]));
}
