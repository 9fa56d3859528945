//! Single values, read and set in the `v1alpha1` document or in the document that replaces its field.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;

use nico_yaml::{Node, Value};
use serde::Serialize;

use super::{Configuration, split};
use crate::image::{Installer, Reference};
use crate::path::is_among;
use crate::role::{Component, Role};
use crate::version::Version;
use crate::{secrets, selector};

/// Documents that may give a link addresses.
pub(super) const LINKS: &str = "LinkConfig BondConfig BridgeConfig VLANConfig DummyLinkConfig WireguardConfig VRFConfig VethConfig";

/// The disk that Talos is installed on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum InstallDisk {
    /// A device, such as `/dev/sda`.
    Path(String),
    /// The fields of `machine.install.diskSelector`, such as `serial`. Values may have `*`.
    Selector(BTreeMap<String, String>),
    /// An expression in CEL that is more than one comparison.
    Expression(String),
}

impl InstallDisk {
    pub(crate) fn of_expression(expression: &str) -> Self {
        match selector::comparison(expression) {
            Some(("disk.dev_path", path)) if !path.contains('*') => Self::Path(path.to_owned()),
            Some((subject @ ("disk.serial" | "disk.model" | "disk.wwid"), text)) => {
                let field = subject.trim_start_matches("disk.");
                Self::Selector(BTreeMap::from([(field.to_owned(), text.to_owned())]))
            }
            _ => Self::Expression(expression.trim().to_owned()),
        }
    }
}

impl fmt::Display for InstallDisk {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Path(text) | Self::Expression(text) => formatter.pad(text),
            Self::Selector(fields) => {
                let fields: Vec<_> = fields
                    .iter()
                    .map(|(key, value)| format!("{key} {value}"))
                    .collect();
                formatter.pad(&fields.join(", "))
            }
        }
    }
}

impl Configuration {
    /// The role; none without a `machine.type` that Talos knows.
    pub fn role(&self) -> Option<Role> {
        match self.text_at("machine.type")? {
            "controlplane" | "init" => Some(Role::ControlPlane),
            "worker" | "join" => Some(Role::Worker),
            _ => None,
        }
    }

    /// The static host name.
    pub fn hostname(&self) -> Option<String> {
        self.either("HostnameConfig.hostname", "machine.network.hostname")
    }

    /// The name of the cluster. Workers up to Talos 1.7 have none.
    pub fn cluster_name(&self) -> Option<String> {
        self.either("KubeClusterConfig.clusterName", "cluster.clusterName")
    }

    /// The URL of the Kubernetes API.
    pub fn endpoint(&self) -> Option<String> {
        self.either(
            "KubeClusterConfig.endpoint",
            "cluster.controlPlane.endpoint",
        )
    }

    /// The port on which this node's API server listens.
    pub fn api_server_port(&self) -> u16 {
        let port = self.either(
            "KubeAPIServerConfig.apiPort",
            "cluster.controlPlane.localAPIServerPort",
        );
        port.and_then(|port| port.parse().ok())
            .filter(|port| *port != 0)
            .unwrap_or(6443)
    }

    /// The static addresses of all links, without a VIP.
    pub fn addresses(&self) -> Vec<IpAddr> {
        let old = self.devices().into_iter().flat_map(|device| {
            let addresses = device.items_at("addresses").iter().filter_map(Node::text);
            addresses.chain(device.text_at("cidr"))
        });
        let links = self
            .documents
            .iter()
            .filter(|document| is_among(document.kind(), LINKS));
        let new = links.flat_map(|link| link.root.items_at("addresses"));
        let addresses = old.chain(new.filter_map(|item| item.text_at("address")));
        addresses
            .filter_map(|address| address.split('/').next()?.parse().ok())
            .collect()
    }

    /// The hardware addresses by which links are selected, in lower case, without patterns.
    pub fn hardware_addresses(&self) -> Vec<String> {
        let selectors = self.devices().into_iter().flat_map(|device| {
            device
                .at("deviceSelector")
                .into_iter()
                .chain(device.items_at("bond.deviceSelectors"))
        });
        let old = selectors.flat_map(|selector| {
            ["hardwareAddr", "permanentAddr"].map(|key| selector.text_at(key))
        });
        let aliases = self
            .all("LinkAliasConfig")
            .filter_map(|alias| alias.text_at("selector.match"));
        let mut found = Vec::new();
        for address in old
            .flatten()
            .chain(aliases.flat_map(selector::hardware_addresses))
        {
            let address = address.to_ascii_lowercase();
            if !address.contains('*') && !found.contains(&address) {
                found.push(address);
            }
        }
        found
    }

    /// The first address that the control planes share.
    pub fn vip(&self) -> Option<IpAddr> {
        let old = self
            .devices()
            .into_iter()
            .filter_map(|device| device.text_at("vip.ip"));
        let new = self
            .all("Layer2VIPConfig")
            .chain(self.all("HCloudVIPConfig"));
        old.chain(new.filter_map(|vip| vip.text_at("name")))
            .find_map(|address| address.parse().ok())
    }

