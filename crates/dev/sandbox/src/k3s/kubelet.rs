//! The heartbeat of a Node: what makes a host a Node of its cluster. It runs no Pods, but reports a sandbox
//! for NICO's test Pods.
//!
//! As a kubelet does, it registers the Node once when it starts: a Node that is deleted later does not
//! come back before the next start.

use std::collections::BTreeMap;
use std::fs;
use std::net::IpAddr;
use std::time::Duration;

use futures::{StreamExt, TryStreamExt};
use k8s_openapi::api::coordination::v1::{Lease, LeaseSpec};
use k8s_openapi::api::core::v1::{
    Node, NodeAddress, NodeCondition, NodeSpec, NodeStatus, NodeSystemInfo, Pod,
};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{MicroTime, ObjectMeta, Time};
use k8s_openapi::jiff::Timestamp;
use kube::api::{Api, Patch, PatchParams, WatchEvent, WatchParams};
use kube::{Client, ResourceExt};
use nico_api::labels::TEST_POD;
use nico_runtime::backoff::Backoff;
use serde_json::json;
use tokio::time::Instant;

use super::balancer::Balancer;
use super::{containers, log};

/// The interval of status updates; a kubelet's is 10 s.
const STATUS_INTERVAL: Duration = Duration::from_secs(5);

/// The interval of Lease renewals, as in a kubelet, and the variable that overrides it, in seconds.
const LEASE_INTERVAL: Duration = Duration::from_secs(10);
const LEASE_INTERVAL_VARIABLE: &str = "NICO_LEASE_RENEW_SECONDS";

/// How long a Lease lasts, in seconds, as a kubelet writes it.
const LEASE_SECONDS: i32 = 40;

/// After a heartbeat that did not arrive.
const RETRY: Backoff = Backoff {
    base: Duration::from_millis(200),
    max: STATUS_INTERVAL,
};

const FIELD_MANAGER: &str = "kubelet";

/// What a Node is.
#[derive(Clone, Debug)]
pub(crate) struct Kubelet {
    /// Name of the Node.
    pub(crate) name: String,
    /// Its `InternalIP`.
    pub(crate) address: IpAddr,
    /// What it reports as its version, such as `v1.32.4+k3s1`.
    pub(crate) version: String,
    pub(crate) registration: Registration,
}

/// What a distribution adds to a Node.
#[derive(Clone, Debug, Default)]
pub(crate) struct Registration {
    pub(crate) labels: BTreeMap<String, String>,
    pub(crate) annotations: BTreeMap<String, String>,
    pub(crate) provider_id: Option<String>,
    pub(crate) max_pods: Option<u64>,
}

impl Kubelet {
    /// Registers the Node, then renews its Lease and updates its status: at once, and periodically.
    /// `discover` updates the servers after each status.
    pub(crate) async fn run(&self, mut servers: Balancer, discover: impl AsyncFn(&mut Balancer)) {
        let started = Timestamp::now();
        let seconds = std::env::var(LEASE_INTERVAL_VARIABLE).ok();
        let seconds = seconds.and_then(|seconds| seconds.parse().ok());
        let lease_interval = seconds.map_or(LEASE_INTERVAL, Duration::from_secs);
        let (mut is_registered, mut failures) = (false, 0);
        let (mut status_due, mut lease_due) = (Instant::now(), Instant::now());
        loop {
            let heartbeat = async {
                if !is_registered {
                    self.register(servers.client()).await?;
                    log::info(format!("Successfully registered node {}", self.name));
                    is_registered = true;
                }
                let now = Instant::now();
                if status_due <= now {
                    self.update_status(servers.client(), started).await?;
                    status_due = now + STATUS_INTERVAL;
                    discover(&mut servers).await;
                }
                if lease_due <= now {
                    self.renew_lease(servers.client()).await?;
                    lease_due = now + lease_interval;
                }
                Ok::<_, kube::Error>(())
            };
            let wait = match heartbeat.await {
                Ok(()) => {
                    failures = 0;
                    status_due.min(lease_due).duration_since(Instant::now())
                }
                Err(error) => {
                    let error = nico_runtime::causes::chain(&error);
                    log::warn(format!("Error updating node status, will retry: {error}"));
                    servers.next();
                    failures += 1;
                    RETRY.delay(failures, rand::random())
                }
            };
            let pause = tokio::time::sleep(wait);
            tokio::pin!(pause);
            tokio::select! {
                () = &mut pause => {}
                _ = self.start_test_pods(servers.client()), if failures == 0 => pause.await,
            }
        }
    }

