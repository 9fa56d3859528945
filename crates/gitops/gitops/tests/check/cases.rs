//! Whole checks of the repositories in `cases`, one file for each kind of false finding.
//!
//! A file begins with a [`tree`](crate::tree) that its cases share. `== TITLE` begins a case: a line
//! `! SEVERITY RULE WORDS` for each finding that it has, then its own files.

use std::fs;
use std::path::Path;

use nico_gitops::check::Check;
use nico_gitops::graph::Clusters;
use nico_gitops::presets::Preset;
use nico_gitops::{Config, Severity, config, disk, rules};

use crate::tree;

/// `SEVERITY RULE`, and the texts of each finding.
pub(crate) fn findings(root: &Path, check: &Check<'_>) -> Vec<(String, String)> {
    let repository = disk::load(root).expect("the folder is there");
    let (report, _) = check.run(root, &repository).expect("a report");
    let causes = report.causes().into_iter().map(|cause| {
        let first = cause.first();
        let (path, consequence) = (repository.path(first.location.file), cause.consequence());
        let texts = format!(
            "{path}: {}; {consequence}; {}\n{}",
            cause.message,
            cause.fix,
            cause.patch.unwrap_or_default()
        );
        (format!("{} {}", first.severity, first.rule.id), texts)
    });
    causes.collect()
}

#[test]
fn each_case_has_its_findings_and_no_others() {
    let mut failures = String::new();
    for file in fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cases")).unwrap() {
        let file = file.unwrap();
        let text = fs::read_to_string(file.path()).unwrap();
        let (shared, cases) = text.split_once("\n== ").unwrap();
        for case in cases.split("\n== ") {
            let (head, files) = case.split_at(case.find("\n-- ").unwrap_or(case.len()));
            let folder = tree::write(&format!("{shared}{files}"));
            let config = fs::read_to_string(folder.path().join(config::FILE)).unwrap_or_default();
            let check = Check {
                config: Config::parse(&config).unwrap(),
                ..Check::default()
            };
            let found = findings(folder.path(), &check);
            let expected: Vec<_> = head
                .lines()
                .filter_map(|line| line.strip_prefix("! "))
                .collect();
            let is_right = |((rule, texts), line): (&(String, String), &&str)| {
                line.strip_prefix(rule)
                    .is_some_and(|words| texts.contains(words.trim()))
            };
            if found.len() != expected.len() || !found.iter().zip(&expected).all(is_right) {
                failures += &format!("\n{}: {head}\n{found:?}\n", file.file_name().display());
            }
        }
    }
    assert!(failures.is_empty(), "{failures}");
}

#[test]
fn files_that_git_crypt_has_locked_are_reported_once_and_are_no_error() {
    let folder = tree::write(
        "-- kustomization.yaml\nresources: [secret.yaml]\nsecretGenerator: [{name: a, envs: [a.env]}]",
    );
    for name in ["secret.yaml", "a.env", "values.yaml"] {
        fs::write(folder.path().join(name), b"\0GITCRYPT\0\x9c\xff\n=").unwrap();
    }
    let found = findings(folder.path(), &Check::default());
    let found = found.iter().map(|(rule, texts)| {
        let message = texts.split(';').next().unwrap();
        format!("{rule} {message}")
    });
    assert_eq!(
        Vec::from_iter(found),
        [
            "info FLX021 kustomization.yaml: secret.yaml is encrypted with git-crypt, and 1 more like it",
            "info LOD001 values.yaml: the file is encrypted with git-crypt",
        ]
    );
}

#[test]
fn objects_that_an_api_server_accepts_are_valid() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/kinds");
    let rules = ["FLX023", "FLX024", "FLX025", "WKL002"]
        .into_iter()
        .map(rules::find)
        .collect();
    assert!(disk::load(&root).unwrap().documents.len() > 100);
    assert_eq!(
        findings(
            &root,
            &Check {
                rules,
                ..Check::default()
            }
        ),
        []
    );
}

#[test]
fn none_of_the_valid_objects_is_passed_over() {
    let objects = include_str!("../kinds/objects.yaml").split("\n---\n");
    let planted: Vec<_> = (objects.enumerate())
        .map(|(number, object)| format!("{object}\nplanted{number}: 1\n"))
        .collect();
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("objects.yaml"), planted.join("---\n")).unwrap();
    let repository = disk::load(folder.path()).unwrap();
    assert_eq!(repository.documents.len(), planted.len());
    let found = rules::check(&repository, &Clusters::of(&repository));
    for (number, object) in planted.iter().enumerate() {
        let message = format!("there is no field `planted{number}`");
        let is_found = found.iter().any(|finding| finding.message == message);
        assert!(is_found, "no finding about\n{object}");
    }
}

#[test]
fn the_patch_of_a_finding_ends_it_and_leaves_other_objects_alone() {
    let files = "-- apps/ks.yaml\n@ks a a, wait: true\n@ks b b, wait: true\n@ks ab ab, wait: true, timeout: 1s\n\
        -- a/README\n-- b/README\n-- ab/README\n-- flux/ks.yaml\n@ks apps apps";
    let found = findings(tree::write(files).path(), &Check::default());
    let (_, patch) = found[0].1.split_once('\n').unwrap();
    let patch: serde_json::Value = serde_saphyr::from_str(patch).unwrap();
    let patched = tree::write(&format!("{files}, patches: {patch}"));
    assert_eq!(found.len(), 2);
    assert_eq!(findings(patched.path(), &Check::default()), found[1..]);
}

