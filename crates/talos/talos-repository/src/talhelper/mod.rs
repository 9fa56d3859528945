//! `talconfig.yaml`, and the configurations that talhelper 3.1 makes of it.
//!
//! The order is that of `pkg/generate/config.go` in budimanjojo/talhelper: Talos' own generation, the fields of the
//! node, its documents, the patches of its group, its own, the global ones, and last the extra manifests.

mod documents;
mod entry;
mod fields;
mod known;
mod links;
mod patches;
mod values;
mod variables;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use nico_talos_config::{Configuration, Role, Schematic, Series, Version, generate};
use nico_template::{Context, Memory, Value as Typed};

use crate::error::Error;
use crate::files::Files;
use crate::node::{Cluster, Node};
use crate::secrets_file::{self, SecretsFile};
use crate::unknown;
use crate::yaml::{self, Checked as _, Value, Yaml};
use patches::Source;
use variables::Variables;

const SECRETS: [&str; 4] = [
    "talsecret.sops.yaml",
    "talsecret.sops.yml",
    "talsecret.yaml",
    "talsecret.yml",
];

const INSTALLER: &str =
    "{{.RegistryURL}}/{{.Mode}}-installer{{if .Secureboot}}-secureboot{{end}}/{{.ID}}:{{.Version}}";

/// From this version on, the network is configured in documents of its own.
const NETWORK_DOCUMENTS: Series = Series::new(1, 12);

/// The newest form of configuration that talhelper writes. Later versions of Talos still take it.
const NEWEST_FORM: Version = Version::new(1, 13, 0);

pub(crate) struct Talhelper {
    pub(crate) cluster: Cluster,
    pub(crate) secrets: SecretsFile,
    pub(crate) memory: Memory,
    /// `talconfig.yaml`, with variables substituted and file contents read.
    file: Yaml,
    /// The key of clusters from before Talos 1.3, which talhelper keeps beside the newer one.
    aescbc: Option<Yaml>,
    variables: Variables,
    /// Secret texts in `file` and in the entries.
    hidden: Vec<String>,
    entries: Vec<Entry>,
    patches: Vec<Source>,
}

/// An entry of `nodes`.
struct Entry {
    role: Role,
    fields: Yaml,
    schematic: Option<Schematic>,
    patches: Vec<Source>,
    manifests: Vec<Source>,
}

impl Talhelper {
    pub(crate) fn read(
        files: &mut Files,
        path: &Path,
        environment: BTreeMap<String, String>,
    ) -> Result<Self, Error> {
        let variables = Variables::read(files, environment)?;
        let mut hidden = Vec::new();
        let text = variables.in_file(&files.text(path)?, &files.name(path), &mut hidden)?;
        let known = hidden.clone();
        Self::parse(files, &text, &files.name(path), variables, hidden)
            .map_err(|error| error.without(&known))
    }

