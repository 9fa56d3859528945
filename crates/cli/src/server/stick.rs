//! `nico server stick`.

use std::path::PathBuf;

use anyhow::ensure;
use clap::Args;
use nico_netboot::Source;
use nico_netboot::stick::{self, Target};
use nico_terminal::text::{printable, size};

use crate::confirm;
use crate::connection::Connection;

/// Write a USB stick that boots a machine from this server.
///
/// For machines and networks without PXE. The server must run with --netboot. The stick contains iPXE for BIOS and
/// UEFI, the server's address, and a token that counts as an invitation. To revoke all sticks, delete the Secret
/// nico-netboot. A disk that is in use is refused.
#[derive(Args)]
pub(super) struct Arguments {
    /// Disk to overwrite, such as /dev/sdb, or a file for the image.
    #[arg(value_name = "DISK")]
    target: PathBuf,
    /// Path or URL of iPXE's `ipxe.usb`. Defaults to the published iPXE 2.0.
    #[arg(long, value_name = "FILE")]
    image: Option<Source>,
    /// Do not ask for confirmation.
    #[arg(long, short)]
    yes: bool,
    #[command(flatten)]
    connection: Connection,
}

pub(super) async fn run(arguments: &Arguments) -> anyhow::Result<String> {
    let (target, path) = (Target::open(&arguments.target)?, arguments.target.display());
    let fleet = arguments.connection.fleet_for_changes().await?;
    let url = fleet.netboot().await?.url.unwrap_or_default();
    ensure!(
        !url.starts_with("http://0.0.0.0:"),
        "the server's interface has no IPv4 address for the stick to boot from; connect it, and try again"
    );
    let image = stick::image(arguments.image.clone(), &url, &fleet.stick_token().await?).await?;
    if target.exists() && !arguments.yes {
        let question = match target.disk() {
            Some((model, bytes)) => {
                let description = format!("{} {}", size(bytes), printable(&model));
                format!("Erase everything on {path} ({})?", description.trim())
            }
            None => format!("Overwrite {path}?"),
        };
        ensure!(confirm::is_meant(&question)?, "nothing was written");
    }
    target.write(&image)?;
    Ok(format!(
        "Wrote {path}. A machine that starts from it boots from {url}, and appears in `nico machines`."
    ))
}
