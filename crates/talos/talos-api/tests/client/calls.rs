//! The calls, and their failures.

use std::time::Duration;

use nico_simulated_cluster::talos::{Defect, Fault, FaultRule, Options, Point, STORAGE_SCHEMATIC};
use nico_talos_api::messages::{AlarmType, ErrorCode};
use nico_talos_api::resources::{MachineType, Stage};
use nico_talos_api::{ApplyMode, ErrorKind, Event, ImageNamespace, RebootMode};

use crate::Lab;

fn installer(version: &str) -> String {
    format!("factory.talos.dev/metal-installer/{STORAGE_SCHEMATIC}:{version}")
}

#[tokio::test]
async fn a_node_tells_what_it_is_and_what_it_runs() {
    let options = Options {
        schematic: STORAGE_SCHEMATIC.to_owned(),
        kubernetes: Some("1.32.4".to_owned()),
        ..Options::new("1.10", 1, 1)
    };
    let lab = Lab::start(options).await;
    let (client, worker) = (lab.client("cp-1"), lab.client("worker-1"));
    let node = lab.cluster.node("cp-1");
    assert_eq!(client.version().await.unwrap().tag, node.version);
    assert_eq!(client.boot_id().await.unwrap(), node.boot_id);
    let status = client.machine_status().await.unwrap();
    assert_eq!((status.stage, status.ready), (Stage::Running, true));
    assert_eq!(client.node_name().await.unwrap(), "cp-1");
    assert_eq!(client.hostname().await.unwrap().hostname, "cp-1");
    assert_eq!(worker.machine_type().await.unwrap(), MachineType::Worker);
    let extensions = client.extensions().await.unwrap();
    assert_eq!(extensions.schematic, node.schematic);
    let names: Vec<&str> = extensions.installed.iter().map(|it| &*it.name).collect();
    assert_eq!(names, ["iscsi-tools", "util-linux-tools"]);
    assert!(
        worker
            .kubelet_image()
            .await
            .unwrap()
            .ends_with("/kubelet:v1.32.4")
    );
    let images = client.control_plane_images().await.unwrap();
    assert!(
        images
            .scheduler
            .unwrap()
            .ends_with("/kube-scheduler:v1.32.4")
    );
    assert_eq!(
        worker.control_plane_images().await.unwrap().api_server,
        None
    );
    let services = client.services().await.unwrap();
    let etcd = services.iter().find(|it| it.id == "etcd").unwrap();
    assert_eq!((&*etcd.state, etcd.healthy), ("Running", Some(true)));

    let links = client.links().await.unwrap();
    let cards = links.iter().filter(|link| link.is_physical());
    let cards: Vec<_> = cards.map(|it| (&*it.name, it.speed_mbit)).collect();
    assert_eq!(cards, [("enp1s0", Some(2500)), ("enp2s0", None)]);
    let system_disk = client.system_disk().await.unwrap().unwrap();
    let disks = client.disks().await.unwrap();
    let disk = disks
        .iter()
        .find(|disk| disk.dev_path == system_disk)
        .unwrap();
    assert!(!disk.serial.is_empty() && disk.size > 0, "{disk:?}");
    let system = client.system_information().await.unwrap().unwrap();
    assert!(system.serial_number.starts_with("SB-"), "{system:?}");
    assert!(
        client
            .kubeconfig()
            .await
            .unwrap()
            .contains("client-key-data")
    );
    assert!(client.dmesg().await.unwrap().contains('\n'));
    assert_eq!(lab.cluster.writes(), [""; 0]);
}

#[tokio::test]
async fn a_staged_configuration_becomes_active_by_a_reboot_which_the_client_outlives() {
    let lab = Lab::start(Options::new("1.13", 1, 1)).await;
    let client = lab.client("worker-1");
    let active = client.active_configuration().await.unwrap();
    let changed = format!(
        "{}---\napiVersion: v1alpha1\nkind: WatchdogTimerConfig\ndevice: /dev/watchdog0\n",
        &*active
    );
    let apply = |text: String, dry_run| {
        let client = client.clone();
        async move {
            client
                .apply_configuration(text.as_bytes(), ApplyMode::Staged, dry_run, None)
                .await
        }
    };
    let error = apply("machine: 1".to_owned(), false).await.unwrap_err();
    assert_eq!(error.kind, ErrorKind::InvalidArgument, "{error}");
    let tried = apply(changed.clone(), true).await.unwrap();
    assert!(tried.details.contains("watchdog0") && !format!("{tried:?}").contains("watchdog0"));
    assert_eq!(client.persistent_configuration().await.unwrap(), None);
    assert_eq!(
        apply(changed.clone(), false).await.unwrap().mode,
        ApplyMode::Staged
    );
    assert_eq!(client.active_configuration().await.unwrap(), active);
    assert!(*client.persistent_configuration().await.unwrap().unwrap() == changed);

    let boot_id = client.boot_id().await.unwrap();
    let down = lab.cluster.hold("worker-1", Point::Down);
    client.reboot(RebootMode::Powercycle).await.unwrap();
    down.reached().await;
    assert_eq!(
        client.version().await.unwrap_err().kind,
        ErrorKind::Unreachable
    );
    down.release();
    lab.cluster.until_ready().await;
    assert_ne!(client.boot_id().await.unwrap(), boot_id);
    assert!(*client.active_configuration().await.unwrap() == changed);
    assert_eq!(
        lab.cluster.writes().last().unwrap(),
        "worker-1 Reboot POWERCYCLE"
    );
}

