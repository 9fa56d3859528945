//! Settings of the cluster controller.

use std::time::Duration;

use nico_cluster_plan::plan::Intervals;

/// Settings of the cluster controller. The CLI populates them from flags and the environment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// Git repository for clusters whose spec has no `gitRepo` (`NICO_DEFAULT_GIT_REPO`).
    pub default_git_repo: Option<String>,
    /// Whether `file` URLs may be read (`NIO_ALLOW_FILE_URLS`).
    pub allow_file_urls: bool,
    /// Whether Machines may refer to Secrets of other namespaces
    /// (`NIO_ALLOW_CROSS_NAMESPACE_SECRETS`).
    pub allow_cross_namespace_secrets: bool,
    /// Interval at which a branch or tag is polled, at least 1 s. Clusters that follow the same
    /// reference share the result.
    pub source_interval: Duration,
    /// Retry interval after a Git failure, at least 1 s.
    pub source_retry: Duration,
    /// Timeout for requests to a Git server.
    pub source_timeout: Duration,
    /// Interval at which the kubeconfig is read again from a control plane node, because the node may
    /// have renewed it. While the published kubeconfig is broken, the node's kubeconfig is read on every
    /// reconcile instead.
    pub kubeconfig_interval: Duration,
    /// Requeue intervals, which apply when no watch event triggers a reconcile.
    pub intervals: Intervals,
    /// Maximum number of clusters that are reconciled concurrently, at least 1.
    pub concurrency: u16,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            default_git_repo: None,
            allow_file_urls: false,
            allow_cross_namespace_secrets: false,
            source_interval: Duration::from_secs(120),
            source_retry: Duration::from_secs(5),
            source_timeout: Duration::from_secs(30),
            kubeconfig_interval: Duration::from_secs(600),
            intervals: Intervals::default(),
            concurrency: 32,
        }
    }
}
