//! The condition `KubeconfigAvailable`.

use nico_api::reason::ClusterReason as Reason;

use super::{ConditionState, Report};
use crate::kubeconfig::Contents;
use crate::naming;
use crate::observed::{KubeconfigState, Published};
use crate::plan::desired::renewal;
use crate::plan::desired::renewal::Need;

impl Report<'_> {
    pub(super) fn kubeconfig_available(&self, control_plane: &ConditionState) -> ConditionState {
        let secret = naming::kubeconfig(&self.observed.name());
        match &self.observed.kubeconfig {
            KubeconfigState::Published(published) => self.published(published, &secret),
            KubeconfigState::Verified(kubeconfig) => ConditionState::new(
                false,
                Reason::WaitingForControlPlane,
                format!(
                    "the kubeconfig was found on {} and is being written to Secret {secret}",
                    kubeconfig.machine()
                ),
            ),
            KubeconfigState::Missing(Some(problem)) => {
                ConditionState::new(false, problem.reason, &*problem.message)
            }
            KubeconfigState::Missing(None) => ConditionState::new(
                false,
                Reason::WaitingForControlPlane,
                format!(
                    "no control plane node is ready yet: {}",
                    control_plane.message
                ),
            ),
        }
    }

    /// The `KubeconfigAvailable` condition once a kubeconfig is published. The condition stays true if the
    /// API server is unreachable, which does not show that the kubeconfig is broken, or rejects it only briefly.
    fn published(&self, published: &Published, secret: &str) -> ConditionState {
        let tried = match &published.problem {
            Some(problem) => format!("; no replacement was found: {}", problem.message),
            None => String::new(),
        };
        match renewal::need(published, &self.observed.workload, self.now) {
            Some(Need::Unusable) => {
                let why = published.contents.as_ref().err().map_or("", |why| why);
                let message = format!("the kubeconfig in Secret {secret} is invalid: {why}{tried}");
                ConditionState::new(false, Reason::KubeconfigInvalid, message)
            }
            Some(Need::Refused) if self.observed.workload.is_long_unreachable(self.now) => {
                ConditionState::new(
                    false,
                    Reason::KubeconfigRefused,
                    format!(
                        "the workload cluster rejects the kubeconfig in Secret {secret}{tried}"
                    ),
                )
            }
            // Otherwise the renewal of the certificates brings a new kubeconfig, and has its own condition.
            Some(Need::Expiring) if self.certificates().is_none() => {
                let contents = published.contents.as_ref().ok();
                let until = contents.and_then(Contents::validity);
                let until = until.map(|validity| validity.until.to_string());
                let message = format!(
                    "the kubeconfig is in Secret {secret}; its client certificate expires at {}, and no control plane node has one that expires later{tried}; to renew it, run `nico restart`",
                    until.unwrap_or_default()
                );
                ConditionState::new(true, Reason::KubeconfigEnding, message)
            }
            Some(Need::Refused | Need::Unreachable | Need::Expiring) | None => ConditionState::new(
                true,
                Reason::Published,
                format!("the kubeconfig is in Secret {secret}"),
            ),
        }
    }
}
