//! `TAL` rules: `talconfig.yaml` of talhelper.

mod talenv;

use std::collections::BTreeMap;
use std::net::IpAddr;

use crate::certainty::Doubt;
use crate::finding::{Finding, Severity};
use crate::kustomize;
use crate::load::{Document, Repository};
use crate::rules::{Rule, Whole};
use crate::yaml::Node;

/// An incomplete configuration, or nodes that share what must be unique.
pub static TAL001: Rule = Rule {
    id: "TAL001",
    title: "`talconfig.yaml` and `talenv.yaml` are complete, and per-node values are unique",
    severity: Severity::Error,
    consequence: "the configuration cannot be generated, or a node takes the place of another one",
    fix: "correct the value",
    page: include_str!("pages/TAL001.md"),
};

/// A missing patch file.
pub static TAL002: Rule = Rule {
    id: "TAL002",
    title: "the patches of `talconfig.yaml` exist",
    severity: Severity::Error,
    consequence: "the configuration cannot be generated",
    fix: "correct the path, or add the file",
    page: include_str!("pages/TAL002.md"),
};

/// An even number of control planes, or an incompatible Kubernetes version.
pub static TAL003: Rule = Rule {
    id: "TAL003",
    title: "the number of control plane nodes is odd, and Talos supports the Kubernetes version",
    severity: Severity::Info,
    consequence: "the loss of one machine more stops etcd, or the upgrade is refused",
    fix: "add or remove a control plane node, or use another version",
    page: include_str!("pages/TAL003.md"),
};

/// An installation disk whose name may change after a restart.
pub static TAL004: Rule = Rule {
    id: "TAL004",
    title: "the installation disk has a stable identifier",
    severity: Severity::Info,
    consequence: "after a reboot or a disk change, the name may refer to a disk with data",
    fix: "use `installDiskSelector` with the serial number of the disk",
    page: include_str!("pages/TAL004.md"),
};

/// Checks the rules of this module.
pub fn check(whole: &Whole<'_>) -> Vec<Finding> {
    let repository = whole.repository;
    let mut findings = Vec::new();
    for document in &repository.documents {
        let path = &repository.sources.get(document.file).path;
        let (folder, name) = path.rsplit_once('/').unwrap_or((".", path));
        match name {
            "talconfig.yaml" => {
                let (root, undefined) = talenv::substituted(repository, folder, &document.root);
                findings.extend(undefined.into_iter().map(|(at, name)| {
                    Finding::new(
                        &TAL001,
                        at,
                        format!("no talenv file defines the variable {name}"),
                    )
                    .consequence("the configuration cannot be generated")
                    .unproven(Doubt::Environment)
                    .fix("define it in talenv.yaml or talenv.sops.yaml")
                }));
                findings.extend(cluster(&root));
                findings.extend(nodes(&root));
                findings.extend(patches(repository, folder, &root));
                findings.extend(numbers(repository, folder, &document.root));
                findings.extend(disks(&root));
            }
            "talenv.yaml" => findings.extend(versions(document)),
            _ => {}
        }
    }
    findings
}

fn cluster(root: &Node) -> Vec<Finding> {
    let mut findings = Vec::new();
    let start = root.fields().first().map_or(root.at, |field| field.key_at);
    for key in ["clusterName", "endpoint"] {
        if root.text_of(key).is_none_or(str::is_empty) {
            let at = root.field(key).map_or(start, |field| field.key_at);
            findings.push(Finding::new(
                &TAL001,
                at,
                format!("the cluster has no `{key}`"),
            ));
        }
    }
    if let Some(endpoint) = root.get("endpoint") {
        let is_url = endpoint
            .text()
            .is_some_and(|text| text.starts_with("https://") && text.len() > 8);
        if !is_url && !endpoint.is_unknown() && endpoint.text().is_some_and(|text| !text.is_empty())
        {
            findings.push(Finding::new(
                &TAL001,
                endpoint.at,
                "the endpoint is no URL that begins with https://",
            ));
        }
    }
    let nodes = root.items_of("nodes");
    if nodes.is_empty() {
        let at = root.field("nodes").map_or(start, |field| field.key_at);
        findings.push(Finding::new(&TAL001, at, "the cluster has no `nodes`"));
    } else if !nodes.iter().any(is_control_plane) {
        let at = root.field("nodes").map_or(start, |field| field.key_at);
        findings.push(Finding::new(&TAL001, at, "no node is a control plane"));
    }
    findings
}

fn is_control_plane(node: &Node) -> bool {
    node.get("controlPlane")
        .is_some_and(|node| node.scalar_text() == Some("true") || node.is_unknown())
}

