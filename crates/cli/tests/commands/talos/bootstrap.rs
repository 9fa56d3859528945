//! `nico bootstrap`, from an empty folder and from a KubernetesCluster.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::api::{DynamicObject, GroupVersionKind, Patch, PatchParams};
use kube::{Api, Client, ResourceExt};
use nico_api::KubernetesCluster;
use nico_simulated_cluster::flux;
use nico_simulated_cluster::flux::Flux;
use nico_simulated_cluster::talos::{Options, Point};
use nico_testbed::{ControlPlane, eventually};
use serde_json::{Value, json};

use super::lab::{DEADLINE, Ended, Lab};

const NO_REMOTE: &str = "https://git.example.com/home.git";
const NO_MIRROR: &str = "oci://registry.example.com/charts";

async fn bootstrap(lab: &Lab, arguments: &str) -> Ended {
    lab.spawn("bootstrap", arguments).end().await
}

/// Empty machines, and a folder with their `cluster.toml`.
async fn declared(control_planes: usize, workers: usize) -> Lab {
    let lab = Lab::with(Options::empty("1.13", control_planes, workers)).await;
    lab.write(
        "cluster.toml",
        &lab.talos.cluster_toml(NO_REMOTE, NO_MIRROR),
    );
    lab
}

async fn flux_for(kubeconfig: &str, options: flux::Options) -> Option<Flux> {
    let missing = flux::missing_programs();
    if !missing.is_empty() {
        nico_requirements::skip(&format!("not on the PATH: {}", missing.join(", ")));
        return None;
    }
    Some(Flux::start(kubeconfig, options).await.unwrap())
}

/// Commits everything that is not ignored and pushes it. Gives the names of these files.
fn push(lab: &Lab, flux: &Flux) -> String {
    let script = "git init -qb main && git add -A && git -c user.name=n -c user.email=n@example.com commit -qm all \
                  && git push -q \"$0\" main && git ls-files";
    let mut shell = Command::new("sh");
    shell.args(["-c", script, flux.git_url()]);
    let output = shell.current_dir(lab.path("")).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn files(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut all = BTreeMap::new();
    for path in fs::read_dir(folder).unwrap().map(|it| it.unwrap().path()) {
        let name = path.file_name().unwrap().to_string_lossy();
        match path.is_dir() {
            _ if name == "home" || name == ".git" || name.starts_with(".nico-") => {}
            true => all.extend(files(&path)),
            false => all.extend([(path.clone(), fs::read(path).unwrap())]),
        }
    }
    all
}

async fn ready_kustomizations(client: Client) -> Vec<String> {
    let kind = GroupVersionKind::gvk("kustomize.toolkit.fluxcd.io", "v1", "Kustomization");
    let resource = kube::api::ApiResource::from_gvk(&kind);
    let api: Api<DynamicObject> = Api::all_with(client, &resource);
    let all = api.list(&Default::default()).await.unwrap();
    for one in &all {
        let conditions = one.data["status"]["conditions"].as_array().unwrap();
        let is_ready = |it: &Value| it["type"] == "Ready" && it["status"] == "True";
        assert!(conditions.iter().any(is_ready), "{:?}", one.data["status"]);
    }
    let mut names = Vec::from_iter(all.iter().map(ResourceExt::name_any));
    names.sort();
    names
}

#[tokio::test]
async fn an_empty_folder_becomes_a_ready_flux_although_the_process_is_killed_after_every_step() {
    let lab = Lab::with(Options::empty("1.13", 3, 1)).await;
    let Some(flux) = flux_for(lab.talos.direct_kubeconfig(), Default::default()).await else {
        return;
    };
    (bootstrap(&lab, "--yes").await).has(1, &["age.key", "fill in cluster.toml"]);
    let settings = lab.talos.cluster_toml(flux.git_url(), &flux.mirror());
    lab.write("cluster.toml", &settings);

    let mut known = files(&lab.path(""));
    for end_of_step in [
        "keys and inputs exist",
        "up to date with the template",
        "no errors",
        "4 machines in maintenance mode",
        "talsecret.sops.yaml",
        "Talos is installed on 4 nodes",
        "etcd is running",
        "3 etcd members, 4 Nodes",
        "Namespaces and Secrets exist",
        "all releases are deployed",
        "all Flux resources are ready",
    ] {
        let mut running = lab.spawn("bootstrap", "--yes");
        running.until(end_of_step).await;
        lab.kill(running).await;
        let now = files(&lab.path(""));
        for (path, content) in &known {
            assert!(now[path] == *content, "{path:?} changed by {end_of_step:?}");
        }
        known = now;
        if end_of_step.starts_with("3 etcd members") {
            let committed = push(&lab, &flux);
            for secret in ["age.key", "deploy.key", "kubeconfig", "talosconfig"] {
                assert!(
                    committed.lines().all(|it| !it.ends_with(secret)),
                    "{secret}"
                );
            }
        }
    }

    let history = lab.talos.history();
    assert_eq!((history.clusters, history.secrets), (1, 1));
    assert_eq!(lab.calls("Bootstrap"), ["cp-1"]);
    assert_eq!(lab.calls("ApplyConfiguration").len(), 4);
    assert_eq!(lab.talos.violations(), []);
    assert_eq!(
        ready_kustomizations(lab.talos.client()).await,
        [
            "cilium",
            "cluster-apps",
            "flux-instance",
            "flux-operator",
            "flux-system"
        ]
    );
    for login in ["kubeconfig", "talos/clusterconfig/talosconfig"] {
        let mode = fs::metadata(lab.path(login)).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600, "{login}");
    }

    // With nothing to do there is no question, and the files that it wrote open the cluster.
    lab.talos.clear_calls();
    let again = bootstrap(&lab, "--output json").await;
    let report: Value = serde_json::from_str(&again.has(0, &[]).output).unwrap();
    let states = report["steps"].as_array().unwrap().iter();
    assert_eq!(
        Vec::from_iter(states.map(|it| &it["state"])),
        ["alreadyDone"; 11]
    );
    lab.assert_is_untouched();
    assert!(files(&lab.path("")) == known);
    lab.nico("plan").await.has(0, &["Nothing to do."]);
    let status = lab.spawn("flux", "status --kubeconfig kubeconfig");
    status.end().await.has(0, &["cilium"]);
}

