//! Diffs of two trees: changes, renames, images, secrets, and builds that fail.

use nico_gitops::diff::{Diff, Snapshot};
use nico_gitops::disk;
use nico_gitops::graph::Clusters;

use crate::tree;

const FLUX: &str = "-- flux/ks.yaml\n@ks apps apps\n-- apps/ks.yaml\n@ks app app\n-- app/a.yaml\n";

fn diff(before: &str, after: &str) -> Diff {
    let snapshot = |files| {
        let folder = tree::write(&format!("{FLUX}{files}"));
        let repository = disk::load(folder.path()).expect("the folder is there");
        Snapshot::of(&repository, &Clusters::of(&repository), &[])
    };
    Diff::between(snapshot(before), snapshot(after))
}

/// The diff of a tree in which `#` is 1 before, and 2 after.
fn bumped(files: &str) -> Diff {
    diff(&files.replace('#', "1"), &files.replace('#', "2"))
}

fn actions(diff: &Diff) -> String {
    let changes = diff
        .changes
        .iter()
        .map(|change| format!("{:?} {}", change.action, change.scope));
    changes
        .map(|action| action.trim().to_owned())
        .collect::<Vec<_>>()
        .join(", ")
}

#[test]
fn only_objects_count() {
    let map = "@ConfigMap a data: {a: b, c: d}";
    for (after, expected) in [
        ("# a comment\n@ConfigMap a data: {c: 'd', a: b}", ""),
        ("-- apps/moved.yaml\n@ConfigMap a data: {a: b, c: d}", ""),
        ("@ConfigMap a data: {a: b}", "Changed"),
        ("@ConfigMap b data: {a: b, c: d}", "Renamed"),
        ("@ConfigMap other/a data: {a: b, c: d}", "Renamed"),
        ("@ConfigMap b data: {e: f}", "Removed, Added"),
        ("@Secret a data: {a: b, c: d}", "Removed, Added"),
        (
            "-- archive/a.yaml\n@ConfigMap a data: {a: b, c: d}",
            "Removed",
        ),
    ] {
        assert_eq!(actions(&diff(map, after)), expected, "{after}");
    }
}

#[test]
fn objects_that_are_no_longer_followed_are_not_removed() {
    let root = |source: &str, copy: &str| {
        format!(
            "@ConfigMap a\n-- flux/ks.yaml\n@ks other other\n\
            @source.extensions.fluxcd.io/v1beta1/ArtifactGenerator a spec: {{sources: [{{alias: a, kind: GitRepository, name: flux-system}}], artifacts: [{{name: all, copy: [{{from: '@a/{copy}', to: '@artifact/'}}]}}]}}\n\
            @kustomize.toolkit.fluxcd.io/v1/Kustomization apps spec: {{path: apps, sourceRef: {source}}}\n-- other/.gitkeep"
        )
    };
    for (copy, notes) in [("**", 0), ("apps/*.yaml", 1)] {
        let before = root("{kind: GitRepository, name: flux-system}", copy);
        let diff = diff(&before, &root("{kind: ExternalArtifact, name: all}", copy));
        assert_eq!(actions(&diff), "Changed", "{copy}");
        assert_eq!(diff.notes.len(), notes, "{:?}", diff.notes);
    }
}

#[test]
fn a_change_is_seen_wherever_it_is_applied() {
    for (files, expected) in [
        (
            "-- app/kustomization.yaml\nconfigMapGenerator: [{name: a, literals: [a=#]}]",
            "Renamed",
        ),
        (
            "@ConfigMap a data: {a: '${A}'}\n-- apps/ks.yaml\n@ks app app, postBuild: {substitute: {A: a#}}",
            "Changed, Changed",
        ),
        (
            "@ConfigMap a data: {a: a#}\n-- edge/ks.yaml\n@ks apps apps",
            "Changed edge, Changed flux",
        ),
        (
            "@ConfigMap a data: {a: a#}\n-- flux/ks.yaml\n-- apps/ks.yaml\n-- prod/kustomization.yaml\nresources: [../app/a.yaml]",
            "Changed prod",
        ),
    ] {
        assert_eq!(actions(&bumped(files)), expected, "{files}");
    }
}

#[test]
fn a_text_names_the_field_and_the_images() {
    let diff =
        bumped("@hr a values: {web: {image: {pullPolicy: Always, repository: web, tag: v#}}}");
    let expected = "\
changed HelmRelease flux-system/a (app/a.yaml)
@@ -14,3 +14,3 @@ spec.values.web.image
         pullPolicy: Always
         repository: web
-        tag: v1
+        tag: v2

images
-web:v1
+web:v2

1 object: 1 changed
";
    assert_eq!(diff.text(), expected);
}

