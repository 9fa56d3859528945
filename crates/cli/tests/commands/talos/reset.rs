//! `reset`: of nodes, of their data alone, and of a whole cluster.

use nico_simulated_cluster::talos::{Defect, Fault, FaultRule};

use super::lab::Lab;

/// t#11119: the command hung although the node was reset.
#[tokio::test]
async fn a_reset_is_done_when_the_node_is_in_maintenance_mode_whatever_it_answers() {
    let lab = Lab::new("1.12", 3, 1).await;
    lab.talos.deploy("web", &["cp-2"]).await.unwrap();
    lab.talos
        .add_fault(FaultRule::new("Reset", Fault::BrokenAfter));
    lab.nico("reset cp-2 worker-1 --yes")
        .await
        .has(0, &["Order: worker-1, cp-2."]);
    let wipes = ["worker-1", "cp-2"].map(|it| format!("{it} graceful reboot STATE EPHEMERAL"));
    assert_eq!(lab.calls("Reset"), wipes);
    assert_eq!(lab.talos.node("cp-2").stage, "maintenance");
    assert_eq!(lab.talos.etcd().voters, ["cp-1", "cp-3"]);
    assert!(lab.nodes().get_opt("cp-2").await.unwrap().is_none());
    lab.assert_is_tidy().await;
    lab.nico("apply --yes").await.has(0, &[]);
    assert_eq!(lab.talos.etcd().voters.len(), 3);
}

#[tokio::test]
async fn a_control_plane_is_reset_only_if_the_others_are_well_and_may_be_ill_itself() {
    let lab = Lab::new("1.13", 3, 0).await;
    lab.talos.add_defect("cp-3", Defect::EtcdDown);
    lab.nico("reset cp-2 --yes")
        .await
        .has(1, &["cp-3 has an etcd member that does not respond"]);
    lab.assert_is_untouched();
    lab.nico("reset cp-3 --yes")
        .await
        .has(0, &["remove member"]);
    assert_eq!(lab.talos.etcd().voters, ["cp-1", "cp-2"]);
    lab.assert_is_tidy().await;
}

/// t#9789: etcd started again and again with the data of a member that is no more.
#[tokio::test]
async fn a_member_that_was_removed_is_told_to_rejoin_without_its_data() {
    let lab = Lab::new("1.13", 3, 0).await;
    lab.talos.remove_member("cp-3");
    lab.nico("status")
        .await
        .has(3, &["removed", "`nico talos reset --rejoin cp-3`"]);
    lab.nico("reset --rejoin cp-3 --yes").await.has(0, &[]);
    assert_eq!(lab.calls("Reset"), ["cp-3 reboot EPHEMERAL"]);
    assert_eq!(
        (lab.talos.etcd().clusters, lab.talos.etcd().voters.len()),
        (1, 3)
    );
    lab.assert_is_tidy().await;
}

#[tokio::test]
async fn the_last_control_plane_goes_only_with_its_cluster() {
    let lab = Lab::new("1.14", 1, 1).await;
    lab.nico("reset cp-1 --yes")
        .await
        .has(1, &["nico talos reset --cluster"]);
    lab.nico("reset --cluster").await.has(1, &["use --yes"]);
    lab.assert_is_untouched();
    lab.nico("reset --cluster --yes").await.has(0, &["Done."]);
    assert!(lab.talos.nodes().iter().all(|it| it.stage == "maintenance"));
    lab.nico("reset --cluster --yes")
        .await
        .has(0, &["Nothing to do."]);
}
