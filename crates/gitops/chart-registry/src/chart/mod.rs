//! A chart in memory, put together by the rules of Helm's loader (`pkg/chart/v2/loader`).

mod files;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::path::Path;
use std::{fmt, io};

use nico_versions::Version;
use serde_json::{Map, Value};

pub(crate) use self::files::LARGEST_CHART;
use self::files::{Files, Room};
use crate::document::{self, items, text};
use crate::error::line;

/// The depth of subcharts within subcharts.
const DEEPEST: usize = 16;

/// One version of a chart.
#[derive(Clone)]
pub struct Chart {
    /// Its name in `Chart.yaml`.
    pub name: String,
    /// Its version in `Chart.yaml`.
    pub version: Version,
    /// The version of the application.
    pub app_version: Option<String>,
    /// The versions of Kubernetes that it is for, as a [`Constraint`](nico_versions::Constraint) reads them.
    /// Helm 4 holds it against a cluster's version without its suffix, such as `-eks.1`.
    pub kube_version: Option<String>,
    /// True if its authors have given it up.
    pub deprecated: bool,
    /// Its annotations, such as `artifacthub.io/changes`.
    pub annotations: BTreeMap<String, String>,
    /// The entries of `dependencies` in `Chart.yaml` or `requirements.yaml`.
    pub dependencies: Vec<Value>,
    /// All of `Chart.yaml`.
    pub metadata: Value,
    /// All files by their path in the chart, such as `crds/a.yaml`; also those in `charts/`.
    pub files: BTreeMap<String, Vec<u8>>,
    /// `values.yaml`, without the values of subcharts. Always an object.
    pub values: Value,
    /// `values.schema.json`.
    pub schema: Option<Value>,
    /// The charts in `charts/`, packed or not.
    pub subcharts: Vec<Chart>,
    /// The archive, for `helm` to read. Empty for a subchart.
    pub archive: Vec<u8>,
    /// The digest of the manifest, if the chart is from an OCI registry.
    pub digest: Option<String>,
}

/// Files are no chart that Helm would load.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", line(.0))]
pub struct ChartError(String);

impl From<io::Error> for ChartError {
    fn from(error: io::Error) -> Self {
        Self(error.to_string())
    }
}

impl Chart {
    /// Reads an archive as `helm package` makes it.
    ///
    /// # Errors
    /// When it is no chart, or larger than 100 MiB with all its subcharts unpacked.
    pub fn from_archive(archive: Vec<u8>) -> Result<Self, ChartError> {
        let mut room = Room(LARGEST_CHART);
        let chart = Self::of(files::unpack(&archive, &mut room)?, &mut room, 0)?;
        Ok(Self { archive, ..chart })
    }

    /// Reads the folder that has `Chart.yaml`, and makes an archive of it. `.helmignore` is not read.
    ///
    /// # Errors
    /// As for an archive, and when a file cannot be read.
    pub fn from_folder(folder: &Path) -> Result<Self, ChartError> {
        let (mut room, mut all) = (Room(LARGEST_CHART), Files::new());
        files::read(folder, "", &mut room, &mut all)?;
        let chart = Self::of(all, &mut room, 0)?;
        let archive = files::pack(&chart.files)?;
        Ok(Self { archive, ..chart })
    }

    /// The text of a file.
    pub fn text(&self, path: &str) -> Option<String> {
        nico_yaml::decode(self.files.get(path)?).ok()
    }

    fn of(files: Files, room: &mut Room, depth: usize) -> Result<Self, ChartError> {
        let metadata = read(&files, "Chart.yaml", document::first)?;
        let metadata = metadata.ok_or_else(|| ChartError("it has no Chart.yaml".to_owned()))?;
        let required = |key| {
            text(&metadata[key]).ok_or_else(|| ChartError(format!("Chart.yaml has no {key}")))
        };
        let name = required("name")?;
        let version = Version::parse(&required("version")?)
            .map_err(|error| ChartError(format!("Chart.yaml: {error}")))?;
        let requirements = read(&files, "requirements.yaml", document::first)?.unwrap_or_default();
        let dependencies = requirements.get("dependencies");
        let dependencies = items(dependencies.unwrap_or(&metadata["dependencies"]));
        let annotations = metadata["annotations"].as_object().into_iter().flatten();
        Ok(Self {
            name,
            version,
            app_version: text(&metadata["appVersion"]),
            kube_version: text(&metadata["kubeVersion"]),
            deprecated: metadata["deprecated"] == true,
            annotations: annotations
                .map(|(key, value)| (key.clone(), text(value).unwrap_or_default()))
                .collect(),
            dependencies: dependencies.to_vec(),
            values: read(&files, "values.yaml", document::values)?
                .unwrap_or_else(|| Map::new().into()),
            schema: read(&files, "values.schema.json", schema)?.filter(|it| !it.is_null()),
            subcharts: subcharts(&files, room, depth)?,
            metadata,
            files,
            archive: Vec::new(),
            digest: None,
        })
    }
}

impl fmt::Debug for Chart {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Chart({} {})", self.name, self.version)
    }
}

fn read(
    files: &Files,
    path: &str,
    parse: fn(&[u8]) -> Result<Value, String>,
) -> Result<Option<Value>, ChartError> {
    let parsed = files.get(path).map(|bytes| parse(bytes)).transpose();
    parsed.map_err(|problem| ChartError(format!("{path}: {problem}")))
}

fn schema(bytes: &[u8]) -> Result<Value, String> {
    match document::decode(bytes)?.trim() {
        "" => Ok(Value::Null),
        text => serde_json::from_str(text).map_err(|error| error.to_string()),
    }
}

fn subcharts(files: &Files, room: &mut Room, depth: usize) -> Result<Vec<Chart>, ChartError> {
    let mut found: BTreeMap<&str, Files> = BTreeMap::new();
    let within = |name: &str, error: ChartError| ChartError(format!("charts/{name}: {}", error.0));
    for (path, content) in files {
        let path = path.strip_prefix("charts/");
        let Some(path) = path.filter(|path| !path.starts_with(['_', '.'])) else {
            continue;
        };
        if let Some((name, below)) = path.split_once('/') {
            let files = found.entry(name).or_default();
            files.insert(below.to_owned(), content.clone());
        } else if path.ends_with(".tgz") {
            let files = files::unpack(content, room).map_err(|error| within(path, error.into()))?;
            found.insert(path, files);
        }
    }
    if depth == DEEPEST && !found.is_empty() {
        let problem = format!("its subcharts are nested more than {DEEPEST} levels deep");
        return Err(ChartError(problem));
    }
    found
        .into_iter()
        .map(|(name, files)| Chart::of(files, room, depth + 1).map_err(|error| within(name, error)))
        .collect()
}
