//! How sure the checker is about a finding. Only a proven finding can be an error.

use crate::catalogue::Severity;

/// Whether the files prove a finding.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Certainty {
    /// The finding follows from the files alone.
    #[default]
    Proven,
    /// The finding depends on something that the files do not show.
    Unproven(Doubt),
}

/// A fact that a finding depends on, and that the files do not show.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Doubt {
    /// No known cluster applies the Kustomization from which the object was reached.
    GuessedRoot,
    /// A build fails, so some of its objects are unknown.
    FailedBuild,
    /// A path, an artifact or a feature of a build cannot be followed.
    Unfollowed,
    /// A kustomization includes a URL, which is never fetched.
    RemoteBase,
    /// A Kustomization applies files of another repository.
    OtherRepository,
    /// A chart was not rendered.
    UnrenderedChart,
    /// The object is applied to another cluster, through `kubeConfig`.
    RemoteCluster,
    /// A feature gate of the cluster may allow it.
    FeatureGate,
    /// A default of the cluster may apply, such as an IngressClass or a Pod Security level.
    ClusterDefault,
    /// The cluster may have one node, or place the Pods on the same one.
    Scheduling,
    /// An admission webhook or policy may change the object.
    Admission,
    /// The definition of the kind is not in the repository.
    UnknownDefinition,
    /// The value depends on the environment in which a tool runs.
    Environment,
    /// Git ignores a file or stores it encrypted, so a working tree may have other content.
    WorkingTree,
    /// The manifest may only add fields to an object that exists already.
    Partial,
    /// Flux does not apply the file of a root, so the cluster may have another version of it.
    UnmanagedRoot,
    /// A DNS record may be managed by hand, or be a wildcard.
    OtherDns,
    /// Neither the key nor the form of a value in a Secret shows that it is confidential.
    NotConfidential,
    /// The Secret is in a directory for tests or examples.
    TestData,
    /// There are signs that a person, a script or the platform creates the object.
    MadeElsewhere,
    /// Nothing in the repository creates the object, and there is no sign that anything else does.
    NotInRepository,
}

impl Certainty {
    /// The highest severity of a finding with this certainty. An unproven one is a warning only while it is new.
    pub(crate) fn ceiling(self) -> Severity {
        match self {
            Self::Proven => Severity::Error,
            Self::Unproven(Doubt::NotInRepository) => Severity::Warning,
            Self::Unproven(_) => Severity::Info,
        }
    }
}

impl Doubt {
    /// The case in which the finding is wrong: a clause that follows "unless".
    pub(crate) fn exception(self) -> &'static str {
        match self {
            Self::GuessedRoot => "no cluster applies the file",
            Self::FailedBuild => "a build that fails now creates it",
            Self::Unfollowed => "a part that could not be followed creates it",
            Self::RemoteBase => "a remote resource creates it",
            Self::OtherRepository => "another repository creates it",
            Self::UnrenderedChart => "a chart that was not rendered creates it",
            Self::RemoteCluster => "it exists in the cluster that `kubeConfig` names",
            Self::FeatureGate => "a feature gate of the cluster allows it",
            Self::ClusterDefault => "the defaults of the cluster allow it",
            Self::Scheduling => "the Pods run on the same node",
            Self::Admission => "an admission webhook changes the object",
            Self::UnknownDefinition => "the CustomResourceDefinition of the kind allows it",
            Self::Environment => "the environment defines the variable",
            Self::WorkingTree => "the file is created or decrypted before it is used",
            Self::Partial => "it only adds fields to an object that exists",
            Self::UnmanagedRoot => "the Kustomization was changed in the cluster",
            Self::OtherDns => "its record is managed elsewhere",
            Self::NotConfidential => "the values are only settings or placeholders",
            Self::TestData => "the values are only for tests",
            Self::MadeElsewhere | Self::NotInRepository => "it is created outside of Flux",
        }
    }
}
