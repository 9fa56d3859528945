//! Measures deployments to sandbox hosts. Needs root, and the binary `nico` beside this one.

mod closure;
mod idle;
mod inventory;
mod lab;
mod link;
mod rollout;
mod workloads;

use std::path::PathBuf;

use anyhow::{Result, bail};
use clap::Parser;
use nico_bench::ending::until_signal;
use nico_sandbox::tools;

/// Deploy a realistic closure with NICO, with `nix copy` and `ssh`, and with colmena, and print a table.
#[derive(Parser)]
struct Arguments {
    /// Number of hosts.
    #[arg(long, value_name = "N", default_value_t = 6, value_parser = clap::value_parser!(u8).range(1..=200))]
    hosts: u8,
    /// Number of runs, of which the median counts.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..))]
    runs: u8,
    /// Put a link of 100 Mbit/s and 50 ms before the hosts.
    #[arg(long)]
    slow_link: bool,
    /// Replace the whole closure in each run, instead of one line.
    #[arg(long)]
    new_closure: bool,
    /// Measure `nico machines packages` instead.
    #[arg(long, conflicts_with_all = ["cluster", "new_closure"])]
    inventory: bool,
    /// Measure the rollouts of a README and a motd in a cluster instead.
    #[arg(long, conflicts_with_all = ["slow_link", "new_closure"])]
    cluster: bool,
    /// Measure `nico server` for this long while its cluster is idle. Needs strace.
    #[arg(long, value_name = "SECONDS", requires = "cluster")]
    idle: Option<u32>,
    /// Measure a rollout that drains every node, with this many Pods in the cluster. Needs kubeadm and iptables.
    #[arg(long, value_name = "N", requires = "cluster", conflicts_with = "idle", value_parser = clap::value_parser!(u32).range(workloads::RUNNING_PODS..))]
    pods: Option<u32>,
    /// Another binary of NICO, whose operator repeats the rollout of --pods.
    #[arg(long, value_name = "FILE", requires = "pods")]
    previous: Option<PathBuf>,
    /// Number of further systemd units on each host, which has about 40.
    #[arg(long, value_name = "N", default_value_t = 0)]
    units: u16,
    /// The binary of colmena 0.5.
    #[arg(long, env = "NICO_BENCH_COLMENA", value_name = "FILE")]
    colmena: Option<PathBuf>,
    /// The binary to measure.
    #[arg(long, value_name = "FILE")]
    nico: Option<PathBuf>,
}

#[expect(clippy::print_stdout, reason = "the table is the result")]
fn main() -> Result<()> {
    let arguments = Arguments::parse();
    if let Err(missing) = tools::check(tools::FOR_CLUSTERS) {
        bail!("{missing}");
    }
    tokio::runtime::Runtime::new()?.block_on(until_signal(async {
        let lab = lab::Lab::start(&arguments, None);
        let table = match arguments.cluster {
            true if let Some(pods) = arguments.pods => workloads::measure(&arguments, pods).await?,
            true if let Some(seconds) = arguments.idle => {
                idle::measure(&lab.await?, seconds).await?
            }
            true => rollout::measure(&lab.await?, &arguments).await?,
            false if arguments.inventory => inventory::measure(&lab.await?, &arguments).await?,
            false => closure::measure(&lab.await?, &arguments).await?,
        };
        println!("{table}");
        Ok(())
    }))
}

/// The median of each figure.
fn medians<const N: usize>(runs: &[[f64; N]]) -> [f64; N] {
    std::array::from_fn(|index| {
        let mut values = Vec::from_iter(runs.iter().map(|it| it[index]));
        values.sort_by(f64::total_cmp);
        values[values.len() / 2]
    })
}
