//! Network boot, in a sandbox whose hosts have no route out of it.

mod chart;
mod enrolment;
mod installation;
mod neighbors;
mod qemu;

use std::process::Command;

use anyhow::{Context, Result, ensure};
use kube::Api;
use nico_api::Machine;
use nico_e2e::{Process, eventually};
use nico_sandbox::host::Host;

use crate::server::laptop::Laptop;

const PROGRAMS: &[(&str, &str)] = &[
    ("busybox", "busybox-static"),
    ("curl", "curl"),
    ("dnsmasq", "dnsmasq-base"),
];

const URL: &str = "http://10.0.0.2:6480/boot";

/// A router that only leases addresses.
const LEASES: &str = "dhcp-range=10.0.0.30,10.0.0.99,1h\n";

const BECOME_INSTALLER: &str = "echo VARIANT_ID=installer >>/etc/os-release";

/// Starts `nico server` with network boot.
async fn serve(laptop: &Laptop, options: &str) -> Result<(Process, Api<Machine>)> {
    let server = laptop.spawn(&format!("server --netboot eth0 {options}"))?;
    server.says("nico machines invite").await?;
    Ok((server, Api::default_namespaced(laptop.client().await?)))
}

fn host<'a>(laptop: &'a Laptop, name: &str) -> Result<&'a Host> {
    laptop.sandbox()?.host(name).context("no such host")
}

/// Runs a script on a host, and returns its output.
fn on(laptop: &Laptop, name: &str, script: &str) -> Result<String> {
    let output = host(laptop, name)?.run(script)?;
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    ensure!(output.status.success(), "{script}: {text}");
    Ok(text.trim().to_owned())
}

/// Starts dnsmasq in the network of the Git server, which stands in for the router.
async fn router(laptop: &Laptop, settings: &str) -> Result<Process> {
    let mut command = Command::new("nsenter");
    command.args([
        "--net",
        "--target",
        &laptop.tutorial()?.git_server().init()?.to_string(),
    ]);
    dnsmasq(laptop, command, settings).await
}

/// Runs dnsmasq through a command that takes a program.
async fn dnsmasq(laptop: &Laptop, mut command: Command, settings: &str) -> Result<Process> {
    let file = laptop.path(&format!("dnsmasq-{}", rand::random::<u32>()));
    std::fs::write(
        &file,
        format!("no-daemon\nport=0\nleasefile-ro\nno-ping\nlog-dhcp\n{settings}"),
    )?;
    let program = nico_requirements::find("dnsmasq").context("no dnsmasq")?;
    command.arg(program).arg("-C").arg(&file);
    let process = Process::start(command, file.with_extension("log"))?;
    process.says("DHCP,").await?;
    Ok(process)
}

/// Boots a host from the network, and returns its pending Machine once NICO has reached it.
async fn boot(laptop: &Laptop, machines: &Api<Machine>, name: &str) -> Result<Machine> {
    on(laptop, name, "nico sandbox firmware --attempts 100")?;
    reached(machines, &on(laptop, name, "hostname")?).await
}

/// Waits until the pending Machine with these words has been inspected.
async fn reached(machines: &Api<Machine>, words: &str) -> Result<Machine> {
    eventually(&format!("{words} is pending"), async || {
        let mut all = machines
            .list(&kube::api::ListParams::default())
            .await?
            .into_iter();
        Ok(all
            .find(|it| it.is_pending() && !it.is_booting() && it.facts().hostname() == Some(words)))
    })
    .await
}

/// Asks the router for the address that a host has, with a real DHCP client.
fn request_address(laptop: &Laptop, name: &str) -> Result<()> {
    let address = host(laptop, name)?.address();
    on(
        laptop,
        name,
        &format!(
            "busybox udhcpc -qnf -s /bin/true -x 0x3d:ff{:02x} -r {address}",
            address.octets()[3]
        ),
    )
    .map(drop)
}
