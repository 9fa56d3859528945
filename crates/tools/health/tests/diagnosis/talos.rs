//! The layer of Talos, read from the stand-in: its troubles, and whose talosconfig it is.

use std::path::Path;
use std::time::Duration;

use anyhow::Result;
use nico_health::collect::talos::{self, Talosconfig};
use nico_health::collect::{Wanted, collect};
use nico_health::diagnose::diagnose;
use nico_health::issue::Layer;
use nico_health::report::{Report, Status, redact};
use nico_health::thresholds::Thresholds;
use nico_health::world::{Outcome, World};
use nico_simulated_cluster::talos::{Cluster, Defect, Options};
use nico_talos_api::{ApplyMode, Context, TalosconfigError};

use crate::cluster::everything;
use crate::fixture::lines;

/// Those in which the stand-in has something to show.
const LAYERS: [Layer; 2] = [Layer::Talos, Layer::Nodes];

fn context(text: &str) -> Result<Context, TalosconfigError> {
    Context::parse(text.as_bytes(), Path::new("talosconfig"), None)
}

async fn nodes(cluster: &Cluster) -> World {
    let mut scope = everything(None);
    scope.wanted = Wanted::Layers(LAYERS.to_vec());
    collect(&cluster.client(), &scope).await.world
}

/// The report, if Talos has a part in it.
async fn look(talosconfig: &Talosconfig, mut world: World) -> Option<Report> {
    let timeout = Duration::from_secs(60);
    world.talos = Some(talos::collect(talosconfig, &world, &LAYERS, timeout).await?);
    // The Nodes of the stand-in have all just started.
    let now = jiff::Timestamp::now() + Duration::from_hours(2);
    Some(diagnose(&world, &LAYERS, &Thresholds::default(), now))
}

fn gaps(report: &Report) -> Vec<String> {
    let gaps = report.layers[0].gaps.iter();
    gaps.map(|gap| format!("{}: {}", gap.what, gap.why))
        .collect()
}

#[tokio::test]
async fn the_troubles_of_talos_are_named_also_when_kubernetes_is_down() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start(folder.path(), Options::new("1.13", 3, 2)).await?;
    let admin = context(&cluster.talosconfig("os:admin"))?;
    let found = Talosconfig::Found(Ok(admin.clone()));
    let before = nodes(&cluster).await;
    let report = look(&found, before.clone()).await.expect("it is asked");
    assert_eq!(report.status, Status::Healthy, "{report:#?}");
    assert_eq!(report.layers[0].summary.healthy, 5);

    let reader = Talosconfig::Found(context(&cluster.talosconfig("os:reader")));
    let report = look(&reader, before.clone()).await.expect("it is asked");
    let gap = "staged changes: reading them requires the role os:admin, but the talosconfig has os:reader";
    assert_eq!(
        (report.status, gaps(&report)),
        (Status::Healthy, vec![gap.to_owned()])
    );

    // As behind a firewall: Kubernetes hears the kubelet, and the machine does not answer here.
    cluster.power_off("worker-1").await;
    let report = look(&found, before.clone()).await.expect("it is asked");
    assert_eq!((report.status, lines(&report)), (Status::Healthy, vec![]));
    assert!(gaps(&report)[0].starts_with("TalosMachine worker-1: at 127."));
    let mut shut_down = before;
    for condition in &mut shut_down.nodes.items[3].status.conditions {
        condition.status = "False".to_owned();
        condition.message = "node is shutting down".to_owned();
    }
    let report = look(&found, shut_down).await.expect("it is asked");
    assert_eq!(
        lines(&report)[0],
        "critical talos-not-answering TalosMachine worker-1"
    );
    assert_eq!(cluster.writes(), [""; 0]);

    cluster.power_on("worker-1");
    cluster.until_ready().await;
    cluster.replace_disk("worker-1").await;
    cluster.add_defect("cp-2", Defect::EtcdAlarm);
    let worker = admin.dialer().client(&cluster.address("worker-2").into());
    let worker = worker.expect("it has credentials");
    let staged = format!("# changed\n{}", &*worker.active_configuration().await?);
    (worker.apply_configuration(staged.as_bytes(), ApplyMode::Staged, false, None)).await?;
    let silent = async {
        loop {
            let report = look(&found, nodes(&cluster).await).await;
            if let Some(report) = report.filter(|it| it.layers[1].status == Status::Critical) {
                break report;
            }
        }
    };
    let mut report = tokio::time::timeout(Duration::from_secs(60), silent).await?;
    let expected = [
        "critical talos-maintenance-mode TalosMachine worker-1",
        "critical node-not-ready Node worker-1 because TalosMachine worker-1",
        "critical talos-etcd-alarm EtcdAlarm NOSPACE",
        "warning talos-staged-change TalosConfiguration worker-2",
    ];
    assert_eq!(lines(&report), expected);
    assert!(serde_json::to_string(&report)?.contains("127."));
    redact::rewrite(&mut report, redact::without_addresses);
    assert!(!serde_json::to_string(&report)?.contains(" 127."));

    cluster.cure("cp-2", &Defect::EtcdAlarm);
    cluster.power_off("cp-2").await;
    cluster.power_off("cp-3").await;
    let mut down = World::default();
    down.forget(|_| true, &Outcome::Failed("no answer".to_owned()));
    assert_eq!(look(&found, down.clone()).await, None);
    let report = look(&Talosconfig::Named(admin), down).await;
    let found = lines(&report.expect("it is asked"));
    let expected = [
        "critical talos-not-answering TalosMachine cp-2",
        "critical talos-etcd-quorum Etcd members because TalosMachine cp-2",
    ];
    assert_eq!(found[..2], expected, "{found:#?}");
    Ok(())
}

