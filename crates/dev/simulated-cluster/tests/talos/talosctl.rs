//! The real talosctl as the judge of the wire format and of the messages.

use std::process::{Command, Stdio};
use std::sync::Arc;

use nico_requirements::skip;
use nico_simulated_cluster::talos::{Cluster, Options, PLAIN_SCHEMATIC, Point};
use nico_talos_api::Dialled;

use crate::{dial, installer, start};

fn is_missing() -> bool {
    let missing = Command::new("talosctl").arg("help").output().is_err();
    if missing {
        skip("talosctl is not installed");
    }
    missing
}

/// Runs talosctl in the repository, and returns all that it prints. Names of nodes in the arguments
/// become addresses.
fn run(cluster: &Cluster, arguments: &str) -> Result<String, String> {
    let mut arguments = arguments.to_owned();
    for node in cluster.nodes() {
        arguments = arguments.replace(&node.name, &node.address.to_string());
    }
    let output = Command::new("timeout")
        .args(["--kill-after", "1", "60", "talosctl"])
        .args(arguments.split(' '))
        .current_dir(cluster.directory())
        .env_clear()
        .env("PATH", std::env::var_os("PATH").unwrap())
        .env("HOME", cluster.directory())
        .env("TALOSCONFIG", cluster.talosconfig_path())
        .stdin(Stdio::null())
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    if output.status.success() {
        Ok(text)
    } else {
        Err(text)
    }
}

#[track_caller]
fn says(cluster: &Cluster, arguments: &str, parts: &[&str]) {
    let text = run(cluster, arguments).unwrap_or_else(|text| panic!("{arguments}:\n{text}"));
    for part in parts {
        assert!(text.contains(part), "{arguments}: no {part:?} in\n{text}");
    }
}

#[track_caller]
fn fails(cluster: &Cluster, arguments: &str, part: &str) {
    let text = run(cluster, arguments).expect_err(arguments);
    assert!(text.contains(part), "{arguments}: no {part:?} in\n{text}");
}

#[tokio::test]
async fn talosctl_reads_a_cluster_as_far_as_its_role_allows() {
    if is_missing() {
        return;
    }
    let (cluster, folder) = start(Options::new("1.12", 2, 1)).await;
    let worker = cluster.address("worker-1").to_string();
    let says = |arguments, parts: &[&str]| says(&cluster, arguments, parts);
    says("version", &["v1.12.7", &worker, "RBAC"]);
    says(
        "-n cp-1 get members",
        &["cp-2", "worker", "Talos (v1.12.7)"],
    );
    says("-n worker-1 get machinestatus", &["running   true"]);
    says(
        "-n worker-1 get mc v1alpha1 -o jsonpath={.spec}",
        &["\n    type: worker\n"],
    );
    says("-n cp-2 get extensions", &["schematic", PLAIN_SCHEMATIC]);
    says("-n cp-2 get disks", &["240 GB", "SATA-0012"]);
    says("-n cp-2 get links", &["enp1s0", "52:54:00:5a:01:0c"]);
    says(
        "-n cp-1,worker-1 services",
        &["etcd", "kubelet", "Running   OK", &worker],
    );
    says("-n cp-1 etcd members", &["cp-2", ":2380"]);
    says("-n cp-1,cp-2 etcd status", &["25 MB", "3.6.0"]);
    says("-n cp-1 etcd alarm list", &[]);
    says("-n cp-1 dmesg", &["boot sequence: done"]);
    says("-n cp-1 kubeconfig fetched", &[]);
    let fetched = std::fs::read_to_string(folder.path().join("fetched")).unwrap();
    assert!(fetched.contains(&format!("https://{}:6443", cluster.vip())));
    fails(
        &cluster,
        "-n worker-1 etcd status",
        "only available on control plane nodes",
    );
    fails(
        &cluster,
        "-e worker-1 -n cp-1 version",
        "no request forwarding",
    );
    fails(&cluster, "-n cp-1 get mc persistent", "doesn't exist");
    fails(
        &cluster,
        "-n cp-1 get disks --insecure",
        "certificate required",
    );

    says("-n cp-1 config new reader --roles os:reader", &[]);
    says(
        "--talosconfig reader -e cp-1 -n cp-1 get services",
        &["kubelet"],
    );
    for refused in [
        "get mc",
        "reboot --wait=false",
        "kubeconfig -",
        "etcd snapshot file",
    ] {
        let arguments = format!("--talosconfig reader -e cp-1 -n cp-1 {refused}");
        fails(&cluster, &arguments, "PermissionDenied");
    }
    assert!(cluster.nodes().iter().all(|node| node.reboots == 0));
}

