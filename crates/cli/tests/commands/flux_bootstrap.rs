//! The steps of `nico bootstrap` that put Flux onto a cluster, with the real `helm` and an API server.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use nico_flux_bootstrap::cluster::{self, Overrides};
use nico_flux_bootstrap::{
    Error, Installation, Mirror, Options, Outcome, Target, charts, pending_charts, pending_secrets,
    ready, secrets,
};
use nico_simulated_cluster::flux;
use nico_simulated_cluster::flux::Flux;
use nico_sops::{Identity, KeyKind, Keys, Rules};
use nico_testbed::{ControlPlane, eventually};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use tempfile::TempDir;

const DEADLINE: Duration = Duration::from_secs(120);
const CRDS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const SETTINGS: &str = "/api/v1/namespaces/net/configmaps/first";

const CONFIG_MAP: &str = "\
{apiVersion: v1, kind: ConfigMap, metadata: {name: {{ .Release.Name }} }, data: {all: {{ toJson .Values | quote }} } }";

const WORKLOAD: &str = "\
apiVersion: batch/v1
kind: Job
metadata: {name: 'job-{{ .Values.round }}'}
spec: {template: {spec: {restartPolicy: Never, containers: [{name: a, image: a}]}}}
";

struct Bed {
    plane: ControlPlane,
    target: Target,
    folder: TempDir,
}

impl Bed {
    /// None without `helm`.
    async fn start() -> Option<Self> {
        if Command::new("helm").arg("version").output().is_err() {
            nico_requirements::skip("there is no helm on the PATH");
            return None;
        }
        let plane = ControlPlane::start().await.unwrap();
        let target = Target::of_kubeconfig(plane.kubeconfig().to_owned())
            .await
            .unwrap();
        let bed = Self {
            plane,
            target,
            folder: tempfile::tempdir().unwrap(),
        };
        bed.write(
            "chart/Chart.yaml",
            "{apiVersion: v2, name: chart, version: 1.0.0}",
        );
        bed.write("chart/templates/settings.yaml", CONFIG_MAP);
        Some(bed)
    }

