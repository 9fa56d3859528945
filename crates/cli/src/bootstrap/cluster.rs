//! The options for the Flux of a KubernetesCluster, and the wait for that cluster.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, ensure};
use clap::Args;
use kube::Api;
use nico_api::KubernetesCluster;
use nico_enrolment::kubeconfig;
use nico_flux_bootstrap::cluster::{self, Overrides};
use nico_flux_bootstrap::{Error, Installation, Mirror};
use tokio::time::Instant;

use super::progress::Progress;
use crate::connection::Management;

/// The time between two looks at a cluster that forms.
const PAUSE: Duration = Duration::from_secs(1);

#[derive(Args, Default, PartialEq)]
#[group(requires = "cluster")]
pub(super) struct Options {
    /// Git repository that Flux syncs from.
    #[arg(long, value_name = "URL")]
    git_repo: Option<String>,
    /// Branch to sync, or a full reference such as refs/tags/v1.
    #[arg(long = "ref", value_name = "NAME")]
    reference: Option<String>,
    /// Directory in the repository that Flux applies first.
    #[arg(long, value_name = "DIR")]
    path: Option<String>,
    /// Flux version or version range.
    #[arg(long, value_name = "VERSION")]
    flux_version: Option<String>,
    /// File with a private SSH key that has read access to the repository.
    #[arg(long, value_name = "FILE", conflicts_with = "token_file")]
    deploy_key: Option<PathBuf>,
    /// File with the SSH host keys of the Git server.
    #[arg(long, value_name = "FILE")]
    known_hosts: Option<PathBuf>,
    /// File with a token that has read access to the repository.
    #[arg(long, value_name = "FILE")]
    token_file: Option<PathBuf>,
    /// File with the age key that Flux uses for decryption.
    #[arg(long, value_name = "FILE")]
    age_key: Option<PathBuf>,
    /// Registry that mirrors the flux-operator and flux-instance charts: oci://HOST/PATH.
    #[arg(long, value_name = "URL")]
    chart_mirror: Option<String>,
    /// Connect to the chart mirror without TLS.
    #[arg(long, requires = "chart_mirror")]
    plain_http: bool,
}

impl Options {
    fn overrides(&self) -> Overrides {
        Overrides {
            url: self.git_repo.clone(),
            reference: self.reference.clone(),
            path: self.path.clone(),
            version: self.flux_version.clone(),
            deploy_key: self.deploy_key.clone(),
            known_hosts: self.known_hosts.clone(),
            token: self.token_file.clone(),
            age_key: self.age_key.clone(),
            mirror: self.chart_mirror.clone().map(|url| Mirror {
                url,
                is_plain_http: self.plain_http,
            }),
        }
    }
}

/// A KubernetesCluster in the cluster of the operator.
pub(super) struct Managed<'a> {
    pub(super) management: Management,
    pub(super) name: &'a str,
}

impl Managed<'_> {
    /// The Flux of `spec.flux` and the options. Their mistakes are told before the cluster is waited for.
    pub(super) async fn installation(
        &self,
        progress: &mut Progress<'_>,
        options: &Options,
        limit: Duration,
    ) -> anyhow::Result<Installation> {
        let Management {
            client, namespace, ..
        } = &self.management;
        let overrides = options.overrides();
        let read = || cluster::read(client.clone(), namespace, self.name, &overrides);
        let (settings, _) = match read().await {
            Err(Error::NoKubeconfig { .. }) => {
                self.kubeconfig(progress, limit).await?;
                read().await?
            }
            read => read?,
        };
        Ok(Installation::of_settings(settings).await?)
    }

    /// Waits until the operator has published the kubeconfig. The cluster need not be Ready: its CNI may
    /// be among the charts.
    pub(super) async fn kubeconfig(
        &self,
        progress: &mut Progress<'_>,
        limit: Duration,
    ) -> anyhow::Result<String> {
        let Management {
            client,
            namespace,
            url,
        } = &self.management;
        let clusters: Api<KubernetesCluster> = Api::namespaced(client.clone(), namespace);
        let started = Instant::now();
        loop {
            let cluster = clusters.get(self.name).await;
            let cluster = cluster.with_context(|| format!("cannot read the cluster at {url}"))?;
            let reason = match kubeconfig::fetch(client, &cluster)
                .await
                .map(|it| it.text())
            {
                Err(nico_enrolment::Error::Refused(reason)) => reason,
                fetched => return Ok(fetched?),
            };
            ensure!(started.elapsed() < limit, reason);
            progress.waits(&reason);
            tokio::time::sleep(PAUSE).await;
        }
    }
}
