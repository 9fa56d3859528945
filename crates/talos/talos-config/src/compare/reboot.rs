//! Reboots that Talos up to 1.13 asks for, because it compares fields and not their meaning.
//!
//! A cluster that began before 1.12 has fields that are no longer generated. That they go is no
//! difference, but for its Talos a reason to reboot.

use std::collections::BTreeSet;

use nico_yaml::Node;

use super::effect::WITHOUT_REBOOT;
use super::form::canonical;
use crate::configuration::Configuration;
use crate::document::LEGACY;
use crate::path::Path;
use crate::schema::Shape;
use crate::version::Version;

/// The fields for which this Talos would refuse `wanted` without a reboot; none from 1.14 on.
pub fn reboot_reasons(
    running: &Configuration,
    wanted: &Configuration,
    talos: Version,
) -> Vec<String> {
    let mut reasons = Vec::new();
    if !talos.is_from(14) {
        let [before, after] =
            [running, wanted].map(|configuration| configuration.all(LEGACY).next());
        collect(before, after, &Path::default(), &mut reasons);
    }
    reasons
}

fn collect(before: Option<&Node>, after: Option<&Node>, path: &Path, reasons: &mut Vec<String>) {
    if *path == Path::default() || path.is(&["machine", "machine.features"]) {
        let fields = [before, after].into_iter().flatten().flat_map(Node::fields);
        for key in fields.map(|(key, _)| key).collect::<BTreeSet<_>>() {
            let [before, after] = [before, after].map(|node| node?.get(key));
            collect(before, after, &path.child(key), reasons);
        }
    } else if !path.is(WITHOUT_REBOOT) {
        let [before, after] = [before, after].map(|node| canonical(node?, path, Shape::Fields));
        if before != after {
            reasons.push(path.label());
        }
    }
}

impl Configuration {
    /// The same configuration with the retired fields that `running` still has, so that their going
    /// is not among the [`reboot_reasons`]. It does not differ from this one.
    #[must_use]
    pub fn keeping_retired_fields(&self, running: &Self, talos: Version) -> Self {
        let mut kept = self.clone();
        if !talos.is_from(12) || talos.is_from(14) {
            return kept;
        }
        let hostname = self
            .at("HostnameConfig.hostname")
            .filter(|name| !name.is_empty());
        let can_be_old =
            hostname.is_some() || self.text_at("HostnameConfig.auto") == Some("stable");
        for (field, is_possible) in [
            ("machine.features.rbac", true),
            ("machine.features.apidCheckExtKeyUsage", true),
            ("machine.features.stableHostname", can_be_old),
        ] {
            if let Some(value) = running.at(field).filter(|value| value.is_true())
                && is_possible
                && self.at(field).is_none()
                && let Some(root) = kept.root_mut(LEGACY)
            {
                *root.entry_at(field) = value.value.clone().into();
                // Talos takes this field only without the document.
                if field.ends_with("stableHostname") {
                    if let Some(hostname) = hostname {
                        *root.entry_at("machine.network.hostname") = hostname.clone();
                    }
                    kept.documents
                        .retain(|document| document.kind() != "HostnameConfig");
                }
            }
        }
        kept
    }
}
