//! The embedded API server.

use nico_apiserver::Server;

use super::front::Front;
use crate::api::Api;
use crate::talos::certificates::Error;
use crate::workloads;

/// The API server behind all control planes.
pub(crate) struct Kubernetes {
    server: Server,
    /// It does not go through a node.
    pub api: Api,
    pub front: Front,
    /// Workloads have Pods; else only a status, which also tells what they wait for.
    pub has_pods: bool,
}

impl Kubernetes {
    pub(crate) async fn start(has_pods: bool) -> Result<Self, Error> {
        let server = Server::builder()
            .simulate_workloads(has_pods)
            .start()
            .await?;
        let api = Api::connect(server.kubeconfig()).await?;
        if !has_pods {
            tokio::spawn(workloads::run(api.clone()));
        }
        let front = Front::new(server.address(), server.kubeconfig())?;
        Ok(Self {
            server,
            api,
            front,
            has_pods,
        })
    }

    /// The kubeconfig that does not go through a node.
    pub(crate) fn direct_kubeconfig(&self) -> &str {
        self.server.kubeconfig()
    }
}