#[tokio::test]
async fn a_call_without_an_answer_ends_and_is_not_repeated() {
    let lab = Lab::start(Options::new("1.13", 1, 0)).await;
    let client = lab.client("cp-1");
    for (fault, limit, kind) in [
        (Fault::SilentBefore, 300, ErrorKind::Unreachable),
        (Fault::BrokenBefore, 30_000, ErrorKind::Unreachable),
        (
            Fault::Refused(9, "too early".to_owned()),
            30_000,
            ErrorKind::FailedPrecondition,
        ),
    ] {
        lab.cluster
            .add_fault(FaultRule::new("Reboot", fault).times(1));
        let hasty = client.with_timeout(Duration::from_millis(limit));
        client.version().await.unwrap();
        let error = hasty.reboot(RebootMode::Default).await.unwrap_err();
        assert_eq!((error.kind, error.was_sent), (kind, true), "{error}");
    }
    let calls = lab.cluster.calls();
    assert_eq!(calls.iter().filter(|call| call.name == "Reboot").count(), 3);
    assert_eq!(
        client.bootstrap(false).await.unwrap_err().kind,
        ErrorKind::AlreadyExists
    );
}

#[tokio::test]
async fn an_installer_that_fails_is_an_error_though_its_call_succeeds() {
    let lab = Lab::start(Options::new("1.13", 1, 1)).await;
    let client = lab.client("worker-1");
    let (image, wrong) = (installer("v1.14.1"), installer("v1.14"));
    client
        .pull_image(&wrong, ImageNamespace::System)
        .await
        .unwrap_err();
    let image = client
        .pull_image(&image, ImageNamespace::System)
        .await
        .unwrap();
    lab.cluster.add_defect("worker-1", Defect::DiskFull);
    let error = client.lifecycle_upgrade(&image).await.unwrap_err();
    assert_eq!(error.kind, ErrorKind::Installer(1));
    assert!(error.message.contains("no space"), "{error}");
    lab.cluster.cure("worker-1", &Defect::DiskFull);
    client.lifecycle_upgrade(&image).await.unwrap();
    assert_eq!(lab.cluster.node("worker-1").installations, [image.as_str()]);

    let installing = lab.cluster.hold("cp-1", Point::Installing);
    let client = lab.client("cp-1");
    client
        .pull_image(&image, ImageNamespace::System)
        .await
        .unwrap();
    let (installed, ()) = tokio::join!(client.lifecycle_upgrade(&image), async {
        installing.reached().await;
        lab.cluster.power_off("cp-1").await;
    });
    assert_eq!(installed.unwrap_err().kind, ErrorKind::Unreachable);
}

#[tokio::test]
async fn an_old_node_gets_the_old_calls_and_tells_a_refusal_only_as_an_event() {
    let lab = Lab::start(Options::new("1.12", 1, 1)).await;
    let (client, image) = (lab.client("worker-1"), installer("v1.13.9"));
    client
        .pull_image(&image, ImageNamespace::System)
        .await
        .unwrap();
    assert_eq!(lab.cluster.node("worker-1").pulled, [image.as_str()]);
    let error = client.lifecycle_upgrade(&image).await.unwrap_err();
    assert_eq!(error.kind, ErrorKind::Unimplemented);

    let stopping = lab.cluster.hold("worker-1", Point::Stopping);
    let upgrade = client
        .upgrade(&image, RebootMode::Default, false)
        .await
        .unwrap();
    stopping.reached().await;
    let reset = client
        .reset(true, true, &["STATE", "EPHEMERAL"])
        .await
        .unwrap();
    let (events, failure) = tokio::join!(client.events(&upgrade), client.sequence_failure(&reset));
    assert_eq!(events.unwrap()[0], Event::Started("upgrade".to_owned()));
    assert_eq!(failure.unwrap().unwrap().code, ErrorCode::Locked);
    stopping.release();
    for version in ["v1.13.9", "v1.12.7"] {
        let runs =
            |node: nico_simulated_cluster::talos::NodeState| node.ready && node.version == version;
        lab.cluster
            .until(version, |it| runs(it.node("worker-1")))
            .await;
        client.reconnected().rollback().await.unwrap();
    }
}

#[tokio::test]
async fn etcd_is_read_handed_over_saved_and_shrunk() {
    let lab = Lab::start(Options::new("1.13", 3, 1)).await;
    let (first, second) = (lab.client("cp-1"), lab.client("cp-2"));
    lab.cluster.move_leader("cp-1");
    let members = first.etcd_members().await.unwrap();
    let id = |name: &str| members.iter().find(|it| it.hostname == name).unwrap().id;
    let status = second.etcd_status().await.unwrap();
    assert_eq!((status.member_id, status.leader), (id("cp-2"), id("cp-1")));
    assert_eq!(second.etcd_forfeit_leadership().await.unwrap(), None);
    let leader = first.etcd_forfeit_leadership().await.unwrap();
    assert!(leader.is_some() && leader == lab.cluster.etcd().leader);
    let error = lab.client("worker-1").etcd_status().await.unwrap_err();
    assert_eq!(error.kind, ErrorKind::Unimplemented);

    lab.cluster.add_defect("cp-3", Defect::EtcdAlarm);
    let alarms = first.etcd_alarms().await.unwrap();
    let alarms: Vec<_> = alarms.iter().map(|it| (it.member_id, it.alarm())).collect();
    assert_eq!(alarms, [(id("cp-3"), AlarmType::Nospace)]);
    lab.cluster.cure("cp-3", &Defect::EtcdAlarm);

    let mut snapshot = Vec::new();
    first.etcd_snapshot(&mut snapshot).await.unwrap();
    second.etcd_recover(&snapshot).await.unwrap();
    first.etcd_remove_member(id("cp-2")).await.unwrap();
    first.etcd_remove_member(id("cp-3")).await.unwrap();
    assert_eq!(lab.cluster.etcd().voters, ["cp-1"]);
}
