//! API groups of Flux' custom resources.

/// The API group of Flux Kustomizations.
pub const KUSTOMIZE_GROUP: &str = "kustomize.toolkit.fluxcd.io";

/// The API group of HelmReleases.
pub const HELM_GROUP: &str = "helm.toolkit.fluxcd.io";

/// The API group of sources: GitRepository, OCIRepository, HelmRepository, Bucket and others.
pub const SOURCE_GROUP: &str = "source.toolkit.fluxcd.io";