#[tokio::test]
async fn a_kill_within_the_calls_to_talos_makes_no_second_cluster() {
    let lab = declared(3, 0).await;
    for (node, point) in [
        ("cp-1", Point::AfterCall("ApplyConfiguration")),
        ("cp-2", Point::Down),
        ("cp-1", Point::AfterCall("Bootstrap")),
    ] {
        let hold = lab.talos.hold(node, point);
        let running = lab.spawn("bootstrap", "--yes --until talos");
        hold.reached().await;
        lab.kill(running).await;
        hold.release();
    }
    (bootstrap(&lab, "--yes --until talos").await).has(0, &["3 etcd members, 3 Nodes"]);
    let history = lab.talos.history();
    assert_eq!((history.clusters, history.secrets), (1, 1));
    assert_eq!(lab.talos.violations(), []);
    let mut talosctl = Command::new("talosctl");
    talosctl.args(["etcd", "members", "--talosconfig"]);
    match talosctl
        .arg(lab.path("talos/clusterconfig/talosconfig"))
        .args(["--nodes", &lab.talos.address("cp-1").to_string()])
        .output()
    {
        Ok(output) => assert!(
            String::from_utf8_lossy(&output.stdout).contains("cp-3"),
            "{output:?}"
        ),
        Err(_) => nico_requirements::skip("there is no talosctl on the PATH"),
    }
}

#[tokio::test]
async fn neither_a_disk_nor_a_file_of_a_person_is_overwritten_without_an_answer() {
    let lab = declared(1, 0).await;
    lab.edit("cluster.toml", "controller = true", "controler = true");
    lab.edit("cluster.toml", "https://", "git@");
    let text = fs::read_to_string(lab.path("cluster.toml")).unwrap();
    let line = text
        .lines()
        .position(|it| it.contains("controler"))
        .unwrap()
        + 1;
    let mistake = format!("cluster.toml:{line}: nodes[0].controler");
    bootstrap(&lab, "--yes")
        .await
        .has(1, &[&mistake, "git@ before HOST"]);
    lab.edit("cluster.toml", "git@", "https://");
    lab.edit("cluster.toml", "controler", "controller");
    lab.edit("cluster.toml", ":5a:01:", ":5a:02:");
    (bootstrap(&lab, "--until install").await).has(1, &["enp2s0", "--yes"]);
    lab.edit("cluster.toml", ":5a:02:", ":5a:01:");
    (bootstrap(&lab, "talos --kubeconfig none").await).has(1, &["use --until talos"]);
    let asked = bootstrap(&lab, "--until talos").await;
    asked.has(
        1,
        &[
            "on /dev/",
            "detects no data",
            "deletes data",
            "a new, empty etcd",
            "use --yes",
        ],
    );
    lab.assert_is_untouched();

    let talconfig = "talos/talconfig.yaml";
    lab.edit(talconfig, "nodes:", "# mine\nnodes:");
    (bootstrap(&lab, "--until check").await).has(0, &["1 with your edits"]);
    lab.edit(
        "cluster.toml",
        "controller = true",
        "controller = true\nmtu = 9000",
    );
    (bootstrap(&lab, "--until check --yes").await).has(1, &["-# mine", "--edited overwrite"]);
    lab.edit(talconfig, "# mine", "# mine");
    (bootstrap(&lab, "--until check --edited overwrite").await).has(0, &[]);
    lab.edit(talconfig, "9000", "1500");
    lab.edit("cluster.toml", "9000", "8000");
    (bootstrap(&lab, "--until configure --edited keep").await).has(0, &["delete the file"]);

    lab.write("kubeconfig", "of another cluster");
    (bootstrap(&lab, "--until talos --yes").await)
        .has(1, &["does not grant access to this cluster"]);
    (bootstrap(&lab, "--until talos --edited keep").await).has(0, &["1 Node"]);
    lab.edit("kubeconfig", "of another cluster", "");
    lab.write(
        "kubernetes/apps/kube-system/kustomization.yaml",
        "resources: [gone.yaml]",
    );
    (bootstrap(&lab, "--yes").await).has(1, &["gone.yaml", "the repository has errors"]);
}

