//! `topf.yaml`, and the configurations that topf makes of it.
//!
//! The order is that of `internal/topf/nodes.go` in postfinance/topf: Talos' own generation, the installer image,
//! then the patches in `all/`, in the folder of the role, and in `node/HOST/`.

mod programs;
mod secrets;
mod sources;
mod values;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use nico_talos_config::{
    Configuration, Input, Installer, Role, Schematic, Series, Version, generate,
};
use nico_template::{Context, Memory, Value as Typed};

use crate::error::Error;
use crate::files::Files;
use crate::node::{Cluster, Node};
use crate::secrets_file::SecretsFile;
use crate::unknown;
use crate::yaml::{self, Checked as _, Value, Yaml};
use sources::{Source, documents, is_empty};

const FIELDS: &str =
    "clusterName clusterEndpoint patchesDir secretsPath secretsProvider nodesProvider nodes";
const NODE_FIELDS: &str = "host ip role";

/// Fields of the cluster that a node can have too.
const SHARED: &str = "talosVersion kubernetesVersion schematicId factory platform secureboot data";

/// A field that topf knows and refuses.
const UNSUPPORTED: &str = "configDir";

/// From this version on, the installation has a document of its own.
const INSTALL_DOCUMENT: Series = Series::new(1, 14);

pub(crate) struct Topf {
    pub(crate) cluster: Cluster,
    pub(crate) secrets: SecretsFile,
    pub(crate) memory: Memory,
    file: Yaml,
    /// The text of `file`.
    text: String,
    environment: BTreeMap<String, String>,
    /// The values of `file` that were encrypted.
    hidden: Vec<String>,
    entries: Vec<Entry>,
}

/// An entry of `nodes`.
struct Entry {
    fields: Yaml,
    role: Role,
    /// The file that `schematicId` names after `@`.
    schematic: Option<Source>,
    patches: Vec<Arc<Source>>,
}

impl Topf {
    pub(crate) fn read(
        files: &mut Files,
        path: &Path,
        environment: BTreeMap<String, String>,
    ) -> Result<Self, Error> {
        let (documents, hidden) = documents(files, path)?;
        let mut file = yaml::single(documents, &files.name(path))?;
        add_provided_nodes(&mut file, &files.folder).map_err(|error| error.without(&hidden))?;
        let known = |parent: &str, own: &str| match (parent, own) {
            ("", "") => Some(format!("{FIELDS} {SHARED} {UNSUPPORTED}")),
            ("", "nodes") => Some(format!("{NODE_FIELDS} {SHARED}")),
            _ => None,
        };
        let text = files.text(path)?;
        unknown::remove(&mut file, &text, known, files);
        Self::new(files, file, text, environment, &hidden).map_err(|error| error.without(&hidden))
    }

    fn new(
        files: &mut Files,
        file: Yaml,
        text: String,
        environment: BTreeMap<String, String>,
        hidden: &[String],
    ) -> Result<Self, Error> {
        file.only(&format!("{FIELDS} {SHARED}"))?;
        let cluster = Cluster::read(&file, "clusterEndpoint", files)?;
        let entries = entries(files, &file)?;
        let secrets = secrets::read(files, &file, &cluster.name)?;
        Ok(Self {
            cluster,
            secrets,
            memory: Memory::default(),
            file,
            text,
            environment,
            hidden: hidden.to_vec(),
            entries,
        })
    }

    /// The nodes, each with the index of its entry.
    pub(crate) fn nodes(&self, files: &mut Files) -> Result<Vec<(Node, usize)>, Error> {
        let mut nodes = Vec::new();
        for (index, entry) in self.entries.iter().enumerate() {
            let fields = &entry.fields;
            let host = fields.required("host")?.as_text()?;
            let addresses = vec![fields.text_of("ip")?.unwrap_or(host).to_owned()];
            let (configuration, schematic) = self.working_configuration(index, files)?;
            nodes.push((
                Node::new(
                    host,
                    addresses,
                    &fields.place(),
                    &configuration,
                    schematic.as_ref(),
                )?,
                index,
            ));
        }
        Ok(nodes)
    }