#[tokio::test]
async fn talosctl_makes_a_cluster_of_its_own_configuration() {
    if is_missing() {
        return;
    }
    let options = Options {
        maintenance: true,
        ..Options::new("1.12", 1, 1)
    };
    let (cluster, _folder) = start(options).await;
    let says = |arguments: &str, parts: &[&str]| says(&cluster, arguments, parts);
    says(
        &format!("gen config own https://{}:6443", cluster.vip()),
        &[],
    );
    says("-n cp-1 get disks --insecure", &["sda"]);
    fails(
        &cluster,
        "-n cp-1 version --insecure",
        "not implemented in maintenance mode",
    );
    fails(&cluster, "-e cp-1 -n cp-1 version", "unknown authority");
    let Dialled::Maintenance { fingerprint, .. } = dial(&cluster, "cp-1").await else {
        panic!("cp-1 is not in maintenance mode");
    };
    let apply = format!("apply-config --insecure --cert-fingerprint {fingerprint}");
    fails(
        &cluster,
        &format!("{apply} -n worker-1 -f worker.yaml"),
        "fingerprint",
    );
    says(&format!("{apply} -n cp-1 -f controlplane.yaml"), &[]);
    says("apply-config --insecure -n worker-1 -f worker.yaml", &[]);
    let own = "--talosconfig talosconfig -e cp-1 -n cp-1";
    let waits = |it: &Cluster| it.node("cp-1").reboots == 1 && it.node("cp-1").up;
    cluster.until("cp-1 is installed", waits).await;
    let bootstrap = format!("{own} bootstrap");
    cluster
        .until("etcd waits", |it| run(it, &bootstrap).is_ok())
        .await;
    fails(&cluster, &bootstrap, "AlreadyExists");
    cluster.until_ready().await;
    says(&format!("{own} get nodestatus"), &["talos-127-", "true"]);
}

/// When a node stops, talosctl looks away for a second; the worker waits until it looks again.
async fn follows(cluster: &Arc<Cluster>, arguments: String) {
    let down = cluster.hold("worker-1", Point::Down);
    let booting = cluster.hold("worker-1", Point::Booting);
    let own = cluster.clone();
    let command = move || says(&own, &arguments, &["post check passed"]);
    let command = tokio::task::spawn_blocking(command);
    down.reached().await;
    cluster.clear_calls();
    down.release();
    let is_watched = |it: &Cluster| it.calls().iter().any(|call| call.name == "Events");
    cluster.until("talosctl looks again", is_watched).await;
    booting.release();
    command.await.unwrap();
}

#[tokio::test]
async fn talosctl_follows_a_reboot_an_upgrade_and_a_reset_to_their_ends() {
    if is_missing() {
        return;
    }
    let (cluster, _folder) = start(Options::new("1.12", 1, 1)).await;
    let cluster = Arc::new(cluster);
    let says = |arguments: &str, parts: &[&str]| says(&cluster, arguments, parts);
    follows(&cluster, "-n worker-1 reboot --wait".into()).await;
    assert_eq!(cluster.node("worker-1").reboots, 1);
    let image = installer("1.13.9");
    follows(
        &cluster,
        format!("-n worker-1 upgrade --wait --image {image}"),
    )
    .await;
    says("-n worker-1 get extensions", &["iscsi-tools"]);
    assert_eq!(cluster.node("worker-1").version, "v1.13.9");
    let labels = "--system-labels-to-wipe STATE --system-labels-to-wipe EPHEMERAL";
    says(
        &format!("-e worker-1 -n worker-1 reset --wait --reboot {labels}"),
        &[],
    );
    let is_reset = |it: &Cluster| it.node("worker-1").stage == "maintenance";
    cluster.until("the worker is reset", is_reset).await;
    says("-n worker-1 version --insecure", &["v1.13.9"]);
}