#[tokio::test]
async fn a_worker_that_is_off_waits_and_running_nodes_keep_their_configuration_and_secrets() {
    let lab = declared(1, 1).await;
    lab.talos.power_off("cp-1").await;
    (bootstrap(&lab, "--until talos --yes --wait 5s").await).has(3, &["nico: timed out"]);
    assert!(!lab.path("talos/talsecret.sops.yaml").exists());
    lab.talos.power_on("cp-1");
    lab.talos.power_off("worker-1").await;
    let first = bootstrap(&lab, "--until talos --yes").await;
    first.has(
        0,
        &[
            "worker-1 is unreachable and is skipped until the next run",
            "1 etcd member, 1 Node",
        ],
    );

    lab.talos.power_on("worker-1");
    lab.talos
        .until("it is up", |it| it.node("worker-1").up)
        .await;
    lab.edit(
        "cluster.toml",
        "controller = true",
        "controller = true\nmtu = 9000",
    );
    lab.talos.clear_calls();
    (bootstrap(&lab, "--until talos --yes").await).has(0, &["2 Nodes"]);
    let writes = lab.talos.writes();
    assert!(
        writes.len() == 1 && writes[0].starts_with("worker-1"),
        "{writes:?}"
    );

    let secrets = lab.path("talos/talsecret.sops.yaml");
    fs::remove_file(&secrets).unwrap();
    let lost = bootstrap(&lab, "--until talos --yes").await;
    lost.has(
        1,
        &[
            "cp-1, worker-1: already configured",
            "restore the secrets file",
        ],
    );
    assert!(!secrets.exists());
}

#[tokio::test]
async fn the_secrets_provider_of_topf_stores_new_secrets_before_a_node_gets_them() {
    let lab = Lab::with(Options::empty("1.13", 1, 0)).await;
    lab.use_topf("v1.13.9", "machine: {install: {disk: /dev/sda}}");
    let file = "secretsPath: talsecret.yaml";
    lab.edit("talos/topf.yaml", file, "secretsProvider: ./provider");
    let script = r#"#!/bin/sh
case "$*" in
"secrets get sandbox") [ ! -e store/bundle ] || cat store/bundle ;;
"secrets put sandbox") cat >>store/bundle ;;
*) exit 1 ;;
esac
"#;
    // Another process writes the program, because a file that is open for writing cannot be run.
    lab.write("talos/script", script);
    let mut install = Command::new("install");
    install.args([lab.path("talos/script"), lab.path("talos/provider")]);
    assert!(install.status().unwrap().success());

    (bootstrap(&lab, "--until talos --yes").await).has(1, &["secrets put sandbox"]);
    lab.assert_is_untouched();

    fs::create_dir(lab.path("talos/store")).unwrap();
    let first = bootstrap(&lab, "--until talos --yes").await;
    first.has(0, &["created, and stored with ./provider", "1 etcd member"]);
    let stored = fs::read_to_string(lab.path("talos/store/bundle")).unwrap();
    let token = stored
        .lines()
        .find_map(|it| it.split_once("bootstraptoken: "));
    let token = token.unwrap().1.trim_matches('"');
    assert!(
        lab.talos
            .node("cp-1")
            .configuration
            .unwrap()
            .contains(token)
    );
    first.lacks(token);

    (bootstrap(&lab, "--until talos").await).has(0, &["./provider provides them"]);
    assert_eq!(
        fs::read_to_string(lab.path("talos/store/bundle")).unwrap(),
        stored
    );
    assert!(!lab.path("talos/secrets.yaml").exists());
}

