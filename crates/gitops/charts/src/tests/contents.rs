//! `kubeVersion`, definitions, images, objects and notes.

use super::comparison::check;
use crate::compare::Kubernetes;

#[test]
fn kube_version_is_held_against_the_cluster() {
    let wants = |range: &str| format!("\n== Chart.yaml\nkubeVersion: '{range}'");
    check(&[
        ("", "", &wants(">=1.33.0-0"), &[]),
        (
            "",
            "",
            &wants(">=1.34.0-0"),
            &["error 0 the chart requires Kubernetes >=1.34.0-0; the cluster has 1.33"],
        ),
        (
            "",
            "",
            &wants(">=1.33.2"),
            &["warning 0 the chart requires"],
        ),
        (
            "",
            &wants("<1.30"),
            &wants("<1.30"),
            &["info 0 the chart requires"],
        ),
    ]);
}

#[test]
fn definitions_are_judged_by_what_an_upgrade_does_with_them() {
    let crd = |path: &str, metadata: &str, versions: &str| {
        format!(
            "\n== {path}\napiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition\n\
                metadata:\n  name: games\n{metadata}\nspec: {{group: example.com, names: {{kind: Game}}, \
                versions: [{versions}]}}"
        )
    };
    let (beta, both) = (
        "{name: v1beta1, served: true}",
        "{name: v1beta1, served: true}, {name: v1, served: true}",
    );
    let plain = |versions: &str| crd("crds/a.yaml", "", versions);
    let labels =
        "  labels:\n    {{- include \"labels\" . | nindent 4 }}\n    a: {{ .Release.Name }}";
    let replace = "upgrade: {crds: CreateReplace}";
    check(&[
        (
            "",
            "",
            &plain(beta),
            &["warning 0 games: new, but `upgrade.crds` is Skip"],
        ),
        (
            "upgrade: {crds: Create}",
            "",
            &plain(beta),
            &["info 0 games: new"],
        ),
        (
            "upgrade: {crds: Create}",
            &plain(beta),
            &plain(both),
            &["warning 0 games: changed, but `upgrade.crds` is Create"],
        ),
        (
            replace,
            &plain(beta),
            &plain(both),
            &["info 0 games: changed; the upgrade applies"],
        ),
        (
            "",
            &plain(beta),
            &plain("{name: v1beta1, served: true, description: x}"),
            &[],
        ),
        (
            replace,
            &plain(both),
            &plain("{name: v1beta1, served: false}, {name: v1}"),
            &[
                "error 6 games no longer serves v1beta1, only v1; still using v1beta1: Game web/chess",
                "info 0 games: changed",
            ],
        ),
        (
            replace,
            &plain(both),
            &plain(beta),
            &[
                "warning 0 games no longer serves v1,",
                "info 0 games: changed",
            ],
        ),
        (
            "",
            &plain(beta),
            "",
            &["info 0 games: removed from the chart, but left"],
        ),
        (
            "",
            &crd("templates/a.yaml", labels, beta),
            &crd("templates/a.yaml", labels, both),
            &["info 0 games: changed; the upgrade applies"],
        ),
        (
            "",
            &crd("templates/a.yaml", labels, beta),
            "",
            &["warning 0 games: removed from the templates"],
        ),
        (
            "",
            &crd("rendered", "", beta),
            &(plain(beta) + "\n== rendered"),
            &["error 0 games: removed from the templates"],
        ),
        (
            "",
            &crd(
                "rendered",
                "  annotations: {helm.sh/resource-policy: keep}",
                beta,
            ),
            "\n== rendered",
            &["info 0 games: removed from the chart"],
        ),
    ]);
}

