//! A rollout waits for its window, a blocked drain and a volume, and a gate then catches a broken workload.

use k8s_openapi::jiff::{SignedDuration, Timestamp};

use super::*;

const CLOSES_PORT: Commit = commit(
    "Close the port of the database",
    UNITS,
    firewall!("OUTPUT -p tcp --dport 5432"),
);

/// Two applications with one Pod each, on the first worker.
const APPLICATIONS: &str = r#"apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      nodeSelector: {kubernetes.io/hostname: w-01}
      terminationGracePeriodSeconds: 0
      containers:
        - name: main
          image: localhost/sandbox/busybox:1
          command: [httpd, -f, -p, "5432"]
          readinessProbe: {tcpSocket: {port: 5432}, periodSeconds: 2, timeoutSeconds: 3}
      volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: data}
spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], hostPath: {path: /tmp}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {volumeName: data, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: cache}
spec:
  selector: {matchLabels: {app: cache}}
  template:
    metadata: {labels: {app: cache}}
    spec:
      nodeSelector: {kubernetes.io/hostname: w-01}
      terminationGracePeriodSeconds: 0
      containers: [{name: main, image: "localhost/sandbox/busybox:1", command: [sleep, "3600"]}]
---
apiVersion: storage.k8s.io/v1
kind: VolumeAttachment
metadata: {name: data}
spec: {attacher: csi.example.com, nodeName: w-01, source: {persistentVolumeName: data}}
"#;

/// Waits until `nico status` says something, and returns its output.
async fn says(lab: &Lab, text: &str) -> Result<String> {
    let look = async || {
        let output = lab.nico(&["status", "home"]).await?;
        ensure!(output.contains(text), "{output}");
        Ok(output)
    };
    let limit = std::time::Duration::from_mins(2);
    let output = nico_testbed::poll(limit, |_| std::time::Duration::from_millis(500), look).await;
    let output = output.map_err(|last| anyhow::anyhow!("waited for {text:?}: {last:?}"))?;
    say(&output);
    Ok(output)
}

async fn uid(lab: &Lab, pod: &str) -> Result<String> {
    kubectl(lab, &["get", "pod", pod, "-o", "jsonpath={.metadata.uid}"]).await
}

async fn protect_database(lab: &Lab) -> Result<String> {
    kubectl(
        lab,
        &[
            "create",
            "pdb",
            "db",
            "--selector=app=db",
            "--min-available=1",
        ],
    )
    .await
}

fn settings() -> serde_json::Value {
    let objects = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "namespace": "default", "name": "db",
        "expression": "status.?readyReplicas.orValue(0) == spec.replicas"});
    let container = json!({"name": "test", "image": "localhost/sandbox/busybox:1",
        "command": ["wget", "-q", "-O-", "http://10.96.0.81/"]});
    let job = json!({"namespace": "default", "spec": {"template": {"spec": {"containers": [container]}}}});
    let hour = |hours| {
        (Timestamp::now() + SignedDuration::from_hours(hours))
            .strftime("%H:00")
            .to_string()
    };
    json!({"spec": {"rollout": {
        "gates": [{"name": "db", "timeout": "45s", "objects": objects}, {"name": "smoke", "job": job}],
        "soakTime": "10s",
        "drain": {"timeout": "5s", "onTimeout": "Wait"},
        "maintenance": {"timeZone": "UTC", "windows": [{"start": hour(6), "end": hour(7)}]},
    }}})
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes about five minutes; run it with ./scripts/test --long"]
async fn a_gate_catches_a_commit_that_breaks_only_a_workload() -> Result<()> {
    let Some(mut lab) = start().await? else {
        return Ok(());
    };
    lab.run(async |lab| {
        form(lab, "5m").await?;
        let good = systems(lab)?;
        std::fs::write(lab.kubectl.directory().join("apps.yaml"), APPLICATIONS)?;
        kubectl(lab, &["apply", "-f", "apps.yaml"]).await?;
        for name in ["statefulset/db", "statefulset/cache"] {
            kubectl(lab, &["rollout", "status", name, "--timeout=2m"]).await?;
        }
        protect_database(lab).await?;
        let cache = uid(lab, "cache-0").await?;
        cluster::patch(lab, &settings()).await?;

        let (id, content) = CLOSES_PORT.push(lab).await?;
        says(lab, "waits for a maintenance window").await?;
        lab.nico(&["override", "home"]).await?;
        // The Service that the Job calls does not exist yet.
        says(
            lab,
            "the gate smoke is closed: Job default/nico-gate-smoke-",
        )
        .await?;
        say(&lab.nico(&["plan", "home"]).await?);
        let service = [
            "expose",
            "deployment/web",
            "--name=smoke",
            "--cluster-ip=10.96.0.81",
            "--port=80",
            "--target-port=8080",
        ];
        kubectl(lab, &service).await?;

        let stuck = says(lab, "is stuck at a drain").await?;
        ensure!(
            stuck.contains("db-0 is blocked") && stuck.contains("5 of 5 nodes are ready"),
            "{stuck}"
        );
        ensure!(
            uid(lab, "cache-0").await? == cache,
            "a Pod was evicted in vain"
        );
        kubectl(lab, &["delete", "pdb", "db"]).await?;
        says(
            lab,
            "the drain of w-01 is blocked: the volume data is still attached",
        )
        .await?;
        kubectl(lab, &["delete", "volumeattachment", "data"]).await?;

        says(lab, "the update of w-01 is being verified").await?;
        say(&stops(
            lab,
            &id,
            &good,
            "w-01, which was rolled back: the gate db is still closed after 45 s",
        )
        .await?);
        run_on(lab, "w-02", "! journalctl --unit firewall | grep Start")?;

        kubectl(
            lab,
            &["rollout", "status", "statefulset/db", "--timeout=2m"],
        )
        .await?;
        protect_database(lab).await?;
        // The volume of a skipped Pod stays attached.
        kubectl(lab, &["apply", "-f", "apps.yaml"]).await?;
        let database = uid(lab, "db-0").await?;
        let skip = json!([{"namespace": "default", "selector": {"matchLabels": {"app": "db"}}}]);
        lab.stack
            .sandbox()
            .repository()
            .write(CLOSES_PORT.file, &content)?;
        let (id, _) = GOOD[0].push(lab).await?;
        cluster::patch(
            lab,
            &json!({"spec": {"rollout": {"drain": {"skip": skip}}}}),
        )
        .await?;
        says(lab, "its soak time ends at").await?;
        let is_next = |it: &KubernetesClusterStatus| {
            it.rollout
                .iter()
                .any(|it| it.target_commit == id && it.current == ["w-02"])
        };
        cluster::wait_for(lab, "the next node begins", is_next).await?;
        ensure!(
            uid(lab, "db-0").await? == database,
            "the skipped Pod was evicted"
        );

        lab.nico(&["override", "home", "--cancel"]).await?;
        let waiting = says(lab, "waits for a maintenance window").await?;
        ensure!(
            waiting.contains("2/2 updated") && waiting.contains("0/3 updated"),
            "w-02 was not finished: {waiting}"
        );
        let jobs = kubectl(lab, &["get", "jobs", "-o", "name"]).await?;
        ensure!(jobs.lines().count() <= 2, "{jobs}");
        Ok(())
    })
    .await
}