    fn parse(
        files: &mut Files,
        text: &str,
        name: &str,
        variables: Variables,
        mut hidden: Vec<String>,
    ) -> Result<Self, Error> {
        let mut file = yaml::single(yaml::parse(text, name)?, name)?;
        unknown::remove(&mut file, text, known::fields, files);
        let cluster = Cluster::read(&file, "endpoint", files)?;
        let mut read_contents = |owner: &mut Yaml, list: &str, key: &str, files: &mut Files| {
            let items = owner.list(list)?.iter();
            let items =
                items.map(|item| patches::with_content(item, key, files, &variables, &mut hidden));
            let items = yaml::list_of(items.collect::<Result<_, _>>()?);
            if let (Some(items), Value::Map(fields)) = (items, &mut owner.value) {
                fields.retain(|(name, _)| name != list);
                fields.push((list.to_owned(), items));
            }
            Ok::<(), Error>(())
        };
        read_contents(&mut file, "inlineManifests", "contents", files)?;
        let mut entries = Vec::new();
        for node in file.list("nodes")? {
            let (role, mut fields) = entry::complete(node, &file)?;
            read_contents(&mut fields, "machineFiles", "content", files)?;
            let schematic = fields
                .field("schematic")
                .map(|schematic| Schematic::from_documents(vec![schematic.clone()]));
            let schematic = schematic.transpose()?;
            if cluster.talos.series() >= NETWORK_DOCUMENTS {
                links::warn_of_ignored_fields(fields.list("networkInterfaces")?, files);
            }
            entries.push(Entry {
                role,
                schematic,
                patches: sources(&fields, "patches", files)?,
                manifests: sources(&fields, "extraManifests", files)?,
                fields,
            });
        }
        if entries.is_empty() {
            return Err(file.invalid("`nodes` is missing or empty; add the machines"));
        }
        let (secrets, aescbc) = match secrets(files, &variables)? {
            Some((path, document)) => {
                let aescbc = document
                    .field("secrets")
                    .and_then(|all| all.field("aescbcencryptionsecret"));
                (SecretsFile::of(files, path, &document)?, aescbc.cloned())
            }
            None => (SecretsFile::missing(files.folder.join(SECRETS[0]))?, None),
        };
        hidden.extend(aescbc.as_ref().and_then(Yaml::text).map(str::to_owned));
        Ok(Self {
            cluster,
            secrets,
            memory: Memory::default(),
            aescbc,
            patches: sources(&file, "patches", files)?,
            file,
            variables,
            hidden,
            entries,
        })
    }

    /// The nodes, each with the index of its entry.
    pub(crate) fn nodes(&self) -> Result<Vec<(Node, usize)>, Error> {
        let mut nodes = Vec::new();
        for (index, entry) in self.entries.iter().enumerate() {
            let fields = &entry.fields;
            let name = fields.required("hostname")?.as_text()?;
            let list = fields
                .required("ipAddress")?
                .as_text()?
                .split(',')
                .map(str::trim);
            let addresses: Vec<_> = list
                .filter(|one| !one.is_empty())
                .map(str::to_owned)
                .collect();
            let configuration = self.configuration(index, self.cluster.talos)?;
            let node = Node::new(
                name,
                addresses,
                &fields.place(),
                &configuration,
                entry.schematic.as_ref(),
            )?;
            if node.addresses.len() > 1 && fields.flag("ignoreHostname")? {
                for address in &node.addresses {
                    let member = Node {
                        name: address.clone(),
                        addresses: vec![address.clone()],
                        ..node.clone()
                    };
                    nodes.push((member, index));
                }
            } else {
                nodes.push((node, index));
            }
        }
        Ok(nodes)
    }

    pub(crate) fn configuration(
        &self,
        index: usize,
        running: Version,
    ) -> Result<Configuration, Error> {
        let mut context = Context::new(
            Typed::default(),
            &self.variables.values,
            self.hidden.clone(),
            self.memory.recall(index),
        );
        let result = self.generate(&self.entries[index], running, &mut context);
        let mut configuration = result.map_err(|error| error.without(&context.secrets))?;
        for secret in &context.secrets {
            configuration.mark_secret(secret);
        }
        Ok(configuration)
    }

    fn generate(
        &self,
        entry: &Entry,
        running: Version,
        context: &mut Context<'_>,
    ) -> Result<Configuration, Error> {
        let form = if running.series() > NEWEST_FORM.series() {
            NEWEST_FORM
        } else {
            running
        };
        let has_documents = form.series() >= NETWORK_DOCUMENTS;
        let input = fields::input(&self.file, &self.cluster, &self.secrets.secrets, form)?;
        let mut configuration = generate(&input, entry.role);
        let mut parts = fields::of_cluster(&self.file, entry.role)?;
        parts.extend(
            self.aescbc
                .iter()
                .map(|key| key.under("cluster.aescbcEncryptionSecret")),
        );
        let image = installer(
            &self.file,
            &entry.fields,
            entry.schematic.as_ref(),
            self.cluster.talos,
            context,
        )?;
        parts.push(image.under("machine.install.image"));
        parts.extend(fields::of_node(&entry.fields, has_documents)?);
        apply(&mut configuration, &parts)?;

        // A template in a label or annotation can read the labels and annotations that are plain text.
        let mut visible = configuration.clone();
        apply(
            &mut visible,
            &fields::labels(&entry.fields, &configuration, None)?,
        )?;
        values::provide(&visible, context);
        let mut parts = fields::labels(&entry.fields, &configuration, Some(context))?;
        parts.extend(documents::of_node(&entry.fields)?);
        if has_documents {
            parts.extend(documents::of_host(&entry.fields)?);
            parts.extend(links::documents(entry.fields.list("networkInterfaces")?)?);
        }
        apply(&mut configuration, &parts)?;

        let variables = Some(&self.variables);
        for (sources, variables) in [
            (&entry.patches, variables),
            (&self.patches, variables),
            (&entry.manifests, None),
        ] {
            values::provide(&configuration, context);
            for source in sources {
                configuration.patch(&source.to_patch(context, variables)?)?;
            }
        }
        Ok(configuration)
    }
}

