//! Everything that is to be put onto a cluster, wherever it was read from.

use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use nico_health::issue::ObjectRef;
use nico_health::report::redact::without_credentials;
use serde_json::Value;

use crate::manifest::Manifest;

/// The namespace of Flux, and the name of its first source and Kustomization.
pub(crate) const FLUX_SYSTEM: &str = "flux-system";

/// Receives the progress of a step, a sentence at a time.
pub type Tell<'a> = &'a mut dyn FnMut(&str);

/// The result of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// There was nothing to do.
    AlreadyDone,
    /// It is done now.
    Done,
}

/// Namespaces, Secrets, CRDs and charts for a cluster, and the objects of Flux that follow from them.
#[derive(Default)]
pub struct Installation {
    /// Namespaces, then Secrets.
    pub(crate) manifests: Vec<Manifest>,
    /// In their order.
    pub(crate) tasks: Vec<Task>,
    /// Parents before their children.
    pub(crate) declared: Vec<Declared>,
    pub(crate) followed: Option<Followed>,
    /// The folder that it was read from.
    pub(crate) root: Option<PathBuf>,
    /// Differences to what Flux will do.
    pub(crate) notes: Vec<String>,
    /// Texts that no message may hold.
    pub(crate) hidden: Vec<String>,
}

/// A part of the step that installs the charts.
pub(crate) enum Task {
    /// Applies CRDs.
    Crds(Crds),
    /// Installs a chart.
    Release(Release),
    /// Waits for CRDs that a running program makes.
    Await(Vec<String>),
    /// Applies an object, unless it exists.
    Create(Manifest),
}

/// A source of CRDs.
pub(crate) enum Crds {
    Chart(Box<Release>),
    Url(String),
}

/// A chart with its values, under a name.
#[derive(Clone, Default)]
pub(crate) struct Release {
    pub name: String,
    pub namespace: String,
    pub chart: Chart,
    pub values: Value,
    pub manner: Manner,
}

/// A chart as `helm` finds it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Chart {
    /// `oci://…`, an absolute path, or a name in `repository`.
    pub reference: String,
    pub repository: Option<String>,
    /// The name in its `Chart.yaml`.
    pub name: String,
    /// A version or a range.
    pub version: Option<String>,
    pub is_plain_http: bool,
}

/// Options of `helm install` and `helm upgrade`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Manner {
    pub waits: bool,
    pub waits_for_jobs: bool,
    pub rolls_back: bool,
    pub cleans_up: bool,
    pub timeout: Option<Duration>,
}

/// An object of Flux that must come to exist.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Declared {
    pub object: ObjectRef,
    /// The Kustomization that applies it.
    pub parent: Option<ObjectRef>,
}

/// The repository that Flux follows: the `sync` of its FluxInstance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Followed {
    pub source: ObjectRef,
    pub url: String,
    pub reference: String,
    pub path: String,
    pub pull_secret: Option<String>,
}

impl Followed {
    /// Reads the values of a release of the chart flux-instance.
    pub(crate) fn of(release: &Release) -> Option<Self> {
        let sync = &release.values["instance"]["sync"];
        let text = |key: &str| sync[key].as_str().filter(|text| !text.is_empty());
        let kind = text("kind").unwrap_or("GitRepository");
        let name = text("name").unwrap_or(&release.namespace);
        Some(Self {
            source: ObjectRef::new(kind, &release.namespace, name),
            url: text("url")?.to_owned(),
            reference: text("ref").unwrap_or_default().to_owned(),
            path: text("path").unwrap_or_default().to_owned(),
            pull_secret: text("pullSecret").map(str::to_owned),
        })
    }

    /// The Kustomization that the Flux Operator makes.
    pub(crate) fn root(&self) -> ObjectRef {
        ObjectRef::new("Kustomization", &self.source.namespace, &self.source.name)
    }

    /// The source and that Kustomization.
    pub(crate) fn declared(&self) -> Vec<Declared> {
        let parentless = |object| Declared {
            object,
            parent: None,
        };
        vec![parentless(self.source.clone()), parentless(self.root())]
    }
}

impl Installation {
    /// What it puts onto a new cluster, a line for each part.
    pub fn describe(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for kind in ["Namespace", "Secret"] {
            let of_kind = self.manifests.iter().filter(|it| it.kind() == kind);
            let names: Vec<String> = of_kind.map(Manifest::full_name).collect();
            if !names.is_empty() {
                lines.push(format!("{kind}s: {}", names.join(", ")));
            }
        }
        lines.extend(self.tasks.iter().map(Task::to_string));
        lines.extend(self.follows());
        lines
    }

    /// The folder, repository and reference that Flux will follow, in words.
    pub fn follows(&self) -> Option<String> {
        let followed = self.followed.as_ref()?;
        let (path, reference) = (&followed.path, &followed.reference);
        let url = without_credentials(&followed.url);
        Some(format!("Flux syncs {path} from {url} at {reference}"))
    }

    /// Text of another program, without the values of Secrets and without control characters.
    pub(crate) fn hide(&self, text: &str) -> String {
        /// Shorter values, such as `true`, would hide ordinary words.
        const SHORTEST: usize = 5;
        let hidden = self.hidden.iter().flat_map(|value| value.lines());
        let mut hidden: Vec<&str> = hidden
            .map(str::trim)
            .filter(|it| it.len() >= SHORTEST)
            .collect();
        hidden.sort_by_key(|value| std::cmp::Reverse(value.len()));
        let text = hidden
            .iter()
            .fold(text.to_owned(), |text, value| text.replace(value, "***"));
        let lines = text.lines().map(nico_terminal::text::printable);
        lines.collect::<Vec<_>>().join("\n")
    }
}

impl fmt::Debug for Installation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_list().entries(self.describe()).finish()
    }
}

impl fmt::Display for Task {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Crds(crds) => write!(formatter, "{crds}"),
            Self::Release(release) => write!(formatter, "{release}"),
            Self::Await(names) => write!(formatter, "wait for the CRDs {}", names.join(", ")),
            Self::Create(manifest) => write!(formatter, "{manifest}"),
        }
    }
}

impl fmt::Display for Crds {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Chart(release) => write!(formatter, "CRDs of {}", release.chart),
            Self::Url(url) => write!(formatter, "CRDs of {}", without_credentials(url)),
        }
    }
}

impl fmt::Display for Release {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (namespace, name, chart) = (&self.namespace, &self.name, &self.chart);
        write!(formatter, "release {namespace}/{name} ({chart})")
    }
}

impl fmt::Display for Chart {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.version {
            Some(version) => write!(formatter, "{} {version}", self.name),
            None => formatter.write_str(&self.name),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_of_secrets_are_hidden_whole_and_line_by_line() {
        let installation = Installation {
            hidden: [
                "hunter2",
                "hunter2-long",
                "true",
                "first line\nsecond line\n",
            ]
            .map(str::to_owned)
            .into(),
            ..Installation::default()
        };
        assert_eq!(
            installation.hide("got hunter2-long, true\nnear \"second line\""),
            "got ***, true\nnear \"***\""
        );
    }
}