    /// A configuration from which the image and the disk of a node can be read.
    ///
    /// topf generates for the version that a node runs. Until the upgrade, the patches can therefore
    /// still be written for the minor version before the repository's.
    fn working_configuration(
        &self,
        index: usize,
        files: &mut Files,
    ) -> Result<(Configuration, Option<Schematic>), Error> {
        let talos = version(
            &self.entries[index].fields,
            "talosVersion",
            self.cluster.talos,
        )?;
        let wanted = self.with_schematic(index, talos);
        let problems = match &wanted {
            Ok((configuration, _)) => configuration
                .validate(talos)
                .iter()
                .map(ToString::to_string)
                .collect(),
            Err(error) => vec![error.to_string()],
        };
        if problems.is_empty() {
            return wanted;
        }
        let previous = Version::new(talos.major, talos.minor.saturating_sub(1), 0);
        let earlier = self.with_schematic(index, previous).ok();
        let Some(earlier) = earlier.filter(|(it, _)| it.validate(previous).is_empty()) else {
            return wanted;
        };
        for problem in problems {
            files.warn(format!(
                "A patch for Talos {} must be rewritten after the upgrade to {}: {problem}",
                previous.series(),
                talos.series()
            ));
        }
        Ok(earlier)
    }

    pub(crate) fn configuration(
        &self,
        index: usize,
        running: Version,
    ) -> Result<Configuration, Error> {
        Ok(self.with_schematic(index, running)?.0)
    }

    fn with_schematic(
        &self,
        index: usize,
        running: Version,
    ) -> Result<(Configuration, Option<Schematic>), Error> {
        let entry = &self.entries[index];
        let mut context = Context::new(
            self.data(entry, running)?,
            &self.environment,
            self.hidden.clone(),
            self.memory.recall(index),
        );
        context.is_strict = true;
        let shared = |context: &Context<'_>| context.data.get("Data").map(|it| it.plain());
        let before = shared(&context);
        let result = self.generate(entry, running, &mut context);
        if self.entries.len() > 1 && shared(&context) != before {
            context.memory.warn(format!(
                "{}: a template changes `.Data`. NICO keeps the change to one node, but in topf it reaches \
                 other nodes at random; change a `deepCopy` instead",
                self.file.field("data").unwrap_or(&self.file).place()
            ));
        }
        let (mut configuration, schematic) =
            result.map_err(|error| error.without(&context.secrets))?;
        for secret in &context.secrets {
            configuration.mark_secret(secret);
        }
        Ok((configuration, schematic))
    }

    fn generate(
        &self,
        entry: &Entry,
        running: Version,
        context: &mut Context<'_>,
    ) -> Result<(Configuration, Option<Schematic>), Error> {
        let setting = |key| self.owner(entry, key).text_of(key);
        let mut schematic = None;
        if let Some(source) = &entry.schematic {
            schematic = Some(Schematic::from_documents(source.documents(context)?)?);
        }
        let id = match (&schematic, setting("schematicId")?) {
            (None, Some(id)) => id.to_owned(),
            _ => schematic.clone().unwrap_or_default().id(),
        };
        let versioned = self.owner(entry, "talosVersion");
        let installer = Installer::factory(
            setting("factory")?.unwrap_or(Installer::FACTORY),
            setting("platform")?.unwrap_or("metal"),
            entry.fields.flag("secureboot")? || self.file.flag("secureboot")?,
            &id,
            version(&entry.fields, "talosVersion", self.cluster.talos)?,
        );
        context.data.set_field("SchematicID", Typed::of(id));

        let kubernetes = version(&entry.fields, "kubernetesVersion", self.cluster.kubernetes)?;
        let cluster = &self.cluster;
        let input = Input::new(
            &cluster.name,
            &cluster.endpoint,
            running,
            kubernetes,
            self.secrets.secrets.clone(),
        );
        let mut configuration = generate(&input, entry.role);
        let image = versioned
            .field("talosVersion")
            .unwrap_or(versioned)
            .with_text(installer.to_string());
        configuration.patch(&installation(&image, running).to_patch()?)?;
        for source in &entry.patches {
            for document in source.documents(context)? {
                if matches!(&document.value, Value::List(items) if !items.is_empty()) {
                    return Err(document.invalid(
                        "topf does not accept JSON patches; use a strategic merge patch",
                    ));
                }
                if !is_empty(&document) {
                    let patch = document.to_patch()?;
                    let is_secret = matches!(**source, Source::Documents(_, true));
                    configuration.patch(&if is_secret { patch.secret() } else { patch })?;
                }
            }
        }
        Ok((configuration, schematic))
    }

    /// The node if it has this field, else the cluster.
    fn owner<'a>(&'a self, entry: &'a Entry, key: &str) -> &'a Yaml {
        entry
            .fields
            .field(key)
            .map_or(&self.file, |_| &entry.fields)
    }
}

