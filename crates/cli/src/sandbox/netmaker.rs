//! `nico sandbox netmaker`: a simulated Netmaker server.

use std::net::SocketAddr;

use anyhow::Context;
use clap::Args;
use nico_runtime::shutdown::{self, SecondSignal};
use nico_runtime::telemetry;
use nico_simulated_netmaker::NetmakerServer;

#[derive(Args)]
pub(super) struct Arguments {
    /// Address and port to listen on. Use port 0 to pick a free port.
    #[arg(long, value_name = "ADDR:PORT", default_value = "127.0.0.1:8081")]
    listen: SocketAddr,
    /// Initial administrator account.
    #[arg(long, value_name = "NAME:PASSWORD")]
    account: Option<String>,
    /// Initial host in the network `mesh`. Can be repeated.
    #[arg(long, value_name = "NAME")]
    host: Vec<String>,
}

#[expect(clippy::print_stdout, reason = "the answer of a command-line program")]
pub(super) async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    telemetry::start(telemetry::LogFormat::Text, "info")?;
    let stop = shutdown::on_signal(SecondSignal::EndsAtOnce)?;
    let server = NetmakerServer::start(arguments.listen).await?;
    if let Some(account) = &arguments.account {
        let (name, password) = account
            .split_once(':')
            .context("--account expects NAME:PASSWORD")?;
        server.add_account(name, password);
    }
    if !arguments.host.is_empty() {
        server.add_network("mesh", "100.64.0.0/16");
    }
    for host in &arguments.host {
        server.add_host(host, &["mesh"]);
    }
    println!("serving a simulated Netmaker server on {}", server.url());
    stop.cancelled().await;
    Ok(())
}
