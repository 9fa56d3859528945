//! Tests that a node can start a Pod, that other nodes reach that Pod, and that the API server reaches the kubelet.
//!
//! The test Pod needs no image. The kubelet creates its sandbox, which takes the container runtime, the pause
//! image and the CNI plugin, before it finds that the image of the container is missing.

use std::net::IpAddr;
use std::time::Duration;

use http::Request;
use k8s_openapi::api::core::v1::{Event, Pod};
use kube::api::{DeleteParams, ListParams, PostParams};
use kube::{Api, Client, ResourceExt};
use nico_api::labels::TEST_POD;
use nico_cluster_plan::naming;
use nico_cluster_plan::observed::components::{Component, POD_START};
use nico_cluster_plan::plan::queries::Subject;
use nico_runtime::causes::chain;
use serde_json::json;

use super::{Sources, limited, pod_network, test_result};

const NAMESPACE: &str = "kube-system";
const PREFIX: &str = "nico-test-";

/// A firewall that drops packets gives no answer at all.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// The reasons of the Events by which a kubelet reports that it cannot create the sandbox of a Pod.
pub(crate) const SANDBOX_FAILURES: [&str; 3] = [
    "FailedCreatePodSandBox",
    "NetworkNotReady",
    "FailedCreatePodContainer",
];

type Outcome = Result<(), String>;

/// The reason why a test Pod has no address.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
enum NotStarted {
    #[error("it has not started a test Pod yet")]
    Pending,
    #[error("the API refuses a test Pod: {0}")]
    Refused(String),
    /// The webhook may run on this node, or be reached through it.
    #[error("the API refuses a test Pod: {0}")]
    Unanswered(String),
    #[error("it cannot start a Pod: {0}")]
    Failed(String),
}

/// The results of the tests on one node. A test that has passed is not repeated.
pub(super) struct Tests {
    start: Result<(), NotStarted>,
    network: Option<Outcome>,
    kubelet: Option<Outcome>,
}

impl Default for Tests {
    fn default() -> Self {
        Self {
            start: Err(NotStarted::Pending),
            network: None,
            kubelet: None,
        }
    }
}

impl Tests {
    /// Whether the kubelet has neither started the Pod nor reported a failure.
    pub(super) fn is_pending(&self) -> bool {
        self.start == Err(NotStarted::Pending)
    }

    pub(super) fn is_refused(&self) -> bool {
        matches!(self.start, Err(NotStarted::Refused(_))) || self.is_unanswered()
    }

    /// Whether the Pod is refused only because a webhook does not answer.
    pub(super) fn is_unanswered(&self) -> bool {
        matches!(self.start, Err(NotStarted::Unanswered(_)))
    }

    pub(super) fn components(&self) -> Vec<Component> {
        let start = self.start.clone().map_err(|it| it.to_string());
        let tests = [
            (POD_START, Some(&start)),
            ("pod-network", self.network.as_ref()),
            ("kubelet-api", self.kubelet.as_ref()),
        ];
        tests
            .into_iter()
            .filter_map(|(name, outcome)| Some(test_result(name, outcome?.clone())))
            .collect()
    }

    /// Takes the next step of each test that has not passed.
    pub(super) async fn advance(
        &mut self,
        sources: Sources<'_>,
        subject: &Subject,
        node: &str,
    ) -> Result<(), String> {
        let (client, name) = (sources.workload_cluster, pod_name(&subject.version));
        if self.network != Some(Ok(())) {
            let started = limited(start(client, node, &name)).await?;
            self.network = match started {
                Ok(address) => Some(pod_network::test(sources, subject, address).await),
                Err(_) => None,
            };
            self.start = started.map(drop);
            if self.network == Some(Ok(())) {
                limited(delete(client, &name)).await?;
            }
        }
        if self.kubelet != Some(Ok(())) {
            let response = get(client, &format!("/api/v1/nodes/{node}/proxy/healthz")).await;
            let explain = |cause| format!("the API server cannot reach its kubelet: {cause}");
            self.kubelet = Some(response.map_err(explain));
        }
        Ok(())
    }
}

/// Whether a Pod is one of the test Pods, which a drain leaves alone.
pub(crate) fn is_test_pod(namespace: &str, name: &str) -> bool {
    namespace == NAMESPACE && name.starts_with(PREFIX)
}

