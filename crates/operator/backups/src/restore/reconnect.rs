//! Brings the join token, the Nodes and the workers in line with a restored backup.

use futures::{StreamExt, stream};
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use kube::api::{Patch, PatchParams};
use nico_api::{EtcdRestore, Machine};
use nico_cluster_plan::naming;
use nico_cluster_plan::plan::configuration::JOIN_TOKEN;
use nico_cluster_plan::role::Role;
use nico_distribution::script::restore::{Scripts, forget_node, forget_node_password};
use nico_distribution::{Stage, Survey};
use nico_runtime::events::EventKind;
use serde_json::json;

use crate::environment::{Environment, text_of};
use crate::error::Error;

/// Each worker needs an SSH session on the first node, whose `sshd` drops connections while ten others log in.
const CONCURRENCY: usize = 8;

/// A worker that fails is reported, and does not hold up the others.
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
    let hosts = &environment.hosts;
    let survey = hosts.survey(first).await;
    let survey = survey.ok_or_else(|| {
        Error::Interrupted(format!("{} does not respond over SSH", first.name_any()))
    })?;
    let token = hosts.token(first).await?;
    store_token(environment, &namespace, cluster, &token).await?;
    for departed in restore.status.iter().flat_map(|it| &it.departed_machines) {
        hosts
            .run(first, "delete a Node through", &forget_node(departed))
            .await?;
    }
    let server = Server {
        environment,
        machine: first,
        survey,
        token,
        scripts,
    };
    let workers = environment
        .machines(&namespace, cluster, Role::Worker)
        .await?;
    let server = &server;
    let reconnect = |worker: Machine| async move {
        if let Err(error) = server.reconnect(&worker).await {
            let note = format!("{error}; restart Kubernetes on it, so that it notices the restore");
            environment
                .record(&worker, EventKind::Warning, "RestoreBlocked", note)
                .await;
        }
    };
    stream::iter(workers)
        .for_each_concurrent(CONCURRENCY, reconnect)
        .await;
    Ok(())
}

/// The data of k3s and RKE2 opens only with the token of its time. A rollout delivers it to every machine.
async fn store_token(
    environment: &Environment,
    namespace: &str,
    cluster: &str,
    token: &str,
) -> Result<(), Error> {
    let (secrets, name) = (
        environment.api::<Secret>(namespace),
        naming::join_token(cluster),
    );
    let stored = secrets
        .get_opt(&name)
        .await?
        .and_then(|it| text_of(&it, JOIN_TOKEN));
    if !token.is_empty() && stored.is_some_and(|it| it.rsplit("::server:").next() != Some(token)) {
        let patch = Patch::Merge(json!({"stringData": {JOIN_TOKEN: token}}));
        secrets
            .patch(&name, &PatchParams::default(), &patch)
            .await?;
    }
    Ok(())
}

/// The first node of the restored cluster.
struct Server<'a> {
    environment: &'a Environment,
    machine: &'a Machine,
    survey: Survey,
    token: String,
    scripts: Scripts<'a>,
}

impl Server<'_> {
    async fn reconnect(&self, worker: &Machine) -> Result<(), Error> {
        let (hosts, name, scripts) = (&self.environment.hosts, worker.name_any(), self.scripts);
        let host = hosts.survey(worker).await;
        let host =
            host.ok_or_else(|| Error::Interrupted(format!("{name} does not respond over SSH")))?;
        let is_interrupted = host
            .stage_in(scripts.id)
            .is_some_and(|it| it != Stage::Released);
        // The worker of a cluster that was created again has the credentials of another CA.
        if is_interrupted || host.ca.is_some() && host.ca != self.survey.ca {
            hosts.run(worker, "stop", &scripts.stop(None)).await?;
            hosts.run(worker, "empty", &scripts.empty()).await?;
            hosts
                .run(self.machine, "delete a Node through", &forget_node(&name))
                .await?;
            hosts.run(worker, "start", &scripts.release("", "")).await?;
        } else if host.has_system {
            // The backup may have the password of an earlier installation.
            hosts
                .run(
                    self.machine,
                    "delete a node password through",
                    &forget_node_password(&name),
                )
                .await?;
            hosts
                .run(
                    worker,
                    "restart Kubernetes on",
                    &scripts.restart_worker(&self.token),
                )
                .await?;
        }
        Ok(())
    }
}
