//! The heap of `nico server` after a day's worth of probes, run at speed.
//!
//! The Machines come from a Git sync, and a browser tab follows the overview.

use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use clap::Args;
use nico_bench::api_server::ApiServer;
use nico_bench::spawn::PATIENCE;
use nico_bench::table::{Against, Table};
use nico_bench::{metrics, process};

use crate::web_ui;
use crate::world::World;

#[derive(Args)]
pub(crate) struct Arguments {
    /// How many machines there are.
    machines: u64,
    /// Probes of each; a day has 1440.
    #[arg(long, default_value_t = 1440)]
    probes: u64,
    /// Probes that are asked for in a second, of all machines together.
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(u64).range(1..))]
    rate: u64,
}

#[expect(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a program for people"
)]
pub(crate) async fn measure(nico: &Path, arguments: &Arguments) -> anyhow::Result<()> {
    let Arguments {
        machines,
        probes,
        rate,
    } = *arguments;
    let port = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?
        .local_addr()?
        .port();
    let interval = (machines * 1000 / rate).max(1);
    let settings = [
        format!("--metrics-port={port}"),
        "--health-check-port=0".to_owned(),
        format!("--machine-discovery-interval={interval}ms"),
        // As by default, each fifth probe gathers the facts.
        format!("--hardware-scan-interval={}ms", 5 * interval),
    ];
    let server = ApiServer::start_with_operator(nico, &settings).await?;
    let pid = server.pid().context("the server has ended")?;
    let tab = web_ui::follow_overview(nico, &server).await?;
    let world = World::start(server, machines.try_into()?, 0).await?;
    let _remote = world
        .sync_machines(machines.try_into()?, Duration::from_mins(1))
        .await?;
    let (started, mut done, mut heap) = (Instant::now(), 0, 0);
    while done < machines * probes {
        for _ in 0..100 {
            tokio::time::sleep(Duration::from_millis(100)).await;
            heap = heap.max(process::heap(pid)?);
        }
        done = metrics::sum(&metrics::page(port).await?, "nio_ssh_connections_total{");
        ensure!(
            done > 0 || started.elapsed() < PATIENCE,
            "no machine is probed"
        );
        ensure!(!tab.is_finished(), "the live updates have ended");
        eprintln!("{done} probes: {} MB", process::heap(pid)? / 1_000_000);
    }
    let mut table = Table::default();
    table.add(
        format!("{machines} machines, {done} probes: largest heap of the server"),
        heap as f64 / 1e6,
        "MB",
        Against::AtMost(if machines <= 10 { 40.0 } else { 100.0 }),
    );
    println!("{table}");
    Ok(())
}
