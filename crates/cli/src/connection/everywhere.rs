//! Connection of the commands that work with any Kubernetes cluster.

use anyhow::Context;
use clap::Args;
use kube::{Client, ResourceExt};
use nico_api::KubernetesCluster;
use nico_clusters::report::snapshot::Scope;
use nico_enrolment::kubeconfig;

use super::{Connection, Management, client, local};

/// For commands that look at all namespaces unless one is named.
#[derive(Args)]
pub(crate) struct Everywhere {
    /// Include all namespaces. This is the default.
    #[arg(long, short = 'A', conflicts_with = "namespace")]
    all_namespaces: bool,
    #[command(flatten)]
    connection: Connection,
}

/// The API that `nico health` examines.
pub(crate) struct Examined {
    pub(crate) client: Client,
    /// Its URL, and how it was chosen.
    pub(crate) name: String,
    /// The only namespace to examine.
    pub(crate) namespace: Option<String>,
    /// Its management cluster and its KubernetesCluster there, if it is known to be a workload cluster.
    pub(crate) management: Option<(Client, Scope)>,
}

impl Everywhere {
    /// A client for any cluster, and the namespace if one was named.
    pub(crate) async fn open(&self) -> anyhow::Result<(Client, Option<String>)> {
        let client = self.connection.open_context().await?;
        Ok((client, self.connection.namespace.clone()))
    }

    /// Opens the API to examine: the workload cluster with this name, or else the current context, or else the
    /// server on this host.
    pub(crate) async fn examine(&self, cluster: Option<&str>) -> anyhow::Result<Examined> {
        let (api, namespace) = (&self.connection.api, self.connection.namespace.clone());
        if let Some(name) = cluster {
            let management = self.connection.open().await?;
            let cluster = management.cluster(name).await?;
            let published = kubeconfig::fetch(&management.client, &cluster).await?;
            let config = published.config().await.with_context(|| {
                format!("cannot use the kubeconfig of {name}; run `nico status {name}`")
            })?;
            return Ok(Examined {
                name: format!("{} (workload cluster {name})", config.cluster_url),
                client: client(config)?,
                namespace: None,
                management: Some((management.client, scope_of(&cluster))),
            });
        }
        let Ok(config) = api.config().await else {
            let Management { client, url, .. } = self.connection.open().await?;
            return Ok(Examined {
                client,
                name: url,
                namespace,
                management: None,
            });
        };
        let mut management = None;
        if !api.is_named()
            && let Ok(Some(server)) = local::LocalServer::find().await
            && let Ok(server) = client(server.config)
        {
            let manages = local::cluster_behind(&server, &config);
            let manages = tokio::time::timeout(std::time::Duration::from_secs(3), manages).await;
            management = manages.ok().flatten().map(|it| (server, scope_of(&it)));
        }
        let context = api.context.clone();
        let context = context.or_else(|| api.kubeconfig().ok()?.current_context);
        let context = context.map(|it| format!(" (context {it})"));
        Ok(Examined {
            name: format!("{}{}", config.cluster_url, context.unwrap_or_default()),
            client: client(config)?,
            namespace,
            management,
        })
    }
}

fn scope_of(cluster: &KubernetesCluster) -> Scope {
    Scope {
        namespace: cluster.namespace(),
        cluster: Some(cluster.name_any()),
    }
}
