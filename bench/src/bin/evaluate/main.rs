//! Measures how the operator evaluates real NixOS systems, beside colmena.
//!
//! The operator runs unchanged, against an API server and SSH servers that answer its probes. Its
//! builds never start. Needs root for the memory limit, a Nix that can evaluate the given nixpkgs,
//! and the binary `nico` beside this program.

mod flake;
mod memory_limit;
mod operator;
mod usage;

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use clap::{Parser, ValueEnum};
use nico_bench::ending::until_signal;
use nico_bench::table::{Against, Table};

use flake::{Nix, Repository};
use memory_limit::MemoryLimit;
use operator::Run;
use usage::Usage;

const MEMORY_LIMIT: u64 = 3_000_000_000;

/// Evaluate the generated flake for many machines and print a table.
#[derive(Parser)]
struct Arguments {
    /// A flake reference to nixpkgs. Prefer a Git reference, because Nix reads a whole directory in every process.
    #[arg(long, env = "NICO_NIXPKGS", value_name = "FLAKE")]
    nixpkgs: String,
    /// A flake reference to disko.
    #[arg(
        long,
        env = "NICO_DISKO",
        value_name = "FLAKE",
        default_value = "github:nix-community/disko"
    )]
    disko: String,
    /// The number of machines.
    #[arg(long, value_name = "N", default_value_t = 20, value_parser = clap::value_parser!(u8).range(1..=200))]
    machines: u8,
    /// The comparisons to make.
    #[arg(long, value_delimiter = ',', default_value = "colmena,limit,fleet")]
    parts: Vec<Part>,
    /// The binary to measure; by default the one beside this program.
    #[arg(long, value_name = "FILE")]
    nico: Option<PathBuf>,
    /// An earlier binary to compare with.
    #[arg(long, value_name = "FILE", requires = "earlier_flake")]
    earlier_nico: Option<PathBuf>,
    /// The directory `examples/flake` of the earlier binary.
    #[arg(long, value_name = "DIR", requires = "earlier_nico")]
    earlier_flake: Option<PathBuf>,
    /// A directory that keeps the Nix store and Nix's caches between runs; by default a temporary one.
    #[arg(long, value_name = "DIR")]
    state: Option<PathBuf>,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Part {
    /// The same systems with the `colmena` in PATH.
    Colmena,
    /// The operator in a control group with 3 GB of memory.
    Limit,
    /// The operator with 200 machines.
    Fleet,
}

#[expect(clippy::print_stdout, reason = "the table is the program's output")]
fn main() -> Result<()> {
    let arguments = Arguments::parse();
    let mut table = Table::default();
    let measurement = until_signal(measure(&arguments, &mut table));
    let result = tokio::runtime::Runtime::new()?.block_on(measurement);
    println!("{table}");
    result
}

async fn measure(arguments: &Arguments, table: &mut Table) -> Result<()> {
    let nico = nico_bench::spawn::nico(arguments.nico.as_deref())?;
    let temporary = tempfile::tempdir()?;
    let directory = temporary.path();
    let nix = Nix::new(arguments.state.as_deref().unwrap_or(directory))?;
    let example = Path::new(env!("CARGO_MANIFEST_DIR")).join("../examples/flake");
    let create = async |name: &str, example: &Path, machines: u8| {
        let inputs = [arguments.nixpkgs.as_str(), &arguments.disko];
        Repository::create(&nix, &directory.join(name), example, inputs, machines).await
    };
    let repository = create("flake", &example, arguments.machines).await?;
    let current = Run {
        nico: &nico,
        nix: &nix,
        repository: &repository,
        work: directory.join("work"),
        limit: None,
    };
    let (first, processes) = current.measure().await?;
    add(table, "first run", &first, None);
    table.add("first run: evaluations", processes, "", Against::Nothing);
    let (restart, processes) = current.measure().await?;
    table.add("restart: time", restart.seconds, "s", Against::Nothing);
    table.add("restart: evaluations", processes, "", Against::Nothing);

    if arguments.parts.contains(&Part::Colmena) {
        let peer = colmena(&nix, &repository).await?;
        add(table, "colmena", &peer, Some((&first, 1.0)));
    }
    if arguments.parts.contains(&Part::Limit) {
        let limit = MemoryLimit::create(MEMORY_LIMIT)?;
        let run = Run {
            work: directory.join("limited"),
            limit: Some(&limit),
            ..current
        };
        let (limited, processes) = run.measure().await?;
        add(table, "3 GB limit", &limited, None);
        table.add("3 GB limit: evaluations", processes, "", Against::Nothing);
        table.add(
            "3 GB limit: OOM kills",
            limit.kills()?,
            "",
            Against::Nothing,
        );
    }
    if let Some((nico, example)) =
        (arguments.earlier_nico.as_ref()).zip(arguments.earlier_flake.as_ref())
    {
        let run = Run {
            nico,
            repository: &create("earlier-flake", example, arguments.machines).await?,
            work: directory.join("earlier"),
            ..current
        };
        let (earlier, processes) = run.measure().await?;
        add(table, "earlier", &earlier, Some((&first, 2.0)));
        table.add("earlier: evaluations", processes, "", Against::Nothing);
    }
    if arguments.parts.contains(&Part::Fleet) {
        let run = Run {
            repository: &create("fleet-flake", &example, 200).await?,
            work: directory.join("fleet"),
            ..current
        };
        add(table, "200 machines", &run.measure().await?.0, None);
    }
    Ok(())
}

/// Adds the rows of one run. `slower` gives another run, and the factor by which this one should take longer.
fn add(table: &mut Table, name: &str, usage: &Usage, slower: Option<(&Usage, f64)>) {
    let target = slower.map(|(other, factor)| Against::AtLeast(other.seconds * factor));
    let target = target.unwrap_or(Against::Nothing);
    table.add(format!("{name}: time"), usage.seconds, "s", target);
    for (measure, value, unit) in [
        ("CPU time", usage.cpu_seconds, "s"),
        ("peak memory", usage.peak_bytes as f64 / 1e6, "MB"),
        (
            "peak memory of Nix",
            usage.children_peak_bytes as f64 / 1e6,
            "MB",
        ),
        ("load average at the end", usage.load, ""),
    ] {
        table.add(format!("{name}: {measure}"), value, unit, Against::Nothing);
    }
}

async fn colmena(nix: &Nix, repository: &Repository) -> Result<Usage> {
    let derivations =
        "{ nodes }: builtins.mapAttrs (_: it: it.config.system.build.toplevel.drvPath) nodes";
    let mut command = nix.command("colmena");
    command
        .arg("--config")
        .arg(repository.directory.join("flake.nix"));
    command.args(["eval", "-E", derivations]);
    command
        .stdout(std::process::Stdio::piped())
        .stderr(std::process::Stdio::piped());
    let before = usage::children_cpu_seconds()?;
    let child = command
        .spawn()
        .context("cannot start colmena; put it in PATH or set --parts")?;
    let pid = child.id().context("colmena has exited")?;
    let (mut usage, output) = usage::during(pid, child.wait_with_output()).await;
    let output = output?;
    let evaluated = String::from_utf8_lossy(&output.stdout)
        .matches(".drv")
        .count();
    ensure!(
        evaluated == repository.machines.len(),
        "colmena failed: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    usage.cpu_seconds = usage::children_cpu_seconds()? - before;
    Ok(usage)
}
