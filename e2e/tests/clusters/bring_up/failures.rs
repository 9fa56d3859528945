//! A bring-up in which every control plane fails at first, and each fix is a commit.

use anyhow::{Result, ensure};
use nico_api::kubernetes_cluster::{EtcdMemberStatus, conditions};
use nico_e2e::{Lab, condition, eventually, reason};
use nico_sandbox::flake::SUBDIRECTORY;
use serde_json::json;

use super::{KUBECTL, create_cluster, on};

/// Adds a unit that fails after k3s has started to what `plain.nix` returns for cp-02.
const FAILING_EXPORTER: &str = r#"arguments:
let
  plain = import ./plain.nix arguments;
  exporter."exporter.service" = {
    wantedBy = [ "multi-user.target" ];
    text = "[Unit]\nAfter=k3s.service\n[Service]\nType=oneshot\nExecStart=/bin/false\n";
  };
in
if arguments.node.name == "cp-02" then plain // { units = plain.units // exporter; } else plain
"#;

/// A service that starts, and never serves an API.
/// Asks for etcd, as its fix does. A change of the datastore would wait for an approval.
const IDLE_SERVICE: &str = r#"_: {
  units."k3s.service" = {
    wantedBy = [ "multi-user.target" ];
    text = "[Service]\nEnvironment=K3S_CLUSTER_INIT=true\nExecStart=/bin/sleep infinity\n";
  };
}
"#;

const FAILING_KUBELET: &str =
    r#"{ role, node }: if node.name == "cp-03" then [ "--kubelet-arg=no-such-flag=1" ] else [ ]"#;

/// Creates the cluster, and returns when all three control planes have joined.
pub(super) async fn create_and_fix(lab: &Lab) -> Result<()> {
    install_previous_system(lab, "cp-02").await?;
    the_init_node_stays_the_init_node_until_an_api_has_answered(lab).await?;
    let joined = a_failed_unit_does_not_undo_a_join(lab).await?;
    a_member_without_a_node_is_removed_once_its_data_is_gone(lab).await?;
    // The fix of cp-02 may have had to wait until cp-03 was healthy.
    reason(&lab.configurations(), "home-cp-02", "Ready", "Applied").await?;
    ensure!(voter(lab, "cp-02").await?.id == joined.id, "joined twice");
    Ok(())
}

/// Gives a host a system to roll back to: `minimal`, whose activation deletes the data of k3s.
async fn install_previous_system(lab: &Lab, machine: &str) -> Result<()> {
    let configuration = json!({
        "apiVersion": "nio.homystack.com/v1alpha1", "kind": "NixosConfiguration",
        "metadata": {"name": "previous"},
        "spec": {
            "gitRepo": lab.stack.sandbox().repository().url(), "configurationSubdir": SUBDIRECTORY,
            "flake": "#minimal", "machineRef": {"name": machine},
        },
    });
    lab.apply(&configuration.to_string()).await?;
    condition(&lab.configurations(), "previous", "Ready", "True").await?;
    lab.kubectl(&["delete", "nixconf", "previous"]).await?;
    Ok(())
}

async fn the_init_node_stays_the_init_node_until_an_api_has_answered(lab: &Lab) -> Result<()> {
    let sandbox = lab.stack.sandbox();
    let repository = sandbox.repository();
    let flake = sandbox.directory().join("repository").join(SUBDIRECTORY);
    let plain = std::fs::read_to_string(flake.join("k3s.nix"))?;
    repository.write("k3s.nix", IDLE_SERVICE)?;
    repository.commit("Start a service that serves no API")?;
    create_cluster(lab).await?;
    reason(&lab.configurations(), "home-cp-01", "Ready", "Applied").await?;

    repository.write("plain.nix", &plain)?;
    repository.write("k3s.nix", FAILING_EXPORTER)?;
    repository.write("k3s-flags.nix", FAILING_KUBELET)?;
    lab.push("home", "Start k3s, and an exporter").await?;
    let available = conditions::KUBECONFIG_AVAILABLE;
    condition(&lab.clusters(), "home", available, "True").await?;
    Ok(())
}

/// A rollback would empty one of two etcd members, and the quorum would be lost for good.
async fn a_failed_unit_does_not_undo_a_join(lab: &Lab) -> Result<EtcdMemberStatus> {
    let failed = reason(
        &lab.configurations(),
        "home-cp-02",
        "Activated",
        "ActivationFailed",
    )
    .await?;
    ensure!(failed.message.contains("exporter.service"), "{failed:?}");
    let joined = voter(lab, "cp-02").await?;
    on(lab, "cp-02", &format!("{KUBECTL} create namespace kept"))?;

    lab.stack.sandbox().repository().restore("k3s.nix")?;
    lab.push("home", "Remove the exporter").await?;
    Ok(joined)
}

/// k3s removes a member only with its Node, and rejects the emptied host as a duplicate until then.
async fn a_member_without_a_node_is_removed_once_its_data_is_gone(lab: &Lab) -> Result<()> {
    reason(
        &lab.configurations(),
        "home-cp-03",
        "Activated",
        "ActivationFailed",
    )
    .await?;
    let orphan = voter(lab, "cp-03").await?;
    let nodes = on(lab, "cp-01", &format!("{KUBECTL} get nodes"))?;
    ensure!(!nodes.contains("cp-03"), "{nodes}");
    on(
        lab,
        "cp-03",
        "systemctl stop k3s; mv /var/lib/rancher /var/lib/lost; rm /etc/rancher/k3s/k3s.yaml",
    )?;

    lab.stack.sandbox().repository().restore("k3s-flags.nix")?;
    lab.push("home", "Remove the unknown flag").await?;
    eventually("cp-03 is a new one of three members", async || {
        let members = members(lab).await?;
        let is_replaced = members.iter().all(|member| member.id != orphan.id);
        ensure!(is_replaced && members.len() == 3, "{members:#?}");
        Ok(Some(()))
    })
    .await
}

async fn members(lab: &Lab) -> Result<Vec<EtcdMemberStatus>> {
    let status = lab.clusters().get("home").await?.status.unwrap_or_default();
    Ok(status.etcd.unwrap_or_default().members)
}

/// Waits until the status shows a voting member on this machine.
async fn voter(lab: &Lab, machine: &str) -> Result<EtcdMemberStatus> {
    eventually(&format!("{machine} votes in etcd"), async || {
        let mut members = members(lab).await?.into_iter();
        Ok(members.find(|it| it.machine.as_deref() == Some(machine) && !it.learner))
    })
    .await
}