#[test]
fn a_file_that_is_not_listed_fails_only_the_change_that_adds_it() {
    let before = "-- flux/ks.yaml\n@ks app app\n-- app/kustomization.yaml\nresources: [a.yaml]\n\
        -- app/a.yaml\n@ConfigMap a\n-- app/old.yaml\n@ConfigMap old";
    let roots = [
        before,
        &format!("{before}\n-- app/new.yaml\n@ConfigMap new"),
    ]
    .map(tree::write);
    let [old, new] = [0, 1].map(|index| disk::load(roots[index].path()).unwrap());
    for (config, expected) in [
        ("", Severity::Warning),
        ("rules: {FLX021: info}", Severity::Info),
    ] {
        let check = Check {
            config: Config::parse(config).unwrap(),
            ..Check::default()
        };
        let (mut report, _) = check.run(roots[1].path(), &new).unwrap();
        assert_eq!(report.worst(), Some(Severity::Info));
        report.since(&check.run(roots[0].path(), &old).unwrap().0);
        assert_eq!((report.findings.len(), report.worst()), (1, Some(expected)));
    }
}

#[test]
fn the_preset_for_manifests_refuses_a_field_that_flux_drops() {
    let root =
        tree::write("-- flux/ks.yaml\n@ks app app\n-- app/a.yaml\n@ConfigMap a enabled: true");
    let check = Check {
        preset: Some(Preset::ValidateManifests),
        ..Check::default()
    };
    assert_eq!(findings(root.path(), &Check::default())[0].0, "info FLX024");
    assert_eq!(findings(root.path(), &check)[0].0, "error FLX024");
}

#[test]
fn findings_without_flux_do_not_speak_of_it() {
    let folder = tree::write(
        "-- argo.yaml\n@argoproj.io/v1alpha1/Application web spec: {source: {path: web}}\n\
        -- web/kustomization.yaml\nresources: [a.yaml, b.yaml, c.yaml, 'https://a.example/d.yaml']\nx: 1\nhelmCharts: []\n\
        -- web/a.yaml\n@ConfigMap a date: {}\n@policy/v1beta1/PodDisruptionBudget a\n-- web/b.yaml\n[",
    );
    let found = findings(folder.path(), &Check::default());
    assert_eq!(found.len(), 7, "{found:?}");
    for (rule, texts) in found {
        assert!(
            !texts.contains("Kustomization") && !texts.contains("Flux"),
            "{rule} {texts}"
        );
    }
}

#[test]
fn a_folder_of_schemas_may_have_definitions() {
    let root = tree::write("-- a.yaml\n@games.example/v1/Game a spec: {player: 2}");
    let schemas = tree::write(
        "-- crds.yaml\nkind: List\nitems:\n- kind: CustomResourceDefinition\n  \
        spec: {group: games.example, names: {kind: Game}, versions: [{name: v1, schema: \
        {openAPIV3Schema: {properties: {spec: {properties: {players: {}}}}}}}]}",
    );
    let check = Check {
        schemas: Some(schemas.path()),
        ..Check::default()
    };
    let found = findings(root.path(), &check);
    assert_eq!(found.len(), 1, "{found:?}");
    assert!(found[0].1.contains("there is `players`"), "{found:?}");
}

#[test]
fn what_only_a_new_cluster_lacks_fails_only_the_change_that_adds_it() {
    let before = "-- flux/ks.yaml\n@ks app app\n-- app/a.yaml\n@ConfigMap a";
    let chart = "@source.toolkit.fluxcd.io/v1/HelmRepository a spec: {url: 'https://charts.example'}\n\
        @hr a chart: {spec: {chart: metallb, version: 1.0.0, sourceRef: {kind: HelmRepository, name: a}}}";
    let pool = format!("{chart}\n@metallb.io/v1beta1/IPAddressPool a");
    for (rule, more) in [("FLX018", "@ConfigMap media/b"), ("FLX006", &pool)] {
        let roots = [before, &format!("{before}\n{more}")].map(tree::write);
        let [old, new] = [0, 1].map(|index| disk::load(roots[index].path()).unwrap());
        let check = Check {
            rules: Some(Vec::from_iter(rules::find(rule))),
            ..Check::default()
        };
        let (mut report, _) = check.run(roots[1].path(), &new).unwrap();
        assert_eq!(report.worst(), Some(Severity::Info), "{rule}");
        report.since(&check.run(roots[0].path(), &old).unwrap().0);
        assert_eq!(report.worst(), Some(Severity::Warning), "{rule}");
    }
}

#[test]
fn a_cluster_that_cannot_work_without_its_variables_gets_them_elsewhere() {
    for (apps, expected) in [
        (9, ["error FLX024", "warning SUB001"]),
        (10, ["info FLX024", "info SUB001"]),
    ] {
        let app = |number| {
            format!(
                "-- flux/{number}.yaml\n@ks app{number} apps/{number}, postBuild: {{substitute: {{APP: a}}}}\n\
                -- apps/{number}/a.yaml\n@Service a{number} spec: {{ports: [{{port: '${{PORT}}'}}], externalName: 'a.${{HOST}}.example'}}\n"
            )
        };
        let root = tree::write(&(0..apps).map(app).collect::<String>());
        let found = findings(root.path(), &Check::default());
        let has = |wanted: &str| found.iter().any(|(rule, _)| rule == wanted);
        assert!(expected.into_iter().all(has), "{found:?}");
        assert_eq!(
            found.iter().all(|(rule, _)| rule.starts_with("info")),
            apps == 10
        );
    }
}
