//! Options of all long-running processes: ports, log format, name.

use std::net::IpAddr;

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, ValueEnum};
use nico_runtime::server::Endpoint;
use nico_runtime::telemetry;

#[derive(Args)]
pub(crate) struct Process {
    /// Port for `/metrics`. Use 0 to pick a free port.
    #[arg(
        long,
        env = "METRICS_PORT",
        value_name = "PORT",
        default_value = "8080",
        value_parser = port
    )]
    pub(crate) metrics_port: u16,
    /// IP address for `/metrics`. Defaults to all addresses, or for `nico server` to 127.0.0.1.
    #[arg(long, env = "METRICS_ADDRESS", value_name = "IP", value_parser = ip_address)]
    metrics_address: Option<IpAddr>,
    /// Port for `/healthz`, `/livez` and `/readyz`. Use 0 to pick a free port.
    #[arg(
        long,
        env = "HEALTH_CHECK_PORT",
        value_name = "PORT",
        default_value = "8081",
        value_parser = port
    )]
    pub(crate) health_check_port: u16,
    /// IP address for the health probes. Defaults to all addresses, or for `nico server` to the address in --listen.
    #[arg(long, env = "HEALTH_CHECK_ADDRESS", value_name = "IP", value_parser = ip_address)]
    health_check_address: Option<IpAddr>,
    /// Log format. Set `RUST_LOG` to filter the log.
    #[arg(
        long,
        env = "NICO_LOG_FORMAT",
        value_name = "FORMAT",
        default_value = "text"
    )]
    log_format: LogFormat,
    /// Identity for leader election, such as the Pod name. It must be unique among running processes. A process
    /// that is killed and restarts with the same identity does not wait for its Lease to expire. Defaults to a new
    /// identity at each start.
    #[arg(long, env = "NICO_IDENTITY", value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) identity: Option<String>,
}

#[derive(Clone, Copy, ValueEnum)]
enum LogFormat {
    Text,
    Json,
}

impl Process {
    /// Serves metrics only on loopback, and probes only on `address`, unless they have their own address.
    #[cfg(feature = "server")]
    pub(crate) fn follow_address(&mut self, address: IpAddr) {
        self.metrics_address
            .get_or_insert(std::net::Ipv4Addr::LOCALHOST.into());
        if !address.is_unspecified() {
            self.health_check_address.get_or_insert(address);
        }
    }

    pub(crate) fn metrics(&self) -> Endpoint {
        Endpoint {
            address: self.metrics_address,
            port: self.metrics_port,
        }
    }

    pub(crate) fn probes(&self) -> Endpoint {
        Endpoint {
            address: self.health_check_address,
            port: self.health_check_port,
        }
    }

    /// Starts the log.
    ///
    /// # Errors
    /// When `RUST_LOG` cannot be understood.
    pub(crate) fn start_log(&self) -> anyhow::Result<()> {
        let format = match self.log_format {
            LogFormat::Text => telemetry::LogFormat::Text,
            LogFormat::Json => telemetry::LogFormat::Json,
        };
        // kube logs each response with a 5xx status as an error, even the one that the test of the Pod network expects.
        let filter = "info,kube=warn,kube_client::client::builder=off";
        Ok(telemetry::start(format, filter)?)
    }

    /// The name that was given, or one that no other process has: host, process, and when it
    /// started.
    pub(crate) fn identity(&self) -> String {
        if let Some(given) = &self.identity {
            return given.clone();
        }
        let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
        let started = std::time::SystemTime::now()
            .duration_since(std::time::UNIX_EPOCH)
            .unwrap_or_default();
        let process = std::process::id();
        format!("{}_{process}_{}", host.trim(), started.as_nanos())
    }
}

fn port(text: &str) -> Result<u16, String> {
    text.parse()
        .map_err(|_| "expected a port from 0 to 65535".to_owned())
}

/// Other operators take an address with a port here, so the error says where the port belongs.
fn ip_address(text: &str) -> Result<IpAddr, &'static str> {
    text.parse().map_err(|_| {
        "expected an IP address without a port, such as 127.0.0.1; --metrics-port and --health-check-port set the ports"
    })
}
