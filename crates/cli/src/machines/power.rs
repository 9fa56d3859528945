//! `nico machines power`.

use anyhow::ensure;
use clap::{Args, ValueEnum};
use nico_api::MachineOperationSpec;
use nico_api::machine_operation::OperationType;
use nico_api::names::MachineName;

use crate::clusters::announce;
use crate::connection::Connection;
use crate::output::Screen;

/// Switch a machine on or off.
///
/// Uses the BMC or smart plug in the Machine's `spec.power`, and so works without SSH. Before a node is switched off, it
/// passes the disruption check and is drained. A host that responds is then shut down.
#[derive(Args)]
pub(super) struct Power {
    /// The action.
    action: Action,

    /// Name of the Machine.
    machine: MachineName,

    /// Cut the power at once, without the disruption check, the drain and the shutdown.
    #[arg(long)]
    force: bool,

    /// Boot from the network once. Needs a BMC.
    #[arg(long)]
    netboot: bool,

    /// Skip the confirmation prompt.
    #[arg(long, short)]
    yes: bool,

    #[command(flatten)]
    connection: Connection,
}

#[derive(Clone, Copy, PartialEq, ValueEnum)]
enum Action {
    /// Switch the machine on.
    On,
    /// Switch the machine off.
    Off,
    /// Switch the machine off, and on again.
    Cycle,
    /// Cycle the power, and check that the host follows, so that NICO may use the device by itself.
    Verify,
    /// Tell NICO that a machine without power control is off, so that its Pods start elsewhere.
    ConfirmOff,
}

pub(super) async fn run(arguments: &Power) -> anyhow::Result<()> {
    let Power {
        action,
        force,
        netboot,
        yes,
        ..
    } = *arguments;
    ensure!(
        !netboot || matches!(action, Action::On | Action::Cycle),
        "--netboot needs the action on or cycle"
    );
    let (fleet, name) = (
        arguments.connection.fleet_for_changes().await?,
        arguments.machine.as_str(),
    );
    let type_ = match action {
        Action::On => OperationType::PowerOn,
        Action::Off => OperationType::PowerOff,
        Action::Cycle => OperationType::PowerCycle,
        Action::Verify => {
            ensure!(
                !force,
                "only a host that is shut down can verify its device; omit --force"
            );
            announce(
                &[format!("{name} will be shut down and power-cycled.")],
                "Continue?",
                yes,
            )?;
            fleet.verify_power(name, Screen::remark).await?;
            return Ok(Screen::new().say(&format!("The power control of {name} is verified."))?);
        }
        Action::ConfirmOff => {
            let risk = format!(
                "If {name} is still running, its Pods will run twice, and may damage their data."
            );
            announce(&[risk], &format!("Is {name} off?"), yes)?;
            fleet.confirm_off(name).await?;
            return Ok(Screen::new().say(&format!(
                "{name} counts as off until its Node is Ready again."
            ))?);
        }
    };
    if action != Action::On {
        let effect = if force {
            "lose its power at once"
        } else {
            "be shut down"
        };
        announce(&[format!("{name} will {effect}.")], "Continue?", yes)?;
    }
    let spec = MachineOperationSpec {
        immediate: force,
        netboot,
        ..MachineOperationSpec::new(name, type_)
    };
    let result = fleet.power(spec, Screen::remark).await?;
    Ok(Screen::new().say(&format!("{result}."))?)
}
