//! Three control planes become one cluster, whatever their machines are called and whenever one of
//! them loses its power, and one that loses its disk comes back to it.

mod failures;

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use kube::ResourceExt;
use nico_api::labels::KUBECONFIG_MACHINE;
use nico_e2e::{Lab, eventually, say, skipped};
use nico_sandbox::flake::SUBDIRECTORY;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::json;
use tokio::task::block_in_place;
use tokio::time::sleep;

const MACHINES: [&str; 3] = ["cp-01", "cp-02", "cp-03"];

const HOSTS: &[(&str, u8)] = &[("cp-01", 11), ("cp-02", 12), ("cp-03", 13)];

/// What was done is looked at soon, so that a test waits for nothing but what it tests.
const ENVIRONMENT: &[(&str, &str)] = &[
    ("NIO_MACHINE_DISCOVERY_INTERVAL", "2s"),
    ("NIO_RETRY_BASE_DELAY", "1s"),
];

/// How long a bring-up may take on a busy machine.
const READY: &str = "--timeout=280s";

/// The latest moment of a bring-up at which the power is cut.
const LATEST_CUT: Duration = Duration::from_secs(20);

const KUBECTL: &str = "kubectl --kubeconfig /etc/rancher/k3s/k3s.yaml --request-timeout 5s";

/// Makes a system the running one that somebody installed without NICO.
pub(super) const BY_HAND: &str = "\
system=/nix/store/00000000000000000000000000000000-nixos-system-by-hand
mkdir -p $system/bin
printf '#!/bin/sh\n' >$system/bin/switch-to-configuration
chmod 755 $system/bin/switch-to-configuration
printf 'systemd 2' >$system/init-interface-version
ln -s $system /run/current-system";

/// How often the power is cut: `NICO_E2E_POWER_CUTS`, or once.
fn power_cuts() -> u64 {
    let number = std::env::var("NICO_E2E_POWER_CUTS").ok();
    number.and_then(|text| text.parse().ok()).unwrap_or(1)
}

async fn start() -> Result<Lab> {
    let lab = Lab::start(HOSTS, ENVIRONMENT).await?;
    lab.create_key().await?;
    for host in lab.stack.sandbox().hosts() {
        let machine = json!({
            "apiVersion": "nio.homystack.com/v1alpha1", "kind": "Machine",
            "metadata": {"name": host.name()},
            "spec": {"ipAddress": host.address(), "sshKeySecretRef": {"name": "machine-key"}},
        });
        lab.apply(&machine.to_string()).await?;
    }
    Ok(lab)
}

async fn create_cluster(lab: &Lab) -> Result<()> {
    let cluster = json!({
        "apiVersion": "nico.homystack.com/v1alpha1", "kind": "KubernetesCluster",
        "metadata": {"name": "home"},
        "spec": {
            "gitRepo": lab.stack.sandbox().repository().url(),
            "configurationSubdir": SUBDIRECTORY,
            "controlPlane": {"machines": MACHINES},
            "rollout": {"minHealthyTime": "0s"},
        },
    });
    lab.apply(&cluster.to_string()).await?;
    Ok(())
}

async fn is_ready(lab: &Lab) -> Result<()> {
    let wait = ["wait", "--for=condition=Ready", "kcluster/home", READY];
    lab.kubectl(&wait).await?;
    Ok(())
}

/// Runs a command on a host, which must succeed, and gives its standard output.
fn on(lab: &Lab, machine: &str, command: &str) -> Result<String> {
    let host = lab.stack.sandbox().host(machine).context("no such host")?;
    let output = block_in_place(|| host.run(command))?;
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{machine}: {command}: {errors}");
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

/// Waits until each control plane shows all three as Nodes whose etcd members vote.
async fn is_one_cluster(lab: &Lab) -> Result<()> {
    let voters = format!(
        "{KUBECTL} get nodes -o jsonpath='{{range .items[*]}}{{.metadata.name}} \
         {{.status.conditions[?(@.type==\"EtcdIsVoter\")].status}},{{end}}'"
    );
    for machine in MACHINES {
        eventually("all control planes vote", async || {
            let seen = on(lab, machine, &voters)?;
            ensure!(
                seen == "cp-01 True,cp-02 True,cp-03 True,",
                "{machine}: {seen}"
            );
            Ok(Some(()))
        })
        .await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn machines_that_are_all_called_nixos_and_all_fail_at_first_become_one_cluster() -> Result<()>
{
    if skipped() {
        return Ok(());
    }
    let mut lab = start().await?;
    lab.run(async |lab| {
        for machine in MACHINES {
            on(lab, machine, "echo nixos >/etc/hostname && hostname nixos")?;
        }
        failures::create_and_fix(lab).await?;
        is_ready(lab).await?;
        is_one_cluster(lab).await
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn a_first_control_plane_with_a_new_disk_joins_its_old_cluster() -> Result<()> {
    if skipped() {
        return Ok(());
    }
    let mut lab = start().await?;
    lab.run(async |lab| {
        create_cluster(lab).await?;
        is_ready(lab).await?;
        is_one_cluster(lab).await?;
        on(
            lab,
            "cp-02",
            &format!("{KUBECTL} create namespace of-before"),
        )?;
        let host = lab.stack.sandbox_mut().host_mut("cp-01");
        let host = host.context("no such host")?;
        block_in_place(|| {
            host.replace_disk()?;
            host.power_on()
        })?;
        on(lab, "cp-01", BY_HAND)?;
        let repository = lab.stack.sandbox().repository();
        let flags = r#"_: [ "--node-label=revision=2" ]"#;
        repository.write("k3s-flags.nix", flags)?;
        lab.push("home", "Start a rollout").await?;
        // The old kubeconfig leads to cp-01 alone, and the other configurations are only staged now.
        eventually("the kubeconfig is that of another machine", async || {
            let secret = lab.secrets().get("home-kubeconfig").await?;
            let machine = secret.annotations().get(KUBECONFIG_MACHINE).cloned();
            Ok(machine.filter(|machine| machine != "cp-01"))
        })
        .await?;
        eventually("cp-01 serves what was written before", async || {
            on(lab, "cp-01", &format!("{KUBECTL} get namespace of-before")).map(Some)
        })
        .await?;
        is_one_cluster(lab).await?;
        is_ready(lab).await
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn a_cluster_forms_although_a_machine_loses_its_power_meanwhile() -> Result<()> {
    if skipped() {
        return Ok(());
    }
    let mut lab = start().await?;
    lab.run(async |lab| {
        for seed in 0..power_cuts() {
            let mut random = StdRng::seed_from_u64(seed);
            let machine = MACHINES[random.random_range(0..MACHINES.len())];
            let moment = LATEST_CUT.mul_f64(random.random());
            say(&format!("{machine} loses its power after {moment:.1?}"));
            create_cluster(lab).await?;
            sleep(moment).await;
            let host = lab.stack.sandbox_mut().host_mut(machine);
            let host = host.context("no such host")?;
            block_in_place(|| {
                host.power_off();
                host.power_on()
            })?;
            is_ready(lab).await?;
            is_one_cluster(lab).await?;
            lab.delete("home").await?;
        }
        Ok(())
    })
    .await
}
