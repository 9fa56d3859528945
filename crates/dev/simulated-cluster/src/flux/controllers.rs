//! The loop: after each change, every controller whose Deployment is ready looks at its objects.

use std::time::Duration;

use serde_json::Value;
use tokio::time::{Instant, sleep, timeout_at};

use super::context::{BACKOFF, Context, HELM, KUSTOMIZE, SOURCES, message, uid};
use super::instance::Instances;
use super::kustomization::Kustomizations;
use super::release::Releases;
use super::{chart_sources, git};
use crate::api::{items, name, namespace};
use crate::workloads::is_ready;

const DEPLOYMENTS: &str = "/apis/apps/v1/deployments";

/// Deployment, apiVersion and resource.
const CONTROLLERS: [[&str; 3]; 7] = [
    [
        "flux-operator",
        "fluxcd.controlplane.io/v1",
        "fluxinstances",
    ],
    ["source-controller", SOURCES, "gitrepositories"],
    ["source-controller", SOURCES, "ocirepositories"],
    ["source-controller", SOURCES, "helmrepositories"],
    ["source-controller", SOURCES, "helmcharts"],
    ["kustomize-controller", KUSTOMIZE, "kustomizations"],
    ["helm-controller", HELM, "helmreleases"],
];

/// Changes come in bursts; one round is made for each.
const BURST: Duration = Duration::from_millis(40);

#[derive(Default)]
struct Controllers {
    instances: Instances,
    kustomizations: Kustomizations,
    releases: Releases,
}

/// Runs for ever.
pub(super) async fn run(mut context: Context) {
    let wake = context.wake.clone();
    for path in [DEPLOYMENTS, "/api/v1/secrets", "/api/v1/configmaps"] {
        context.api.watch(path, &wake);
    }
    for [_, version, resource] in CONTROLLERS {
        context
            .api
            .watch(&format!("/apis/{version}/{resource}"), &wake);
    }
    tokio::spawn(git::watch(context.home.clone(), wake.clone()));
    let mut controllers = Controllers::default();
    loop {
        match context.alarm.take() {
            Some(alarm) => drop(timeout_at(alarm, wake.notified()).await),
            None => wake.notified().await,
        }
        sleep(BURST).await;
        if let Err(error) = controllers.round(&mut context).await {
            tracing::warn!(error, "the simulated Flux cannot read the cluster");
            context.wake_at(Instant::now() + BACKOFF);
        }
    }
}

impl Controllers {
    async fn round(&mut self, context: &mut Context) -> Result<(), String> {
        let deployments = context.api.list(DEPLOYMENTS).await.map_err(message)?;
        for [controller, version, resource] in CONTROLLERS {
            let is_it = |it: &&Value| {
                name(it) == controller
                    || it["metadata"]["labels"]["app.kubernetes.io/name"] == controller
            };
            let Some(deployment) = deployments.iter().filter(is_it).find(|it| is_ready(it)) else {
                continue;
            };
            let objects = context
                .api
                .list(&format!("/apis/{version}/{resource}"))
                .await;
            for object in objects.map_err(message)? {
                if object["spec"]["suspend"] == true {
                    continue;
                }
                if let Err(error) = self.reconcile(context, resource, &object, deployment).await {
                    tracing::warn!(
                        error,
                        resource,
                        name = name(&object),
                        "cannot write a status"
                    );
                    context.attempts.remove(&uid(&object));
                    context.wake_at(Instant::now() + BACKOFF);
                }
            }
        }
        Ok(())
    }

    async fn reconcile(
        &mut self,
        context: &mut Context,
        resource: &str,
        object: &Value,
        deployment: &Value,
    ) -> Result<(), String> {
        let report = match resource {
            "fluxinstances" => self.instances.reconcile(context, object).await,
            "gitrepositories" => git::reconcile(context, object).await,
            "kustomizations" => {
                let containers = &deployment["spec"]["template"]["spec"]["containers"];
                let mut arguments = items(&containers[0]["args"]).iter();
                let secret =
                    arguments.find_map(|it| it.as_str()?.strip_prefix("--sops-age-secret="));
                let secret = secret.map(|name| (namespace(deployment), name));
                self.kustomizations.reconcile(context, object, secret).await
            }
            "helmreleases" => self.releases.reconcile(context, object).await,
            _ => chart_sources::reconcile(context, object).await,
        };
        match report {
            Some(report) => report.write(context, object).await,
            None => Ok(()),
        }
    }
}
