//! Asks the host behind a device, and recognizes the one on which NICO runs.

use std::net::{IpAddr, UdpSocket};
use std::sync::LazyLock;
use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use nico_api::Machine;
use nico_ssh::Deadlines;

use crate::control::PowerControl;

/// A container has the same as its host.
const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";

/// A host that takes longer counts as silent.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Whether this process runs in the boot with this ID.
pub fn is_own_boot(id: &str) -> bool {
    static OWN: LazyLock<Option<String>> = LazyLock::new(|| std::fs::read_to_string(BOOT_ID).ok());
    OWN.as_deref().map(str::trim) == Some(id)
}

/// Whether this process runs on the host of a Machine. The address tells if the facts are from an earlier boot.
pub fn is_own(machine: &Machine) -> bool {
    let is_local = |address: IpAddr| {
        // This only selects a route, and sends nothing.
        let socket = UdpSocket::bind(if address.is_ipv4() {
            "0.0.0.0:0"
        } else {
            "[::]:0"
        })
        .ok()?;
        socket.connect((address, 9)).ok()?;
        Some(socket.local_addr().ok()?.ip() == address)
    };
    // Another port, or an address behind a jump host, may lead anywhere.
    let address = machine
        .address()
        .filter(|_| machine.spec.port() == 22 && machine.spec.proxy_jump.is_empty());
    machine.facts().boot_id().is_some_and(is_own_boot)
        || address.and_then(|it| is_local(it.parse().ok()?)) == Some(true)
}

/// The time at which NICO's own host booted.
pub(crate) fn booted_at() -> Option<Time> {
    let statistics = std::fs::read_to_string("/proc/stat").ok()?;
    let seconds = statistics
        .lines()
        .find_map(|it| it.strip_prefix("btime "))?;
    Timestamp::from_second(seconds.parse().ok()?).ok().map(Time)
}

impl PowerControl {
    /// The boot ID of a host that responds now.
    pub(crate) async fn boot_id(&self, machine: &Machine) -> Option<String> {
        self.run(machine, &format!("cat {BOOT_ID}"))
            .await
            .filter(|it| !it.is_empty())
    }

    /// Returns whether the host has accepted the request. The connection may also end before it says so.
    pub(crate) async fn shut_down(&self, machine: &Machine) -> bool {
        self.run(machine, "systemctl --no-block poweroff")
            .await
            .is_some()
    }

    async fn run(&self, machine: &Machine, command: &str) -> Option<String> {
        let deadlines = Deadlines::default();
        let connection = Box::pin(self.access.as_ref()?.connect(machine, &deadlines));
        let session = tokio::time::timeout(TIMEOUT, connection).await.ok()?.ok()?;
        let output = session
            .run_as_root(command, b"", TIMEOUT)
            .await
            .ok()
            .filter(|it| it.status == 0);
        session.close().await;
        Some(String::from_utf8_lossy(&output?.stdout).trim().to_owned())
    }
}
