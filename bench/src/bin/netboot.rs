//! Measures the memory with which many machines boot at once: `unshare --net target/release/netboot`.
//!
//! Each client is a `curl` transfer that asks for its script, and then downloads the initrd. BusyBox's `httpd` serves
//! the same file for comparison. Needs root, `ip`, `curl` and `busybox`, and the binary `nico` beside this program.

use std::fs;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use clap::Parser;
use nico_bench::ending::until_signal;
use nico_bench::process::{highest_memory, resident_memory};
use nico_bench::spawn;
use nico_bench::table::{Against, Table};
use tokio::process::Command;

const URL: &str = "http://127.0.0.1:6480/boot";

/// Measure the memory and the time with which machines load the installer, and print a table.
#[derive(Parser)]
struct Arguments {
    /// Machines that boot at once.
    #[arg(long, value_name = "N", default_value_t = 200, value_parser = clap::value_parser!(u8).range(1..))]
    clients: u8,
    /// Size of the initrd in MB.
    #[arg(long, value_name = "MB", default_value_t = 400)]
    initrd: u64,
    /// The binary to measure; by default the one beside this program.
    #[arg(long, value_name = "FILE")]
    nico: Option<PathBuf>,
}

fn main() -> Result<()> {
    tokio::runtime::Runtime::new()?.block_on(until_signal(measure(&Arguments::parse())))
}

#[expect(clippy::print_stdout, reason = "the table is the result")]
async fn measure(arguments: &Arguments) -> Result<()> {
    let links = output(Command::new("ip").args(["-brief", "link", "show", "up"])).await?;
    ensure!(
        links.is_empty(),
        "run this benchmark in a network namespace of its own, with `unshare --net`"
    );
    output(Command::new("ip").args(["link", "set", "lo", "up"])).await?;
    let directory = tempfile::tempdir()?;
    let (root, bytes) = (directory.path(), arguments.initrd * 1_000_000);
    nico_sandbox::netboot::write_files(root, bytes)?;
    let binary = spawn::nico(arguments.nico.as_deref())?.canonicalize()?;
    let nico = |words: &str| {
        let mut command = Command::new(&binary);
        command
            .args(words.split(' '))
            .current_dir(root)
            .env("NICO_DATA", "data")
            .env_remove("KUBECONFIG");
        command
    };
    let server = nico(
        "server --listen=127.0.0.1:6443 --netboot=lo --installer=installer.tar.gz --ipxe=ipxe",
    );
    let (server, ()) = spawn::spawn(server, |line| line.starts_with("Next").then_some(())).await?;
    let server = server.id().context("the server has ended")?;
    output(&mut nico("machines invite")).await?;
    let first = format!("{URL}/script?arch=i386&mac=02:00:00:00:ff:ff");
    while !output(Command::new("curl").args(["-s", &first]))
        .await?
        .contains("initrd")
    {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }

    let before = resident_memory(server)?;
    // Resets the peak of the process.
    fs::write(format!("/proc/{server}/clear_refs"), "5")?;
    let scripts = (0..arguments.clients)
        .map(|it| format!("{URL}/script?arch=i386&mac=02:00:00:00:00:{it:02x}"));
    let scripts = output(curl().args(scripts)).await?;
    ensure!(
        scripts.matches("boot kernel").count() == usize::from(arguments.clients),
        "{scripts}"
    );
    let own = download(&format!("{URL}/x86_64/initrd"), arguments.clients, bytes).await?;
    let additional = highest_memory(server)?.saturating_sub(before);

    let mut peer = Command::new("busybox");
    peer.args(["httpd", "-f", "-p", "127.0.0.1:8000", "-h"])
        .arg(root.join("data/work/boot/x86_64/complete"));
    let _peer = peer.kill_on_drop(true).spawn()?;
    let peer = download("http://127.0.0.1:8000/initrd", arguments.clients, bytes).await?;

    let mut table = Table::default();
    table.add(
        "Additional memory",
        additional as f64 / 1e6,
        "MB",
        Against::AtMost(50.0),
    );
    table.add(
        "All downloads",
        own.as_secs_f64(),
        "s",
        Against::Peer("BusyBox httpd", peer.as_secs_f64()),
    );
    println!("{table}");
    Ok(())
}

fn curl() -> Command {
    let mut command = Command::new("curl");
    command.args([
        "-sSf",
        "--noproxy",
        "*",
        "--retry",
        "5",
        "--retry-connrefused",
    ]);
    command.args([
        "--parallel",
        "--parallel-immediate",
        "--parallel-max",
        "255",
    ]);
    command
}

/// Downloads a file of at least `bytes` bytes with all clients at once.
async fn download(url: &str, clients: u8, bytes: u64) -> Result<Duration> {
    let (start, mut command) = (Instant::now(), curl());
    command.args(["-w", "%{size_download}\n"]);
    command.args((0..clients).flat_map(|_| ["-o", "/dev/null", url]));
    let sizes = output(&mut command).await?;
    let complete = sizes
        .lines()
        .filter(|it| it.parse().is_ok_and(|size: u64| size >= bytes));
    ensure!(complete.count() == usize::from(clients), "{sizes}");
    Ok(start.elapsed())
}

async fn output(command: &mut Command) -> Result<String> {
    let output = command
        .stdin(Stdio::null())
        .kill_on_drop(true)
        .output()
        .await?;
    ensure!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(String::from_utf8(output.stdout)?)
}
