//! Backups, restores and the recovery from a lost quorum, on real kubeadm and on the other distributions.

pub(super) mod backups;
pub(super) mod cluster;
mod fidelity;
pub(super) mod k3s;
mod kubeadm;
mod lost_disk;
pub(super) mod steps;

use anyhow::Result;
use nico_e2e::skipped_without;
use nico_sandbox::distribution::Distribution::{self, K0s, K3s, Rke2};

use cluster::{Cluster, Kind};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn kubeadm_recovers_from_a_lost_quorum() -> Result<()> {
    Cluster::run(Kind::Kubeadm, &[], async |cluster| {
        steps::recover(cluster).await?;
        lost_disk::prepare(cluster, "on-the-nodes").await?;
        lost_disk::replaces_a_damaged_copy(cluster, lost_disk::restore(cluster)).await?;
        cluster.settle("restored from the nodes").await?;
        cluster.expect("on-the-nodes", "on-the-nodes-later").await
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn kubeadm_is_as_it_was_after_a_failed_rollout_and_a_restore() -> Result<()> {
    Cluster::run(Kind::Kubeadm, &[], kubeadm::restore_after_a_failed_rollout).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn kubeadm_gets_out_of_a_full_etcd() -> Result<()> {
    Cluster::run(Kind::SmallKubeadm, &[], kubeadm::fill_etcd).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn k3s_is_as_it_was_after_a_rotation_and_a_restore() -> Result<()> {
    Cluster::run(Kind::Three(K3s), &["w-01"], async |cluster| {
        fidelity::customize(cluster).await?;
        let output = cluster.nico(&["etcd", "defrag", "home"]).await?;
        anyhow::ensure!(output.matches("Defragmenting").count() == 3);
        cluster.settle("defragmented").await?;
        k3s::restore_a_backup_from_a_rotation(cluster).await
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn k3s_names_a_crash_loop_and_a_broken_pod_network() -> Result<()> {
    Cluster::run(Kind::SingleK3s, &["w-01"], async |cluster| {
        k3s::end_a_crash_loop(cluster).await?;
        k3s::break_the_pod_network(cluster).await
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn kubeadm_is_restored_onto_empty_hosts() -> Result<()> {
    Cluster::run(Kind::Kubeadm, &["w-01"], async |cluster| {
        fidelity::customize(cluster).await?;
        steps::restore_onto_empty_hosts(cluster).await?;
        steps::undo_a_failed_restore(cluster).await?;
        steps::restore_without_the_hook(cluster).await
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn kubeadm_is_restored_after_its_deletion() -> Result<()> {
    Cluster::run(Kind::Kubeadm, &["w-01"], async |cluster| {
        steps::restore_a_deleted_cluster(cluster).await?;
        steps::run_pods(cluster).await
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn k3s_is_restored_onto_empty_hosts_while_its_rollout_has_failed() -> Result<()> {
    Cluster::run(
        Kind::Three(K3s),
        &["w-01"],
        steps::restore_despite_a_bad_commit,
    )
    .await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn k3s_survives_each_loss() -> Result<()> {
    Cluster::run(Kind::Three(K3s), &["w-01"], async |cluster| {
        backups::refuse_bad_backups(cluster).await?;
        steps::recover(cluster).await?;
        // The real k3s calls no tool that could be made to fail.
        if !cluster.kind.is_release() {
            steps::undo_a_failed_restore(cluster).await?;
        }
        steps::restore_onto_new_machines(cluster).await?;
        steps::restore_a_deleted_cluster(cluster).await
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn k3s_is_backed_up_before_an_upgrade_and_in_flat_memory() -> Result<()> {
    Cluster::run(Kind::SingleK3s, &[], async |cluster| {
        backups::back_up_before_an_upgrade(cluster).await?;
        backups::upgrade_without_a_backup(cluster).await?;
        backups::back_up_two_gigabytes(cluster).await
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn k3s_is_restored_from_s3_and_after_a_reboot() -> Result<()> {
    if skipped_without(&[("weed", "seaweedfs")]) {
        return Ok(());
    }
    Cluster::run(Kind::SingleK3s, &[], async |cluster| {
        steps::restore_after_a_reboot(cluster).await?;
        backups::restore_from_s3(cluster).await
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn rke2_recovers_and_is_restored() -> Result<()> {
    recover_and_restore(Rke2).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn k0s_recovers_and_is_restored() -> Result<()> {
    recover_and_restore(K0s).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn a_removal_is_finished_without_git() -> Result<()> {
    Cluster::run(Kind::SingleK3s, &["w-01"], k3s::remove_without_git).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn k0s_workers_follow_a_new_profile_and_a_new_controller() -> Result<()> {
    Cluster::run(Kind::SingleK0s, &["w-01"], async |cluster| {
        super::settings::change_a_worker_profile(cluster).await?;
        steps::restore_onto_new_machines(cluster).await
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn k0s_is_restored_after_its_deletion() -> Result<()> {
    Cluster::run(Kind::SingleK0s, &["w-01"], steps::restore_a_deleted_cluster).await
}

#[tokio::test(flavor = "multi_thread")]
async fn k3s_revives_no_credential_in_a_rollback_or_in_a_restore_from_its_node() -> Result<()> {
    Cluster::run(Kind::SingleK3s, &[], k3s::undo_a_rotation).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn k3s_leaves_no_mount_in_the_store_after_a_rotation_and_a_restore() -> Result<()> {
    Cluster::run(Kind::SingleK3s, &[], k3s::undo_a_rotation_in_the_store).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn k3s_returns_after_a_start_with_a_replaced_token() -> Result<()> {
    Cluster::run(
        Kind::Three(Distribution::K3s),
        &[],
        k3s::restart_with_the_old_token,
    )
    .await
}

async fn recover_and_restore(distribution: Distribution) -> Result<()> {
    Cluster::run(Kind::Three(distribution), &["w-01"], async |cluster| {
        steps::recover(cluster).await?;
        steps::restore_onto_empty_hosts(cluster).await
    })
    .await
}