#[test]
fn images_are_named_and_a_tag_of_ours_that_lags_is_a_warning() {
    let image = |tag: &str, app: &str| {
        format!(
            "image: {{repository: a.example/app, tag: '{tag}'}}\n== Chart.yaml\nappVersion: '{app}'"
        )
    };
    let (old, new) = (&image("", "3.0.0"), &image("", "3.1.0"));
    check(&[
        ("", old, new, &["info 0 a.example/app 3.0.0 → 3.1.0"]),
        (
            "",
            &image("v1", "1"),
            &image("v2", "1"),
            &["info 0 a.example/app v1 → v2"],
        ),
        (
            "values: {image: {tag: 3.0.5@sha256:ab}}",
            old,
            new,
            &[
                "warning 6 your `image.tag` keeps a.example/app at 3.0.5, while the chart moves from 3.0.0 to 3.1.0",
            ],
        ),
        (
            "values: {image: {tag: '${PLAIN}'}}",
            old,
            new,
            &["warning 6 your `image.tag` keeps a.example/app at (secret), while"],
        ),
        ("values: {image: {tag: 3.2.0}}", old, new, &[]),
        (
            "values: {image: {tag: 1.0.0, repository: b.example/other}}",
            old,
            new,
            &[],
        ),
        ("values: {image: {tag: 2.0.0}}", old, old, &[]),
    ]);
}

#[test]
fn rendered_objects_show_what_values_cannot() {
    let objects = |kind: &str, spec: &str| {
        format!(
            "a: 1\n== rendered\napiVersion: apps/v1\nkind: {kind}\nmetadata: {{name: a}}\nspec: {spec}"
        )
    };
    let web = &objects(
        "Deployment",
        "{selector: {matchLabels: {a: b}}, containers: [{image: 'r:5000/a:1'}]}",
    );
    let fails = "a: 1\n== failure\n1.0.0-hunter2 is short";
    check(&[
        (
            "",
            web,
            &web.replace("a:1", "a:2"),
            &["info 0 r:5000/a 1 → 2"],
        ),
        (
            "",
            web,
            &web.replace("a: b", "a: c"),
            &["error 0 `spec.selector` of Deployment a changes (`a` gets another value)"],
        ),
        (
            "",
            web,
            &web.replace("a: b", "c: b"),
            &["error 0 `spec.selector` of Deployment a changes (`a` is removed, `c` is added)"],
        ),
        (
            "",
            &objects("PersistentVolumeClaim", "{}"),
            &objects("Service", "{}"),
            &[
                "error 0 PersistentVolumeClaim a is no longer created",
                "info 0 the chart now also creates Service a",
            ],
        ),
        (
            "values: {a: '${PLAIN}'}",
            web,
            fails,
            &["error 0 the chart fails to render with your values: (secret) is short"],
        ),
        (
            "valuesFrom: [{kind: Secret, name: s}]",
            web,
            fails,
            &[
                "warning 0 the chart fails to render with the part",
                "info 0 the values of",
            ],
        ),
        (
            "",
            fails,
            fails,
            &["info 0 the rendered objects, because the pinned version fails"],
        ),
    ]);
}

