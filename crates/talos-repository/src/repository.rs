//! The cluster of a repository, whichever tool it was written for.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};

use nico_talos_config::{Configuration, Secrets, Version};

use crate::encryption::Encryption;
use crate::error::Error;
use crate::files::Files;
use crate::node::Node;
use crate::rendered::Rendered;
use crate::sops::Keys;
use crate::talhelper::Talhelper;
use crate::topf::Topf;
use crate::{lag, search};

/// The Talos cluster that a repository declares. It has all that it needs in memory: files that change later
/// have no effect on a configuration.
pub struct Repository {
    /// The name of the cluster.
    pub name: String,
    /// The top folder of the repository. The files in origins and messages are relative to it.
    pub root: PathBuf,
    /// The version of Talos. A node's own is that of its installer, and may be another.
    pub talos: Version,
    /// The version of Kubernetes.
    pub kubernetes: Version,
    /// The nodes, in the order of the files; at least one. Names, disks and network cards may occur twice.
    pub nodes: Vec<Node>,
    /// Things that are probably not meant as they are, one sentence each.
    pub warnings: Vec<String>,
    /// The folder of `talconfig.yaml`, `topf.yaml` or the rendered files.
    folder: PathBuf,
    source: Source,
    /// The nodes as they were read, each with the index of its entry in the source.
    entries: Vec<(Node, usize)>,
}

/// The kind of files that declare a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tool {
    /// `talconfig.yaml`.
    Talhelper,
    /// `topf.yaml`.
    Topf,
    /// Finished machine configurations.
    Rendered,
}

enum Source {
    Talhelper(Box<Talhelper>),
    Topf(Box<Topf>),
    Rendered(Rendered),
}

impl Repository {
    /// Reads the `talconfig.yaml` or `topf.yaml` that is in a folder or in its `talos/`, or else in another usual
    /// place of the same repository. `folder` may also be the file itself. Variables that no file defines are
    /// those of this process.
    ///
    /// # Errors
    /// If there is no such file or more than one, if the secrets are missing or cannot be decrypted, or if the
    /// configuration of a node cannot be generated for the repository's version of Talos.
    pub fn read(folder: impl AsRef<Path>, keys: &Keys) -> Result<Self, Error> {
        let environment = std::env::vars_os()
            .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
            .collect();
        Self::read_with_environment(folder, keys, environment)
    }

    /// As [`Self::read`], with these variables instead of those of the process.
    ///
    /// # Errors
    /// Those of [`Self::read`].
    pub fn read_with_environment(
        folder: impl AsRef<Path>,
        keys: &Keys,
        environment: BTreeMap<String, String>,
    ) -> Result<Self, Error> {
        let found = search::declaration(folder.as_ref())?;
        let folder = found.file.parent().unwrap_or(&found.root);
        let mut files = Files::new(&found.root, folder, keys);
        let source = if found.is_topf {
            Source::Topf(Box::new(Topf::read(&mut files, &found.file, environment)?))
        } else {
            let talhelper = Talhelper::read(&mut files, &found.file, environment)?;
            Source::Talhelper(Box::new(talhelper))
        };
        Self::new(files, source)
    }

    /// Reads finished machine configurations: one YAML file for each node. Encrypted ones are decrypted with the
    /// keys of the environment.
    ///
    /// # Errors
    /// If the folder has none, if they are of several clusters, or if one does not name its versions.
    pub fn rendered(folder: impl AsRef<Path>) -> Result<Self, Error> {
        let folder = search::absolute(folder.as_ref())?;
        let root = search::root_of(&folder);
        let mut files = Files::new(&root, &folder, &Keys::from_environment());
        let source = Source::Rendered(Rendered::read(&mut files)?);
        Self::new(files, source)
    }

    fn new(mut files: Files, source: Source) -> Result<Self, Error> {
        let (cluster, entries) = match &source {
            Source::Talhelper(talhelper) => (&talhelper.cluster, talhelper.nodes()?),
            Source::Topf(topf) => (&topf.cluster, topf.nodes()?),
            Source::Rendered(rendered) => (&rendered.cluster, rendered.nodes()),
        };
        let nodes: Vec<Node> = entries.iter().map(|(node, _)| node.clone()).collect();
        let mut warnings = std::mem::take(&mut files.warnings);
        warnings.extend(lag::warnings(&files, &cluster.endpoint, &nodes));
        Ok(Self {
            name: cluster.name.clone(),
            root: files.root,
            talos: cluster.talos,
            kubernetes: cluster.kubernetes,
            nodes,
            warnings,
            folder: files.folder,
            source,
            entries,
        })
    }

    /// The kind of files that was read.
    pub fn tool(&self) -> Tool {
        match self.source {
            Source::Talhelper(_) => Tool::Talhelper,
            Source::Topf(_) => Tool::Topf,
            Source::Rendered(_) => Tool::Rendered,
        }
    }

    /// The machine configuration of a node on which Talos `running` runs. The installer image in it is the
    /// repository's, whatever runs. A rendered file is returned as it is.
    ///
    /// # Errors
    /// If a patch does not fit the configuration of that version, or the node is not of this repository. A node
    /// is recognised by its name and its origin.
    pub fn configuration(&self, node: &Node, running: Version) -> Result<Configuration, Error> {
        let (_, index) = self
            .entries
            .iter()
            .find(|(known, _)| known.name == node.name && known.origin == node.origin)
            .ok_or_else(|| Error::UnknownNode(node.name.clone()))?;
        match &self.source {
            Source::Talhelper(talhelper) => talhelper.configuration(*index, running),
            Source::Topf(topf) => topf.configuration(*index, running),
            Source::Rendered(rendered) => Ok(rendered.configuration(*index)),
        }
    }

    /// The secrets of the cluster; none for rendered files.
    pub fn secrets(&self) -> Option<&Secrets> {
        match &self.source {
            Source::Talhelper(talhelper) => Some(&talhelper.secrets),
            Source::Topf(topf) => Some(&topf.secrets),
            Source::Rendered(_) => None,
        }
    }

    /// The repository's own talosconfig, if there is one: in `clusterconfig/`, beside the files, or above them.
    pub fn talosconfig(&self) -> Option<PathBuf> {
        search::upwards(&self.folder, &self.root)
            .flat_map(|folder| {
                ["clusterconfig/talosconfig", "talosconfig"].map(|name| folder.join(name))
            })
            .find(|path| path.is_file())
    }

    /// Encryption for the age recipients of the secrets file, or else for those that `.sops.yaml` gives it.
    ///
    /// # Errors
    /// If there are none; the message says how to add one.
    pub fn encryption(&self) -> Result<Encryption, Error> {
        let secrets = match &self.source {
            Source::Talhelper(talhelper) => Some(talhelper.secrets_file.as_path()),
            Source::Topf(topf) => Some(topf.secrets_file.as_path()),
            Source::Rendered(_) => None,
        };
        let files = Files::new(&self.root, &self.folder, &Keys::default());
        Encryption::of(&files, secrets)
    }
}

impl fmt::Debug for Repository {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("Repository")
            .field("name", &self.name)
            .field("root", &self.root)
            .field("talos", &self.talos)
            .field("kubernetes", &self.kubernetes)
            .field("nodes", &self.nodes)
            .field("warnings", &self.warnings)
            .finish_non_exhaustive()
    }
}