    fn write(&self, path: &str, text: &str) {
        let path = self.folder.path().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    fn read(&self) -> Installation {
        Installation::of_repository(self.folder.path(), &Keys::default()).unwrap()
    }

    async fn send(&self, method: &str, path: &str, body: &Value) -> Value {
        let format = if method == "PATCH" {
            "application/merge-patch+json"
        } else {
            "application/json"
        };
        let request = http::Request::builder()
            .method(method)
            .uri(path)
            .header("content-type", format);
        let body = if body.is_null() {
            Vec::new()
        } else {
            body.to_string().into_bytes()
        };
        match self
            .target
            .client
            .request_text(request.body(body).unwrap())
            .await
        {
            Err(kube::Error::Api(status)) if status.code == 404 && method == "GET" => Value::Null,
            answer => serde_json::from_str(&answer.unwrap()).unwrap(),
        }
    }

    async fn get(&self, path: &str) -> Value {
        self.send("GET", path, &Value::Null).await
    }

    async fn once_there(&self, path: &str) -> Value {
        let look = async || {
            Some(self.get(path).await)
                .filter(Value::is_object)
                .ok_or(())
        };
        eventually(DEADLINE, path, look).await
    }

    /// The first two steps, and what the second tells.
    async fn install(&self, timeout: Duration) -> (Result<Outcome, Error>, Vec<String>) {
        let (installation, mut told) = (self.read(), Vec::new());
        secrets(&installation, &self.target, &mut |_| {})
            .await
            .unwrap();
        let mut tell = |line: &str| told.push(line.to_owned());
        let outcome = charts(&installation, &self.target, &Options { timeout }, &mut tell).await;
        (outcome, told)
    }

    async fn revisions(&self) -> Vec<String> {
        let list = self
            .get("/api/v1/namespaces/net/secrets?labelSelector=name%3Dfirst")
            .await;
        let all = list["items"].as_array().unwrap().iter();
        all.map(|it| {
            it["metadata"]["labels"]["status"]
                .as_str()
                .unwrap()
                .to_owned()
        })
        .collect()
    }

    /// The `helm` that installs the chart of this test, with its arguments and variables.
    fn helm(&self) -> (Pid, String) {
        let found = fs::read_dir("/proc").unwrap().flatten().find_map(|entry| {
            let text = |name| {
                String::from_utf8_lossy(&fs::read(entry.path().join(name)).unwrap_or_default())
                    .into_owned()
            };
            let is_own = text("status").contains(&format!("\nPPid:\t{}\n", std::process::id()))
                && text("cmdline").contains(&*self.folder.path().file_name()?.to_string_lossy());
            let pid = Pid::from_raw(entry.file_name().to_str()?.parse().ok()?)?;
            is_own.then(|| (pid, text("cmdline") + &text("environ")))
        });
        found.unwrap()
    }
}

fn crd(group: &str, kind: &str, version: &str) -> Value {
    let plural = format!("{}s", kind.to_lowercase());
    let schema = json!({"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}});
    json!({
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("{plural}.{group}")},
        "spec": {
            "group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": plural},
            "versions": [{"name": version, "served": true, "storage": true, "schema": schema}],
        },
    })
}

#[tokio::test]
async fn secrets_crds_and_charts_are_applied_once_and_left_to_flux() {
    let Some(bed) = Bed::start().await else {
        return;
    };
    let helm_release = crd("helm.toolkit.fluxcd.io", "HelmRelease", "v2").to_string();
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/crds.yaml", listener.local_addr().unwrap());
    let server = axum::Router::new().fallback(async move || helm_release.clone());
    tokio::spawn(axum::serve(listener, server).into_future());
    bed.write("scripts/bootstrap-apps.sh", &format!("crds=({url})"));
    let (mut newer, pool) = (
        crd("net.test", "Route", "v2"),
        crd("net.test", "Pool", "v1"),
    );
    newer["metadata"]["labels"]["helm.toolkit.fluxcd.io/name"] = "routes".into();
    bed.send("POST", CRDS, &newer).await;
    bed.write(
        "crds/Chart.yaml",
        "{apiVersion: v2, name: crds, version: 1.0.0}",
    );
    bed.write("crds/crds/pool.json", &pool.to_string());
    bed.write(
        "crds/templates/route.yaml",
        &serde_saphyr::to_string(&crd("net.test", "Route", "v1")).unwrap(),
    );
    bed.write("crds/templates/settings.yaml", CONFIG_MAP);
    bed.write(
        "bootstrap/helmfile/crds.yaml",
        "releases: [{name: crds, namespace: net, chart: ../../crds}]",
    );
    bed.write(
        "bootstrap/pool.yaml",
        "{apiVersion: net.test/v1, kind: Pool, metadata: {name: a, namespace: net}}",
    );
    let helmfile = |values: &str| {
        let hook = "{events: [postsync], command: kubectl, args: [apply, -f, ../pool.yaml]}";
        let second = "{name: second, namespace: net, chart: ../../chart, needs: [first]}";
        let first = format!(
            "{{name: first, namespace: net, chart: ../../chart, values: [{values}], hooks: [{hook}]}}"
        );
        bed.write(
            "bootstrap/helmfile/apps.yaml",
            &format!("releases: [{second}, {first}]"),
        );
    };
    helmfile("{big: 10000000, part: 0.5, gone: null, text: 'no'}");
    let secret = |data| {
        let text = format!(
            "{{apiVersion: v1, kind: Secret, metadata: {{name: key}}, stringData: {data}}}"
        );
        bed.write("bootstrap/key.sops.yaml", &text);
    };
    secret("{a: hunter2, b: old}");

    let (outcome, told) = bed.install(DEADLINE).await;
    assert_eq!(outcome, Ok(Outcome::Done));
    let expected = [
        &format!("apply CRDs of {url}"),
        "apply CRDs of crds 1.0.0",
        "install release net/first (chart 1.0.0)",
        "create Pool net/a",
        "install release net/second (chart 1.0.0)",
    ];
    assert_eq!(told, expected);
    assert!(
        bed.get("/apis/net.test/v1/namespaces/net/pools/a")
            .await
            .is_object()
    );
    assert!(
        bed.get("/api/v1/namespaces/net/configmaps/crds")
            .await
            .is_null()
    );
    let route = bed.get(&format!("{CRDS}/routes.net.test")).await;
    assert_eq!(route["spec"]["versions"][0]["name"], "v2");
    assert_eq!(
        bed.get(SETTINGS).await["metadata"]["managedFields"][0]["operation"],
        "Update"
    );
    assert_eq!(pending_secrets(&bed.read(), &bed.target).await, Ok(vec![]));
    assert_eq!(
        bed.install(DEADLINE).await,
        (Ok(Outcome::AlreadyDone), vec![])
    );

    secret("{a: hunter3}");
    helmfile("");
    let pending = pending_secrets(&bed.read(), &bed.target).await.unwrap();
    assert_eq!(pending, ["update Secret flux-system/key: key a, key b"]);
    assert_eq!(
        bed.install(DEADLINE).await.1,
        ["upgrade release net/first (chart 1.0.0)"]
    );
    assert_eq!(bed.get(SETTINGS).await["data"]["all"], "{}");
    let key = bed.get("/api/v1/namespaces/flux-system/secrets/key").await;
    assert_eq!(key["data"], json!({"a": "aHVudGVyMw=="}));

    helmfile("{text: hunter3}");
    bed.write("chart/templates/settings.yaml", "{{ fail .Values.text }}");
    let error = bed.install(DEADLINE).await.0.unwrap_err();
    assert!(
        matches!(&error, Error::Failed(text) if text.starts_with("release net/first") && text.contains(": ***")),
        "{error}"
    );

    let adopter = json!({"apiVersion": "helm.toolkit.fluxcd.io/v2", "kind": "HelmRelease", "metadata": {"name": "first"}});
    bed.send(
        "POST",
        "/apis/helm.toolkit.fluxcd.io/v2/namespaces/net/helmreleases",
        &adopter,
    )
    .await;
    assert_eq!(pending_charts(&bed.read(), &bed.target).await, Ok(vec![]));
}

#[tokio::test]
async fn a_release_is_finished_after_a_kill_or_a_timeout_and_keeps_its_objects() {
    let Some(bed) = Bed::start().await else {
        return;
    };
    bed.write("chart/templates/workload.yaml", WORKLOAD);
    let ready = json!({"type": "Ready", "status": "False", "message": "no CNI",
        "lastTransitionTime": "2020-01-01T00:00:00Z"});
    let node = json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "a"}, "status": {"conditions": [ready]}});
    bed.send("POST", "/api/v1/nodes", &node).await;
    let mut uids = Vec::new();
    for (round, left) in [
        (
            1,
            "install release net/first (chart 1.0.0), which was left pending-install",
        ),
        (
            2,
            "upgrade release net/first (chart 1.0.0), which was left pending-upgrade",
        ),
    ] {
        let release = format!(
            "{{name: first, namespace: net, chart: ../chart, values: [{{round: {round}, a: hunter2}}]}}"
        );
        let helmfile =
            format!("helmDefaults: {{wait: true, waitForJobs: true}}\nreleases: [{release}]");
        bed.write("bootstrap/helmfile.yaml", &helmfile);
        let job = format!("/apis/batch/v1/namespaces/net/jobs/job-{round}");
        let kill = async {
            bed.once_there(&job).await;
            let (helm, visible) = bed.helm();
            assert!(!visible.contains("hunter2"));
            kill_process(helm, Signal::KILL).unwrap();
        };
        let ((killed, _), ()) = tokio::join!(bed.install(DEADLINE), kill);
        assert!(matches!(killed, Err(Error::Failed(_))), "{killed:?}");
        uids.push(bed.get(SETTINGS).await["metadata"]["uid"].clone());

        let (late, told) = bed.install(Duration::from_millis(200)).await;
        assert!(
            matches!(&late, Err(Error::Late(why)) if why.contains("Node a: ")),
            "{late:?}"
        );
        assert_eq!(told, [left]);
        assert!(
            bed.revisions()
                .await
                .ends_with(&["failed", "failed"].map(str::to_owned))
        );

        let time = "2026-01-01T00:00:00Z";
        let conditions =
            ["SuccessCriteriaMet", "Complete"].map(|kind| json!({"type": kind, "status": "True"}));
        let status = json!({"succeeded": 1, "startTime": time, "completionTime": time, "conditions": conditions});
        bed.send(
            "PATCH",
            &format!("{job}/status"),
            &json!({"status": status}),
        )
        .await;
        assert_eq!(bed.install(DEADLINE).await.0, Ok(Outcome::Done));
        assert_eq!(bed.revisions().await.last().unwrap(), "deployed");
        uids.push(bed.get(SETTINGS).await["metadata"]["uid"].clone());
    }
    assert!(
        uids.iter().all(|uid| uid.is_string() && *uid == uids[0]),
        "{uids:?}"
    );
}

