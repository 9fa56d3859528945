//! `nico machines invite`.

use std::time::Duration;

use clap::Args;
use jiff::tz::TimeZone;

use crate::connection::Connection;
use crate::duration::duration;
use crate::output::Screen;

/// The longest invitation. One that is forgotten would send other people's computers into the installer.
const MAX_DURATION: Duration = Duration::from_hours(24);

/// Let unknown machines boot from the network for a while.
///
/// Each machine that boots appears as pending, and nothing is written to its disks before you accept it. Installed
/// machines get no boot offer. The server must run with --netboot.
#[derive(Args)]
pub(super) struct Invite {
    /// Length of the invitation, at most 24h.
    #[arg(long = "for", value_name = "TIME", default_value = "1h", value_parser = seconds)]
    seconds: u32,
    /// End the invitation now.
    #[arg(long, conflicts_with = "seconds")]
    cancel: bool,
    #[command(flatten)]
    connection: Connection,
}

fn seconds(text: &str) -> Result<u32, String> {
    let duration = Some(duration(text)?).filter(|it| *it <= MAX_DURATION);
    let seconds = duration.and_then(|it| u32::try_from(it.as_secs().max(1)).ok());
    seconds.ok_or_else(|| "an invitation lasts at most 24h".to_owned())
}

pub(super) async fn run(arguments: &Invite) -> anyhow::Result<()> {
    let fleet = arguments.connection.fleet_for_changes().await?;
    let service = fleet
        .invite(if arguments.cancel {
            0
        } else {
            arguments.seconds
        })
        .await?;
    if arguments.cancel {
        return Ok(Screen::new().say("Unknown machines get no boot offer.")?);
    }
    let until = service
        .invited_until
        .unwrap_or_default()
        .to_zoned(TimeZone::system());
    Screen::new().say(&format!(
        "Unknown machines can boot from the network until {}.\nStart them now, and follow them with `nico machines \
         --watch`.",
        until.strftime("%a %H:%M")
    ))?;
    for problem in service.problems {
        Screen::remark(&format!("warning: {problem}"));
    }
    Ok(())
}
