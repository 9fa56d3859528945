//! Shuts down a host whose containers are plain processes, and whose mounts are lines in a file.

use std::fs;
use std::io::{BufRead, BufReader};
use std::os::unix::fs::symlink;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use nico_distribution::Distribution;
use nico_distribution::script::shutdown;
use serde_json::json;

use crate::cluster::eventually;
use crate::host::{Host, find};

const TIME: Duration = Duration::from_secs(60);
const SHIM: u32 = 2;

struct Node {
    host: Host,
    containers: Vec<Child>,
}

impl Node {
    fn new() -> Self {
        let host = Host::with_unit(Distribution::K3s);
        for command in ["dirname", "mkdir", "mv", "stat"] {
            symlink(find(command).unwrap(), host.command(command)).unwrap();
        }
        host.fake("systemd-run", "true");
        host.fake("sync", "true");
        host.fake(
            "systemctl",
            r#"case $1 in is-active) exit 3 ;; start) echo start ;; stop) [ "$2" != k3s ] || echo stop k3s ;; esac >>"$NICO_ROOT/log""#,
        );
        host.fake(
            "umount",
            r#"for path; do :; done; path=${path#"$NICO_ROOT"}; echo "umount ${path##*/}" >>"$NICO_ROOT/log"
            sed -i "\, $path ,d" "$NICO_ROOT/proc/1/mountinfo""#,
        );
        host.fake(
            "kubectl",
            "case $* in *whoami*) echo system:node:a ;; *) echo 'shop/app proxy logs' ;; esac",
        );
        host.write("/log", "");
        host.write("/proc/1/mountinfo", "");
        host.write(&format!("/proc/{SHIM}/comm"), "containerd-shim\n");
        host.write(
            &format!("/proc/{SHIM}/cmdline"),
            "containerd-shim-runc-v2\0-namespace\0k8s.io\0",
        );
        host.write("/bundles/shim/log", "");
        let cwd = host.path(&format!("/proc/{SHIM}/cwd"));
        symlink(host.path("/bundles/shim"), cwd).unwrap();
        // An encrypted volume on iSCSI.
        for (name, path, number) in [
            ("sda", "pci/host0/block/sda", "8:0"),
            ("sdb", "platform/host2/session1/block/sdb", "8:16"),
            ("dm-0", "virtual/block/dm-0", "253:0"),
        ] {
            let directory = format!("/sys/devices/{path}");
            host.write(&format!("{directory}/dev"), number);
            let link = host.path(&format!("/sys/class/block/{name}"));
            symlink(host.path(&directory), link).unwrap();
        }
        let lower = host.path("/sys/class/block/dm-0/slaves/sdb");
        symlink(host.path("/sys/class/block/sdb"), lower).unwrap();
        Self {
            host,
            containers: vec![],
        }
    }

    fn mount(&self, pid: u32, device: &str, path: &str, type_: &str) {
        let file = self.host.path(&format!("/proc/{pid}/mountinfo"));
        let line = format!("9 1 {device} / {path} rw shared:1 - {type_} source rw\n");
        fs::write(&file, fs::read_to_string(&file).unwrap() + &line).unwrap();
    }

    /// Starts a container that takes `seconds` to end, and returns its process.
    fn start(&mut self, pod: &str, name: &str, seconds: f32, options: &str) -> u32 {
        let script = format!(
            "trap 'sleep {seconds}; echo {name} >>\"$0\"; exit' TERM; echo; while :; do sleep 0.05; done"
        );
        let mut child = Command::new("sh")
            .args(["-c", &script])
            .arg(self.host.path("/log"))
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut output = BufReader::new(child.stdout.take().unwrap());
        output.read_line(&mut String::new()).unwrap();
        let (pid, (namespace, pod)) = (child.id(), pod.split_once('/').unwrap());
        let config = json!({"options": options.split(' ').collect::<Vec<_>>(), "mounts": [{"destination": "/data"}], "annotations": {
            "io.kubernetes.cri.sandbox-namespace": namespace, "io.kubernetes.cri.sandbox-name": pod,
            "io.kubernetes.cri.sandbox-uid": pod, "io.kubernetes.cri.container-name": name}});
        for (path, text) in [
            (format!("/bundles/{pid}/config.json"), config.to_string()),
            (format!("/bundles/{pid}/init.pid"), pid.to_string()),
            (format!("/proc/{pid}/status"), format!("PPid:\t{SHIM}\n")),
            (format!("/proc/{pid}/mountinfo"), String::new()),
        ] {
            self.host.write(&path, &text);
        }
        let stat = format!("/proc/{pid}/stat");
        symlink(&stat, self.host.path(&stat)).unwrap();
        self.containers.push(child);
        pid
    }

