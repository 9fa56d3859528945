//! Mistakes for which a Talos refuses a configuration, found before a node is asked.
//!
//! These are the ones that come from moving between versions. The node checks much more.

use nico_yaml::{Error, Node};

use super::Configuration;
use crate::document::Document;
use crate::image::Installer;
use crate::path::{Path, is_among};
use crate::role::Role;
use crate::schema::{self, Shape};
use crate::version::Version;

/// Documents, and the old fields that must not stand beside them (`V1Alpha1ConflictValidate`).
/// A field with `?` may be there if it is empty or false.
const CONFLICTS: &[(&str, &str)] = &[
    ("HostnameConfig", "machine.features.stableHostname?"),
    (
        "ResolverConfig",
        "machine.network.nameservers? machine.network.searchDomains? machine.network.disableSearchDomain?",
    ),
    ("ResolverConfig.hostDNS", "machine.features.hostDNS"),
    (
        "TimeSyncConfig",
        "machine.time.servers? machine.time.disabled? machine.time.bootTimeout?",
    ),
    ("KubeSpanConfig", "machine.network.kubespan"),
    ("UnattendedInstallConfig", "machine.install"),
    ("DiscoveryIdentityConfig", "cluster.id? cluster.secret?"),
    (
        "KubeClusterConfig",
        "cluster.clusterName? cluster.controlPlane.endpoint?",
    ),
    ("KubeletConfig", "machine.kubelet"),
    (
        "KubeNodeConfig",
        "machine.nodeLabels machine.nodeAnnotations machine.nodeTaints machine.kubelet.nodeIP \
         machine.kubelet.registerWithFQDN machine.kubelet.skipNodeRegistration \
         cluster.allowSchedulingOnControlPlanes cluster.allowSchedulingOnMasters",
    ),
    ("KubeNetworkConfig", "cluster.network"),
    ("KubeFlannelCNIConfig", "cluster.network"),
    ("KubePrismConfig", "machine.features.kubePrism"),
    (
        "KubeTalosAPIAccessConfig",
        "machine.features.kubernetesTalosAPIAccess",
    ),
    (
        "KubeAPIServerConfig",
        "cluster.apiServer cluster.controlPlane.localAPIServerPort?",
    ),
    (
        "KubeControllerManagerConfig",
        "cluster.controllerManager machine.controlPlane.controllerManager",
    ),
    (
        "KubeSchedulerConfig",
        "cluster.scheduler machine.controlPlane.scheduler",
    ),
    ("KubeProxyConfig", "cluster.proxy"),
    ("KubeCoreDNSConfig", "cluster.coreDNS"),
    (
        "KubeAdmissionControlConfig",
        "cluster.apiServer.admissionControl?",
    ),
    ("KubeAPIServerCAConfig", "cluster.ca"),
    ("KubeAggregatorCAConfig", "cluster.aggregatorCA"),
    ("KubeServiceAccountConfig", "cluster.serviceAccount"),
    (
        "KubeEtcdEncryptionConfig",
        "cluster.secretboxEncryptionSecret? cluster.aescbcEncryptionSecret?",
    ),
];

const CONTROL_PLANE_ONLY: &str = "KubeAuthorizerConfig KubeEtcdEncryptionConfig KubeServiceAccountConfig KubeTalosAPIAccessConfig";

impl Configuration {
    /// The mistakes for which this Talos would refuse the configuration; empty if none is known.
    pub fn validate(&self, talos: Version) -> Vec<Error> {
        let mut errors = Vec::new();
        for document in &self.documents {
            errors.extend(self.kind_error(document, talos));
            for (key, value) in document.root.fields() {
                type_errors(value, &document.path().child(key), &mut errors);
            }
        }
        errors.extend(self.hostname_error());
        errors.extend(self.conflicts());
        if let (Some(node), None) = (self.at("machine.type"), self.role()) {
            errors.push(node.error("machine.type must be controlplane or worker"));
        }
        if let Some(arguments) = self.at("machine.install.extraKernelArgs")
            && !arguments.is_empty()
            && self
                .at("machine.install.grubUseUKICmdline")
                .is_some_and(Node::is_true)
        {
            errors.push(arguments.error(
                "machine.install.extraKernelArgs cannot be combined with grubUseUKICmdline, which \
                 is generated for Talos 1.12 and later; move the arguments into the schematic, or \
                 set machine.install.grubUseUKICmdline to false",
            ));
        }
        let path = self.installer_path();
        if let Some(image) = self.at(path).filter(|image| !image.is_empty())
            && image
                .text()
                .is_none_or(|text| text.parse::<Installer>().is_err())
        {
            errors.push(image.error(format!(
                "{path} is not a valid image reference; use REGISTRY/NAME:TAG"
            )));
        }
        let redacted = |error: &Error| Error::new(error.origin(), self.redacted(error.message()));
        errors.iter().map(redacted).collect()
    }

