//! Installed systems that get another lease than their installers, and so boot with a wrong address in their settings.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use anyhow::{Context, Result, ensure};
use nico_e2e::{Lab, eventually, kubeadm_or_skip, nico_binary};
use nico_sandbox::stack::Stack;
use nico_sandbox::{Sandbox, manifests};
use serde_json::json;

use crate::kubeadm::cluster::{is_settled, run_on, wait_for};

const HOSTS: [(&str, u8); 2] = [("cp-01", 11), ("w-01", 21)];

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn machines_form_a_cluster_although_they_move_after_their_installation() -> Result<()> {
    let Some(kubeadm) = kubeadm_or_skip() else {
        return Ok(());
    };
    let mut sandbox = Sandbox::create(&nico_binary()?)?;
    kubeadm.install(&mut sandbox)?;
    sandbox.add_hosts(&HOSTS)?;
    let repository = sandbox.repository();
    repository.write(
        "flake.nix",
        &repository.read("flake.nix")?.replace(
            "= system options;",
            "= system options; config.system.build.diskoScript = system { name = \"disko\"; };",
        ),
    )?;
    repository.commit("Add a disk layout")?;
    let installer = sandbox.directory().join("nixos-anywhere");
    fs::write(
        &installer,
        include_str!("../server/netboot/nixos-anywhere.sh"),
    )?;
    fs::set_permissions(&installer, fs::Permissions::from_mode(0o755))?;
    let path = format!(
        "{}:{}",
        sandbox.directory().display(),
        std::env::var("PATH")?
    );
    let mut lab = Lab::on(Stack::start(sandbox, &[("PATH", &path)])?).await?;
    lab.restart_operator()?;
    lab.run(install).await
}

async fn install(lab: &mut Lab) -> Result<()> {
    let network = lab.stack.sandbox().network().clone();
    let machine = |name, number| {
        json!({"apiVersion": "nio.homystack.com/v1alpha1", "kind": "Machine", "metadata": {"name": name},
                "spec": {"ipAddress": network.address(number), "sshKeySecretRef": {"name": manifests::KEY_SECRET}}}).to_string()
    };
    lab.create_key().await?;
    for (name, number) in HOSTS {
        run_on(
            lab,
            name,
            concat!(
                include_str!("../server/netboot/empty-disk.sh"),
                "echo VARIANT_ID=installer >>/etc/os-release"
            ),
        )?;
        lab.apply(&machine(name, number)).await?;
    }
    let cluster = json!({"apiVersion": "nico.homystack.com/v1alpha1", "kind": "KubernetesCluster", "metadata": {"name": "home"}, "spec": {
        "gitRepo": lab.stack.sandbox().repository().url(), "configurationSubdir": nico_sandbox::flake::SUBDIRECTORY,
        "controlPlane": {"machines": ["cp-01"]}, "dataPlane": {"machines": ["w-01"]},
        "controlPlaneEndpoint": {"host": network.virtual_ip(), "virtualIP": true},
        "rollout": {"minHealthyTime": "1s"},
    }});
    lab.apply(&cluster.to_string()).await?;
    for (name, number) in HOSTS {
        eventually("the installation", async || {
            run_on(lab, name, "test -e /run/reboot").map(Some)
        })
        .await?;
        let host = lab.stack.sandbox_mut().host_mut(name).context("no host")?;
        host.power_off();
        host.set_address(number + 30)?;
        host.power_on()?;
        // Network boot does this by itself.
        lab.apply(&machine(name, number + 30)).await?;
    }
    wait_for(lab, "the cluster is Ready", is_settled).await?;
    let nodes = run_on(
        lab,
        "cp-01",
        "kubectl --kubeconfig=/etc/kubernetes/admin.conf get nodes --output=wide",
    )?;
    ensure!(
        HOSTS
            .iter()
            .all(|it| nodes.contains(&network.address(it.1 + 30).to_string())),
        "{nodes}"
    );
    Ok(())
}
