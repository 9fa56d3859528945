//! The drain of one machine, and the stop of all.

use std::time::Instant;

use anyhow::{Context, Result, ensure};
use nico_e2e::eventually;
use nico_sandbox::distribution::Distribution;
use serde_json::json;

use super::bmc::Bmc;
use super::node_has;
use crate::clusters::recovery::cluster::{Cluster, Kind};

/// Acknowledges writes at once, and stores them only in a graceful shutdown.
const DATABASE: &str = r#"
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      nodeSelector: {kubernetes.io/hostname: w-01}
      terminationGracePeriodSeconds: 77
      volumes: [{name: data, hostPath: {path: /var/lib/db, type: DirectoryOrCreate}}]
      containers:
        - name: db
          image: localhost/sandbox/busybox:1
          volumeMounts: [{name: data, mountPath: /data}]
          command:
            - sh
            - -c
            - |
              cd /data; mv acknowledged before
              trap 'done=yes' TERM
              until [ $done ]; do writes=$writes.; echo $writes >acknowledged; sleep 1; done
              sleep 5; echo $writes >stored
          env: [{name: OWN, value: exec}]
          lifecycle: {preStop: {exec: {command: [sh, -c, 'cd /data && echo "$OWN $0" >exec', "$(id) \"\\n' ä\n"]}}}
        - name: web
          image: localhost/sandbox/busybox:1
          volumeMounts: [{name: data, mountPath: /data}]
          command: [sh, -c, 'trap exit TERM; sleep 999 | nc -l -p 81 | while read -r l; do echo "$l" >>/data/get; [ ${#l} != 1 ] || killall nc; done & wait']
          ports: [{name: other, containerPort: 80}, {name: admin, containerPort: 81}]
          lifecycle: {preStop: {httpGet: {port: admin, path: '/quit?a&b', httpHeaders: [{name: Why, value: port}]}}}
"#;

async fn are_off(cluster: &mut Cluster<'_>) -> Result<()> {
    for name in [&cluster.control_plane[..], cluster.workers].concat() {
        eventually("the host is off", async || {
            Ok((!cluster.host(name)?.is_on()).then_some(()))
        })
        .await?;
    }
    Ok(())
}

/// Cancels a stop that has ended Kubernetes on the worker, while the control plane takes its time.
async fn cancel_a_stop(cluster: &mut Cluster<'_>) -> Result<()> {
    let delay = "mkdir -p /run/systemd/system/k3s.service.d && cd /run/systemd/system/k3s.service.d &&
        printf '[Service]\\nExecStop=/bin/sh -c \"until [ -e /run/canceled ]; do sleep 0.2; done\"\\n' >delay.conf &&
        systemctl daemon-reload";
    cluster.on("cp-01", delay)?;
    let stop = cluster.nico(&["stop", "home", "--yes", "--deadline=20m"]);
    // An earlier cancellation would have nothing to wait for, and could end before its notice is read.
    eventually("k3s is stopping on the control plane", async || {
        let check = "systemctl is-active k3s | grep -x deactivating";
        cluster.on("cp-01", check).map(Some)
    })
    .await?;
    let cancel = cluster.nico(&["stop", "home", "--cancel"]);
    cluster.wait_for_notice("the stop is canceled").await?;
    cluster.on("cp-01", "touch /run/canceled")?;
    ensure!(cancel.await?.contains("is canceled"));
    let error = stop
        .await
        .err()
        .context("the canceled stop has succeeded")?;
    ensure!(format!("{error:#}").contains("was canceled"), "{error:#}");
    for name in ["cp-01", "w-01"] {
        eventually("Kubernetes runs without a timer", async || {
            let check =
                "systemctl is-active k3s && ! systemctl is-active nico-shutdown-deadline.timer";
            cluster.on(name, check).map(Some)
        })
        .await?;
    }
    Ok(())
}

