//! The ways to write a pin, and the edit of each.

use nico_gitops::graph::Clusters;
use nico_versions::Listed;

use crate::edit::{self, Move};
use crate::pins;
use crate::selection::select;
use crate::values::Values;

fn object(kind: &str, name: &str, spec: &str) -> String {
    let version = match kind {
        "HelmRelease" => "helm.toolkit.fluxcd.io/v2",
        _ => "source.toolkit.fluxcd.io/v1",
    };
    format!("---\napiVersion: {version}\nkind: {kind}\nmetadata: {{name: {name}}}\nspec:\n{spec}\n")
}

fn chart(version: &str) -> String {
    format!(
        "    chart: app\n    sourceRef: {{kind: HelmRepository, name: charts}}\n    version: {version}"
    )
}

fn classic(before: &str, version: &str) -> String {
    object("HelmRepository", "charts", "  url: https://charts.example")
        + &object(
            "HelmRelease",
            "app",
            &format!("{before}\n  chart:\n   spec:\n{}", chart(version)),
        )
}

fn oci(reference: &str) -> String {
    object(
        "OCIRepository",
        "app",
        &format!("  url: oci://r.example/app\n  ref: {reference}"),
    ) + &object(
        "HelmRelease",
        "app",
        "  chartRef: {kind: OCIRepository, name: app}",
    )
}

/// The lines that differ after the move to the tag `1.1.0_b`, or the reason for not moving.
fn moved(files: &[(&str, &str)]) -> String {
    let repository = super::repository(files);
    let clusters = Clusters::of(&repository);
    let (pins, unjudged) = pins::all(&repository, &clusters);
    let [pin] = &pins[..] else {
        return unjudged[0].reason.clone();
    };
    let to = Listed {
        version: "1.1.0+b".parse().unwrap(),
        tag: "1.1.0_b".to_owned(),
        deprecated: false,
    };
    let planned = match Move::of(
        &repository,
        &clusters,
        pin,
        (&to, Some("sha256:new")),
        false,
    ) {
        Ok(planned) => planned,
        Err(why) => return why,
    };
    let files = edit::apply(&repository, planned.edits.iter().collect());
    assert_eq!(
        edit::surprise(&repository, &files, &[(pin, planned.reference)]),
        None
    );
    assert!(edit::surprise(&repository, &files, &[(pin, pin.reference())]).is_some());
    let lines = files.iter().flat_map(|file| {
        let [before, after] =
            [&file.before, &file.after].map(|bytes| str::from_utf8(bytes).unwrap().lines());
        before
            .zip(after)
            .filter(|(before, after)| before != after)
            .map(|(_, after)| after.trim())
    });
    Vec::from_iter(lines).join(" | ")
}

#[test]
fn a_pin_is_edited_where_it_is_written() {
    let by_chart = object(
        "HelmRepository",
        "charts",
        "  type: oci\n  url: oci://r.example",
    ) + &object("HelmChart", "app", &chart("1.0.0"))
        + &object(
            "HelmRelease",
            "app",
            "  chartRef: {kind: HelmChart, name: app}",
        );
    for (text, expected) in [
        (
            classic("", "'v1.0.0' # was 1.0.0"),
            "version: 'v1.1.0+b' # was 1.0.0",
        ),
        (classic("", "&v 1.0.0"), "version: &v 1.1.0+b"),
        (
            classic("  values: {a: 1.0.0,\n    b: &v \"1.0.0\"}", "*v"),
            "b: &v \"1.1.0+b\"}",
        ),
        (
            classic("", "${PINNED:=1.0.0}"),
            "PINNED: 1.1.0+b # 1.0.0 since May",
        ),
        (
            classic("", "v${PINNED}"),
            "PINNED: 1.1.0+b # 1.0.0 since May",
        ),
        (classic("", "${OTHER:=1.0.1}"), "version: ${OTHER:=1.1.0+b}"),
        (by_chart, "version: 1.1.0+b"),
        (oci("{tag: 1.0.0}"), "ref: {tag: 1.1.0_b}"),
        (
            oci("{tag: 0.1.0, semver: 1.0.0}"),
            "ref: {tag: 0.1.0, semver: 1.1.0+b}",
        ),
        (
            oci("{tag: 1.0.0, digest: 'sha256:old'}"),
            "ref: {tag: 1.1.0_b, digest: 'sha256:new'}",
        ),
        (
            oci("{tag: '1.0.0@sha256:old'}"),
            "ref: {tag: '1.1.0_b@sha256:new'}",
        ),
        (oci("{digest: 'sha256:old'}"), "ref: {digest: 'sha256:new'}"),
    ] {
        assert_eq!(moved(&[("apps/app.yaml", &text)]), expected, "{text}");
    }
}

