//! Findings of a comparison: severity, topic, message, and the line of ours that it is about.

use std::fmt;

use nico_gitops::Severity;
use nico_gitops::source::{Location, Sources};
use serde::Serialize;

/// One consequence of a change of version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Finding {
    /// An error fails the upgrade or loses something; a warning needs a look.
    pub severity: Severity,
    /// The part of the chart.
    pub topic: Topic,
    /// One or two sentences.
    pub message: String,
    /// The line to edit, if there is one.
    pub place: Option<Place>,
    /// The HelmReleases, as `NAMESPACE/NAME`; empty if it holds for all of the pin.
    pub releases: Vec<String>,
}

/// The subject of a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Topic {
    /// The pinned version.
    Pin,
    /// `kubeVersion`.
    Kubernetes,
    /// `values.schema.json`.
    Schema,
    /// A key of our values.
    Key,
    /// The objects that `helm template` makes.
    Render,
    /// A CustomResourceDefinition.
    Crd,
    /// A default value.
    Default,
    /// A container image.
    Image,
    /// The chart's own notes.
    Note,
    /// Something that was not looked at.
    Unchecked,
    /// The edit of the pin.
    Write,
}

/// A line of a file in the repository.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Place {
    /// The path from the root.
    pub file: String,
    /// The line, from 1.
    pub line: usize,
}

impl Finding {
    pub(crate) fn new(severity: Severity, topic: Topic, message: impl Into<String>) -> Self {
        Self {
            severity,
            topic,
            message: message.into(),
            place: None,
            releases: Vec::new(),
        }
    }

    pub(crate) fn unchecked(message: impl Into<String>) -> Self {
        Self::new(Severity::Info, Topic::Unchecked, message)
    }

    pub(crate) fn at(self, place: Option<Place>) -> Self {
        Self { place, ..self }
    }
}

impl Place {
    pub(crate) fn of(sources: &Sources, at: Location) -> Self {
        Self {
            file: sources.get(at.file).path.clone(),
            line: sources.position(at).line,
        }
    }
}

impl fmt::Display for Place {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}:{}", self.file, self.line)
    }
}

/// The first names of a list, and the number of the others.
pub(crate) fn some_of(names: &[String]) -> String {
    // "and 1 more" is no shorter than the name.
    nico_terminal::text::list(names, if names.len() == 7 { 7 } else { 6 })
}
