//! Boots machines from the network into the NixOS installer, and enrolls them as pending Machines.
//!
//! The user's router leases the addresses. NICO only adds what to boot: first iPXE, then a script, and then the
//! published installer with NICO's public key appended.
//!
//! - Pure: [`dhcp`], [`tftp`] and [`script`] are the protocols; [`admission`] decides who may boot; [`traffic`]
//!   diagnoses the network; [`search`] decides where to look for a machine
//! - [`Netboot`] runs the servers in [`serve`] and the controllers in [`control`], on the [`sockets`] of one [`interface`]
//! - [`files`]: iPXE and the installers
//! - [`stick`]: a USB stick for machines without PXE; [`dnsmasq`]: settings for a user's own DHCP server

mod admission;
mod control;
mod dhcp;
mod dnsmasq;
mod error;
mod files;
mod interface;
mod mac;
mod platform;
mod script;
mod search;
mod serve;
mod sockets;
mod state;
pub mod stick;
mod tftp;
mod traffic;
mod words;

use std::path::PathBuf;
use std::sync::Arc;

use nico_runtime::context::Context;

pub use error::Error;
pub use files::Source;

use files::Files;
use interface::Interface;
use sockets::Sockets;
use state::Shared;

/// The settings of network boot.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The name of the network interface, or one of its addresses.
    pub interface: String,
    /// The TCP port of the boot files.
    pub port: u16,
    /// The namespace of new Machines; `None` for the operator's.
    pub namespace: Option<String>,
    /// The directory for downloads. It may be deleted at any time.
    pub directory: PathBuf,
    /// iPXE, if it is not the published release.
    pub ipxe: Option<Source>,
    /// The installer for x86-64, if it is not the published one.
    pub installer: Option<Source>,
    /// The installer for ARM64, if it is not the published one.
    pub installer_aarch64: Option<Source>,
}

impl Settings {
    /// Returns the settings with which a user's dnsmasq sends machines to this server.
    ///
    /// # Errors
    /// If the interface does not exist, or has no IPv4 address.
    pub fn dnsmasq(&self) -> Result<String, Error> {
        let address = Interface::find(&self.interface)?.address()?;
        Ok(dnsmasq::settings(address, self.port))
    }
}

/// The network boot service of one interface.
pub struct Netboot {
    settings: Settings,
    interface: Interface,
    sockets: Sockets,
    files: Arc<Files>,
}

impl Netboot {
    /// Opens the ports. Nothing is answered before [`run`](Self::run).
    ///
    /// # Errors
    /// If the interface or a given file does not exist, or a port cannot be opened.
    pub fn open(settings: Settings) -> Result<Self, Error> {
        let interface = Interface::find(&settings.interface)?;
        let files = Arc::new(Files::new(&settings)?);
        let sockets = Sockets::open(&interface, settings.port)?;
        if let Some(problem) = &sockets.problem {
            tracing::warn!("{problem}");
        }
        Ok(Self {
            files,
            sockets,
            interface,
            settings,
        })
    }

    /// Serves until the shutdown.
    pub async fn run(&self, context: Context) {
        let (interface, files) = (self.interface.clone(), self.files.clone());
        let shared = Arc::new(Shared::new(context, &self.settings, interface, files));
        let work = async {
            tokio::join!(
                control::machines::watch(&shared),
                control::status::maintain(&shared, self.sockets.problem.as_deref()),
                control::follow::run(&shared),
                serve::dhcp::run(&shared, &self.sockets),
                serve::tftp::run(&shared, &self.sockets.tftp),
                serve::http::run(&shared, &self.sockets.http),
            )
        };
        shared.context.shutdown.run_until_cancelled(work).await;
        control::status::withdraw(&shared).await;
    }
}