    async fn start_test_pods(&self, client: &Client) -> Result<(), kube::Error> {
        let pods = Api::<Pod>::namespaced(client.clone(), "kube-system");
        let own = format!("spec.nodeName={}", self.name);
        let own = WatchParams::default().labels(TEST_POD).fields(&own);
        let mut events = pods.watch(&own, "0").await?.boxed();
        while let Some(event) = events.try_next().await? {
            if let WatchEvent::Added(pod) = event {
                let started = Patch::Merge(
                    json!({"status": {"podIP": containers::pod_address(self.address)}}),
                );
                pods.patch_status(&pod.name_any(), &PatchParams::default(), &started)
                    .await?;
            }
        }
        Ok(())
    }

    async fn register(&self, client: &Client) -> Result<(), kube::Error> {
        let nodes = Api::<Node>::all(client.clone());
        let ours = PatchParams::apply(FIELD_MANAGER).force();
        nodes
            .patch(&self.name, &ours, &Patch::Apply(self.node()))
            .await?;
        Ok(())
    }

    async fn update_status(&self, client: &Client, started: Timestamp) -> Result<(), kube::Error> {
        let nodes = Api::<Node>::all(client.clone());
        let ours = PatchParams::apply(FIELD_MANAGER).force();
        let status = self.status(&Machine::read(), started, Timestamp::now());
        nodes
            .patch_status(&self.name, &ours, &Patch::Apply(status))
            .await?;
        Ok(())
    }

    async fn renew_lease(&self, client: &Client) -> Result<(), kube::Error> {
        let leases = Api::<Lease>::namespaced(client.clone(), "kube-node-lease");
        let ours = PatchParams::apply(FIELD_MANAGER).force();
        let lease = lease(&self.name, Timestamp::now());
        leases
            .patch(&self.name, &ours, &Patch::Apply(lease))
            .await?;
        Ok(())
    }

    fn node(&self) -> Node {
        let Registration {
            mut labels,
            annotations,
            provider_id,
            ..
        } = self.registration.clone();
        let own = [
            ("kubernetes.io/hostname", self.name.as_str()),
            ("kubernetes.io/os", "linux"),
            ("kubernetes.io/arch", architecture()),
        ];
        labels.extend(own.map(|(key, value)| (key.to_owned(), value.to_owned())));
        Node {
            metadata: ObjectMeta {
                name: Some(self.name.clone()),
                labels: Some(labels),
                annotations: Some(annotations),
                ..ObjectMeta::default()
            },
            spec: Some(NodeSpec {
                provider_id,
                ..NodeSpec::default()
            }),
            status: None,
        }
    }

    fn status(&self, machine: &Machine, started: Timestamp, now: Timestamp) -> Node {
        let condition = |type_: &str, status: &str, reason: &str, message: &str| NodeCondition {
            type_: type_.to_owned(),
            status: status.to_owned(),
            reason: Some(reason.to_owned()),
            message: Some(message.to_owned()),
            last_heartbeat_time: Some(Time(now)),
            last_transition_time: Some(Time(started)),
        };
        let address = |type_: &str, address: String| NodeAddress {
            type_: type_.to_owned(),
            address,
        };
        let resources = BTreeMap::from([
            ("cpu".to_owned(), Quantity(machine.processors.to_string())),
            (
                "memory".to_owned(),
                Quantity(format!("{}Ki", machine.memory_kib)),
            ),
            (
                "pods".to_owned(),
                Quantity(self.registration.max_pods.unwrap_or(110).to_string()),
            ),
        ]);
        let conditions = vec![
            condition(
                "MemoryPressure",
                "False",
                "KubeletHasSufficientMemory",
                "kubelet has sufficient memory available",
            ),
            condition(
                "DiskPressure",
                "False",
                "KubeletHasNoDiskPressure",
                "kubelet has no disk pressure",
            ),
            condition(
                "PIDPressure",
                "False",
                "KubeletHasSufficientPID",
                "kubelet has sufficient PID available",
            ),
            condition(
                "Ready",
                "True",
                "KubeletReady",
                "the sandbox kubelet is posting ready status",
            ),
        ];
        Node {
            metadata: ObjectMeta {
                name: Some(self.name.clone()),
                ..ObjectMeta::default()
            },
            spec: None,
            status: Some(NodeStatus {
                addresses: Some(vec![
                    address("InternalIP", self.address.to_string()),
                    address("Hostname", self.name.clone()),
                ]),
                allocatable: Some(resources.clone()),
                capacity: Some(resources),
                conditions: Some(conditions),
                node_info: Some(NodeSystemInfo {
                    architecture: architecture().to_owned(),
                    boot_id: machine.boot_id.clone(),
                    container_runtime_version: "sandbox://0".to_owned(),
                    kernel_version: machine.kernel.clone(),
                    kube_proxy_version: self.version.clone(),
                    kubelet_version: self.version.clone(),
                    machine_id: machine.machine_id.clone(),
                    operating_system: "linux".to_owned(),
                    os_image: machine.os_image.clone(),
                    system_uuid: machine.machine_id.clone(),
                    swap: None,
                }),
                ..NodeStatus::default()
            }),
        }
    }
}