fn apply(configuration: &mut Configuration, parts: &[Yaml]) -> Result<(), Error> {
    for part in parts {
        configuration.patch(&part.to_patch()?)?;
    }
    Ok(())
}

fn sources(owner: &Yaml, key: &str, files: &mut Files) -> Result<Vec<Source>, Error> {
    let items = owner.list(key)?.iter();
    items
        .map(|item| Source::read(item, key == "extraManifests", files))
        .collect()
}

fn secrets(files: &Files, variables: &Variables) -> Result<Option<(PathBuf, Yaml)>, Error> {
    let mut found: Option<(PathBuf, Yaml)> = None;
    for path in SECRETS
        .map(|name| files.folder.join(name))
        .into_iter()
        .filter(|path| secrets_file::is_there(path))
    {
        let mut secrets = SecretsFile::document(files, &path)?;
        variables.in_document(&mut secrets, &mut Vec::new())?;
        match &found {
            Some((first, known)) if known.to_json() != secrets.to_json() => {
                return Err(secrets.invalid(format!(
                    "these secrets differ from those in {}; remove the file that does not belong \
                     to the cluster",
                    files.name(first)
                )));
            }
            Some(_) => {}
            None => found = Some((path, secrets)),
        }
    }
    Ok(found)
}

/// The installer image of a node, at the place that decides it.
fn installer(
    file: &Yaml,
    node: &Yaml,
    schematic: Option<&Schematic>,
    talos: Version,
    context: &mut Context<'_>,
) -> Result<Yaml, Error> {
    let nothing = node.with(Value::Null);
    let machine = node.field("machineSpec").unwrap_or(&nothing);
    machine.as_fields()?;
    let factory = file.field("imageFactory").unwrap_or(&nothing);
    factory.as_fields()?;
    if let Some(field) = node.field("talosImageURL") {
        let image = field.as_text()?;
        if image
            .rsplit('/')
            .next()
            .is_some_and(|name| name.contains(':'))
        {
            return Err(field.invalid(
                "`talosImageURL` has a tag; remove it, because `talosVersion` is appended as \
                     the tag",
            ));
        }
        return Ok(field.with_text(format!("{image}:v{talos}")));
    }
    let fields = [
        (
            "RegistryURL",
            Typed::of(
                factory
                    .text_of("registryURL")?
                    .unwrap_or("factory.talos.dev"),
            ),
        ),
        ("ID", Typed::of(schematic.cloned().unwrap_or_default().id())),
        ("Version", Typed::of(format!("v{talos}"))),
        (
            "Mode",
            Typed::of(machine.text_of("mode")?.unwrap_or("metal")),
        ),
        ("Secureboot", Typed::of(machine.flag("secureboot")?)),
    ];
    context.data = Typed::record("talos.installerTmpl", fields, []);
    let default = node.with_text(INSTALLER);
    let template = factory.field("installerURLTmpl").unwrap_or(&default);
    let image = nico_template::expand(template.as_text()?, &template.place(), context)?;
    Ok(node
        .field("schematic")
        .unwrap_or(node)
        .with_text(image.text))
}