    fn kind_error(&self, document: &Document, talos: Version) -> Option<Error> {
        let kind = document.kind();
        let message = match schema::since(kind) {
            Some(minor) if !talos.is_from(minor) => {
                format!(
                    "{kind} requires Talos 1.{minor}, but this configuration is for {}",
                    talos.series()
                )
            }
            None if !document.is_legacy() && !talos.is_from(schema::ALL_KINDS_UP_TO + 1) => {
                format!("Talos {} has no document kind {kind}", talos.series())
            }
            _ if is_among(kind, CONTROL_PLANE_ONLY) && self.role() == Some(Role::Worker) => {
                format!("{kind} is only valid on control plane nodes; move it to their patches")
            }
            _ => return None,
        };
        Some(document.root.error(message))
    }

    fn hostname_error(&self) -> Option<Error> {
        let document = self.at("HostnameConfig")?;
        let (node, problem) = if let Some(old) = self
            .at("machine.network.hostname")
            .filter(|old| !old.is_empty())
        {
            (
                old,
                "the host name is set both by machine.network.hostname and by HostnameConfig, \
                 which is generated for Talos 1.12 and later",
            )
        } else if document.text_at("auto").is_some_and(|auto| auto != "off") {
            let name = document.at("hostname").filter(|name| !name.is_empty())?;
            (
                name,
                "HostnameConfig sets a hostname, but `auto` still generates one",
            )
        } else {
            return None;
        };
        let name = node.text().filter(|_| !node.is_secret).unwrap_or("NAME");
        Some(node.error(format!(
            "{problem}; use this instead:\n\napiVersion: v1alpha1\nkind: HostnameConfig\nauto: \
             \"off\"\nhostname: {name}"
        )))
    }

    fn conflicts(&self) -> Vec<Error> {
        let mut errors = Vec::new();
        let mut reported = Vec::new();
        for (new, fields) in CONFLICTS {
            let Some(document) = self.at(new).filter(|node| !node.is_empty()) else {
                continue;
            };
            for field in fields.split_ascii_whitespace() {
                let old = field.trim_end_matches('?');
                let is_zero =
                    |node: &Node| node.is_empty() || matches!(node.text(), Some("false" | "0"));
                let Some(node) = self.at(old).filter(|node| old == field || !is_zero(node)) else {
                    continue;
                };
                if reported.iter().any(|section| old.starts_with(section)) {
                    continue;
                }
                reported.push(old);
                // The mistake is in the one that a person wrote.
                errors.push(match &node.origin {
                    Some(_) => node.error(format!(
                        "{old} cannot be combined with {new}, which replaces it; move the setting \
                         there"
                    )),
                    None => document.error(format!(
                        "{new} cannot be combined with {old}, which is generated for this Talos \
                         version; move the setting there, or remove {old} with `$patch: delete`"
                    )),
                });
            }
        }
        errors
    }
}

fn type_errors(node: &Node, path: &Path, errors: &mut Vec<Error>) {
    let shape = schema::shape(Shape::Fields, path);
    let is_certain = path.is_within(&["machine", "cluster", "debug"])
        || schema::since(path.kind()).is_some_and(|minor| minor <= schema::ALL_KINDS_UP_TO);
    if !is_certain || shape == Shape::Free || shape == Shape::Texts {
        return;
    }
    if let Some(expected) = schema::expected_type(node, path) {
        errors.push(node.error(format!(
            "{} must be {expected}, without quotes",
            path.label()
        )));
    }
    for item in node.items() {
        type_errors(item, path, errors);
    }
    for (key, value) in node.fields() {
        type_errors(value, &path.child(key), errors);
    }
}
