//! Measures the check of a repository: `cargo run --profile published -p nico-bench --bin check`.
//!
//! A tree is taken as it is and multiplied, and each result is checked by a process of its own: loaded,
//! built, looked at by every rule, and reported. The time is from before the first file is opened until
//! the report is a text; the memory is the most that the process ever had. A generated fleet and any
//! repositories of `--also` are checked as they are, and builds and checks are compared with kustomize.

mod against_kustomize;
mod fleet;
mod measurement;
mod peer;
mod trees;

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use clap::Parser;
use nico_bench::table::{Against, Table};
use nico_gitops::{disk, kustomize};

use against_kustomize::Kustomize;
use measurement::Measurement;
use trees::{Copies, Tree, Written};

/// Check trees of several sizes and print a table.
#[derive(Parser)]
struct Arguments {
    /// The repository that is multiplied.
    #[arg(
        long,
        value_name = "DIR",
        default_value = "../shared/gitops/anton-2025-06"
    )]
    tree: PathBuf,
    /// Another repository of up to about 2,000 files, which is checked as it is.
    #[arg(long, value_name = "DIR")]
    also: Vec<PathBuf>,
    /// Another small repository whose check is compared with kustomize, as that of `--tree` is.
    #[arg(long, value_name = "DIR")]
    homelab: Vec<PathBuf>,
    /// How often each tree is checked; the median counts.
    #[arg(long, value_name = "N", default_value_t = 5)]
    runs: usize,
    /// Run with small sizes: to see that it works, not to get numbers.
    #[arg(long)]
    quick: bool,
    /// Check this tree once, and print the measurement as JSON.
    #[arg(long, value_name = "DIR", hide = true)]
    measure: Option<PathBuf>,
    /// Build this directory of the tree instead, and print its objects.
    #[arg(long, value_name = "DIR", hide = true, requires = "measure")]
    build: Option<String>,
}

/// What a check may take, in ms, with so many files.
const TIME_LIMITS: [(usize, f64); 2] = [(350, 150.0), (35_000, 8000.0)];
/// The time limit in ms for a fleet of about 2,000 files, on two cores.
const FLEET_LIMIT: f64 = 2000.0;
/// What a check may take of memory, for each byte of YAML.
const MEMORY_LIMIT: f64 = 20.0;
/// Below so many files, the program itself is more than what it has read.
const FILES_FOR_MEMORY: usize = 10_000;

#[expect(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a program for people"
)]
fn main() -> Result<()> {
    let arguments = Arguments::parse();
    if let (Some(tree), Some(folder)) = (&arguments.measure, &arguments.build) {
        let built = disk::build(tree, folder)?
            .1
            .context("there is no kustomization")?;
        ensure!(built.findings.is_empty(), "the build has findings");
        print!("{}", kustomize::yaml(&built.objects));
        return Ok(());
    }
    if let Some(tree) = &arguments.measure {
        println!("{}", serde_json::to_string(&Measurement::take(tree)?)?);
        return Ok(());
    }
    let tree = Tree::read(&arguments.tree)?;
    let (small, large) = if arguments.quick {
        (tree.files(), 2 * tree.files())
    } else {
        (350, 35_000)
    };
    let mut table = Table::default();
    for (files, copies) in [
        (tree.files(), Copies::Parts),
        (small, Copies::Parts),
        (large, Copies::Parts),
        (large, Copies::Clusters),
    ] {
        measure(&tree, files, copies, arguments.runs, &mut table)?;
    }
    let runs = if arguments.quick { 1 } else { arguments.runs };
    let fleet = tempfile::tempdir()?;
    fleet::write(fleet.path(), if arguments.quick { 2 } else { fleet::TEAMS })?;
    measure_as_it_is("fleet", fleet.path(), runs, &mut table)?;
    for tree in &arguments.also {
        measure_as_it_is(&name_of(tree), tree, runs, &mut table)?;
    }
    if let Some(kustomize) = Kustomize::find(runs) {
        kustomize.compare_build(fleet.path(), fleet::ONE_DIRECTORY, &mut table)?;
        for tree in [&arguments.tree].into_iter().chain(&arguments.homelab) {
            kustomize.compare_check(tree, &mut table)?;
        }
    } else {
        eprintln!("neither kustomize nor kubectl is installed: nothing is compared");
    }
    print!("{table}");
    Ok(())
}

fn name_of(tree: &Path) -> String {
    let name = tree.file_name().unwrap_or(tree.as_os_str());
    name.display().to_string()
}

fn measure_as_it_is(name: &str, tree: &Path, runs: usize, table: &mut Table) -> Result<()> {
    let median = median_of(tree, runs)?;
    let name = format!(
        "{name}, {} files, {} clusters",
        median.files, median.clusters
    );
    for (what, time, against) in [
        ("check", median.time, Against::AtMost(FLEET_LIMIT)),
        ("processor time", median.processor_time, Against::Nothing),
    ] {
        table.add(
            format!("{name}: {what}"),
            time.as_secs_f64() * 1e3,
            "ms",
            against,
        );
    }
    Ok(())
}

fn median_of(tree: &Path, runs: usize) -> Result<Measurement> {
    let runs = (0..runs.max(1)).map(|_| in_own_process(tree));
    let mut runs = runs.collect::<Result<Vec<_>>>()?;
    runs.sort_by_key(|run| run.time);
    Ok(runs.swap_remove(runs.len() / 2))
}

fn measure(
    tree: &Tree,
    files: usize,
    copies: Copies,
    runs: usize,
    table: &mut Table,
) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let Written { files, bytes } = tree.multiply(files, copies, folder.path())?;
    let median = median_of(folder.path(), runs)?;
    ensure!(median.files == files, "not all files were checked");
    let milliseconds = median.time.as_secs_f64() * 1e3;
    let clusters = match median.clusters {
        1 => "1 cluster".to_owned(),
        several => format!("{several} clusters"),
    };
    let mut add = |what: &str, value, unit, against| {
        table.add(
            format!("{files} files, {clusters}: {what}"),
            value,
            unit,
            against,
        );
    };
    add("YAML", bytes as f64 / 1e6, "MB", Against::Nothing);
    add("findings", median.findings as f64, "", Against::Nothing);
    add("check", milliseconds, "ms", time_limit(files));
    let processor = median.processor_time.as_secs_f64() * 1e3;
    add("processor time", processor, "ms", Against::Nothing);
    if let Some(peer) = peer::kubeconform(folder.path())? {
        let against = Against::Peer("kubeconform", peer.as_secs_f64() * 1e3);
        add("check", milliseconds, "ms", against);
    }
    let memory = median.memory_bytes as f64;
    add("memory", memory / 1e6, "MB", Against::Nothing);
    if files >= FILES_FOR_MEMORY {
        let limit = Against::AtMost(MEMORY_LIMIT);
        add(
            "memory for a byte of YAML",
            memory / bytes as f64,
            "bytes",
            limit,
        );
    }
    Ok(())
}

/// The limit of the smallest size that has one and is not smaller; multiples are a little larger than
/// what was asked for.
fn time_limit(files: usize) -> Against {
    let mut limits = TIME_LIMITS.iter();
    let limit = limits.find(|(most, _)| files <= most + most / 2);
    limit.map_or(Against::Nothing, |(_, limit)| Against::AtMost(*limit))
}

fn in_own_process(tree: &Path) -> Result<Measurement> {
    let program = env::current_exe().context("cannot find this program")?;
    let output = Command::new(program).arg("--measure").arg(tree).output()?;
    ensure!(
        output.status.success(),
        "the check failed: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    serde_json::from_slice(&output.stdout).context("the check printed no measurement")
}