    /// Runs a step, and returns what has happened in it.
    fn run(&self, script: &str) -> String {
        self.host.write("/log", "");
        self.host.succeeds(&with_path(script));
        self.log()
    }

    fn log(&self) -> String {
        let log = fs::read_to_string(self.host.path("/log")).unwrap();
        log.trim().replace('\n', ", ")
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        for container in &mut self.containers {
            container.kill().and_then(|()| container.wait()).ok();
        }
    }
}

fn with_path(script: &str) -> String {
    format!("PATH=$NICO_ROOT/run/current-system/sw/bin\n{script}")
}

fn volume(pod: &str) -> String {
    format!("/var/lib/kubelet/pods/{pod}/volumes/kubernetes.io~csi/pvc/of-{pod}")
}

#[test]
fn consumers_end_and_are_unmounted_before_what_may_serve_them() {
    let mut node = Node::new();
    node.start("home/db", "db", 0.3, "");
    node.start("home/zigbee", "zigbee", 0.0, "CAP_SYS_ADMIN");
    node.start("shop/web", "web", 0.3, "");
    node.start("shop/nfs", "nfs", 0.0, "");
    let player = node.start("media/player", "player", 0.0, "");
    let driver = node.start("storage/csi", "csi", 0.0, "CAP_SYS_ADMIN rshared");
    let sharer = node.start("storage/sharer", "sharer", 0.0, "CAP_SYS_ADMIN");
    let staging = "/var/lib/kubelet/plugins/kubernetes.io/csi/a/globalmount";
    for pid in [1, driver] {
        node.mount(pid, "253:0", staging, "xfs");
        node.mount(pid, "253:0", &volume("db"), "xfs");
        node.mount(pid, "8:0", &volume("nfs"), "ext4");
        node.mount(pid, "0:50", &volume("web"), "nfs4");
    }
    node.mount(1, "0:51", "/mnt/nas", "cifs");
    node.mount(player, "0:51", "/data", "cifs");
    node.mount(driver, "0:51", "/data", "cifs");
    node.mount(sharer, "8:16", "/export", "ext4");

    assert_eq!(node.run(&shutdown::schedule(TIME)), "");
    assert_eq!(
        node.run(&shutdown::release_shares(TIME)),
        "stop k3s, player, web, umount of-web"
    );
    assert_eq!(
        node.run(&shutdown::release_disks(TIME)),
        "sharer, db, umount of-db, umount globalmount"
    );
    assert_eq!(node.run(&shutdown::stop_pods(TIME)), "nfs");
}

#[test]
fn sidecars_end_after_the_main_containers_from_the_last_to_the_first() {
    let mut node = Node::new();
    node.start("shop/app", "proxy", 0.0, "");
    node.start("shop/app", "logs", 0.3, "");
    node.start("shop/app", "main", 0.6, "");
    node.run(&shutdown::schedule(TIME));
    // Without network volumes, the API stays up for the Pods of the other hosts.
    assert_eq!(node.run(&shutdown::release_shares(TIME)), "");
    assert_eq!(node.run(&shutdown::release_disks(TIME)), "");
    assert_eq!(
        node.run(&shutdown::stop_pods(TIME)),
        "stop k3s, main, logs, proxy"
    );
}

#[test]
fn a_cancellation_waits_for_the_step_that_runs_and_a_later_stop_starts_afresh() {
    let mut node = Node::new();
    for _ in 0..2 {
        node.start("shop/web", "web", 1.0, "");
        node.mount(1, "0:50", &volume("web"), "nfs4");
        node.run(&shutdown::schedule(TIME));
        std::thread::scope(|scope| {
            scope.spawn(|| node.run(&shutdown::release_shares(TIME)));
            eventually("the kubelet stops", || {
                node.log().contains("stop").then_some(())
            });
            node.host.succeeds(&shutdown::cancel());
        });
        assert_eq!(node.log(), "stop k3s, web, umount of-web, start");
    }
}

#[test]
fn a_volume_that_blocks_is_detached_at_the_deadline() {
    let node = Node::new();
    node.mount(1, "0:50", &volume("web"), "fuse.rclone");
    // It ends only with the test, whatever signal it gets.
    node.host.fake(
        "sync",
        r#"trap '' TERM; while [ -e "$NICO_ROOT/log" ]; do sleep 0.1; done"#,
    );
    node.run(&shutdown::schedule(TIME));
    node.host.fails(
        &with_path(&shutdown::release_shares(Duration::from_secs(3))),
        "of-web was not unmounted in time",
    );
    assert!(!node.run(&shutdown::release_shares(TIME)).contains("stop"));
}