#[test]
fn only_the_notes_between_the_two_versions_are_quoted() {
    let with = |rest: &str| format!("a: {{b: 1}}\n== {rest}");
    let (ours, plain) = ("values: {a: {b: 2}}", "a: {b: 1}");
    let changes = &with(
        "Chart.yaml\nannotations:\n  artifacthub.io/changes: |\n    - {kind: added, description: \
            x}\n    - {kind: deprecated, description: use a.c for a.b.}\n    - {kind: removed, description: z}",
    );
    let guide = "## To 1.3.0\nBreaking: later.\n## From 1.0.x to 1.1.x\nBreaking: run\nthe job.\n```\n\
        # 1.2.0 removed\n```\n## To 1.2.0\nNo breaking changes.\n## To 1.0.0\nBreaking: earlier.";
    let deprecated = "a:\n  # -- DEPRECATED: use c.\n  b: 1\n  # Deprecated too.\n  d: 1";
    check(&[
        (
            ours,
            plain,
            &with("Chart.yaml\ndeprecated: true"),
            &["warning 0 Chart.yaml marks"],
        ),
        (
            ours,
            plain,
            changes,
            &[
                "warning 6 artifacthub.io/changes: deprecated: use a.c",
                "info 0 artifacthub.io/changes: removed: z",
            ],
        ),
        (ours, changes, changes, &[]),
        (
            ours,
            plain,
            deprecated,
            &["warning 6 `a.b` is now deprecated: DEPRECATED: use c."],
        ),
        (ours, deprecated, deprecated, &[]),
        (
            ours,
            plain,
            &with(
                "templates/NOTES.txt\nThanks.\n{{- if .Values.a.b }}\nThis is deprecated.\n{{- end }}",
            ),
            &["warning 6 NOTES.txt: This is deprecated."],
        ),
        (
            ours,
            plain,
            &with(&format!("UPGRADE.md\n{guide}")),
            &[
                "warning 0 UPGRADE.md:4: From 1.0.x to 1.1.x: Breaking: run the job.",
                "info 0 UPGRADE.md:10: To 1.2.0: No breaking",
            ],
        ),
        (
            ours,
            plain,
            &with("README.md\n# App 1.2.0\nNo longer slow.\n## Upgrading\n### 1.2.0\nRestart it."),
            &["info 0 README.md:5: 1.2.0: Restart it."],
        ),
        (
            ours,
            plain,
            &with("CHANGELOG.md\n## [1.1.0]\n- Faster.\n- Removed `a.b`."),
            &["warning 6 CHANGELOG.md:3: [1.1.0]: Removed `a.b`."],
        ),
    ]);
}

#[test]
fn the_version_of_the_cluster_is_that_of_the_configuration_or_of_talos() {
    let talos = ("talos/talenv.yaml", "kubernetesVersion: v1.33.1");
    for (files, expected) in [
        (&[talos][..], Some("1.33.1")),
        (
            &[talos, (".nico.yaml", "kubernetesVersion: '1.30'")],
            Some("1.30"),
        ),
        (
            &[talos, ("lab/talenv.yaml", "kubernetesVersion: v1.34.0")],
            None,
        ),
        (&[], None),
    ] {
        let found = Kubernetes::of(&super::repository(files)).map(|version| version.to_string());
        assert_eq!(found.as_deref(), expected);
    }
}

#[test]
fn fields_that_cannot_change_and_objects_with_data_are_named() {
    let rendered = |kind: &str, rest: &str| {
        let (version, kind) = kind.split_once(' ').unwrap();
        format!(
            "a: 1\n== rendered\n{{apiVersion: {version}, kind: {kind}, metadata: {{name: a}}, {rest}}}"
        )
    };
    let (job, set) = ("batch/v1 Job", "apps/v1 StatefulSet");
    let binding = "rbac.authorization.k8s.io/v1 RoleBinding";
    let parallel = "spec: {podManagementPolicy: Parallel}";
    for (kind, old, new, expected) in [
        (
            job,
            "spec: {template: a}",
            "spec: {template: b}",
            &["warning 0 `spec.template` of Job a"][..],
        ),
        (
            job,
            "spec: {template: a, ttlSecondsAfterFinished: 9}",
            "spec: {template: b}",
            &[],
        ),
        (
            binding,
            "roleRef: {name: a}",
            "roleRef: {name: b}",
            &["error 0 `roleRef.name`"],
        ),
        (
            set,
            "spec: {}",
            parallel,
            &["error 0 `spec.podManagementPolicy`"],
        ),
        (
            set,
            "spec: {volumeClaimTemplates: []}",
            "spec: {podManagementPolicy: OrderedReady}",
            &[],
        ),
    ] {
        check(&[("", &rendered(kind, old), &rendered(kind, new), expected)]);
    }
    for (kind, expected) in [
        ("v1 Namespace", "error 0 Namespace a is no"),
        (set, "warning 0 StatefulSet a is no"),
    ] {
        let old = rendered(kind, "spec: {volumeClaimTemplates: [{}]}");
        check(&[("", &old, "a: 1\n== rendered\n", &[expected])]);
    }
}