/// Deletes all test Pods except those of these versions.
pub(super) async fn delete_other_pods(
    client: &Client,
    versions: &[&str],
) -> Result<(), kube::Error> {
    for pod in pods(client)
        .list_metadata(&ListParams::default().labels(TEST_POD))
        .await?
    {
        if versions.iter().all(|it| pod_name(it) != pod.name_any()) {
            delete(client, &pod.name_any()).await?;
        }
    }
    Ok(())
}

fn pod_name(version: &str) -> String {
    let hash = naming::content_hash(version);
    format!("{PREFIX}{}", &hash[hash.len() - 12..])
}

fn pods(client: &Client) -> Api<Pod> {
    Api::namespaced(client.clone(), NAMESPACE)
}

async fn start(
    client: &Client,
    node: &str,
    name: &str,
) -> Result<Result<IpAddr, NotStarted>, kube::Error> {
    let Some(pod) = pods(client).get_opt(name).await? else {
        return match pods(client)
            .create(&PostParams::default(), &test_pod(node, name))
            .await
        {
            Ok(_) => Ok(Err(NotStarted::Pending)),
            Err(kube::Error::Api(status)) if status.message.contains("failed calling webhook") => {
                Ok(Err(NotStarted::Unanswered(status.message)))
            }
            Err(kube::Error::Api(status)) => Ok(Err(NotStarted::Refused(status.message))),
            Err(error) => Err(error),
        };
    };
    let status = pod.status.clone().unwrap_or_default();
    if status.phase.as_deref() == Some("Failed") {
        // The kubelet never retries a Pod that it has rejected.
        delete(client, name).await?;
        return Ok(Err(NotStarted::Failed(status.message.unwrap_or_default())));
    }
    if let Some(address) = status.pod_ip.and_then(|it| it.parse().ok()) {
        return Ok(Ok(address));
    }
    let warnings = format!(
        "involvedObject.uid={},type=Warning",
        pod.uid().unwrap_or_default()
    );
    let events = Api::<Event>::namespaced(client.clone(), NAMESPACE);
    let mut events = events
        .list(&ListParams::default().fields(&warnings))
        .await?
        .into_iter();
    let is_about_sandbox =
        |it: &Event| SANDBOX_FAILURES.contains(&it.reason.as_deref().unwrap_or_default());
    let cause = events.rfind(is_about_sandbox).and_then(|it| it.message);
    Ok(Err(cause.map_or(NotStarted::Pending, NotStarted::Failed)))
}

async fn get(client: &Client, path: &str) -> Outcome {
    let request = Request::get(path)
        .body(vec![])
        .map_err(|error| chain(&error))?;
    match tokio::time::timeout(CONNECT_TIMEOUT, client.request_text(request)).await {
        Ok(Ok(_)) => Ok(()),
        // The kubelet has responded, or the API server has no proxy that could fail.
        Ok(Err(kube::Error::Api(status))) if status.code == 404 => Ok(()),
        Ok(Err(kube::Error::Api(status))) => Err(status.message.trim().to_owned()),
        Ok(Err(error)) => Err(chain(&error)),
        Err(_) => Err(format!(
            "no response within {} s",
            CONNECT_TIMEOUT.as_secs()
        )),
    }
}

async fn delete(client: &Client, name: &str) -> Result<(), kube::Error> {
    match pods(client)
        .delete(name, &DeleteParams::default().grace_period(0))
        .await
    {
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(()),
        other => other.map(drop),
    }
}

/// A Pod that meets the Pod Security Standard `restricted`, and runs on a cordoned Node.
fn test_pod(node: &str, name: &str) -> Pod {
    let pod = json!({
        "metadata": {"name": name, "labels": {TEST_POD: "true"}},
        "spec": {
            "nodeName": node,
            "tolerations": [{"operator": "Exists"}],
            "automountServiceAccountToken": false,
            "terminationGracePeriodSeconds": 0,
            "securityContext": {"runAsNonRoot": true, "runAsUser": 65535, "seccompProfile": {"type": "RuntimeDefault"}},
            "containers": [{
                "name": "none",
                "image": "nico.invalid/none:1",
                "imagePullPolicy": "Never",
                "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}},
            }],
        },
    });
    serde_json::from_value(pod).expect("the literal is a Pod")
}
