//! Errors of all steps.

/// A step cannot be prepared or finished. No message holds the value of a Secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The repository does not say which charts come before Flux.
    #[error(
        "the repository has no helmfile with the charts that install Flux; expected \
         bootstrap/helmfile/apps.yaml, bootstrap/helmfile.d/*.yaml or bootstrap/helmfile.yaml"
    )]
    NoHelmfile,
    /// The program `helm` is missing.
    #[error("`helm` is not in the PATH; install Helm 3 or 4: https://helm.sh/docs/intro/install/")]
    NoHelm,
    /// The operator has not published the kubeconfig of the cluster yet.
    #[error("{name} has no kubeconfig yet; run `nico status {name}` to see what it is waiting for")]
    NoKubeconfig {
        /// The name of the KubernetesCluster.
        name: String,
    },
    /// A file, a field or an option must be corrected.
    #[error("{0}")]
    Invalid(String),
    /// An API server refuses a request, or does not answer.
    #[error("cannot {doing}: {problem}")]
    Api {
        /// What was asked for.
        doing: String,
        /// The HTTP status, if there was an answer.
        code: Option<u16>,
        /// What came back.
        problem: String,
    },
    /// The time is over, and nothing is known to be wrong. Another run waits on.
    #[error("{0}")]
    Late(String),
    /// Something fails, and waiting will hardly help.
    #[error("{0}")]
    Failed(String),
}

impl Error {
    /// The same error, with its free text changed.
    pub(crate) fn reworded(mut self, reword: &dyn Fn(&str) -> String) -> Self {
        if let Self::Invalid(text)
        | Self::Late(text)
        | Self::Failed(text)
        | Self::Api { problem: text, .. } = &mut self
        {
            *text = reword(text);
        }
        self
    }
}
