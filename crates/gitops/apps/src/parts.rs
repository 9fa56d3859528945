//! The documents of an app: as the examples have them, adapted to the trial, and put into files.

use nico_gitops::graph::{Clusters, Key};
use nico_gitops::yaml::Node;
use nico_gitops::{Repository, rules};
use serde_json::Value;

use crate::document::{self, Document};
use crate::draft::{Change, Draft};
use crate::error::Error;
use crate::fields::{parse, push, retain, set, texts};
use crate::layout::{self, Layout, Place};
use crate::majority::most_frequent;
use crate::manifests::{self, ValuesFile};
use crate::paths;
use crate::request::SecretKind;
use crate::secrets::{self, Maker};
use crate::source::ChartSource;
use crate::survey::{FLUX_SYSTEM, Survey};
use crate::trial::{Trial, Variables};

/// Namespaces that a cluster with Flux has anyway.
const GIVEN: [&str; 5] = [
    "default",
    "kube-system",
    "kube-public",
    "kube-node-lease",
    FLUX_SYSTEM,
];

/// Encrypts the text of the file at a path from the root, or says why not.
pub type Encrypt<'a> = &'a dyn Fn(&str, &str) -> Result<String, String>;

/// The documents of an app.
pub(crate) struct Parts {
    pub(crate) applier: Option<Document>,
    pub(crate) release: Document,
    pub(crate) source: ChartSource,
    namespace: Option<Document>,
    secret: Option<Maker>,
    pub(crate) values: Value,
}

impl Parts {
    pub(crate) fn new(survey: &Survey<'_>, layout: &Layout, tag: &str) -> Result<Self, Error> {
        let app = &survey.request.app;
        let release = manifests::release(survey);
        let applier = layout.applier.as_ref();
        let mut applier = applier
            .map(|(_, folder)| manifests::applier(survey, folder))
            .transpose()?;
        if let Some(applier) = &mut applier
            && release.body["metadata"]["namespace"].is_null()
        {
            set(
                &mut applier.body,
                &["spec", "targetNamespace"],
                app.namespace.as_str().into(),
            );
        }
        Ok(Self {
            applier,
            release,
            source: ChartSource::choose(survey, layout, tag)?,
            namespace: None,
            secret: None,
            values: Value::Null,
        })
    }

    /// The files for the trial.
    pub(crate) fn bare(&self, survey: &Survey<'_>, layout: &Layout) -> Result<Vec<Change>, Error> {
        let mut draft = Draft::new(survey);
        let applier = self.applier.as_ref().map(manifests::bare);
        let release = self.put_around(survey, layout, &mut draft, applier)?;
        draft.put(&layout.release, manifests::bare(&release))?;
        draft.finish()
    }

    /// Adds the Flux Kustomization and the source, and returns the release that names that.
    fn put_around(
        &self,
        survey: &Survey<'_>,
        layout: &Layout,
        draft: &mut Draft<'_>,
        applier: Option<Document>,
    ) -> Result<Document, Error> {
        if let (Some(applier), Some((place, _))) = (applier, &layout.applier) {
            draft.put(place, applier)?;
        }
        let mut release = self.release.clone();
        let (field, chart) = self.source.put(survey, layout, draft, &release.body)?;
        manifests::set_chart(&mut release.body, field, chart);
        Ok(release)
    }