pub(super) async fn drain_stop_and_start(cluster: &mut Cluster<'_>, bmc: &mut Bmc) -> Result<()> {
    cluster
        .nico(&["machines", "maintenance", "w-01", "--drain"])
        .await?;
    node_has(cluster, "unschedulable", true).await?;
    cluster
        .nico(&["machines", "maintenance", "w-01", "--off"])
        .await?;
    node_has(cluster, "unschedulable", false).await?;
    cancel_a_stop(cluster).await?;
    bmc.run(cluster, "w-01", "stop home --yes").await?;
    are_off(cluster).await?;
    cluster.wait_for_notice("nico start home").await?;
    cluster.host("cp-01")?.power_on()?;
    let output = bmc.run(cluster, "w-01", "start home").await?;
    ensure!(output.contains("by hand, in any order: cp-01\n") && cluster.host("w-01")?.is_on());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn kubeadm_or_the_real_k3s_keeps_every_write_across_a_stop() -> Result<()> {
    let kind = Some(Kind::Three(Distribution::K3s)).filter(|it| it.is_release());
    Cluster::run(
        kind.unwrap_or(Kind::Kubeadm),
        &["w-01", "w-02"],
        async |cluster| {
            std::fs::write(cluster.lab.kubectl.directory().join("db.yaml"), DATABASE)?;
            cluster.kubectl("cp-01", "create -f db.yaml").await?;
            eventually("the first write", async || {
                cluster.on("w-01", "cat /var/lib/db/acknowledged").map(Some)
            })
            .await?;
            cluster
                .patch(json!({"remediation": {"unhealthyTimeout": "5s"}}))
                .await?;
            // A k3s that was built from source has no `ctr` of its own.
            let ctr = nico_requirements::find("ctr").context("containerd is not installed")?;
            std::fs::copy(ctr, cluster.host("w-01")?.disk().join("var/ctr"))?;
            cluster.on(
                "w-01",
                "mkdir /var/bin && mv /var/ctr /var/bin && mount --bind /var/bin /usr/local/bin",
            )?;
            let uid = "get pod db-0 -o jsonpath={.metadata.uid}";
            let (pod, began, mut writes) =
                (cluster.kubectl("cp-01", uid).await?, Instant::now(), 0);
            let stop = cluster.nico(&["stop", "home", "--yes", "--deadline=2m"]);
            let mut containers = String::new();
            while cluster
                .write("cp-01", &format!("write-{writes}"))
                .await
                .is_ok()
            {
                writes += 1;
                containers = cluster
                    .on("w-01", "cat /run/nico-shutdown/containers")
                    .unwrap_or(containers);
            }
            stop.await?;
            are_off(cluster).await?;
            cluster.say(&format!(
                "off after {:.0?} and {writes} writes; {containers}",
                began.elapsed()
            ));
            cluster.wait_for_notice("the cluster is stopped").await?;
            for name in ["w-02", "cp-03", "w-01", "cp-02", "cp-01"] {
                cluster.host(name)?.power_on()?;
            }
            cluster.settle("started").await?;
            eventually("the data", async || {
                cluster
                    .on("w-01", "cmp /var/lib/db/before /var/lib/db/stored")
                    .map(Some)
            })
            .await?;
            let hooks = cluster.on("w-01", "cat /var/lib/db/exec /var/lib/db/get")?;
            ensure!(
                hooks.starts_with("exec $(id) \"\\n' ä\n\nGET /quit?a&b ")
                    && hooks.contains("Why: port"),
                "{hooks}"
            );
            let stored = cluster.kubectl("cp-02", "get configmaps -o name").await? + "\n";
            ensure!(writes > 0 && (0..writes).all(|it| stored.contains(&format!("/write-{it}\n"))));
            ensure!(
                cluster.kubectl("cp-01", uid).await? == pod
                    && !cluster.lab.operator_log().contains("NodeRemediating")
            );
            ensure!(
                containers.contains("default TERM 77 ordinary"),
                "{containers}"
            );
            Ok(())
        },
    )
    .await
}