#[tokio::test]
async fn a_default_talosconfig_of_another_cluster_is_neither_reported_nor_dialled() -> Result<()> {
    let folders = [tempfile::tempdir()?, tempfile::tempdir()?];
    let (here, other) = tokio::try_join!(
        Cluster::start(folders[0].path(), Options::new("1.13", 1, 0)),
        Cluster::start(folders[1].path(), Options::new("1.13", 1, 0)),
    )?;
    let world = nodes(&here).await;
    let (own, others) = (here.talosconfig("os:admin"), other.talosconfig("os:admin"));
    let [address, others_address] = [&here, &other].map(|it| it.address("cp-1").to_string());
    let before_rebuild = others.replace(&others_address, &address);
    let broken = |text: &str| text.replace("crt: ", "crt: '?' # ");
    for text in [&others, &broken(&others), &before_rebuild, "contexts: {}"] {
        assert_eq!(
            look(&Talosconfig::Found(context(text)), world.clone()).await,
            None
        );
    }
    assert_eq!(other.calls(), []);

    for (talosconfig, gap) in [
        (
            Talosconfig::Named(context(&before_rebuild)?),
            "belongs to another cluster",
        ),
        (
            Talosconfig::Found(context(&broken(&own))),
            "`crt` is not base64",
        ),
        (Talosconfig::Found(context("[")), "invalid YAML"),
    ] {
        let report = look(&talosconfig, world.clone()).await.expect("it is told");
        let is_named = matches!(talosconfig, Talosconfig::Named(_));
        assert_eq!(
            (report.status == Status::Unknown, lines(&report)),
            (is_named, vec![])
        );
        assert!(gaps(&report)[0].contains(gap), "{:?}", gaps(&report));
    }

    let mut not_talos = world;
    not_talos.nodes.items[0].status.node_info.os_image = "NixOS 26.05".to_owned();
    for text in [&own, "["] {
        assert_eq!(
            look(&Talosconfig::Found(context(text)), not_talos.clone()).await,
            None
        );
    }
    let report = diagnose(
        &not_talos,
        &[],
        &Thresholds::default(),
        jiff::Timestamp::now(),
    );
    assert_eq!(report.layers[0].layer, Layer::ApiServer);
    assert_eq!(here.calls(), []);
    Ok(())
}
