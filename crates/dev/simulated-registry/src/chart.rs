//! Charts that tests make.

use std::collections::BTreeMap;

use flate2::Compression;
use flate2::write::GzEncoder;
use serde_json::{Value, json};

/// A chart of `Chart.yaml` and the files that are added.
#[derive(Clone, Debug)]
pub struct TestChart {
    name: String,
    version: String,
    metadata: Value,
    files: BTreeMap<String, Vec<u8>>,
}

impl TestChart {
    /// A chart without templates and values.
    pub fn new(name: &str, version: &str) -> Self {
        Self {
            name: name.to_owned(),
            version: version.to_owned(),
            metadata: json!({"apiVersion": "v2", "name": name, "version": version}),
            files: BTreeMap::new(),
        }
    }

    /// Adds a file, such as `templates/pod.yaml`. A `Chart.yaml` replaces the one that is made.
    ///
    /// # Panics
    /// When a `Chart.yaml` is no YAML.
    #[must_use]
    pub fn file(mut self, path: &str, text: impl AsRef<[u8]>) -> Self {
        if path == "Chart.yaml" {
            self.metadata = yaml(&String::from_utf8_lossy(text.as_ref()));
        }
        self.files.insert(path.to_owned(), text.as_ref().to_vec());
        self
    }

    /// Sets a field of `Chart.yaml` to a value in YAML. A range of versions needs no quotes.
    ///
    /// # Panics
    /// When the value is no YAML.
    #[must_use]
    pub fn field(mut self, key: &str, value: &str) -> Self {
        self.metadata[key] = match key {
            "appVersion" | "kubeVersion" => value.trim_matches(['"', '\'']).into(),
            _ => yaml(value),
        };
        self.files.remove("Chart.yaml");
        self
    }

    /// Adds `values.yaml`.
    #[must_use]
    pub fn values(self, text: &str) -> Self {
        self.file("values.yaml", text)
    }

    /// Adds the archive of a chart to `charts/`.
    #[must_use]
    pub fn subchart(self, chart: &Self) -> Self {
        self.file(&format!("charts/{}", chart.file_name()), chart.archive())
    }

    /// Its name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Its version.
    pub fn version(&self) -> &str {
        &self.version
    }

    /// The name that `helm package` and `helm pull` give to its archive.
    pub fn file_name(&self) -> String {
        format!("{}-{}.tgz", self.name, self.version)
    }

    /// The archive. The same chart gives the same bytes.
    pub fn archive(&self) -> Vec<u8> {
        let mut files = self.files.clone();
        let made = || self.metadata.to_string().into_bytes();
        files.entry("Chart.yaml".to_owned()).or_insert_with(made);
        let mut archive = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::fast()));
        for (path, content) in files {
            let mut header = tar::Header::new_gnu();
            header.set_size(content.len() as u64);
            header.set_mode(0o644);
            let path = format!("{}/{path}", self.name);
            let added = archive.append_data(&mut header, path, content.as_slice());
            added.expect("the path is within the chart");
        }
        let packed = archive.into_inner().and_then(GzEncoder::finish);
        packed.expect("memory can be written to")
    }

    /// `Chart.yaml`.
    pub(super) fn metadata(&self) -> &Value {
        &self.metadata
    }
}

fn yaml(text: &str) -> Value {
    serde_saphyr::from_str(text).expect("the test has valid YAML")
}