#[test]
fn a_pin_that_cannot_move_says_why() {
    for (text, expected) in [
        (classic("", "1.x"), "version ranges"),
        (classic("", "'1.0'"), "version ranges"),
        (classic("", "soon"), "`soon` is not a version range"),
        (
            classic("", "${SEALED}"),
            "its `version` uses a variable whose value is encrypted",
        ),
        (
            classic("", "${PLAIN}"),
            "its `version` contains a value from a Secret",
        ),
        (
            classic("", "${NOWHERE}"),
            "its `version` uses an undefined variable",
        ),
        (
            classic("", "${PINNED}-rc"),
            "it comes from the variable PINNED, where it is not written",
        ),
        (
            classic("", "1.0.0").replace("kind: HelmRepository,", "kind: Bucket,"),
            "its chart comes from the Bucket",
        ),
        (
            classic("", "1.0.0").replace("{name: charts}", "{name: other}"),
            "its HelmRepository charts is not in",
        ),
        (oci("{tag: latest}"), "its tag is not a version"),
        (oci("{tag: 1.0.0, semver: ^1}"), "version ranges"),
    ] {
        let found = moved(&[("apps/app.yaml", &text)]);
        assert!(found.starts_with(expected), "{text}: {found}");
    }
}

#[test]
fn a_patch_is_edited_instead_of_what_it_overrides() {
    let patch = "resources: [app.yaml]\npatches:\n- target: {kind: HelmRelease}\n  patch: |-\n    apiVersion: \
        helm.toolkit.fluxcd.io/v2\n    kind: HelmRelease\n    metadata: {name: any}\n    spec:\n      values: \
        {tag: 1.0.1}\n      chart:\n        spec: {version: 1.0.1}\n";
    let files = [
        ("apps/app.yaml", &*classic("", "1.0.0")),
        ("apps/kustomization.yaml", patch),
    ];
    assert_eq!(moved(&files), "spec: {version: 1.1.0+b}");
}

#[test]
fn a_helmfile_follows_with_the_same_release_alone() {
    let helmfile = "releases:\n- {name: app, namespace: web, version: v1.0.0}\n- {name: app, namespace: other, \
        version: 1.0.0}\n- {name: other, version: 1.0.0}\n";
    let files = [
        ("apps/app.yaml", &*oci("{tag: 1.0.0}")),
        ("bootstrap/helmfile.yaml", helmfile),
    ];
    assert_eq!(
        moved(&files),
        "ref: {tag: 1.1.0_b} | - {name: app, namespace: web, version: v1.1.0+b}"
    );
}

#[test]
fn releases_with_one_source_share_a_pin_under_each_of_their_names() {
    let text = oci("{tag: 1.0.0}")
        + &object(
            "HelmRelease",
            "plex",
            "  chartRef: {kind: OCIRepository, name: app}",
        );
    let repository = super::repository(&[("apps/app.yaml", &text)]);
    let clusters = Clusters::of(&repository);
    let (pins, _) = pins::all(&repository, &clusters);
    assert_eq!((pins.len(), pins[0].releases.len()), (1, 2));
    let chosen = |name: &str| select(&pins, &[], &[name.to_owned()]).map(|(chosen, _)| chosen);
    for name in ["plex", "web/plex", "App"] {
        assert_eq!(chosen(name).unwrap(), [0]);
    }
    let error = chosen("plexx").unwrap_err().to_string();
    assert!(
        error.ends_with("closest matches: web/plex, web/app"),
        "{error}"
    );
    assert!(chosen("other/plex").is_err());
}

#[test]
fn a_key_of_a_generated_config_map_is_at_its_line_in_the_file() {
    let release = classic("  valuesFrom: [{kind: ConfigMap, name: own}]", "1.0.0");
    let generator = "resources: [app.yaml]\ngeneratorOptions: {disableNameSuffixHash: true}\n\
        configMapGenerator: [{name: own, files: [values.yaml=./helm/ours.yaml]}]\n";
    let repository = super::repository(&[
        ("apps/app.yaml", &release),
        ("apps/kustomization.yaml", generator),
        ("apps/helm/ours.yaml", "---\r\na:\r\n  b: ${PINNED}\r\n"),
    ]);
    let graph = &Clusters::of(&repository)[0];
    let values = Values::of(&repository, graph, graph.helm_releases().next().unwrap());
    assert_eq!(values.tree["a"]["b"], "1.0.0");
    let place = values.place(&["a".to_owned(), "b".to_owned()]).unwrap();
    assert_eq!(place.to_string(), "apps/helm/ours.yaml:3");
}
