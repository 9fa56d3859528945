//! Tables for the comparison and for pins. The tests of the command hold the same against `helm`.

mod comparison;
mod contents;
mod pins;
mod values;

use nico_gitops::Repository;
use nico_gitops::load::RawFile;

const SYNC: &str = "\
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: apps, namespace: flux-system}
spec:
  path: ./apps
  targetNamespace: web
  sourceRef: {kind: GitRepository, name: flux-system}
  postBuild:
    substitute:
      PINNED: 1.0.0 # 1.0.0 since May
    substituteFrom: [{kind: Secret, name: plain}, {kind: Secret, name: sealed}]
---
apiVersion: v1
kind: Secret
metadata: {name: plain, namespace: flux-system}
stringData: {PLAIN: 1.0.0-hunter2}
---
apiVersion: v1
kind: Secret
metadata: {name: sealed, namespace: flux-system}
stringData: {SEALED: 'ENC[AES256_GCM,data:x]'}
sops: {}
";

/// A repository whose Kustomization applies `apps/`.
fn repository(files: &[(&str, &str)]) -> Repository {
    let (sync, secrets) = SYNC.split_once("---\n").unwrap();
    let own = [("flux/sync.yaml", sync), ("flux/secrets.yaml", secrets)];
    Repository::from_files(own.iter().chain(files).map(|(path, text)| RawFile {
        path: (*path).to_owned(),
        content: Ok(text.as_bytes().to_vec()),
    }))
}
