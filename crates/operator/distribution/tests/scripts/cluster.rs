//! A real etcd cluster with TLS, whose members keep their data on [`Host`]s.

use std::fs::{self, File};
use std::hash::{BuildHasher, RandomState};
use std::net::TcpListener;
use std::process::{Child, Command};
use std::thread;
use std::time::{Duration, Instant};

use nico_distribution::{Distribution, LocalEtcd};
use nico_etcd::Report;

use crate::host::{Certificates, Host};

/// Polls until `check` returns a value.
#[track_caller]
pub(crate) fn eventually<T>(description: &str, mut check: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + Duration::from_secs(90);
    loop {
        if let Some(value) = check() {
            return value;
        }
        assert!(Instant::now() < deadline, "timed out: {description}");
        thread::sleep(Duration::from_millis(250));
    }
}

pub(crate) struct Member {
    pub host: Host,
    name: String,
    distribution: Distribution,
    pub client_url: String,
    pub peer_url: String,
    process: Option<Child>,
}

impl Member {
    /// Waits for a report of this member that satisfies `condition`.
    #[track_caller]
    pub(crate) fn report(&self, condition: impl Fn(&Report) -> bool) -> Report {
        eventually(&self.name, || match self.host.inspect().etcd {
            LocalEtcd::Running(report) if condition(&report) => Some(report),
            _ => None,
        })
    }

    /// Waits until the member has a leader and lists this many members.
    #[track_caller]
    pub(crate) fn report_of(&self, members: usize) -> Report {
        self.report(|report| report.leader.is_some() && report.members.len() == members)
    }

    pub(crate) fn stop(&mut self) {
        if let Some(mut process) = self.process.take() {
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}

impl Drop for Member {
    #[expect(clippy::print_stderr, reason = "the log explains a failed test")]
    fn drop(&mut self) {
        self.stop();
        if thread::panicking() {
            let log = fs::read_to_string(self.host.path("/etcd.log")).unwrap_or_default();
            let last: Vec<&str> = log.lines().rev().take(10).collect();
            eprintln!("{}, last line first:\n{}", self.name, last.join("\n"));
        }
    }
}

pub(crate) struct Cluster {
    pub members: Vec<Member>,
    address: String,
    tls: Certificates,
    /// Holds the files that etcd and the test itself use.
    files: Host,
}

impl Cluster {
    /// Starts one member for each distribution, and waits for a leader.
    pub(crate) fn start(distributions: &[Distribution]) -> Self {
        // On a loopback address of its own, no other test takes the port of a stopped member.
        let [b, c, d, ..] = RandomState::new().hash_one(0).to_le_bytes();
        let address = format!("127.{}.{c}.{d}", b % 200 + 20);
        let mut cluster = Self {
            members: Vec::new(),
            tls: Certificates::new(&address),
            address,
            files: Host::empty(),
        };
        cluster.files.write("ca.crt", &cluster.tls.ca);
        cluster.files.write("tls.crt", &cluster.tls.certificate);
        cluster.files.write("tls.key", &cluster.tls.key);
        let ports: Vec<_> = distributions.iter().map(|it| cluster.add(*it)).collect();
        drop(ports);
        for index in 0..distributions.len() {
            cluster.spawn(index, "new");
        }
        for member in &cluster.members {
            member.report_of(distributions.len());
        }
        cluster
    }

    /// Adds a learner and starts it.
    pub(crate) fn add_learner(&mut self, distribution: Distribution) {
        drop(self.add(distribution));
        let index = self.members.len() - 1;
        let url = &self.members[index].peer_url;
        let request = format!(r#"{{"peerURLs":["{url}"],"isLearner":true}}"#);
        self.post("cluster/member/add", &request);
        self.spawn(index, "existing");
    }

    /// Calls the first member's JSON gateway until it accepts the request.
    pub(crate) fn post(&self, path: &str, request: &str) {
        eventually(path, || {
            let output = Command::new("curl")
                .current_dir(self.files.path("/run").parent().unwrap())
                .args(["--disable", "--fail", "--noproxy", "*", "--max-time", "20"])
                .args([
                    "--cacert",
                    "ca.crt",
                    "--cert",
                    "./tls.crt",
                    "--key",
                    "tls.key",
                ])
                .args(["--data", request])
                .arg(format!("{}/v3/{path}", self.members[0].client_url))
                .output();
            output.unwrap().status.success().then_some(())
        });
    }

    /// Prepares a host. Its ports are reserved until the listeners are dropped.
    fn add(&mut self, distribution: Distribution) -> [TcpListener; 2] {
        let ports = [(); 2].map(|()| TcpListener::bind((self.address.as_str(), 0)).unwrap());
        let url = |port: &TcpListener| format!("https://{}", port.local_addr().unwrap());
        let host = Host::with_unit(distribution);
        host.configure_etcd(distribution, &self.tls, &url(&ports[0]));
        self.members.push(Member {
            host,
            name: format!("cp-{}", self.members.len()),
            distribution,
            client_url: url(&ports[0]),
            peer_url: url(&ports[1]),
            process: None,
        });
        ports
    }

    fn spawn(&mut self, index: usize, state: &str) {
        let peers = self.members.iter();
        let peers: Vec<_> = peers
            .map(|it| format!("{}={}", it.name, it.peer_url))
            .collect();
        let member = &mut self.members[index];
        let mut etcd = Command::new("etcd");
        etcd.args(["--name", &member.name, "--data-dir"])
            .arg(member.host.path(member.distribution.etcd_data_directory()))
            .args(["--listen-client-urls", &member.client_url])
            .args(["--advertise-client-urls", &member.client_url])
            .args(["--listen-peer-urls", &member.peer_url])
            .args(["--initial-advertise-peer-urls", &member.peer_url])
            .args(["--initial-cluster", &peers.join(",")])
            .args(["--initial-cluster-state", state])
            .stderr(File::create(member.host.path("/etcd.log")).unwrap());
        for prefix in ["--", "--peer-"] {
            etcd.arg(format!("{prefix}client-cert-auth"));
            for (flag, file) in [
                ("trusted-ca", "ca.crt"),
                ("cert", "tls.crt"),
                ("key", "tls.key"),
            ] {
                etcd.arg(format!("{prefix}{flag}-file"))
                    .arg(self.files.path(file));
            }
        }
        member.process = Some(etcd.spawn().unwrap());
    }
}
