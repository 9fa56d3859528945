//! `nico machines`: lists, adds, accepts and blinks machines.

mod list;
mod remote;

use std::process::ExitCode;

use anyhow::{Context, ensure};
use clap::{Args, Subcommand, ValueEnum};
use kube::ResourceExt;
use nico_api::Machine;
use nico_api::names::MachineName;
use nico_enrolment::edits::{LabelChanges, parse_labels};
use nico_enrolment::{Destination, Fleet, manifests};

use crate::connection::Connection;
use crate::invocation::report;
use crate::output::Screen;

/// List machines with their state and its reason, add them, log in to them.
///
/// The list ends with 0 when every machine that is shown is ready, with 3 when one is not, and with 1 when
/// the machines cannot be read.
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
    Add(Add),
    Accept(Accept),
    /// Read the disks of a machine for ten seconds, so that their light shows which box it is.
    Blink(remote::Target),
    /// Print the public key with which NICO logs in to machines that were added.
    Key(Connection),
    #[command(flatten)]
    Remote(remote::Command),
}

/// Add computers over SSH, as Machines that wait to be accepted, and print these for Git.
///
/// Where NICO's own key is not accepted yet, your `ssh` logs in, with your keys or a password, and appends it
/// to the authorized keys of root. Another user than root needs sudo without a password.
#[derive(Args)]
struct Add {
    /// Address or host name, also as `user@host` and `host:port`.
    #[arg(required = true, value_name = "ADDRESS")]
    destinations: Vec<Destination>,
    /// Name of the Machine; by default its host name, or one made of its address.
    #[arg(long)]
    name: Option<MachineName>,
    /// Option for your `ssh`, such as `IdentityFile=~/.ssh/lab`. May be repeated.
    #[arg(long, value_name = "OPTION")]
    ssh_option: Vec<String>,
    #[command(flatten)]
    connection: Connection,
}

/// Accept machines that were added, so that clusters may select them.
#[derive(Args)]
struct Accept {
    /// Name of a pending Machine.
    #[arg(required = true, value_name = "MACHINE")]
    machines: Vec<MachineName>,
    /// Its name from now on, which is also that of its flake output and its Node.
    #[arg(long)]
    name: Option<MachineName>,
    /// A label, such as `role=control-plane`. May be repeated.
    #[arg(long, value_name = "NAME=VALUE")]
    label: Vec<String>,
    /// Change nothing, and print the object for Git.
    #[arg(long)]
    dry_run: bool,
    /// Print the object for Git.
    #[arg(long, short, visible_alias = "format", value_name = "FORMAT")]
    output: Option<Manifest>,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Clone, Copy, ValueEnum)]
enum Manifest {
    Yaml,
}

pub(crate) async fn run(arguments: Arguments) -> anyhow::Result<ExitCode> {
    match arguments.command {
        None => return list::run(&arguments.list).await,
        Some(Command::Add(arguments)) => return add(&arguments).await,
        Some(Command::Accept(arguments)) => accept(&arguments).await?,
        Some(Command::Remote(command)) => return remote::run(command).await,
        Some(Command::Blink(remote::Target {
            machine,
            connection,
        })) => {
            let fleet = connection.fleet().await?;
            Screen::remark(&format!(
                "Watch for the disk light of {machine} for ten seconds."
            ));
            fleet.blink(machine.as_str()).await?;
        }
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
        "--name is for one machine"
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
                    "{host} waits: accept it on the page, or with `nico machines accept {name}`"
                ));
            }
            Ok(machine) => {
                print(&machine)?;
                Screen::remark(&format!("{host} is Machine {} already", machine.name_any()));
            }
            Err(error) => {
                report(&error);
                code = ExitCode::FAILURE;
            }
        }
    }
    Ok(code)
}

async fn accept(arguments: &Accept) -> anyhow::Result<()> {
    let (name, labels) = (
        arguments.name.as_ref(),
        parse_labels(&arguments.label.join(","))?,
    );
    ensure!(
        name.is_none() || arguments.machines.len() == 1,
        "--name is for one machine"
    );
    let fleet = arguments.connection.fleet().await?;
    for pending in arguments.machines.iter().map(MachineName::as_str) {
        let machine = match arguments.dry_run {
            true => Fleet::accepted(&fleet.machines().get(pending).await?, name, &labels),
            false => fleet.accept(pending, name, &labels).await?,
        };
        match arguments.dry_run || arguments.output.is_some() {
            true => print(&machine)?,
            false => Screen::new().say(&format!("{} is accepted", machine.name_any()))?,
        }
    }
    Ok(())
}

fn print(machine: &Machine) -> std::io::Result<()> {
    Screen::new().write(&format!("---\n{}", manifests::yaml(machine)))
}
