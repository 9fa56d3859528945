//! The cluster of a repository, whichever tool it was written for.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};

use nico_sops::Keys;
use nico_talos_config::{Configuration, Secrets, Version};

use crate::encryption::Encryption;
use crate::error::Error;
use crate::files::Files;
use crate::node::{Cluster, Node};
use crate::rendered::Rendered;
use crate::secrets_file::{self, SecretsFile};
use crate::talhelper::Talhelper;
use crate::topf::Topf;
use crate::yaml::Yaml;
use crate::{lag, search, talosconfig};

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
    /// Things that are probably not meant as they are, one sentence each. See also [`Self::all_warnings`].
    pub warnings: Vec<String>,
    /// The folder of `talconfig.yaml`, `topf.yaml` or the rendered files.
    folder: PathBuf,
    endpoint: String,
    source: Source,
    /// The file and the variables that were read; none for rendered files.
    declaration: Option<(PathBuf, BTreeMap<String, String>)>,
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
        Self::read_with_environment(folder, keys, environment())
    }

    /// As [`Self::read`], also for a new cluster, whose secrets file is not there yet. Then [`Self::secrets`] is
    /// none, and [`Self::configuration`] an error. Read it again after [`Self::create_secrets`].
    ///
    /// # Errors
    /// The others of [`Self::read`], also for a secrets file that is empty, cut off, or cannot be decrypted.
    pub fn read_without_secrets(folder: impl AsRef<Path>, keys: &Keys) -> Result<Self, Error> {
        Self::declared(folder.as_ref(), keys, environment())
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
        let repository = Self::declared(folder.as_ref(), keys, environment)?;
        match repository.missing_secrets() {
            Some(name) => Err(Error::NoSecrets(name)),
            None => Ok(repository),
        }
    }

    fn declared(
        start: &Path,
        keys: &Keys,
        environment: BTreeMap<String, String>,
    ) -> Result<Self, Error> {
        let found = search::declaration(start)?;
        let folder = found.file.parent().unwrap_or(&found.root);
        let mut files = Files::new(&found.root, folder, keys);
        let variables = environment.clone();
        let source = if found.is_topf {
            Source::Topf(Box::new(Topf::read(&mut files, &found.file, variables)?))
        } else {
            let talhelper = Talhelper::read(&mut files, &found.file, variables)?;
            Source::Talhelper(Box::new(talhelper))
        };
        let mut repository = Self::new(files, source)?;
        repository.declaration = Some((found.file, environment));
        Ok(repository)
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
            Source::Topf(topf) => (&topf.cluster, topf.nodes(&mut files)?),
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
            endpoint: cluster.endpoint.clone(),
            source,
            declaration: None,
            entries,
        })
    }

    /// [`Self::warnings`], followed by those of the templates that have run so far. Which parts of a
    /// template run can depend on the version of Talos on a node.
    pub fn all_warnings(&self) -> Vec<String> {
        let of_templates = match &self.source {
            Source::Talhelper(talhelper) => talhelper.memory.warnings(),
            Source::Topf(topf) => topf.memory.warnings(),
            Source::Rendered(_) => Vec::new(),
        };
        [self.warnings.clone(), of_templates].concat()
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
    /// is recognised by its name and its origin. Also if the repository was read without secrets.
    pub fn configuration(&self, node: &Node, running: Version) -> Result<Configuration, Error> {
        if let Some(name) = self.missing_secrets() {
            return Err(Error::SecretsToCome(name));
        }
        self.generate(node, running)
    }

    /// As [`Self::configuration`], but with placeholders if the cluster has no secrets yet. It tells what
    /// a node will get, and must not be sent to one.
    ///
    /// # Errors
    /// The others of [`Self::configuration`].
    pub fn preview(&self, node: &Node, running: Version) -> Result<Configuration, Error> {
        self.generate(node, running)
    }

    /// Whether the repository leaves out the version of Talos or of Kubernetes.
    pub fn has_unpinned_version(&self) -> bool {
        match &self.source {
            Source::Talhelper(talhelper) => talhelper.cluster.unpinned.contains(&true),
            Source::Topf(topf) => topf.cluster.unpinned.contains(&true),
            Source::Rendered(_) => false,
        }
    }

    /// Takes the versions that the cluster runs for those that the repository leaves out.
    ///
    /// # Errors
    /// If the configuration of a node cannot be generated for them.
    pub fn assume_versions(&mut self, talos: Version, kubernetes: Version) -> Result<(), Error> {
        let mut files = self.files(&Keys::default());
        let assume = |cluster: &mut Cluster| {
            let versions = [
                (&mut cluster.talos, talos),
                (&mut cluster.kubernetes, kubernetes),
            ];
            for ((version, running), is_unpinned) in versions.into_iter().zip(cluster.unpinned) {
                if is_unpinned {
                    *version = running;
                }
            }
            (cluster.talos, cluster.kubernetes)
        };
        ((self.talos, self.kubernetes), self.entries) = match &mut self.source {
            Source::Talhelper(talhelper) => (assume(&mut talhelper.cluster), talhelper.nodes()?),
            Source::Topf(topf) => (assume(&mut topf.cluster), topf.nodes(&mut files)?),
            Source::Rendered(_) => return Ok(()),
        };
        self.nodes = self.entries.iter().map(|(node, _)| node.clone()).collect();
        Ok(())
    }

    fn generate(&self, node: &Node, running: Version) -> Result<Configuration, Error> {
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

    /// The folder of `talconfig.yaml`, `topf.yaml` or the rendered files.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// The URL of Kubernetes' API, such as `https://192.0.2.10:6443`.
    pub fn endpoint(&self) -> &str {
        &self.endpoint
    }

    /// The secrets of the cluster; none for rendered files, and if their file was not there.
    pub fn secrets(&self) -> Option<&Secrets> {
        let file = self.source.secrets().filter(|file| file.is_there)?;
        Some(&file.secrets)
    }

    /// The path at which the secrets are, or will be; none for rendered files.
    pub fn secrets_file(&self) -> Option<&Path> {
        Some(&self.source.secrets()?.path)
    }

    /// The program that keeps the secrets in place of [`Self::secrets_file`].
    pub fn secrets_provider(&self) -> Option<&str> {
        self.source.provider()?.1.text()
    }

    /// The name of the secrets file, if it was not there.
    fn missing_secrets(&self) -> Option<String> {
        let file = self.source.secrets().filter(|file| !file.is_there)?;
        Some(match self.secrets_provider() {
            Some(program) => format!("the output of `{program} secrets get {}`", self.name),
            None => self.files(&Keys::default()).name(&file.path),
        })
    }

    /// Makes the secrets of a new cluster, and writes them to [`Self::secrets_file`], encrypted by `.sops.yaml`:
    /// whole or not at all, only if these keys or the repository's decrypt them, and never over a file. False if
    /// there are secrets already, also if another process was faster. `self` stays as it was read.
    /// With a [`Self::secrets_provider`], that program stores them instead.
    ///
    /// # Errors
    /// If no rule of `.sops.yaml` encrypts all of the file for a key at hand; if there is a file that cannot be
    /// used; if the file was there when the repository was read, and is gone.
    pub fn create_secrets(&self, keys: &Keys) -> Result<bool, Error> {
        let (Some(file), Some((declaration, environment))) =
            (self.source.secrets(), &self.declaration)
        else {
            return Ok(false);
        };
        // Secrets may have come since, also under another name that the tool takes.
        let now = Self::declared(declaration, keys, environment.clone())?;
        match (
            now.missing_secrets(),
            now.secrets_file(),
            now.source.provider(),
        ) {
            (Some(name), ..) if file.is_there => Err(Error::NoSecrets(name)),
            (Some(_), _, Some((topf, field))) => topf
                .store_new_secrets(field, &now.files(keys))
                .map(|()| true),
            (Some(_), Some(path), _) if secrets_file::create(&now.files(keys), path)? => Ok(true),
            (Some(_), ..) => {
                Self::read_with_environment(declaration, keys, environment.clone()).map(|_| false)
            }
            (None, ..) => Ok(false),
        }
    }

    /// The repository's own talosconfig, if there is one: that of `TALOSCONFIG` in its settings for mise, or one in
    /// `clusterconfig/`, beside the files, or above them.
    pub fn talosconfig(&self) -> Option<PathBuf> {
        talosconfig::find(&self.folder, &self.root)
    }

    /// The path to write the talosconfig to, whose folder need not exist: that of `TALOSCONFIG` in the settings for
    /// mise, or that of the one in [`Self::folder`], or else where the tool's users have it.
    pub fn talosconfig_path(&self) -> PathBuf {
        let default = match self.tool() {
            Tool::Talhelper => "clusterconfig/talosconfig",
            Tool::Topf | Tool::Rendered => "talosconfig",
        };
        talosconfig::place(&self.folder, &self.root, default)
    }

    /// Encryption for the age recipients of the secrets file, or else for those that `.sops.yaml` gives it.
    ///
    /// # Errors
    /// If there are none; the message says how to add one.
    pub fn encryption(&self) -> Result<Encryption, Error> {
        Encryption::of(&self.files(&Keys::default()), self.secrets_file())
    }

    fn files(&self, keys: &Keys) -> Files {
        Files::new(&self.root, &self.folder, keys)
    }
}

impl Source {
    fn provider(&self) -> Option<(&Topf, &Yaml)> {
        match self {
            Self::Topf(topf) => Some((topf, topf.secrets_provider()?)),
            _ => None,
        }
    }

    fn secrets(&self) -> Option<&SecretsFile> {
        match self {
            Self::Talhelper(talhelper) => Some(&talhelper.secrets),
            Self::Topf(topf) => Some(&topf.secrets),
            Self::Rendered(_) => None,
        }
    }
}

/// The variables of this process that are text.
fn environment() -> BTreeMap<String, String> {
    std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
        .collect()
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