    /// Leaves out what the trial was given, and adds what it lacked.
    pub(crate) fn adapt(&mut self, survey: &Survey<'_>, trial: &Trial<'_>) -> Result<(), Error> {
        let namespace = survey.request.app.namespace.as_str();
        manifests::leave_to_patches(&mut self.release.body, &trial.release.node.to_json());
        let is_made = GIVEN.contains(&namespace)
            || trial.graph.find("", "Namespace", "", namespace).is_some()
            || survey.settings.is_outside("Namespace", "", namespace);
        if !is_made {
            self.namespace = Some(manifests::namespace(survey));
        }
        let Some(Document { body, .. }) = &mut self.applier else {
            return Ok(());
        };
        let built = &trial.applier.object;
        if survey
            .graph
            .kustomizations
            .contains_key(&trial.applier.key())
        {
            return Err(Error::Exists(built.display_name().to_string()));
        }
        manifests::leave_to_patches(body, &built.node.to_json());
        // The file says where the object will be, also where a kustomization moves it.
        if built.namespace().is_empty() {
            let parent = layout::parent(survey)?.object.namespace();
            set(body, &["metadata", "namespace"], parent.into());
        } else if !body["metadata"]["namespace"].is_null() {
            set(body, &["metadata", "namespace"], built.namespace().into());
        }
        // Variables that only other namespaces have would fail the build.
        let is_elsewhere = |entry: &Value| {
            let mut all = trial
                .graph
                .of_kind("", entry["kind"].as_str().unwrap_or_default());
            trial.variables_of(entry).is_none() && all.any(|it| entry["name"] == it.name())
        };
        if let Some(Value::Array(entries)) = body.pointer_mut("/spec/postBuild/substituteFrom") {
            entries.retain(|entry| !is_elsewhere(entry));
        }
        retain(body, &["spec", "postBuild"], &|_, it| {
            !it.as_array().is_some_and(Vec::is_empty)
        });
        Ok(())
    }

    /// Gives a new OCIRepository the version that the cluster's Flux serves: `v1` came with Flux 2.6.
    pub(crate) fn adapt_source(
        &mut self,
        survey: &Survey<'_>,
        repository: &Repository,
        clusters: &Clusters,
    ) {
        let Some((place, Document { body, .. })) = &mut self.source.new else {
            return;
        };
        let file = paths::fill(&place.file, &survey.request.app);
        let served = Vec::from_iter(rules::find("FLX025"));
        let findings = rules::check_for(&served, repository, clusters, survey.settings);
        let is_refused = findings.iter().any(|it| {
            it.severity == nico_gitops::Severity::Error
                && repository.path(it.location.file) == file
                && it
                    .object
                    .as_ref()
                    .is_some_and(|it| it.kind == "OCIRepository")
        });
        if is_refused && body["apiVersion"] == "source.toolkit.fluxcd.io/v1" {
            body["apiVersion"] = "source.toolkit.fluxcd.io/v1beta2".into();
        }
    }

    pub(crate) fn add_secret(
        &mut self,
        survey: &Survey<'_>,
        trial: Option<&Trial<'_>>,
        mut maker: Maker,
        notes: &mut Vec<String>,
    ) {
        if !self.release.body["metadata"]["namespace"].is_null() {
            let namespace = survey.request.app.namespace.as_str();
            set(
                &mut maker.document.body,
                &["metadata", "namespace"],
                namespace.into(),
            );
        }
        let mut awaited: Vec<Key> = trial.map(|it| it.applier.key()).into_iter().collect();
        awaited.extend(
            trial
                .into_iter()
                .flat_map(|it| it.graph.ahead_of(&it.applier.key()).begun),
        );
        for key in &maker.needs {
            if awaited.contains(key) {
                continue;
            }
            awaited.extend(survey.graph.ahead_of(key).begun);
            let (namespace, name) = key;
            let entry = texts(&[("name", name), ("namespace", namespace)]);
            match &mut self.applier {
                Some(applier) => push(&mut applier.body, &["spec", "dependsOn"], entry),
                None => notes.push(format!(
                    "Make the app's Kustomization depend on {namespace}/{name}."
                )),
            }
        }
        let decrypts = trial.is_some_and(|it| it.applier.spec("decryption").is_some());
        if let Some(applier) = &mut self.applier
            && maker.kind == SecretKind::Sops
            && !decrypts
            && applier.body["spec"]["decryption"].is_null()
        {
            let others = survey.graph.kustomizations.values();
            let decryption = most_frequent(others.filter_map(|it| it.spec("decryption")));
            let decryption = decryption.map_or_else(
                || {
                    notes.push(
                        "Flux needs the age key in a Secret sops-age in the Kustomization's \
                         namespace."
                            .into(),
                    );
                    parse("{provider: sops, secretRef: {name: sops-age}}")
                },
                Node::to_json,
            );
            set(&mut applier.body, &["spec", "decryption"], decryption);
        }
        self.secret = Some(maker);
    }

