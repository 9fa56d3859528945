//! The virtual IP of the API, which keepalived holds on one control plane.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, bail, ensure};
use nico_e2e::{Lab, eventually, say};
use nico_testbed::poll;
use tokio::task::block_in_place;

use crate::kubeadm::cluster::{self, kubectl, run_on};

const FAILOVER_LIMIT: Duration = Duration::from_secs(10);

/// The one of these hosts that has the address.
pub(super) async fn holder<'a>(lab: &Lab, hosts: &[&'a str]) -> Result<&'a str> {
    let address = lab.stack.sandbox().network().virtual_ip();
    eventually("one control plane holds the virtual IP", async || {
        let mut holders = Vec::new();
        for host in hosts {
            if !run_on(lab, host, &format!("ip -oneline address show to {address}"))?.is_empty() {
                holders.push(*host);
            }
        }
        let [holder] = holders[..] else {
            bail!("the holders are {holders:?}");
        };
        Ok(Some(holder))
    })
    .await
}

pub(super) async fn kubectl_works_soon_after_the_holder_loses_power(
    lab: &mut Lab,
    control_planes: &[&str],
) -> Result<()> {
    let address = lab.stack.sandbox().network().virtual_ip();
    let server = ["config", "view", "-o", "jsonpath={..server}"];
    let server = kubectl(lab, &server).await?;
    ensure!(
        server == format!("https://{address}:6443"),
        "the kubeconfig names {server}"
    );

    let lost = holder(lab, control_planes).await?;
    let host = lab.stack.sandbox_mut().host_mut(lost);
    let host = host.context("no such host")?;
    let began = Instant::now();
    // The cable goes first, because the kernel would close the connections of the killed processes.
    host.set_link(false)?;
    block_in_place(|| host.power_off());

    // A write also needs a leader of etcd.
    let write = ["annotate", "namespace", "default", "written=yes"];
    let write = [&write[..], &["--overwrite", "--request-timeout=1s"]].concat();
    let pause = |_| Duration::from_millis(100);
    poll(6 * FAILOVER_LIMIT, pause, async || {
        kubectl(lab, &write).await
    })
    .await
    .map_err(|last| anyhow!("kubectl does not work without {lost}: {last:?}"))?;
    let outage = began.elapsed();
    let mut others = control_planes.to_vec();
    others.retain(|host| *host != lost);
    let successor = holder(lab, &others).await?;
    say(&format!(
        "{lost} lost power; kubectl wrote through {successor} after {outage:.1?}"
    ));
    ensure!(outage < FAILOVER_LIMIT, "the failover took {outage:?}");

    let host = lab.stack.sandbox_mut().host_mut(lost);
    let host = host.context("no such host")?;
    host.set_link(true)?;
    block_in_place(|| host.power_on())?;
    let is_back = "systemctl is-active kubeadm && \
        journalctl --boot --unit virtual-ip | grep 'Entering BACKUP STATE'";
    cluster::wait_on(lab, lost, is_back).await?;
    cluster::wait_for(lab, "the cluster is Ready again", cluster::is_settled).await?;
    let holder = holder(lab, control_planes).await?;
    ensure!(holder == successor, "the address moved on to {holder}");
    Ok(())
}
