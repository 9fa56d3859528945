//! Comparison with `kubectl kustomize`, object for object.

mod comparison;
mod random;

use std::fs;
use std::path::Path;

use nico_gitops::{disk, kustomize};
use proptest::prelude::*;

use comparison::{NEWEST, by_name, compare, kubectl_minor, read};

#[test]
fn every_supported_feature_builds_as_with_kubectl() {
    if kubectl_minor().is_none() {
        return;
    }
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/kustomize");
    let (equal, unbuildable) = compare(&root);
    // Every folder but `refused` is a case, and may have more kustomizations in it.
    for entry in fs::read_dir(&root).unwrap() {
        let name = entry.unwrap().file_name().into_string().unwrap();
        let is_built = equal.contains(&name);
        assert_eq!(is_built, name != "refused", "{name}: {equal:?}");
    }
    assert!(
        unbuildable
            .iter()
            .all(|folder| folder.starts_with("refused/")),
        "{unbuildable:?}"
    );
}

#[test]
fn a_real_repository_builds_as_with_kubectl() {
    let Some(root) = nico_requirements::shared_or_skip("gitops/anton-2025-06") else {
        return;
    };
    if kubectl_minor().is_none() {
        return;
    }
    let (equal, unbuildable) = compare(&root);
    // 46 kustomizations and 2 components; the two with a base on another machine cannot be built.
    assert_eq!(equal.len() + unbuildable.len(), 48);
    assert_eq!(
        unbuildable,
        [
            "kubernetes/apps/database/dragonfly-operator/app",
            "kubernetes/apps/storage/local-path-provisioner/app",
        ]
    );
}

/// Features that kustomize before 5.8 does not have, or implements otherwise. `expected.yaml` is the output of
/// kubectl 1.36.
#[test]
fn what_is_new_builds_as_with_the_kustomize_of_flux() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/kustomize-newer");
    let repository = disk::load(&root).expect("the folder is there");
    let folders = kustomize::folders(&repository);
    assert!(!folders.is_empty());
    for folder in folders {
        let built = kustomize::build(&repository, &folder).expect("a folder with a kustomization");
        assert!(built.findings.is_empty(), "{folder}: {:?}", built.findings);
        let expected = fs::read(root.join(&folder).join("expected.yaml")).expect("it is there");
        assert_eq!(by_name(built.objects), by_name(read(expected)), "{folder}");
    }
    if kubectl_minor().is_some_and(|minor| minor >= NEWEST) {
        let (equal, unbuildable) = compare(&root);
        assert!(
            unbuildable.is_empty() && !equal.is_empty(),
            "{unbuildable:?}"
        );
    }
}

/// `NICO_KUSTOMIZATIONS` sets the number of cases; the default is 50.
#[test]
fn random_kustomizations_build_as_with_kubectl() {
    if kubectl_minor().is_none() {
        return;
    }
    let cases = std::env::var("NICO_KUSTOMIZATIONS").ok();
    let cases = cases.and_then(|text| text.parse().ok()).unwrap_or(50);
    let config = ProptestConfig {
        cases,
        failure_persistence: None,
        ..ProptestConfig::default()
    };
    proptest!(config, |(tree in random::tree())| {
        let folder = tempfile::tempdir().expect("a folder");
        for (path, text) in &tree {
            let file = folder.path().join(path);
            fs::create_dir_all(file.parent().expect("a folder")).expect("it is made");
            fs::write(file, text).expect("it is written");
        }
        compare(folder.path());
    });
}