    /// Lets the Flux Kustomization read the variables that the values use.
    pub(crate) fn substitute(&mut self, variables: &Variables<'_>) {
        let text = self.values.to_string();
        let used = variables
            .iter()
            .filter(|(name, _)| text.contains(&format!("${{{name}}}")));
        for entry in used.filter_map(|(_, entry)| entry.as_ref()) {
            let Some(Document { body, .. }) = &mut self.applier else {
                break;
            };
            let mut known = body["spec"]["postBuild"]["substituteFrom"]
                .as_array()
                .into_iter()
                .flatten();
            if !known.any(|it| it["kind"] == entry["kind"] && it["name"] == entry["name"]) {
                push(
                    body,
                    &["spec", "postBuild", "substituteFrom"],
                    entry.clone(),
                );
            }
        }
    }

    pub(crate) fn files(
        &self,
        survey: &Survey<'_>,
        layout: &Layout,
        encrypt: Encrypt<'_>,
    ) -> Result<Vec<Change>, Error> {
        let mut draft = Draft::new(survey);
        if let Some(namespace) = &self.namespace {
            draft.put(&layout.namespace(survey), namespace.clone())?;
        }
        let mut release = self.put_around(survey, layout, &mut draft, self.applier.clone())?;
        if self.values.as_object().is_some_and(|it| !it.is_empty()) {
            self.put_values(survey, layout, &mut draft, &mut release.body)?;
        }
        draft.put(&layout.release, release)?;
        if let Some(maker) = &self.secret {
            let place = layout.release.beside(&maker.file);
            if maker.kind == SecretKind::Sops {
                let path = draft.path(&place.file);
                let plain = document::write(std::slice::from_ref(&maker.document), draft.style);
                let checked = |text: String| match secrets::flaw(&text, &survey.request.secret.keys)
                {
                    Some(flaw) => Err(flaw.to_owned()),
                    None if draft.style.has_crlf => Ok(text.replace('\n', "\r\n")),
                    None => Ok(text),
                };
                let text = encrypt(&path, &plain).and_then(checked);
                draft.put_text(&place, text.map_err(|why| Error::Encryption { path, why })?)?;
            } else {
                draft.put(&place, maker.document.clone())?;
            }
        }
        draft.finish()
    }

    fn put_values(
        &self,
        survey: &Survey<'_>,
        layout: &Layout,
        draft: &mut Draft<'_>,
        release: &mut Value,
    ) -> Result<(), Error> {
        let folder = layout.release.folder();
        let has_kustomization = folder.contains(paths::NAME)
            && layout
                .release
                .listers
                .first()
                .is_some_and(|it| it == folder);
        let Some(form) = ValuesFile::of(survey).filter(|_| has_kustomization) else {
            release["spec"]["values"] = self.values.clone();
            return Ok(());
        };
        draft.register(&layout.release)?;
        if let Some(kustomization) = draft.kustomization(folder) {
            form.connect(survey, kustomization, release);
        }
        let unlisted = |file: &str| Place {
            file: paths::join(folder, file),
            listers: Vec::new(),
        };
        draft.put(&unlisted(&form.file), Document::new(self.values.clone()))?;
        match form
            .configuration
            .as_deref()
            .filter(|it| !it.starts_with(".."))
        {
            Some(file) => draft.put(&unlisted(file), ValuesFile::name_reference()),
            None => Ok(()),
        }
    }
}