    /// The installer; none if there is none or it is no image, which [`validate`](Self::validate) says.
    pub fn installer(&self) -> Option<Installer> {
        self.text_at(self.installer_path())?.parse().ok()
    }

    /// The disk to install on. A selector counts before a path, as in Talos.
    pub fn install_disk(&self) -> Option<InstallDisk> {
        if let Some(expression) =
            self.text_at("UnattendedInstallConfig.provisioning.diskSelector.match")
        {
            return Some(InstallDisk::of_expression(expression));
        }
        let fields = self
            .at("machine.install.diskSelector")
            .map_or(&[][..], Node::fields);
        let selector: BTreeMap<_, _> = (fields.iter().filter(|(_, value)| !value.is_empty()))
            .filter_map(|(key, value)| Some((key.clone(), value.text()?.to_owned())))
            .collect();
        if selector.is_empty() {
            self.text_at("machine.install.disk")
                .map(|path| InstallDisk::Path(path.to_owned()))
        } else {
            Some(InstallDisk::Selector(selector))
        }
    }

    /// The image of a component; none if it is disabled, not configured on this role, or left to
    /// the default of the node's Talos.
    pub fn image(&self, component: Component) -> Option<String> {
        let image = self.text_at(&self.field_of(component, "image"))?;
        self.is_enabled(component).then(|| image.to_owned())
    }

    /// The version in the tag of a component's [`image`](Self::image).
    pub fn version(&self, component: Component) -> Option<Version> {
        Reference::of(&self.image(component)?).version()
    }

    /// Sets the image of a component, unless it is disabled or not configured on this role.
    /// True if anything changed.
    pub(crate) fn set_image(&mut self, component: Component, image: &str) -> bool {
        self.is_enabled(component) && self.set(&self.field_of(component, "image"), image)
    }

    /// Sets the version of a component as [`set_image`](Self::set_image) does. Registry, name and
    /// the suffixes `-fat` and `-slim` stay; a digest of another version goes.
    pub fn set_version(&mut self, component: Component, version: Version) -> bool {
        let image = match self.image(component) {
            Some(image) if Reference::of(&image).version() == Some(version) => image,
            Some(image) => Reference::of(&image).at(version),
            None => component.default_image(version),
        };
        self.set_image(component, &image)
    }

    /// The extra arguments of a component, without dashes; one with several values once for each.
    pub fn extra_arguments(&self, component: Component) -> Vec<(String, String)> {
        let arguments = self.at(&self.field_of(component, "extraArgs"));
        let mut found = Vec::new();
        for (name, value) in arguments.map_or(&[][..], Node::fields) {
            let values = value
                .text()
                .into_iter()
                .chain(value.items().iter().filter_map(Node::text));
            found.extend(values.map(|value| (name.clone(), value.to_owned())));
        }
        found
    }

    /// The certificate of the Talos API's CA, as PEM.
    pub fn os_ca_certificate(&self) -> Option<String> {
        secrets::decode(self.text_at("machine.ca.crt")?)
    }

    pub(super) fn installer_path(&self) -> &'static str {
        match self.at("UnattendedInstallConfig") {
            Some(_) => "UnattendedInstallConfig.installer.image",
            None => "machine.install.image",
        }
    }

    fn is_enabled(&self, component: Component) -> bool {
        let is_on_role = component == Component::Kubelet || self.role() == Some(Role::ControlPlane);
        let switch = component.switch().and_then(|switch| self.at(switch));
        is_on_role
            && !switch.is_some_and(Node::is_true)
            && self.text_at(&format!("{}.enabled", component.kind())) != Some("false")
    }

    fn field_of(&self, component: Component, field: &str) -> String {
        match self.at(component.kind()) {
            Some(_) => format!("{}.{field}", component.kind()),
            None => format!("{}.{field}", component.section()),
        }
    }

    fn either(&self, new: &str, old: &str) -> Option<String> {
        self.text_at(new)
            .or_else(|| self.text_at(old))
            .map(str::to_owned)
    }

    /// The interfaces of the `v1alpha1` document, each followed by its VLANs.
    fn devices(&self) -> Vec<&Node> {
        let used = self
            .interfaces()
            .iter()
            .filter(|device| !device.at("ignore").is_some_and(Node::is_true));
        used.flat_map(|device| std::iter::once(device).chain(device.items_at("vlans")))
            .collect()
    }

    fn set(&mut self, path: &str, text: &str) -> bool {
        let (kind, field) = split(path);
        let Some(root) = self
            .root_mut(kind)
            .filter(|root| root.text_at(field) != Some(text))
        else {
            return false;
        };
        root.entry_at(field).value = Value::Text(text.to_owned());
        true
    }
}
