//! Rule definitions: identifier, severity, consequence, fix, documentation page.
//!
//! The rules broken by files that do not load and by kustomizations that do not build are here, below the
//! loader and the builder that report them. All others stand beside their checks in [`rules`](crate::rules).

use std::fmt;

use schemars::JsonSchema;
use serde::Serialize;

/// A rule: everything about it that does not depend on the repository.
#[derive(Debug, Serialize)]
pub struct Rule {
    /// Group and number, as in `FLX023`. Identifiers are never reused.
    pub id: &'static str,
    /// The requirement: one line.
    pub title: &'static str,
    /// The default severity of its findings.
    pub severity: Severity,
    /// The consequence of a violation.
    pub consequence: &'static str,
    /// The fix, unless a finding has a more exact one.
    pub fix: &'static str,
    /// The page of `nico gitops check explain`: reasons, detection, examples.
    pub page: &'static str,
}

/// The severity of a finding, in ascending order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, JsonSchema, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// Worth knowing.
    Info,
    /// Works today, and will hurt.
    Warning,
    /// Does not work, or destroys something.
    Error,
}

impl Severity {
    /// The severity as text, the same in every format.
    pub fn word(self) -> &'static str {
        match self {
            Self::Info => "info",
            Self::Warning => "warning",
            Self::Error => "error",
        }
    }
}

impl fmt::Display for Severity {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.word())
    }
}

/// A file that cannot be read as text.
pub(crate) static LOD001: Rule = Rule {
    id: "LOD001",
    title: "a file is readable: UTF-8, within the size limit, inside the repository",
    severity: Severity::Error,
    consequence: "kustomize cannot read the file either, or reads something else than what was written",
    fix: "save the file as UTF-8",
    page: include_str!("rules/pages/LOD001.md"),
};

/// A document beyond what an API server takes.
pub(crate) static LOD002: Rule = Rule {
    id: "LOD002",
    title: "a document stays within what an API server accepts",
    severity: Severity::Error,
    consequence: "the API server refuses the object",
    fix: "make the document smaller",
    page: include_str!("rules/pages/LOD002.md"),
};

/// Invalid YAML, and duplicate keys.
pub(crate) static FLX023: Rule = Rule {
    id: "FLX023",
    title: "a file is valid YAML without duplicate keys",
    severity: Severity::Error,
    consequence: "every build with this file fails, and nothing of it is applied",
    fix: "correct the YAML",
    page: include_str!("rules/pages/FLX023.md"),
};

/// A kustomization that kustomize refuses.
pub(crate) static BLD001: Rule = Rule {
    id: "BLD001",
    title: "a kustomization builds",
    severity: Severity::Error,
    consequence: "the build fails, and nothing of it is applied",
    fix: "correct the kustomization",
    page: include_str!("rules/pages/BLD001.md"),
};

/// A feature of kustomize that this program does not support.
pub(crate) static BLD002: Rule = Rule {
    id: "BLD002",
    title: "a kustomization uses only features that NICO supports",
    severity: Severity::Info,
    consequence: "what is applied differs from what was checked here",
    fix: "check this part with another tool, and silence the finding",
    page: include_str!("rules/pages/BLD002.md"),
};

/// A `path` that does not exist.
pub(crate) static FLX014: Rule = Rule {
    id: "FLX014",
    title: "the path of a Kustomization exists and is not empty",
    severity: Severity::Error,
    consequence: "the Kustomization is never ready: its path is not found",
    fix: "correct `spec.path`",
    page: include_str!("rules/pages/FLX014.md"),
};

/// A missing file that a kustomization references, or an unreferenced file beside one.
pub(crate) static FLX021: Rule = Rule {
    id: "FLX021",
    title: "the files that a kustomization lists exist, and the files beside it are listed",
    severity: Severity::Error,
    consequence: "the build fails, and nothing of it is applied",
    fix: "correct the path, or add the file",
    page: include_str!("rules/pages/FLX021.md"),
};

/// A remote base or resource.
pub(crate) static FLX022: Rule = Rule {
    id: "FLX022",
    title: "a kustomization needs nothing from the network",
    severity: Severity::Info,
    consequence: "the build fails while that server is unreachable, and applies whatever it serves",
    fix: "keep a copy in the repository, or make it a source of its own",
    page: include_str!("rules/pages/FLX022.md"),
};

/// A Kustomization whose cluster or whose files are not known.
pub(crate) static FLX028: Rule = Rule {
    id: "FLX028",
    title: "the cluster and the files of a Kustomization are known",
    severity: Severity::Info,
    consequence: "its objects are not checked or compared",
    fix: "if the source has the files of a directory of this repository, name that under `sources` in .nico.yaml",
    page: include_str!("rules/pages/FLX028.md"),
};
