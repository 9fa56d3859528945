//! Settings of probes.

use std::time::Duration;

/// Settings of the Machine controller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// Interval between probes of a machine (`NIO_MACHINE_DISCOVERY_INTERVAL`); at least 1 s.
    pub discovery_interval: Duration,
    /// Interval between hardware scans (`NIO_HARDWARE_SCAN_INTERVAL`); at least 1 s.
    pub hardware_scan_interval: Duration,
    /// Maximum number of concurrent probes (`NIO_PROBE_CONCURRENCY`); at least 1.
    pub probe_concurrency: usize,
    /// Timeout for a probe's TCP connection.
    pub probe_connect_timeout: Duration,
    /// Timeout for opening an authenticated session, and separately for each command.
    pub probe_timeout: Duration,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            discovery_interval: Duration::from_secs(60),
            hardware_scan_interval: Duration::from_secs(300),
            probe_concurrency: 64,
            probe_connect_timeout: Duration::from_secs(10),
            probe_timeout: Duration::from_secs(30),
        }
    }
}
