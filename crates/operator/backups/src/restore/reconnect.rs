//! Brings the join token, the Nodes, the workers and the Pods in line with a restored backup.

use futures::{TryStreamExt, stream};
use kube::ResourceExt;
use nico_api::etcd_restore::{Mark, Part};
use nico_api::{EtcdRestore, Machine};
use nico_cluster_plan::role::Role;
use nico_distribution::script::restore::{
    Scripts, distrust_node, forget_node, forget_node_password, hand_over_node, read_ranges,
    wait_for_lease, wait_for_worker_profile,
};
use nico_distribution::{Distribution, Stage, Survey};
use nico_runtime::events::EventKind;

use super::{marked, token};
use crate::environment::Environment;
use crate::error::Error;
use crate::hosts::Hosts;

/// Each worker needs an SSH session on the first node, whose `sshd` drops connections while ten others log in.
const CONCURRENCY: usize = 8;

/// A worker that fails does not hold up the others. It is marked, so that the guard tries again.
pub(super) async fn run(
    environment: &Environment,
    restore: &EtcdRestore,
    first: &Machine,
    scripts: Scripts<'_>,
) -> Result<(), Error> {
    let (namespace, cluster) = (
        restore.namespace().unwrap_or_default(),
        &restore.spec.cluster_ref.name,
    );
    let (hosts, status) = (
        &environment.hosts,
        restore.status.clone().unwrap_or_default(),
    );
    let server = &Server {
        hosts,
        machine: first,
        scripts,
        restarts_pods: status.restarts_pods,
    };
    let credentials = &server.credentials().await?;
    token::store(environment, restore, &credentials.token).await?;
    for departed in &status.departed_machines {
        hosts
            .run(first, "delete a Node through", &forget_node(departed))
            .await?;
    }
    // Its containers were stopped before it started.
    server.align_pods(first, false).await?;
    let mark = &Mark {
        restore: scripts.id.to_owned(),
        distribution: scripts.distribution.to_string(),
        part: Part::Worker,
        is_stale: false,
        keeps: None,
        restarts_pods: status.restarts_pods,
    };
    let reconnect = |worker: Machine| async move {
        let Err(error) = server.reconnect(&worker, credentials).await else {
            return Ok(());
        };
        environment
            .record(
                &worker,
                EventKind::Warning,
                "RestoreBlocked",
                format!("{error}; retrying"),
            )
            .await;
        server.distrust(&worker).await?;
        marked::set(environment, restore, &worker.name_any(), Some(mark)).await
    };
    let workers = environment
        .machines(&namespace, cluster, Role::Worker)
        .await?;
    stream::iter(workers.into_iter().map(Ok))
        .try_for_each_concurrent(CONCURRENCY, reconnect)
        .await
}

/// A control plane node of the restored cluster.
pub(super) struct Server<'a> {
    pub(super) hosts: &'a Hosts,
    pub(super) machine: &'a Machine,
    pub(super) scripts: Scripts<'a>,
    pub(super) restarts_pods: bool,
}

/// The hash of the restored cluster's CA, and its token.
pub(super) struct Credentials {
    ca: Option<String>,
    token: String,
}

impl Server<'_> {
    pub(super) async fn credentials(&self) -> Result<Credentials, Error> {
        Ok(Credentials {
            ca: self.survey(self.machine).await?.ca,
            token: self.hosts.token(self.machine).await?,
        })
    }

    pub(super) async fn reconnect(
        &self,
        worker: &Machine,
        credentials: &Credentials,
    ) -> Result<(), Error> {
        let (hosts, scripts, host) = (self.hosts, self.scripts, self.survey(worker).await?);
        let is_interrupted = host
            .stage_in(scripts.id)
            .is_some_and(|it| it != Stage::Released);
        if scripts.distribution == Distribution::K0s {
            hosts
                .run(
                    self.machine,
                    "read the worker profile on",
                    &wait_for_worker_profile(),
                )
                .await?;
        }
        // The worker of a cluster that was created again has the credentials of another CA.
        if is_interrupted || host.ca.is_some() && host.ca != credentials.ca {
            hosts.run(worker, "stop", &scripts.stop(None)).await?;
            hosts.run(worker, "empty", &scripts.empty()).await?;
            self.hand_over(worker).await?;
            hosts.run(worker, "start", &scripts.release("", "")).await?;
        } else if host.has_system {
            // The backup may have the password of an earlier installation.
            let script = forget_node_password(&worker.name_any());
            hosts
                .run(self.machine, "delete a node password through", &script)
                .await?;
            self.align_pods(worker, self.restarts_pods).await?;
            let script = scripts.restart_worker(
                self.machine.address().unwrap_or_default(),
                &credentials.token,
            );
            hosts.run(worker, "restart Kubernetes on", &script).await?;
            let script = wait_for_lease(&worker.name_any());
            hosts
                .run(self.machine, "reconnect a worker to", &script)
                .await?;
        } else {
            self.distrust(worker).await?;
        }
        hosts
            .run(worker, "clean up", &scripts.clean_up())
            .await
            .map(drop)
    }

    /// Keeps a worker that has not reported from passing for ready, on the strength of its Node in the backup.
    async fn distrust(&self, worker: &Machine) -> Result<(), Error> {
        let script = distrust_node(&worker.name_any());
        self.hosts
            .run(self.machine, "update a Node through", &script)
            .await
            .map(drop)
    }

    /// Lets an emptied host continue with the Node that it has in the data.
    pub(super) async fn hand_over(&self, emptied: &Machine) -> Result<(), Error> {
        let script = hand_over_node(&emptied.name_any());
        self.hosts
            .run(self.machine, "update a Node through", &script)
            .await?;
        self.align_pods(emptied, self.restarts_pods).await
    }

    async fn align_pods(&self, machine: &Machine, restarts: bool) -> Result<(), Error> {
        let (hosts, script) = (self.hosts, read_ranges(&machine.name_any()));
        let ranges = hosts
            .ask(
                self.machine,
                "read a Node through",
                &script,
                "restore-ranges",
            )
            .await?;
        let script = self.scripts.align_pods(&ranges, restarts);
        hosts
            .run(machine, "restart the Pods of", &script)
            .await
            .map(drop)
    }

    async fn survey(&self, machine: &Machine) -> Result<Survey, Error> {
        let survey = self.hosts.survey(machine).await;
        survey.ok_or_else(|| {
            Error::Interrupted(format!("{} does not respond over SSH", machine.name_any()))
        })
    }
}
