//! The machines that a repository declares, and what they have in common.

use nico_talos_config::{
    Configuration, InstallDisk, Installer, Role, Schematic, Version, compatibility,
};
use nico_yaml::Origin;

use crate::error::Error;
use crate::files::Files;
use crate::yaml::{Checked as _, Yaml};

/// What all nodes have in common.
pub(crate) struct Cluster {
    pub(crate) name: String,
    /// The URL of Kubernetes' API.
    pub(crate) endpoint: String,
    pub(crate) talos: Version,
    pub(crate) kubernetes: Version,
    /// Whether the file leaves out the version of Talos, and that of Kubernetes.
    pub(crate) unpinned: [bool; 2],
}

/// talhelper 3.1's version of Talos for a file that names none.
const DEFAULT_TALOS: Version = Version::new(1, 13, 9);

impl Cluster {
    /// Reads the top of `talconfig.yaml` or `topf.yaml`, in which the field `endpoint` has the URL.
    pub(crate) fn read(file: &Yaml, endpoint: &str, files: &mut Files) -> Result<Self, Error> {
        let mut version = |key, default| {
            if file.field(key).is_some() {
                return file.version(key);
            }
            files.warn(format!(
                "{}: `{key}` is missing, so the version that the nodes run is used, or else {default}",
                file.place().file
            ));
            Ok(default)
        };
        let talos = version("talosVersion", DEFAULT_TALOS)?;
        // As in `talosctl gen config`, the default is the newest that this Talos supports.
        let supported =
            compatibility::kubernetes(talos).or(compatibility::kubernetes(DEFAULT_TALOS));
        let newest = supported.map_or(0, |it| it.end().minor);
        let kubernetes = version("kubernetesVersion", Version::new(1, newest, 0))?;
        Ok(Self {
            name: file.required("clusterName")?.as_text()?.to_owned(),
            endpoint: file.required(endpoint)?.as_text()?.to_owned(),
            talos,
            kubernetes,
            unpinned: ["talosVersion", "kubernetesVersion"].map(|key| file.field(key).is_none()),
        })
    }
}

/// A machine that the repository declares. Installer, disk and network cards are those of its configuration
/// after all patches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Node {
    /// Its name in the repository. The machines of a talhelper entry with `ignoreHostname` and several
    /// addresses are named by their address.
    pub name: String,
    /// The host name that its configuration sets; none if that is left to DHCP or to Talos.
    pub hostname: Option<String>,
    /// Its IP addresses or DNS names, without a port. Empty if a rendered file has no static address.
    pub addresses: Vec<String>,
    /// Control plane or worker.
    pub role: Role,
    /// The image to install. It always has a version.
    pub installer: Installer,
    /// The extensions of that image, such as `siderolabs/iscsi-tools`; none if only its schematic's id is known.
    pub extensions: Option<Vec<String>>,
    /// The disk to install on.
    pub disk: Option<Disk>,
    /// The hardware addresses by which its network cards are selected, in lower case; without patterns.
    pub macs: Vec<String>,
    /// The place that declares it.
    pub origin: Origin,
}

/// The disk to install on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Disk {
    /// A device, such as `/dev/sda`.
    Path(String),
    /// The disk with this serial number.
    Serial(String),
    /// A selection by size, model or pattern, in words.
    Other(String),
}

impl Node {
    /// The node that has this configuration. `schematic` is the one that the repository writes out for it.
    pub(crate) fn new(
        name: &str,
        addresses: Vec<String>,
        origin: &Origin,
        configuration: &Configuration,
        schematic: Option<&Schematic>,
    ) -> Result<Self, Error> {
        let missing = |what| Error::invalid(origin, format!("the configuration of {name} {what}"));
        let role = configuration.role();
        let role = role.ok_or_else(|| missing("has no machine.type"))?;
        let installer = configuration
            .installer()
            .filter(|installer| installer.version().is_some())
            .ok_or_else(|| {
                missing("has no installer image tagged with a Talos version; add one")
            })?;
        let plain = Schematic::default();
        let extensions = schematic
            .into_iter()
            .chain([&plain])
            .find(|schematic| installer.schematic() == Some(schematic.id().as_str()))
            .map(Schematic::extensions);
        let mut macs = configuration.hardware_addresses();
        macs.retain(|mac| !mac.contains('*'));
        Ok(Self {
            name: name.to_owned(),
            hostname: configuration.hostname(),
            addresses,
            role,
            installer,
            extensions,
            disk: configuration.install_disk().as_ref().map(disk),
            macs,
            origin: origin.clone(),
        })
    }
}

fn disk(disk: &InstallDisk) -> Disk {
    let serial = match disk {
        InstallDisk::Path(path) => return Disk::Path(path.clone()),
        InstallDisk::Selector(fields) => fields.get("serial").map(String::as_str),
        InstallDisk::Expression(text) => match compared_with(text, "disk.dev_path") {
            Some(path) => return Disk::Path(path.to_owned()),
            None => compared_with(text, "disk.serial"),
        },
    };
    match serial.filter(|serial| !serial.is_empty() && !serial.contains('*')) {
        Some(serial) => Disk::Serial(serial.to_owned()),
        None => Disk::Other(disk.to_string()),
    }
}

/// The value in an expression that is nothing but `field == "value"`.
fn compared_with<'a>(expression: &'a str, field: &str) -> Option<&'a str> {
    let rest = expression.trim().strip_prefix(field)?.trim_start();
    let quoted = rest.strip_prefix("==")?.trim_start();
    let value = quoted
        .strip_prefix(['"', '\''])?
        .strip_suffix(['"', '\''])?;
    (!value.contains(['"', '\''])).then_some(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_serial_number_identifies_a_disk() {
        let selector = |key: &str, value: &str| {
            disk(&InstallDisk::Selector([(key.into(), value.into())].into()))
        };
        let expression = |text: &str| disk(&InstallDisk::Expression(text.into()));
        assert_eq!(selector("serial", "S1"), Disk::Serial("S1".into()));
        assert_eq!(expression("disk.serial == 'S1'"), Disk::Serial("S1".into()));
        assert_eq!(
            expression(r#"disk.dev_path == "/dev/sda""#),
            Disk::Path("/dev/sda".into())
        );
        for other in [
            selector("serial", "S*"),
            selector("model", "S1"),
            expression("disk.serial == 'a' || disk.serial == 'b'"),
        ] {
            assert!(matches!(other, Disk::Other(_)), "{other:?}");
        }
    }
}