#[test]
fn an_image_that_another_object_keeps_does_not_go() {
    let diff = bumped(
        "@Pod a spec: {containers: [{image: 'a:#'}]}\n@Pod b spec: {containers: [{image: 'a:1'}]}",
    );
    assert_eq!(Vec::from_iter(diff.images.added), ["a:2"]);
    assert!(diff.images.removed.is_empty());
}

#[test]
fn a_secret_is_seen_to_change_and_is_not_seen() {
    for files in [
        "@Secret a stringData: {a: hunter#}",
        "@Secret a data: {a: hunter#}",
        "@ConfigMap a data: {a: 'ENC[AES256_GCM,data:hunter#]'}",
        "@ConfigMap a data: {values.yaml: \"a: b\\nadminPassword: hunter#\\n\"}",
        "@ConfigMap a data: {url: 'postgres://app:hunter#@db/app'}",
        "@hr a values: {auth: {apiKey: hunter#}}",
        "@hr a values: {s3: {secretKey: hunter#}}",
        "@hr a values: {extraObjects: [{kind: Secret, data: {a: hunter#}}]}",
        "@Pod a spec: {containers: [{env: [{name: DB_PASSWORD, value: hunter#}]}]}",
        "-- apps/ks.yaml\n@ks app app, patches: [{target: {kind: Secret}, patch: '- {op: add, path: /data/a, value: hunter#}'}]",
        "@Pod a spec: {containers: [{image: 'a:${A}'}]}\n-- apps/ks.yaml\n@Secret s stringData: {A: hunter#}\n\
         @ks app app, postBuild: {substituteFrom: [{kind: Secret, name: s}]}",
        "@Pod a spec: {containers: [{image: 'a:${A}'}]}\n-- by-hand/a.yaml\n@Secret s stringData: {A: hunter#}\n\
         -- apps/ks.yaml\n@ks app app, postBuild: {substituteFrom: [{kind: Secret, name: s}]}",
    ] {
        let diff = bumped(files);
        for text in [
            diff.text(),
            diff.markdown(),
            serde_json::to_string(&diff).unwrap(),
        ] {
            assert!(
                !text.contains("hunter") && text.contains("(redacted 2)"),
                "{files}: {text}"
            );
        }
    }
}

#[test]
fn a_build_that_fails_removes_nothing() {
    for broken in [
        "[",
        "@ConfigMap a\n-- apps/ks.yaml\n[",
        "@ConfigMap a\n-- apps/kustomization.yaml\nresources: [sk.yaml]",
    ] {
        let breaking = diff("@ConfigMap a", broken);
        assert_eq!(
            (&*actions(&breaking), breaking.errors.len()),
            ("", 1),
            "{broken}"
        );
        let mending = diff(broken, "@ConfigMap a");
        assert_eq!(
            (
                &*actions(&mending),
                mending.errors.len(),
                mending.notes.len()
            ),
            ("", 0, 1),
            "{broken}"
        );
    }
}

#[test]
fn another_url_is_told() {
    let text =
        bumped("-- app/kustomization.yaml\nresources: ['https://a.example/v#.0/a.yaml']").text();
    assert!(
        text.contains("not compared, after: app/kustomization.yaml: https://a.example/v2.0/"),
        "{text}"
    );
}

#[test]
fn an_object_that_holds_data_is_never_renamed() {
    for kind in ["Namespace", "PersistentVolumeClaim"] {
        let [before, after] = ["a", "b"].map(|name| format!("@{kind} {name} spec: {{a: b}}"));
        assert_eq!(actions(&diff(&before, &after)), "Removed, Added", "{kind}");
    }
}

#[test]
fn the_same_change_of_a_shared_file_is_shown_once() {
    let diff = bumped(
        "@Secret a stringData: {a: 'ENC[#]'}, sops: {lastmodified: '#', mac: 'ENC[mac#]'}\n\
        -- apps/ks.yaml\n@ks a app, targetNamespace: a\n@ks b app, targetNamespace: b",
    );
    assert_eq!(actions(&diff), "Changed, Changed");
    for text in [diff.text(), diff.markdown()] {
        assert!(
            text.contains("Secret a/a") && text.contains("Secret b/a"),
            "{text}"
        );
        assert_eq!(text.matches("@@ -").count(), 1, "{text}");
        assert!(!text.contains("lastmodified"), "{text}");
    }
}