#[tokio::test]
async fn talosctl_takes_the_secrets_and_the_configurations_of_the_repository() {
    if is_missing() {
        return;
    }
    let (cluster, folder) = start(Options::new("1.12", 1, 0)).await;
    let says = |arguments: &str, parts: &[&str]| says(&cluster, arguments, parts);
    says(
        "gen config own https://own:6443 --with-secrets talos/talsecret.yaml",
        &[],
    );
    says(
        "--talosconfig talosconfig -e cp-1 -n cp-1 version",
        &["v1.12.7"],
    );
    std::fs::write(
        folder.path().join("first.yaml"),
        cluster.first_configuration("cp-1"),
    )
    .unwrap();
    says("validate --mode metal --config first.yaml", &["is valid"]);
    says(
        "-n cp-1 apply-config --dry-run -f first.yaml",
        &["No changes."],
    );
    let patch = r#"-n cp-1 patch mc --mode no-reboot -p {"machine":{"env":{"http_proxy":"x"}}}"#;
    fails(&cluster, patch, "can't be applied in immediate mode");
}

#[tokio::test]
async fn talosctl_upgrades_kubernetes() {
    if is_missing() {
        return;
    }
    // talosctl waits for ten seconds whenever it finds a Pod not restarted yet.
    let options = Options {
        reboot_time: std::time::Duration::ZERO,
        ..Options::new("1.12", 1, 0)
    };
    let (cluster, _folder) = start(options).await;
    let parts = ["waiting for kubelet restart", "kube-proxy:v1.35.2"];
    says(&cluster, "-n cp-1 upgrade-k8s --to 1.35.2", &parts);
    let configuration = cluster.node("cp-1").configuration.unwrap();
    assert_eq!(configuration.matches(":v1.35.2").count(), 5);
}

#[tokio::test]
async fn a_node_refuses_a_configuration_with_the_words_of_talosctl_validate() {
    if is_missing() {
        return;
    }
    let (cluster, folder) = start(Options::new("1.12", 1, 1)).await;
    let first = cluster.first_configuration("worker-1");
    let document = |text: &str| format!("{first}---\napiVersion: v1alpha1\n{text}\n");
    let network = |text: &str| first.replacen("network: {}", &format!("network: {{{text}}}"), 1);
    let resolver =
        "---\napiVersion: v1alpha1\nkind: ResolverConfig\nnameservers: [{address: 192.0.2.1}]\n";
    for (text, words) in [
        (
            document("kind: SysctlConfig"),
            r#""SysctlConfig" "v1alpha1": not registered"#,
        ),
        (
            document("kind: HostnameConfig\nauto: stable"),
            "duplicate document v1alpha1/HostnameConfig/",
        ),
        (
            network("hostname: twice"),
            "static hostname is already set in v1alpha1 config",
        ),
        (
            network("hostnames: a"),
            "unknown keys found during decoding:\nmachine:\n    network:\n        hostnames:",
        ),
        (
            network("nameservers: [192.0.2.2]") + resolver,
            ".machine.network.nameservers is already set in v1alpha1 config",
        ),
        (
            first.replace("auto: \"off\"", "auto: stable"),
            "'auto' and 'hostname' cannot be set at the same time",
        ),
        (
            first.replace("type: worker", "type: controlplane"),
            "issuing CA key is required for controlplane nodes",
        ),
    ] {
        std::fs::write(folder.path().join("wrong.yaml"), text).unwrap();
        fails(&cluster, "validate --mode metal --config wrong.yaml", words);
        fails(
            &cluster,
            "-n worker-1 apply-config --dry-run -f wrong.yaml",
            words,
        );
    }
}