#[tokio::test]
async fn a_repository_without_its_template_gets_its_cluster_back_from_a_snapshot() {
    let lab = Lab::new("1.12", 1, 0).await;
    lab.want_talos("v1.13.9");
    lab.nico("upgrade --yes --snapshot-dir .").await.has(0, &[]);
    let is_snapshot = |path: &PathBuf| path.extension().is_some_and(|it| it == "age");
    let snapshot = files(&lab.path("")).into_keys().find(is_snapshot).unwrap();
    lab.nico("reset --cluster --yes").await.has(0, &[]);

    lab.talos.clear_calls();
    lab.write("cut.db", "a part of a snapshot");
    let cut = bootstrap(&lab, "--until talos --yes --snapshot cut.db").await;
    cut.has(1, &["does not end with a checksum"]);
    lab.assert_is_untouched();
    let arguments = format!("--until talos --yes --snapshot {}", snapshot.display());
    let restored = bootstrap(&lab, &arguments).await;
    restored.has(
        0,
        &[
            "skipped: the repository has no template",
            "etcd is running, restored from the snapshot",
        ],
    );
    assert_eq!(lab.talos.history().restored.len(), 1);
}

/// One API server is both the operator's and the new cluster's.
#[tokio::test]
async fn a_kubernetes_cluster_is_waited_for_and_gets_flux_from_its_spec_and_the_options() {
    let lab = Lab::with(Options::empty("1.13", 1, 0)).await;
    let plane = ControlPlane::start_embedded().await.unwrap();
    let options = flux::Options {
        workloads: true,
        ..Default::default()
    };
    let Some(flux) = flux_for(plane.kubeconfig(), options).await else {
        return;
    };
    let first = "{apiVersion: v1, kind: ConfigMap, metadata: {name: first, namespace: default}}";
    lab.write("apps/first.yaml", first);
    push(&lab, &flux);
    let (client, apply) = (plane.client().await.unwrap(), PatchParams::apply("test"));
    for (_, crd) in nico_api::crds::all() {
        let name = crd.name_any();
        let crds: Api<CustomResourceDefinition> = Api::all(client.clone());
        crds.patch(&name, &apply, &Patch::Apply(crd)).await.unwrap();
    }
    let cluster = json!({
        "apiVersion": "nico.homystack.com/v1alpha1", "kind": "KubernetesCluster", "metadata": {"name": "home"},
        "spec": {"gitRepo": flux.git_url(), "controlPlane": {"machines": ["a"]}, "flux": {"path": "apps"}},
    });
    let clusters: Api<KubernetesCluster> = Api::default_namespaced(client.clone());
    let create = async || {
        clusters
            .patch("home", &apply, &Patch::Apply(&cluster))
            .await
    };
    eventually(DEADLINE, "the kind", create).await;

    lab.write("kubeconfig", plane.kubeconfig());
    let mirror = flux.mirror();
    let arguments = format!("home --kubeconfig kubeconfig --chart-mirror {mirror} --plain-http");
    let mut asking = lab.spawn("bootstrap", &arguments);
    asking.until("home has no kubeconfig yet").await;
    let secrets: Api<Secret> = Api::default_namespaced(client.clone());
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "home"},
        "stringData": {"kubeconfig": plane.kubeconfig()}});
    secrets
        .patch("home", &apply, &Patch::Apply(secret))
        .await
        .unwrap();
    let status = Patch::Merge(json!({"status": {"kubeconfigSecret": "home"}}));
    clusters
        .patch_status("home", &PatchParams::default(), &status)
        .await
        .unwrap();
    let question = ["flux-operator", "Flux syncs ./apps from", "use --yes"];
    asking.end().await.has(1, &question);
    let wrong = bootstrap(&lab, &format!("{arguments} --age-key apps/first.yaml")).await;
    wrong.has(1, &["cannot use apps/first.yaml: it contains no age key"]);

    let done = bootstrap(&lab, &format!("{arguments} --yes --wait 2m")).await;
    done.has(0, &["all Flux resources are ready"]);
    assert_eq!(ready_kustomizations(client).await, ["flux-system"]);
    bootstrap(&lab, &arguments).await.has(0, &[]).lacks("to do");
}
