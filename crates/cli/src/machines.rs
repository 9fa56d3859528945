//! `nico machines`: lists, adds, changes and removes machines.

mod accept;
mod invite;
mod lifecycle;
mod list;
mod packages;
mod power;
mod remote;

use std::process::ExitCode;

use anyhow::{Context, ensure};
use clap::{Args, Subcommand};
use kube::ResourceExt;
use nico_api::Machine;
use nico_api::names::MachineName;
use nico_enrolment::edits::LabelChanges;
use nico_enrolment::{Destination, Fleet, manifests};

use crate::connection::Connection;
use crate::invocation::report;
use crate::output::Screen;

/// List, add, access and remove machines.
///
/// Without a subcommand, lists the machines with their state and the reason for it.
///
/// Exit codes of the list: 0 all listed machines are ready, 3 at least one is not, 1 the machines could not be
/// read.
#[derive(Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    list: list::List,
}

#[derive(Subcommand)]
enum Command {
    /// List machines with their state and the reason for it.
    ///
    /// Exit codes: 0 all listed machines are ready, 3 at least one is not, 1 the machines could not be read.
    #[command(visible_alias = "ls")]
    List(list::List),
    Invite(invite::Invite),
    Add(Add),
    Accept(accept::Accept),
    Maintenance(lifecycle::Maintenance),
    #[command(visible_alias = "rm")]
    Remove(lifecycle::Remove),
    Rename(Rename),
    Power(power::Power),
    Packages(packages::Arguments),
    /// Identify a machine by blinking its disk activity light.
    ///
    /// Reads from the machine's disks for ten seconds.
    Blink(remote::Target),
    /// Print the recovery passphrase of a machine's encrypted disk.
    ///
    /// Needs the right to read Secrets. The passphrase outlives the Machine.
    DiskKey(remote::Target),
    /// Print the public SSH key that NICO uses for added machines.
    Key(Connection),
    RotateKey(crate::rotate_key::Arguments),
    #[command(flatten)]
    Remote(remote::Command),
}

/// Enroll hosts over SSH as pending Machines.
///
/// Prints the manifest of each Machine so that you can commit it to Git. If a host does not accept NICO's SSH
/// key yet, your own `ssh` logs in, with your keys or a password, and adds NICO's key to root's authorized
/// keys. Users other than root need passwordless sudo or doas. A host that already has a Machine is not added again.
#[derive(Args)]
struct Add {
    /// IP address or host name. The forms `user@host` and `host:port` are also accepted.
    #[arg(required = true, value_name = "ADDRESS")]
    destinations: Vec<Destination>,
    /// Name of the Machine. Defaults to the host name, or to a name derived from the address.
    #[arg(long)]
    name: Option<MachineName>,
    /// Option to pass to your `ssh`, such as `IdentityFile=~/.ssh/lab`. Can be repeated.
    #[arg(long, value_name = "OPTION")]
    ssh_option: Vec<String>,
    #[command(flatten)]
    connection: Connection,
}

/// Rename a Machine that belongs to no cluster.
///
/// Replaces the Machine with a copy under the new name, and does not change the host. Kubernetes cannot rename a
/// Node, so remove a member from its cluster first.
#[derive(Args)]
struct Rename {
    /// Current name of the Machine.
    machine: MachineName,
    /// New name. It is also used for the machine's flake output and its Node.
    name: MachineName,
    #[command(flatten)]
    connection: Connection,
}

pub(crate) async fn run(arguments: Arguments) -> anyhow::Result<ExitCode> {
    match arguments.command {
        None => return list::run(&arguments.list).await,
        Some(Command::Add(arguments)) => return add(&arguments).await,
        Some(Command::List(arguments)) => return list::run(&arguments).await,
        Some(Command::Packages(arguments)) => return packages::run(arguments).await,
        Some(Command::Invite(arguments)) => invite::run(&arguments).await?,
        Some(Command::Accept(arguments)) => accept::run(&arguments).await?,
        Some(Command::Maintenance(arguments)) => lifecycle::maintenance(&arguments).await?,
        Some(Command::Remove(arguments)) => lifecycle::remove(&arguments).await?,
        Some(Command::Power(arguments)) => power::run(&arguments).await?,
        Some(Command::Rename(arguments)) => rename(&arguments).await?,
        Some(Command::Remote(command)) => return remote::run(command).await,
        Some(Command::Blink(remote::Target {
            machine,
            connection,
        })) => {
            let fleet = connection.fleet().await?;
            Screen::remark(&format!(
                "Blinking the disk activity light of {machine} for ten seconds."
            ));
            fleet.blink(machine.as_str()).await?;
        }
        Some(Command::DiskKey(remote::Target {
            machine,
            connection,
        })) => {
            let passphrase = connection.fleet().await?.disk_key(machine.as_str()).await?;
            Screen::new().write(&format!("{passphrase}\n"))?;
        }
        Some(Command::RotateKey(arguments)) => return crate::rotate_key::run(arguments).await,
        Some(Command::Key(connection)) => {
            Screen::new().say(&connection.fleet().await?.public_key().await?)?;
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// One that fails does not keep the others out.
async fn add(arguments: &Add) -> anyhow::Result<ExitCode> {
    let Add {
        destinations, name, ..
    } = arguments;
    ensure!(
        name.is_none() || destinations.len() == 1,
        "--name can only be used with a single machine"
    );
    let fleet = arguments.connection.fleet().await?;
    let options = Vec::from_iter(
        arguments
            .ssh_option
            .iter()
            .map(|option| format!("-o{option}")),
    );
    let mut code = ExitCode::SUCCESS;
    for destination in destinations {
        let (host, added) = (
            &destination.host,
            fleet.add(destination, name.as_ref(), &options).await,
        );
        match added.with_context(|| format!("cannot add {host}")) {
            Ok(machine) if machine.is_pending() => {
                print(&Fleet::accepted(&machine, None, &LabelChanges::new()))?;
                let name = machine.name_any();
                Screen::remark(&format!(
                    "{host} is pending: accept it in the web UI, or with `nico machines accept {name}` or `--all`"
                ));
            }
            Ok(machine) => {
                print(&machine)?;
                Screen::remark(&format!(
                    "{host} is already enrolled as Machine {}",
                    machine.name_any()
                ));
            }
            Err(error) => {
                report(&error);
                code = ExitCode::FAILURE;
            }
        }
    }
    Ok(code)
}

async fn rename(arguments: &Rename) -> anyhow::Result<()> {
    let Rename { machine, name, .. } = arguments;
    let fleet = arguments.connection.fleet_for_changes().await?;
    fleet.rename(machine.as_str(), name).await?;
    Screen::new().say(&format!("{machine} renamed to {name}"))?;
    Screen::remark(&format!(
        "Use {name} in your flake and in any manifest that refers to {machine}."
    ));
    Ok(())
}

fn print(machine: &Machine) -> std::io::Result<()> {
    Screen::new().write(&format!("---\n{}", manifests::yaml(machine)))
}