/// Values that must be unique to a node, with their names for messages.
fn own(node: &Node) -> Vec<(&'static str, &Node)> {
    let mut own = Vec::new();
    for (what, path) in [
        ("host name", &["hostname"][..]),
        ("address", &["ipAddress"]),
        ("disk serial", &["installDiskSelector", "serial"]),
    ] {
        own.extend(node.path(path).map(|value| (what, value)));
    }
    for interface in node.items_of("networkInterfaces") {
        let address = interface.path(&["deviceSelector", "hardwareAddr"]);
        own.extend(address.map(|value| ("hardware address", value)));
    }
    own
}

fn nodes(root: &Node) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut known: BTreeMap<(&str, String), &str> = BTreeMap::new();
    for node in root.items_of("nodes") {
        let name = node.text_of("hostname").unwrap_or("a node without a name");
        for key in ["hostname", "ipAddress"] {
            if node.get(key).is_none() {
                findings.push(Finding::new(
                    &TAL001,
                    node.at,
                    format!("the node has no `{key}`"),
                ));
            }
        }
        let disk = ["installDisk", "installDiskSelector"];
        if disk
            .iter()
            .all(|key| node.get(key).is_none_or(Node::is_null))
        {
            let message = "the node has neither `installDisk` nor `installDiskSelector`";
            findings.push(Finding::new(&TAL001, node.at, message));
        }
        for (what, value) in own(node) {
            if let Some(message) = malformed(what, value) {
                findings.push(Finding::new(&TAL001, value.at, message));
                continue;
            }
            let text = value.scalar_text().unwrap_or_default().to_ascii_lowercase();
            if let Some(other) = known.insert((what, text), name) {
                let message = format!("the {what} is that of {other} too");
                let finding = Finding::new(&TAL001, value.at, message);
                // The disks of virtual machines may have the same serial.
                findings.push(match what {
                    "disk serial" => finding.warning_if_new(),
                    _ => finding,
                });
            }
        }
        findings.extend(collisions(root, node));
        findings.extend(schematic(node));
    }
    findings
}

fn malformed(what: &str, value: &Node) -> Option<String> {
    let Some(text) = value.text() else {
        return Some(format!("the {what} is read as a number; it needs quotes"));
    };
    let is_right = match what {
        "address" => text
            .split(',')
            .map(str::trim)
            .all(|address| address.parse::<IpAddr>().is_ok() || is_domain(address)),
        "hardware address" => text.contains('*') || is_hardware_address(text),
        "host name" => is_label(text),
        _ => !text.is_empty(),
    };
    (!is_right && !value.is_unknown()).then(|| format!("{text:?} is no {what}"))
}

fn is_hardware_address(text: &str) -> bool {
    let parts: Vec<_> = text.split(':').collect();
    let is_byte =
        |part: &&str| part.len() == 2 && part.chars().all(|letter| letter.is_ascii_hexdigit());
    parts.len() == 6 && parts.iter().all(is_byte)
}

fn is_label(text: &str) -> bool {
    let is_letter = |letter: char| letter.is_ascii_alphanumeric() || matches!(letter, '-' | '.');
    (1..=63).contains(&text.len())
        && text.chars().all(is_letter)
        && !text.starts_with('-')
        && !text.ends_with('-')
}

/// True for a DNS name. A last label of digits alone is a malformed address.
fn is_domain(text: &str) -> bool {
    let last = text.rsplit('.').next().unwrap_or_default();
    let is_number = last.chars().all(|letter| letter.is_ascii_digit());
    !is_number && text.split('.').all(is_label)
}

/// Nodes that use the virtual IP address.
fn collisions(root: &Node, node: &Node) -> Vec<Finding> {
    let vips = node
        .items_of("networkInterfaces")
        .iter()
        .filter_map(|interface| interface.path(&["vip", "ip"]));
    let is_taken = |vip: &&Node| {
        let mut nodes = root.items_of("nodes").iter();
        vip.text().is_some() && nodes.any(|node| node.text_of("ipAddress") == vip.text())
    };
    vips.filter(is_taken)
        .map(|vip| {
            Finding::new(
                &TAL001,
                vip.at,
                "the shared address is the address of a node",
            )
        })
        .collect()
}

/// An Image Factory URL whose schematic is not a hash.
fn schematic(node: &Node) -> Option<Finding> {
    let url = node.get("talosImageURL").filter(|url| !url.is_unknown())?;
    let image = url.text()?.strip_prefix("factory.talos.dev/")?;
    // As in `installer`, `installer-secureboot` and `metal-installer`.
    let (_, schematic) = image
        .split_once('/')
        .filter(|(kind, _)| kind.contains("installer"))?;
    let hash = schematic.split(':').next()?;
    let is_hash = hash.len() == 64 && hash.chars().all(|letter| letter.is_ascii_hexdigit());
    let message = "the schematic of the image has not 64 hexadecimal digits";
    (!is_hash).then(|| Finding::new(&TAL001, url.at, message))
}

