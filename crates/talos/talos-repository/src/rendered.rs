//! A folder of finished machine configurations, one for each node.

use nico_talos_config::{Component, Configuration, Role, Version};
use nico_yaml::Origin;

use crate::error::Error;
use crate::files::{Content, Files};
use crate::node::{Cluster, Node};
use crate::yaml::{Checked as _, Yaml};

pub(crate) struct Rendered {
    pub(crate) cluster: Cluster,
    entries: Vec<(Node, Configuration)>,
}

impl Rendered {
    pub(crate) fn read(files: &mut Files) -> Result<Self, Error> {
        let mut found = Vec::new();
        for path in files.list(&files.folder)? {
            if !path.is_file()
                || path
                    .extension()
                    .is_none_or(|end| end != "yaml" && end != "yml")
            {
                continue;
            }
            let name = files.name(&path);
            let stem = path
                .file_stem()
                .unwrap_or_default()
                .to_string_lossy()
                .into_owned();
            // What `talosctl gen secrets` wrote is often beside them, and need not be decrypted.
            if stem.starts_with("secrets") || stem.starts_with("talsecret") {
                continue;
            }
            match configuration(files.content(&path)?, &name)? {
                None => files.warn(format!(
                    "{name}: skipped, because the file is not a complete machine configuration"
                )),
                Some(base) if is_base(&stem, &base) => {
                    files.warn(format!(
                        "{name}: skipped, because the file has neither a host name nor an address"
                    ));
                }
                Some(configuration) => found.push((Origin::new(&name, 0), stem, configuration)),
            }
        }
        // Workers of some versions do not have the name of the cluster.
        let name = found
            .iter()
            .find_map(|(.., configuration)| configuration.cluster_name())
            .unwrap_or_default();
        let mut entries: Vec<(Node, Configuration)> = Vec::new();
        for (origin, stem, configuration) in found {
            if let Some((node, first)) = entries.first()
                && first.os_ca_certificate() != configuration.os_ca_certificate()
            {
                let problem = format!(
                    "the file's secrets differ from those in {}; keep only one cluster in a \
                     directory",
                    node.origin
                );
                return Err(Error::invalid(&origin, problem));
            }
            let own = stem.strip_prefix(&format!("{name}-")).unwrap_or(&stem);
            let own = configuration.hostname().unwrap_or_else(|| own.to_owned());
            let addresses = configuration
                .addresses()
                .iter()
                .map(ToString::to_string)
                .collect();
            entries.push((
                Node::new(&own, addresses, &origin, &configuration, None)?,
                configuration,
            ));
        }
        let mut by_role: Vec<_> = entries.iter().collect();
        by_role.sort_by_key(|(node, _)| node.role != Role::ControlPlane);
        let (first, leading) = by_role
            .first()
            .ok_or_else(|| Error::NothingRendered(files.folder.clone()))?;
        let talos = entries.iter().map(|(node, _)| node.installer.version());
        let kubernetes = entries.iter().flat_map(|(_, all)| {
            [
                all.version(Component::ApiServer),
                all.version(Component::Kubelet),
            ]
        });
        let missing = || {
            Error::invalid(
                &first.origin,
                "the file has no kubelet image with a version tag",
            )
        };
        let cluster = Cluster {
            name,
            unpinned: [false; 2],
            endpoint: leading.endpoint().unwrap_or_default(),
            talos: newest("Talos", talos.flatten().collect(), files).ok_or_else(missing)?,
            kubernetes: newest("Kubernetes", kubernetes.flatten().collect(), files)
                .ok_or_else(missing)?,
        };
        Ok(Self { cluster, entries })
    }

    /// The nodes, each with the index of its file.
    pub(crate) fn nodes(&self) -> Vec<(Node, usize)> {
        self.entries
            .iter()
            .map(|(node, _)| node.clone())
            .zip(0..)
            .collect()
    }

    pub(crate) fn configuration(&self, index: usize) -> Configuration {
        self.entries[index].1.clone()
    }
}

/// None for a patch or any other file.
fn configuration(content: Content, name: &str) -> Result<Option<Configuration>, Error> {
    let (documents, secrets) = match content {
        Content::Plain(text) => (nico_yaml::read(&text, name, 1)?, Vec::new()),
        Content::Decrypted(decrypted) => (decrypted.documents, decrypted.secrets),
    };
    let is_whole = |document: &Yaml| {
        let machine = document.field("machine");
        document.field("version").is_some()
            && machine.is_some_and(|machine| machine.field("token").is_some())
    };
    if !documents.iter().any(is_whole) {
        return Ok(None);
    }
    let mut configuration = Configuration::from_documents(documents, name)
        .map_err(|error| Error::from(error).without(&secrets))?;
    for secret in &secrets {
        configuration.mark_secret(secret);
    }
    Ok(Some(configuration))
}

/// True for the output of `talosctl gen config` before the patches of a node.
fn is_base(stem: &str, configuration: &Configuration) -> bool {
    matches!(stem, "controlplane" | "worker")
        && configuration.hostname().is_none()
        && configuration.addresses().is_empty()
}

fn newest(what: &str, mut versions: Vec<Version>, files: &mut Files) -> Option<Version> {
    versions.sort();
    let (oldest, newest) = (*versions.first()?, *versions.last()?);
    if oldest != newest {
        files.warn(format!(
            "the files have {what} versions from {oldest} to {newest}; using {newest} as the \
             cluster's version"
        ));
    }
    Some(newest)
}
