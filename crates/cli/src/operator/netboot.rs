//! The settings of network boot.

use std::path::Path;

use clap::Args;
use nico_netboot::{Settings, Source};

#[derive(Args)]
#[group(skip)]
pub(crate) struct Arguments {
    /// Boot machines on this network interface, given by its name or address, into the NixOS installer, beside your DHCP
    /// server. Unknown machines are answered only after `nico machines invite`. Opens UDP ports 67, 69 and 4011, and --boot-port.
    #[arg(long, env = "NICO_NETBOOT", value_name = "INTERFACE")]
    pub(crate) netboot: Option<String>,
    /// TCP port on which the boot files are served over plain HTTP.
    #[arg(long, env = "NICO_BOOT_PORT", value_name = "PORT", default_value_t = 6480, value_parser = clap::value_parser!(u16).range(1..))]
    boot_port: u16,
    /// Namespace for the Machines that boot. Defaults to the operator's namespace.
    #[arg(long, env = "NICO_BOOT_NAMESPACE", value_name = "NAME")]
    boot_namespace: Option<String>,
    /// Path or URL of the kexec installer of nixos-images for x86-64. Defaults to the published one.
    #[arg(long, env = "NICO_INSTALLER", value_name = "FILE")]
    installer: Option<Source>,
    /// Like --installer, for ARM64.
    #[arg(long, env = "NICO_INSTALLER_AARCH64", value_name = "FILE")]
    installer_aarch64: Option<Source>,
    /// Path or URL of iPXE's `ipxeboot.tar.gz`, or a directory such as /usr/lib/ipxe. Defaults to the published iPXE 2.0.
    #[arg(long, env = "NICO_IPXE", value_name = "FILE")]
    ipxe: Option<Source>,
    /// Print the settings with which your own dnsmasq sends machines to NICO, and exit.
    #[arg(long, requires = "netboot")]
    print_dnsmasq: bool,
}

impl Arguments {
    /// Returns `None` if network boot is off. Downloads are kept below `work`.
    pub(crate) fn settings(&self, work: &Path) -> Option<Settings> {
        Some(Settings {
            interface: self.netboot.clone()?,
            port: self.boot_port,
            namespace: self.boot_namespace.clone(),
            directory: work.join("boot"),
            ipxe: self.ipxe.clone(),
            installer: self.installer.clone(),
            installer_aarch64: self.installer_aarch64.clone(),
        })
    }

    /// Returns the settings for dnsmasq, if they were requested.
    pub(crate) fn dnsmasq(&self) -> anyhow::Result<Option<String>> {
        let settings = self.settings(Path::new("")).filter(|_| self.print_dnsmasq);
        Ok(settings.map(|it| it.dnsmasq()).transpose()?)
    }
}