/// What the kubelet reads of the machine below.
#[derive(Debug, Default)]
struct Machine {
    processors: usize,
    memory_kib: u64,
    os_image: String,
    kernel: String,
    machine_id: String,
    boot_id: String,
}

impl Machine {
    fn read() -> Self {
        let file = |path| {
            fs::read_to_string(path)
                .unwrap_or_default()
                .trim()
                .to_owned()
        };
        Self {
            processors: std::thread::available_parallelism().map_or(1, usize::from),
            memory_kib: memory_kib(&file("/proc/meminfo")),
            os_image: pretty_name(&file("/etc/os-release")),
            kernel: file("/proc/sys/kernel/osrelease"),
            machine_id: file("/etc/machine-id"),
            boot_id: file("/proc/sys/kernel/random/boot_id"),
        }
    }
}

fn memory_kib(meminfo: &str) -> u64 {
    let total = meminfo
        .lines()
        .find_map(|line| line.strip_prefix("MemTotal:"));
    total
        .and_then(|text| text.split_whitespace().next()?.parse().ok())
        .unwrap_or(0)
}

fn pretty_name(os_release: &str) -> String {
    let name = os_release
        .lines()
        .find_map(|line| line.strip_prefix("PRETTY_NAME="));
    name.unwrap_or_default().trim_matches('"').to_owned()
}

fn architecture() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    }
}

fn lease(name: &str, now: Timestamp) -> Lease {
    Lease {
        metadata: ObjectMeta {
            name: Some(name.to_owned()),
            ..ObjectMeta::default()
        },
        spec: Some(LeaseSpec {
            holder_identity: Some(name.to_owned()),
            lease_duration_seconds: Some(LEASE_SECONDS),
            renew_time: Some(MicroTime(now)),
            ..LeaseSpec::default()
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kubelet() -> Kubelet {
        Kubelet {
            name: "cp-01".to_owned(),
            address: IpAddr::from([10, 77, 0, 11]),
            version: "v1.32.4+k3s1".to_owned(),
            registration: Registration::default(),
        }
    }

    #[test]
    fn a_heartbeat_is_new_but_the_transition_stays() {
        let (started, now) = (Timestamp::UNIX_EPOCH, Timestamp::now());
        let node = kubelet().status(&Machine::default(), started, now);
        let conditions = node.status.unwrap().conditions.unwrap();
        let ready = conditions
            .iter()
            .find(|condition| condition.type_ == "Ready")
            .unwrap();
        assert_eq!(ready.status, "True");
        assert_eq!(ready.last_heartbeat_time, Some(Time(now)));
        assert_eq!(ready.last_transition_time, Some(Time(started)));
    }

    #[test]
    fn memory_and_name_of_the_system_are_read_from_their_files() {
        assert_eq!(
            memory_kib("MemTotal:       24684088 kB\nMemFree: 1 kB"),
            24_684_088
        );
        assert_eq!(
            pretty_name("ID=nixos\nPRETTY_NAME=\"NixOS 25.05\"\n"),
            "NixOS 25.05"
        );
    }
}
