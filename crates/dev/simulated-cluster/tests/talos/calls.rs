//! Calls over the network: versions, roles, faults and holds.

use std::time::Duration;

use nico_simulated_cluster::talos::{Cluster, Defect, Fault, FaultFile, FaultRule, Options, Point};
use nico_talos_api::{Dialled, ErrorKind, ImageNamespace, RebootMode};

use crate::{admin, dial, dialer, installer, start};

#[tokio::test]
async fn each_version_shows_its_configuration_and_has_its_own_calls() {
    for (version, has_lifecycle) in [("1.10", false), ("1.14", true)] {
        let (cluster, _folder) = start(Options::new(version, 1, 0)).await;
        let client = admin(&cluster, "cp-1").await;
        assert!(client.machine_status().await.unwrap().ready);
        let shown = client.active_configuration().await.unwrap();
        assert_eq!(*shown, cluster.first_configuration("cp-1"));
        let error = client
            .lifecycle_upgrade(&installer("1.14.0"))
            .await
            .unwrap_err();
        assert_eq!(
            error.kind != ErrorKind::Unimplemented,
            has_lifecycle,
            "{error}"
        );
    }
}

#[tokio::test]
async fn an_operator_may_reboot_but_neither_install_nor_read_secrets() {
    let (cluster, _folder) = start(Options::new("1.13", 1, 0)).await;
    let address = cluster.address("cp-1").to_string().parse().unwrap();
    let client = dialer(&cluster, "os:operator").client(&address).unwrap();
    let image = installer("1.14.1");
    client
        .pull_image(&image, ImageNamespace::System)
        .await
        .unwrap();
    for error in [
        client.lifecycle_upgrade(&image).await.unwrap_err(),
        client.active_configuration().await.unwrap_err(),
        client.boot_id().await.unwrap_err(),
    ] {
        assert_eq!(error.kind, ErrorKind::PermissionDenied, "{error}");
    }
    let down = cluster.hold("cp-1", Point::Down);
    client.reboot(RebootMode::Powercycle).await.unwrap();
    down.reached().await;
    assert!(matches!(dial(&cluster, "cp-1").await, Dialled::Off { .. }));
    down.release();
    cluster.until_ready().await;
    assert_eq!(cluster.writes().last().unwrap(), "cp-1 Reboot POWERCYCLE");
}

#[tokio::test]
async fn a_call_without_an_answer_may_or_may_not_have_been_done() {
    let (cluster, _folder) = start(Options::new("1.13", 1, 0)).await;
    let faults = [
        (Fault::SilentBefore, 0),
        (Fault::BrokenBefore, 0),
        (Fault::SilentAfter, 1),
        (Fault::BrokenAfter, 2),
    ];
    for (fault, reboots) in faults {
        let client = admin(&cluster, "cp-1")
            .await
            .with_timeout(Duration::from_millis(300));
        cluster.add_fault(FaultRule::new("Reboot", fault.clone()).times(1));
        let error = client.reboot(RebootMode::Default).await.unwrap_err();
        assert_eq!(error.kind, ErrorKind::Unreachable, "{fault:?}: {error}");
        let is_back = |it: &Cluster| it.node("cp-1").ready && it.node("cp-1").reboots == reboots;
        cluster.until("the node is back", is_back).await;
    }
}

#[tokio::test]
async fn an_installation_goes_on_when_its_client_is_gone() {
    let (cluster, _folder) = start(Options::new("1.13", 1, 0)).await;
    let (client, image) = (admin(&cluster, "cp-1").await, installer("1.14.1"));
    client
        .pull_image(&image, ImageNamespace::System)
        .await
        .unwrap();
    let installing = cluster.hold("cp-1", Point::Installing);
    tokio::select! {
        ended = client.lifecycle_upgrade(&image) => panic!("{ended:?}"),
        () = installing.reached() => {}
    }
    let second = client.lifecycle_upgrade(&image).await.unwrap_err();
    assert_eq!(second.kind, ErrorKind::FailedPrecondition);
    installing.release();
    let is_installed = |it: &Cluster| it.node("cp-1").installations.len() == 1;
    cluster.until("it is installed", is_installed).await;
    cluster.add_defect("cp-1", Defect::DiskFull);
    let third = client.lifecycle_upgrade(&image).await.unwrap_err();
    assert_eq!(third.kind, ErrorKind::Installer(1));
}

#[tokio::test]
async fn a_file_of_faults_is_followed_and_taken_back() {
    let (cluster, _folder) = start(Options::new("1.13", 1, 2)).await;
    let text = "- {node: worker-1, fault: power-off}\n- {node: worker-2, fault: other-secrets}\n\
                - {fault: etcd-alarm}";
    let (none, faults) = (FaultFile::default(), FaultFile::parse(text).unwrap());
    let wrong = FaultFile::parse("- {node: cp-2, fault: power-off}").unwrap();
    let error = wrong
        .replace(&none, &cluster)
        .await
        .unwrap_err()
        .to_string();
    assert!(
        error.contains("the nodes are cp-1, worker-1, worker-2"),
        "{error}"
    );
    faults.replace(&none, &cluster).await.unwrap();
    assert!(matches!(
        dial(&cluster, "worker-1").await,
        Dialled::Off { .. }
    ));
    assert!(matches!(
        dial(&cluster, "worker-2").await,
        Dialled::Foreign { .. }
    ));
    let client = admin(&cluster, "cp-1").await;
    assert_eq!(client.etcd_alarms().await.unwrap().len(), 1);
    none.replace(&faults, &cluster).await.unwrap();
    assert_eq!(client.etcd_alarms().await.unwrap(), []);
    cluster
        .until("the worker is back", |it| it.node("worker-1").ready)
        .await;
    cluster.replace_disk("worker-2").await;
    assert!(matches!(
        dial(&cluster, "worker-2").await,
        Dialled::Maintenance { .. }
    ));
}
