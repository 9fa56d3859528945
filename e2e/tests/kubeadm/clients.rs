//! Clients that send 20 requests a second, and count those that fail.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result};
use k8s_openapi::jiff::Timestamp;
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Client, Config};
use nico_e2e::Lab;
use tokio_util::task::AbortOnDropHandle;

use crate::kubeadm::cluster::kubectl;

/// The gap that an unplanned move of the virtual IP causes would exceed this.
const TIMEOUT: Duration = Duration::from_secs(3);

/// The requests since the start.
#[derive(Clone, Debug, Default)]
pub(super) struct Count {
    pub sent: u32,
    pub failed: u32,
    pub last_error: String,
}

/// A client of the API at the virtual IP. Each request reads the kubeconfig, has its own connection, and is not retried.
pub(super) struct ApiClient {
    count: Arc<Mutex<Count>>,
    _task: AbortOnDropHandle<()>,
}

impl ApiClient {
    pub(super) fn start(lab: &Lab) -> Self {
        let file = lab.kubectl.directory().join("home.kubeconfig");
        let count = Arc::new(Mutex::new(Count::default()));
        let shared = count.clone();
        let task = tokio::spawn(async move {
            let mut ticks = tokio::time::interval(Duration::from_millis(50));
            loop {
                ticks.tick().await;
                let (file, count) = (file.clone(), shared.clone());
                tokio::spawn(async move {
                    let request = async {
                        let (kubeconfig, options) =
                            (Kubeconfig::read_from(file)?, KubeConfigOptions::default());
                        let config = Config::from_custom_kubeconfig(kubeconfig, &options).await?;
                        anyhow::Ok(Client::try_from(config)?.apiserver_version().await?)
                    };
                    let response =
                        async { anyhow::Ok(tokio::time::timeout(TIMEOUT, request).await??) }.await;
                    let mut count = count.lock().unwrap_or_else(PoisonError::into_inner);
                    count.sent += 1;
                    if let Err(error) = response {
                        count.failed += 1;
                        count.last_error = format!("{}: {error:#}", Timestamp::now());
                    }
                });
            }
        });
        Self {
            count,
            _task: AbortOnDropHandle::new(task),
        }
    }

    pub(super) fn count(&self) -> Count {
        self.count
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }
}

/// Makes the workload's client of the Service faster.
pub(super) async fn speed_up_service_client(lab: &Lab) -> Result<()> {
    let workload = nico_sandbox::kubeadm::WORKLOAD.replace("while sleep 0.2", "while sleep 0.04");
    std::fs::write(lab.kubectl.directory().join("web.yaml"), workload)?;
    kubectl(lab, &["apply", "-f", "web.yaml"]).await?;
    kubectl(
        lab,
        &["rollout", "status", "daemonset/client", "--timeout=3m"],
    )
    .await?;
    Ok(())
}

pub(super) async fn count_of_service_client(lab: &Lab) -> Result<Count> {
    let line = nico_e2e::eventually("the client's log", async || {
        Ok(Some(
            kubectl(lab, &["logs", "daemonset/client", "--tail=1"]).await?,
        ))
    });
    let line = line.await?;
    let number = |position| line.split(' ').nth(position)?.parse().ok();
    let (sent, failed) = number(0)
        .zip(number(2))
        .with_context(|| format!("the client logs: {line}"))?;
    Ok(Count {
        sent,
        failed,
        last_error: line.trim().to_owned(),
    })
}
