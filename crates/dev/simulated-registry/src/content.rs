//! The content of a registry, as `helm push` and `helm repo index` make it.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use super::chart::TestChart;

pub(super) const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";
// Helm's `pkg/registry/constants.go`.
const CHART_CONFIG: &str = "application/vnd.cncf.helm.config.v1+json";
const CHART_LAYER: &str = "application/vnd.cncf.helm.chart.content.v1.tar+gzip";
// The OCI image specification, "Media Types".
const IMAGE_CONFIG: &str = "application/vnd.oci.image.config.v1+json";
const IMAGE_LAYER: &str = "application/vnd.oci.image.layer.v1.tar+gzip";

#[derive(Debug, Default)]
pub(super) struct Content {
    /// By the name of the chart.
    pub(super) repositories: BTreeMap<String, Repository>,
    /// The digests of the archives in the index, by the names of their files.
    pub(super) archives: BTreeMap<String, String>,
    /// By their digest.
    pub(super) blobs: BTreeMap<String, Vec<u8>>,
}

#[derive(Debug, Default)]
pub(super) struct Repository {
    /// Digests of manifests by tag. The specification wants tags listed in this order.
    pub(super) tags: BTreeMap<String, String>,
    /// By their digest. One that has lost its tag stays.
    pub(super) manifests: BTreeMap<String, Vec<u8>>,
    /// The digests of the blobs that can be had under this name.
    pub(super) blobs: Vec<String>,
    /// Its entries in the index, by version.
    entries: BTreeMap<String, Value>,
}

impl Content {
    /// Gives the digest of the manifest.
    pub(super) fn push(&mut self, chart: &TestChart) -> String {
        let (archive, mut entry) = (chart.archive(), chart.metadata().clone());
        let of_archive = digest(&archive);
        let config = (CHART_CONFIG, entry.to_string().into_bytes());
        // A tag cannot have a `+` (Helm's `pkg/registry/reference.go`).
        let tag = chart.version().replace('+', "_");
        let manifest = self.store(chart.name(), &tag, [config, (CHART_LAYER, archive)]);

        entry["digest"] = of_archive.trim_start_matches("sha256:").into();
        entry["urls"] = vec![format!("archives/{}", chart.file_name())].into();
        let entries = &mut self.repository(chart.name()).entries;
        entries.insert(chart.version().to_owned(), entry);
        self.archives.insert(chart.file_name(), of_archive);
        manifest
    }

    pub(super) fn push_image(&mut self, name: &str, tag: &str) -> String {
        let config = (IMAGE_CONFIG, b"{}".to_vec());
        self.store(name, tag, [config, (IMAGE_LAYER, Vec::new())])
    }

    pub(super) fn repository(&mut self, name: &str) -> &mut Repository {
        self.repositories.entry(name.to_owned()).or_default()
    }

    /// `index.yaml`. The versions are in the order of their text: a client has to sort them.
    pub(super) fn index(&self) -> String {
        let mut sections = String::new();
        for (name, repository) in &self.repositories {
            if !repository.entries.is_empty() {
                sections += &format!("\n  {name}:");
            }
            for entry in repository.entries.values() {
                sections += &format!("\n  - {entry}");
            }
        }
        format!("apiVersion: v1\nentries:{sections}\ngenerated: \"2026-01-01T00:00:00Z\"\n")
    }

    /// Keeps a configuration and a layer, each with its media type, and a manifest of them.
    fn store(&mut self, name: &str, tag: &str, parts: [(&str, Vec<u8>); 2]) -> String {
        let [config, layer] = parts.map(|(media_type, bytes)| {
            let (digest, size) = (digest(&bytes), bytes.len());
            self.repository(name).blobs.push(digest.clone());
            self.blobs.insert(digest.clone(), bytes);
            json!({"mediaType": media_type, "digest": digest, "size": size})
        });
        // Helm writes no `mediaType` here.
        let manifest = json!({"schemaVersion": 2, "config": config, "layers": [layer]}).to_string();
        let (digest, repository) = (digest(manifest.as_bytes()), self.repository(name));
        repository.manifests.insert(digest.clone(), manifest.into());
        repository.tags.insert(tag.to_owned(), digest.clone());
        digest
    }
}

fn digest(bytes: &[u8]) -> String {
    format!("sha256:{}", hex::encode(Sha256::digest(bytes)))
}