fn versions(document: &Document) -> Vec<Finding> {
    let fields = ["talosVersion", "kubernetesVersion"].into_iter();
    let wrong = fields.filter_map(|key| {
        let node = document.root.get(key).filter(|node| !node.is_unknown())?;
        let message = format!("`{key}` is not written as v1.2.3");
        minor(node)
            .is_none()
            .then(|| Finding::new(&TAL001, node.at, message))
    });
    wrong.collect()
}

/// The minor number of `v1.2.3`, also of `v1.2.3-beta.1`.
fn minor(node: &Node) -> Option<u32> {
    let text = node.text()?.strip_prefix('v')?;
    let release = text
        .split_once(['-', '+'])
        .map_or(Some(text), |(release, rest)| {
            let is_right = |letter: char| letter.is_ascii_alphanumeric() || "-+.".contains(letter);
            (!rest.is_empty() && rest.chars().all(is_right)).then_some(release)
        });
    let mut parts = release?.split('.');
    let numbers = [parts.next()?, parts.next()?, parts.next()?];
    let numbers = numbers.map(|part| part.parse::<u32>().ok());
    match (numbers, parts.next()) {
        ([Some(1), Some(minor), Some(_)], None) => Some(minor),
        _ => None,
    }
}

fn patches(repository: &Repository, folder: &str, root: &Node) -> Vec<Finding> {
    let mut lists = vec![root.items_of("patches")];
    for part in ["controlPlane", "worker"] {
        lists.extend(root.get(part).map(|part| part.items_of("patches")));
    }
    lists.extend(
        root.items_of("nodes")
            .iter()
            .map(|node| node.items_of("patches")),
    );
    let all = lists.into_iter().flatten();
    let missing = all.filter_map(|patch| {
        let path = patch.text()?.strip_prefix('@')?;
        let target = kustomize::join(folder, path);
        let exists = target.as_ref().is_some_and(|it| repository.exists(it));
        let finding = Finding::new(
            &TAL002,
            patch.at,
            format!("the patch {path} does not exist"),
        );
        (!exists && !patch.is_unknown())
            .then(|| kustomize::unless_ignored(repository, target.as_deref(), finding))
    });
    missing.collect()
}

fn numbers(repository: &Repository, folder: &str, root: &Node) -> Vec<Finding> {
    let mut findings = Vec::new();
    let count = root
        .items_of("nodes")
        .iter()
        .filter(|node| is_control_plane(node))
        .count();
    if count > 0 && count % 2 == 0 {
        let at = root.field("nodes").map_or(root.at, |field| field.key_at);
        let message = format!("the cluster has {count} control planes");
        findings.push(Finding::new(&TAL003, at, message).warning_if_new());
    }
    let environment =
        kustomize::join(folder, "talenv.yaml").and_then(|path| repository.sources.find(&path));
    let environment = environment.and_then(|file| repository.documents_of(file).first());
    let node = |key| {
        let own = root.get(key).filter(|node| minor(node).is_some());
        own.or_else(|| environment?.root.get(key))
    };
    if let (Some(talos), Some(kubernetes)) = (node("talosVersion"), node("kubernetesVersion"))
        && let (Some(version), Some(wanted)) = (minor(talos), minor(kubernetes))
    {
        // Each release of Talos supports six of Kubernetes: 1.10 those from 1.28 to 1.33.
        let (first, last) = (version + 18, version + 23);
        if version >= 6 && !(first..=last).contains(&wanted) {
            let message = format!("Talos 1.{version} supports Kubernetes 1.{first} to 1.{last}");
            findings.push(Finding::new(&TAL003, kubernetes.at, message).warning_if_new());
        }
    }
    findings
}

fn disks(root: &Node) -> Vec<Finding> {
    let fields = root
        .items_of("nodes")
        .iter()
        .filter_map(|node| node.field("installDisk"));
    let by_path = fields.filter(|field| {
        let path = field.node.text().unwrap_or_default();
        path.starts_with("/dev/") && !path.starts_with("/dev/disk/by-")
    });
    by_path
        .map(|field| {
            Finding::new(
                &TAL004,
                field.node.at,
                "the disk is named by its place, which may change",
            )
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use crate::load::parse;
    use crate::source::Sources;

    use super::*;

    #[test]
    fn versions_are_whole_and_may_be_of_a_test_release() {
        for (version, expected) in [
            ("v1.11.0", Some(11)),
            ("v1.11.0-beta.1", Some(11)),
            ("v1.11.0-alpha.0-12-gabcdef", Some(11)),
            ("v1.34.0+k3s1", Some(34)),
            ("v1.11", None),
            ("1.11.0", None),
            ("v1.11.0-", None),
            ("v1.11.0-beta 1", None),
            ("v1.11-beta.1", None),
        ] {
            let file = Sources::default().add(String::new(), String::new());
            let document = parse(file, &format!("version: {version}\n"))
                .documents
                .remove(0);
            assert_eq!(
                minor(document.get("version").unwrap()),
                expected,
                "{version}"
            );
        }
    }
}
