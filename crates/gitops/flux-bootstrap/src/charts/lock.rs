//! A Lease that lets one run at a time start `helm`. Its holder knows that a pending release is of a dead run.

use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::error::Error;
use crate::installation::Tell;
use crate::target::{PACE, Target};

const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases";
const NAME: &str = "nico-bootstrap";

/// A Lease that does not change for so long is free.
const DURATION: Duration = Duration::from_secs(30);

/// The Lease as it was last written.
pub(super) struct Lock(Value);

impl Lock {
    pub(super) async fn take(
        target: &Target,
        timeout: Duration,
        tell: Tell<'_>,
    ) -> Result<Self, Error> {
        let (start, path) = (Instant::now(), format!("{LEASES}/{NAME}"));
        let mut seen: Option<(Value, Instant)> = None;
        loop {
            let live = target.get(&path).await?.unwrap_or_default();
            let holder = live["spec"]["holderIdentity"].as_str().unwrap_or_default();
            let version = &live["metadata"]["resourceVersion"];
            let since = seen
                .as_ref()
                .filter(|(known, _)| known == version)
                .map(|(_, since)| *since);
            if holder.is_empty()
                || has_ended(holder)
                || since.is_some_and(|it| it.elapsed() > DURATION)
            {
                let mut lock = Self(json!({
                    "apiVersion": "coordination.k8s.io/v1",
                    "kind": "Lease",
                    "metadata": {"name": NAME, "resourceVersion": version},
                }));
                match lock
                    .write(target, &format!("{}{}", machine(), std::process::id()))
                    .await
                {
                    Ok(()) => return Ok(lock),
                    Err(Error::Api {
                        code: Some(409), ..
                    }) => continue,
                    Err(error) => return Err(error),
                }
            }
            if seen.is_none() {
                tell("another run is installing charts, or did so a moment ago; waiting for it");
            }
            if start.elapsed() > timeout.max(DURATION * 2) {
                return Err(Error::Late(format!(
                    "another run still holds the Lease kube-system/{NAME}"
                )));
            }
            seen = Some((version.clone(), since.unwrap_or_else(Instant::now)));
            sleep(PACE).await;
        }
    }

    /// Renews the Lease, and ends only if another run has taken it. An API server that is away takes it from nobody.
    pub(super) async fn keep(&mut self, target: &Target) -> Error {
        let holder = self.0["spec"]["holderIdentity"]
            .as_str()
            .unwrap_or_default()
            .to_owned();
        loop {
            sleep(DURATION / 6).await;
            if let Ok(Some(live)) = target.get(&format!("{LEASES}/{NAME}")).await {
                if live["spec"]["holderIdentity"] != holder {
                    return Error::Failed(format!(
                        "another run has taken over the Lease kube-system/{NAME}"
                    ));
                }
                self.0 = live;
                // The next round tells a conflict from a lost answer.
                let _ = self.write(target, &holder).await;
            }
        }
    }

    /// Frees the Lease. If that fails, it expires.
    pub(super) async fn release(mut self, target: &Target) {
        let _ = self.write(target, "").await;
    }

    async fn write(&mut self, target: &Target, holder: &str) -> Result<(), Error> {
        self.0["spec"] = json!({
            "holderIdentity": holder,
            "leaseDurationSeconds": DURATION.as_secs(),
            "renewTime": format!("{:.6}", jiff::Timestamp::now()),
        });
        self.0 = match self.0["metadata"]["resourceVersion"].is_null() {
            true => target.write("POST", LEASES, &self.0).await?,
            false => {
                target
                    .write("PUT", &format!("{LEASES}/{NAME}"), &self.0)
                    .await?
            }
        };
        Ok(())
    }
}

/// The start of a holder's name: it is the same for all processes that see each other's numbers.
fn machine() -> String {
    let boot = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default();
    let namespace = std::fs::read_link("/proc/self/ns/pid").unwrap_or_default();
    format!("{}/{}/", boot.trim(), namespace.display())
}

/// True for a process of this machine that is gone: nobody waits for a run that was just killed.
fn has_ended(holder: &str) -> bool {
    let number = holder
        .strip_prefix(&machine())
        .filter(|_| !holder.starts_with('/'));
    number.is_some_and(|number| !Path::new("/proc").join(number).exists())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_process_of_this_machine_is_known_to_have_ended() {
        assert!(has_ended(&format!("{}{}", machine(), u32::MAX)));
        assert!(!has_ended(&format!("{}{}", machine(), std::process::id())));
        assert!(!has_ended(&format!("other/pid:[1]/{}", u32::MAX)));
    }
}
