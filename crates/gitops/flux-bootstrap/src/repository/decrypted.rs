//! A repository with its encrypted objects decrypted, in memory, and the Secrets among them that Flux needs first.

use std::collections::BTreeMap;

use nico_gitops::kustomize::Object;
use nico_gitops::load::{RawFile, Repository};
use nico_runtime::causes;
use nico_sops::Keys;

use crate::installation::FLUX_SYSTEM;
use crate::manifest::Manifest;

pub(super) struct Decrypted {
    pub repository: Repository,
    /// The values that were encrypted.
    pub values: Vec<String>,
    /// The reason for each file that stays encrypted. It may be for another key, and not be needed.
    pub closed: BTreeMap<String, String>,
}

impl Decrypted {
    pub(super) fn of(repository: Repository, keys: &Keys) -> Self {
        let documents = repository.documents.iter();
        let encrypted =
            documents.filter(|it| it.root.get("sops").is_some() && Object::is_one(&it.root));
        let mut files: Vec<_> = encrypted.map(|document| document.file).collect();
        files.dedup();
        let mut all = Self {
            repository,
            values: Vec::new(),
            closed: BTreeMap::new(),
        };
        for file in files {
            let source = all.repository.sources.get(file);
            let path = source.path.clone();
            match nico_sops::open(&source.text, &path, keys) {
                Ok(Some(opened)) => {
                    let documents = opened.documents.iter().filter(|it| !it.is_empty());
                    let text: String = documents
                        .map(|it| format!("---\n{}\n", it.to_json()))
                        .collect();
                    let content = Ok(text.into_bytes());
                    all.repository = all.repository.with(RawFile { path, content });
                    all.values.extend(opened.secrets);
                }
                Ok(None) => {}
                Err(error) => {
                    all.closed.insert(path, causes::chain(&error));
                }
            }
        }
        all
    }

    /// The Secrets that the template's bootstrap applies, in whichever generation.
    pub(super) fn secrets(&self) -> Result<Vec<Manifest>, String> {
        let repository = &self.repository;
        let mut secrets: Vec<Manifest> = Vec::new();
        for (file, source) in repository
            .sources
            .iter()
            .filter(|(_, it)| is_needed_first(&it.path))
        {
            let path = &source.path;
            if let Some(why) = self.closed.get(path) {
                return Err(why.clone());
            }
            // A finding might quote the text.
            if repository.is_broken(file) {
                return Err(format!(
                    "{path} is not valid YAML; run `nico gitops check` to find the error"
                ));
            }
            let roots = repository.documents_of(file).iter().map(|it| &it.root);
            for root in roots.filter(|root| !root.is_null()) {
                if root.text_of("kind") != Some("Secret") {
                    return Err(format!("{path} contains something other than a Secret"));
                }
                let secret = Manifest::written_secret(&root.to_json(), FLUX_SYSTEM);
                let secret = secret.map_err(|why| format!("{path}: {why}"))?;
                match secrets
                    .iter()
                    .find(|it| it.full_name() == secret.full_name())
                {
                    Some(other) if other.0["data"] == secret.0["data"] => {}
                    Some(_) => {
                        return Err(format!(
                            "{path}: another file also defines {secret}, with different content"
                        ));
                    }
                    None => secrets.push(secret),
                }
            }
        }
        Ok(secrets)
    }
}

fn is_needed_first(path: &str) -> bool {
    let (folder, name) = path.rsplit_once('/').unwrap_or_default();
    let Some(name) = name
        .strip_suffix(".sops.yaml")
        .or(name.strip_suffix(".sops.yml"))
    else {
        return false;
    };
    let is_shared =
        path.starts_with("kubernetes/components/") || path.starts_with("kubernetes/flux/");
    matches!(folder, "bootstrap" | "kubernetes/bootstrap") && !name.is_empty()
        || is_shared && matches!(name, "cluster-secrets" | "sops-age")
}