#[tokio::test]
async fn a_run_waits_for_another_one_and_then_looks_again() {
    let Some(bed) = Bed::start().await else {
        return;
    };
    bed.write(
        "bootstrap/helmfile.yaml",
        "releases: [{name: first, namespace: net, chart: ../chart}]",
    );
    let ((one, first), (other, second)) =
        tokio::join!(bed.install(DEADLINE), bed.install(DEADLINE));
    assert!(one.is_ok() && other.is_ok(), "{one:?} {other:?}");
    assert!(
        [first, second]
            .concat()
            .iter()
            .any(|line| line.starts_with("another run"))
    );
    assert_eq!(bed.revisions().await, ["deployed"]);
}

fn git(folder: &Path, arguments: &str) {
    let mut git = Command::new("git");
    git.args(["-c", "user.name=t", "-c", "user.email=t@example.org"])
        .env("GIT_CONFIG_GLOBAL", "/dev/null");
    let output = git
        .args(arguments.split(' '))
        .current_dir(folder)
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
}

#[tokio::test]
async fn a_kubernetes_cluster_gets_flux_from_its_spec_and_the_command_line() {
    let missing = flux::missing_programs();
    if !missing.is_empty() {
        return nico_requirements::skip(&format!("not on the PATH: {}", missing.join(", ")));
    }
    let Some(bed) = Bed::start().await else {
        return;
    };
    let kubeconfig = bed.plane.kubeconfig();
    let options = flux::Options {
        token: Some("hunter2".to_owned()),
        workloads: true,
        ..Default::default()
    };
    let flux = Flux::start(kubeconfig, options).await.unwrap();
    let (root, identity) = (bed.folder.path(), Identity::generate(KeyKind::Classic));
    let rules = format!(
        "creation_rules: [{{encrypted_regex: ^stringData$, age: {}}}]",
        identity.recipient()
    );
    let secret = "apiVersion: v1\nkind: Secret\nmetadata:\n  name: app\n  namespace: default\nstringData:\n  a: b\n";
    let secret = Rules::parse(&rules, root)
        .unwrap()
        .encrypt(&root.join("a.yaml"), secret)
        .unwrap();
    bed.write("apps/secret.sops.yaml", &secret);
    let push = format!(
        "push {} main v1",
        flux.git_url().replace("://", "://git:hunter2@")
    );
    for arguments in [
        "init --initial-branch=main",
        "add apps",
        "commit -m apps",
        "tag v1",
        &push,
    ] {
        git(root, arguments);
    }

    // One API server is the operator's and the new cluster's.
    let mut crds = nico_api::crds::all().into_iter().map(|(_, crd)| json!(crd));
    bed.send(
        "POST",
        CRDS,
        &crds
            .find(|it| it["spec"]["names"]["kind"] == "KubernetesCluster")
            .unwrap(),
    )
    .await;
    let version = <nico_api::KubernetesCluster as kube::Resource>::api_version(&());
    let clusters = format!("/apis/{version}/namespaces/default/kubernetesclusters");
    bed.once_there(&clusters).await;
    let spec = json!({
        "gitRepo": flux.git_url(), "ref": "v1", "credentialsRef": {"name": "git"}, "controlPlane": {"machines": ["a"]},
        "flux": {"path": "elsewhere", "decryptionRef": {"name": "age"}},
    });
    let cluster = json!({"apiVersion": version, "kind": "KubernetesCluster", "metadata": {"name": "home"}, "spec": spec});
    bed.send("POST", &clusters, &cluster).await;
    for (name, data) in [
        ("git", json!({"username": "git", "password": "hunter2"})),
        (
            "age",
            json!({"home.agekey": identity.secret(), "other": "not copied"}),
        ),
        ("kubeconfig", json!({"kubeconfig": kubeconfig})),
    ] {
        let secret = json!({"metadata": {"name": name}, "stringData": data});
        bed.send("POST", "/api/v1/namespaces/default/secrets", &secret)
            .await;
    }
    let mut overrides = Overrides {
        path: Some("apps".to_owned()),
        reference: Some("main".to_owned()),
        mirror: Some(Mirror {
            url: flux.mirror(),
            is_plain_http: true,
        }),
        ..Overrides::default()
    };
    let read = async |overrides: &Overrides| {
        cluster::read(bed.target.client.clone(), "default", "home", overrides).await
    };
    assert_eq!(
        read(&overrides).await.err(),
        Some(Error::NoKubeconfig {
            name: "home".to_owned()
        })
    );
    let status = json!({"status": {"kubeconfigSecret": "kubeconfig"}});
    bed.send("PATCH", &format!("{clusters}/home/status"), &status)
        .await;

    // The operator's credentials are not taken unasked, so the remote refuses Flux.
    let (settings, published) = read(&overrides).await.unwrap();
    let target = Target::of_kubeconfig(published).await.unwrap();
    let install = async |installation: &Installation| {
        let (options, tell) = (Options { timeout: DEADLINE }, &mut |_: &str| {});
        secrets(installation, &target, tell).await.unwrap();
        charts(installation, &target, &options, tell).await.unwrap();
    };
    let installation = Installation::of_settings(settings).await.unwrap();
    let nothing = ready(&installation, &target, Duration::ZERO, &mut |_| {}).await;
    assert!(
        matches!(&nothing, Err(Error::Late(text)) if text.contains("does not exist yet")),
        "{nothing:?}"
    );
    install(&installation).await;
    let refused = async || match ready(&installation, &target, Duration::ZERO, &mut |_| {}).await {
        Err(Error::Failed(text)) => Ok(text),
        other => Err(other),
    };
    let refusal = eventually(DEADLINE, "the refusal", refused).await;
    assert!(
        refusal.contains("GitRepository flux-system/flux-system")
            && refusal.contains("no credentials"),
        "{refusal}"
    );

    let named = json!({"spec": {"flux": {"credentialsRef": {"name": "git"}}}});
    bed.send("PATCH", &format!("{clusters}/home"), &named).await;
    overrides.reference = None;
    let (mut settings, _) = read(&overrides).await.unwrap();
    assert_eq!(settings.reference.take().as_deref(), Some("refs/tags/v1"));
    let installation = Installation::of_settings(settings).await.unwrap();
    assert!(
        installation
            .describe()
            .last()
            .unwrap()
            .ends_with(" at refs/heads/main"),
        "{installation:?}"
    );
    install(&installation).await;
    ready(&installation, &target, DEADLINE, &mut |_| {})
        .await
        .unwrap();
    assert_eq!(
        bed.get("/api/v1/namespaces/default/secrets/app").await["data"]["a"],
        "Yg=="
    );
    let keys = bed
        .get("/api/v1/namespaces/flux-system/secrets/sops-age")
        .await;
    assert!(keys["data"]["other"].is_null());

    bed.write("token", "\u{feff}other\r\n");
    (overrides.token, overrides.reference) = (Some(root.join("token")), Some("main".to_owned()));
    let installation = Installation::of_settings(read(&overrides).await.unwrap().0)
        .await
        .unwrap();
    secrets(&installation, &target, &mut |_| {}).await.unwrap();
    let pull_secret = bed
        .get("/api/v1/namespaces/flux-system/secrets/flux-system")
        .await;
    assert_eq!(pull_secret["data"]["password"], "b3RoZXI=");
}
