//! `apply` for nodes in maintenance mode, and the bootstrap of etcd.

use nico_simulated_cluster::talos::{Defect, Fault, FaultRule, Options, Point};

use super::lab::Lab;

const BOOTSTRAP: &str = "apply --yes --bootstrap";

async fn empty(version: &str) -> Lab {
    Lab::with(Options {
        maintenance: true,
        ..Options::new(version, 3, 1)
    })
    .await
}

fn assert_is_one_cluster(lab: &Lab) {
    let etcd = lab.talos.etcd();
    assert_eq!((etcd.clusters, etcd.voters.len()), (1, 3), "{etcd:?}");
    assert_eq!(lab.talos.violations(), []);
}

/// t#11773: with `--insecure`, only the first of several nodes got its configuration.
#[tokio::test]
async fn each_machine_gets_its_own_configuration_over_its_own_connection() {
    for version in ["1.10", "1.14"] {
        let lab = empty(version).await;
        lab.nico("apply --yes").await.has(
            0,
            &[
                "on /dev/sda (",
                "deletes data",
                "etcd is not bootstrapped yet",
            ],
        );
        assert!(lab.talos.calls().iter().all(|it| it.node == it.endpoint));
        assert_eq!(
            (
                lab.calls("ApplyConfiguration").len(),
                lab.talos.etcd().clusters
            ),
            (4, 0)
        );
        lab.nico(BOOTSTRAP).await.has(0, &["cp-1: bootstrap etcd"]);
        assert_is_one_cluster(&lab);
        lab.talos.until_ready().await;
        lab.nico("plan").await.has(0, &["Nothing to do."]);
    }
}

/// dis-bzh/OpenAether-infra#67: `AlreadyExists` was taken for a failure.
#[tokio::test]
async fn a_bootstrap_that_is_repeated_is_a_success() {
    let lab = empty("1.13").await;
    lab.talos
        .add_fault(FaultRule::new("Bootstrap", Fault::BrokenAfter).times(1));
    lab.nico(BOOTSTRAP).await.has(0, &["Done."]);
    lab.talos.until_ready().await;
    lab.talos.clear_calls();
    lab.nico(BOOTSTRAP).await.has(0, &["Nothing to do."]);
    lab.assert_is_untouched();
    assert_is_one_cluster(&lab);
}

/// c#1438: "reset the cluster" was the only advice.
#[tokio::test]
async fn a_bootstrap_that_is_interrupted_goes_on_at_its_step() {
    let lab = empty("1.12").await;
    for (node, point) in [
        ("cp-2", Point::Down),
        ("cp-1", Point::BeforeCall("Bootstrap")),
    ] {
        let hold = lab.talos.hold(node, point);
        let running = lab.start(BOOTSTRAP);
        hold.reached().await;
        lab.kill(running).await;
        hold.release();
        lab.talos
            .until("it is back", |it| {
                it.node(node).up && it.node(node).stage != "installing"
            })
            .await;
    }
    lab.nico(BOOTSTRAP).await.has(0, &["Done."]);
    assert_eq!(lab.calls("ApplyConfiguration").len(), 4);
    assert_is_one_cluster(&lab);
}

/// t#5500: Talos asks only the node that is called, and topf only the first.
#[tokio::test]
async fn a_first_control_plane_that_was_replaced_joins_and_founds_nothing() {
    let lab = Lab::new("1.13", 3, 0).await;
    lab.talos.replace_disk("cp-1").await;
    lab.nodes()
        .delete("cp-1", &Default::default())
        .await
        .unwrap();
    lab.nico(BOOTSTRAP).await.has(0, &["cp-1: install Talos"]);
    assert_eq!(lab.calls("Bootstrap"), [""; 0]);
    assert_is_one_cluster(&lab);
}

#[tokio::test]
async fn nothing_is_bootstrapped_while_a_control_plane_is_silent_or_the_machine_is_another() {
    let lab = empty("1.13").await;
    lab.talos.power_off("cp-3").await;
    lab.nico(&format!("{BOOTSTRAP} --accept cp-3 --wait 3s"))
        .await
        .has(3, &["cp-"]);
    assert_eq!(lab.calls("Bootstrap"), [""; 0]);
    let lab = empty("1.13").await;
    lab.edit("talos/talconfig.yaml", "/dev/sda", "/dev/sdz");
    lab.nico(BOOTSTRAP).await.has(1, &["has no disk /dev/sdz"]);
    lab.assert_is_untouched();
}

/// t#13710: the third member could not join while the second was a learner.
#[tokio::test]
async fn a_learner_is_waited_for_and_closes_the_gate() {
    let lab = Lab::new("1.13", 3, 0).await;
    lab.nico("reset cp-3 --yes").await.has(0, &[]);
    lab.talos.add_defect("cp-3", Defect::LearnerNotPromoted);
    let mut joining = lab.start("apply --yes");
    joining.until("cp-3 is an etcd learner").await;
    lab.kill(joining).await;
    lab.nico("status")
        .await
        .has(3, &["learner", "does not vote yet"]);
    lab.want_talos("v1.14.1");
    lab.nico("upgrade --yes")
        .await
        .has(1, &["cp-3 is an etcd learner"]);
    assert_eq!(lab.calls("Reboot"), [""; 0]);
}