/// The field that names a provider, unless it is empty.
fn provider<'a>(file: &'a Yaml, key: &str) -> Option<&'a Yaml> {
    file.field(key).filter(|field| field.text() != Some(""))
}

/// Appends the nodes that `nodesProvider` prints to `nodes`.
fn add_provided_nodes(file: &mut Yaml, folder: &Path) -> Result<(), Error> {
    let Some(field) = provider(file, "nodesProvider") else {
        return Ok(());
    };
    let arguments = ["nodes", file.required("clusterName")?.as_text()?];
    let Some(provided) = programs::provided(field, &arguments, folder)? else {
        return Ok(());
    };
    let Value::List(more) = &provided.value else {
        return Err(field.invalid("the provider must print a list of nodes"));
    };
    let nodes = field.with(Value::List([file.list("nodes")?, more.as_slice()].concat()));
    let mut fields = file.as_fields()?.to_vec();
    fields.retain(|(name, _)| name != "nodes");
    fields.push(("nodes".to_owned(), nodes));
    file.value = Value::Map(fields);
    Ok(())
}

/// The version in a field of a node, or else the cluster's.
fn version(node: &Yaml, key: &str, of_cluster: Version) -> Result<Version, Error> {
    node.field(key)
        .map_or(Ok(of_cluster), |_| node.version(key))
}

/// The patch with the installer image. Its document needs a disk, for which topf takes that of `talosctl gen config`.
fn installation(image: &Yaml, running: Version) -> Yaml {
    if running.series() < INSTALL_DOCUMENT {
        return image.under("machine.install.image");
    }
    let disk = image
        .with_text(r#"disk.dev_path == "/dev/sda""#)
        .under("match");
    let provisioning = vec![
        ("diskSelector", Some(disk)),
        ("wipe", Some(image.with(Value::Bool(false)))),
    ];
    image.with_fields(vec![
        ("apiVersion", Some(image.with_text("v1alpha1"))),
        ("kind", Some(image.with_text("UnattendedInstallConfig"))),
        ("installer", Some(image.under("image"))),
        ("provisioning", Some(image.with_fields(provisioning))),
    ])
}

fn entries(files: &mut Files, file: &Yaml) -> Result<Vec<Entry>, Error> {
    let top = files
        .folder
        .join(file.text_of("patchesDir")?.unwrap_or_default());
    if !top.is_dir() {
        return Err(file
            .required("patchesDir")?
            .invalid("`patchesDir` is not a directory"));
    }
    let all = sources::in_folder(files, &top.join("all"))?;
    let control_plane = sources::in_folder(files, &top.join("control-plane"))?;
    let worker = sources::in_folder(files, &top.join("worker"))?;
    let (mut entries, mut folders) = (Vec::new(), Vec::new());
    for node in file.list("nodes")? {
        let field = node.required("role")?;
        let (role, of_role) = match field.as_text()? {
            "control-plane" => (Role::ControlPlane, &control_plane),
            "worker" => (Role::Worker, &worker),
            _ => return Err(field.invalid("`role` must be `control-plane` or `worker`")),
        };
        let folder = top.join("node").join(node.required("host")?.as_text()?);
        let own = sources::in_folder(files, &folder)?;
        folders.push(folder);
        let mut schematic = None;
        if let Some(field) = node.field("schematicId").or(file.field("schematicId")) {
            let id = field.as_text()?;
            if let Some(path) = id.strip_prefix('@') {
                schematic = Some(Source::read(files, &files.folder.join(path))?);
            } else if id.len() != 64 || !id.bytes().all(|digit| digit.is_ascii_hexdigit()) {
                return Err(field.invalid(
                    "`schematicId` must be 64 hexadecimal digits, or `@` followed by a file \
                         path",
                ));
            }
        }
        entries.push(Entry {
            fields: node.clone(),
            role,
            schematic,
            patches: [&all[..], of_role, &own].concat(),
        });
    }
    if entries.is_empty() {
        return Err(file.invalid("`nodes` is missing or empty; add the machines"));
    }
    let mut others = vec![
        top.join("patches"),
        top.join("nodes"),
        top.join("controlplane"),
    ];
    if top.join("node").is_dir() {
        others.extend(files.list(&top.join("node"))?);
    }
    for other in others
        .iter()
        .filter(|other| other.is_dir() && !folders.contains(other))
    {
        let name = files.name(other);
        files.warn(format!(
            "{name}: the directory applies to no node; topf reads only all, control-plane, worker \
             and node/HOST"
        ));
    }
    Ok(entries)
}
