//! The source of the chart: one that the repository has, or a new one where it keeps them.

use nico_chart_registry::Source;
use nico_gitops::graph::{SOURCE_GROUP, source_name};
use nico_gitops::kustomize::{self, Object};
use nico_gitops::yaml::Node;
use serde_json::Value;

use crate::access;
use crate::document::Document;
use crate::draft::Draft;
use crate::error::Error;
use crate::fields::{parse, retain, set, set_default, texts};
use crate::layout::{Layout, Place};
use crate::majority::most_frequent;
use crate::paths::{self, NAME, NAMESPACE};
use crate::request::is_label;
use crate::survey::{Example, Survey};

const OCI: &str = "OCIRepository";
const HELM: &str = "HelmRepository";
/// Stands for the name of a source in the pattern of its file.
const SOURCE: &str = "{source}";
const CHART_LAYER: &str =
    "{mediaType: application/vnd.cncf.helm.chart.content.v1.tar+gzip, operation: copy}";

/// The source that a new release names.
pub(crate) struct ChartSource {
    kind: &'static str,
    name: String,
    /// None for that of the release.
    namespace: Option<String>,
    version: String,
    /// Its file, if it is new.
    pub(crate) new: Option<(Place, Document)>,
    /// The folder of the component that brings it into a namespace.
    component: Option<String>,
    /// A sentence about the credentials of a new source.
    access: Option<String>,
}

impl ChartSource {
    /// `tag` is the chart's version as the registry has it.
    pub(crate) fn choose(survey: &Survey<'_>, layout: &Layout, tag: &str) -> Result<Self, Error> {
        let version = tag.replace('_', "+");
        let is_pinned_so =
            |it: &&Object| pin(it).is_some_and(|pin| pin.replace('_', "+") == version);
        let pinned = shared_pins(survey).into_iter().find(is_pinned_so);
        let Some(existing) = pinned.or_else(|| helm_repository(survey)) else {
            return Self::create(survey, layout, tag);
        };
        let folder = paths::split(survey.file(existing)).0;
        let mut above = std::iter::successors(Some(folder), |it| Some(it.rsplit_once('/')?.0));
        let is_elsewhere = existing.namespace() != survey.request.app.namespace;
        let component = above
            .find(|folder| kustomize::is_component(survey.repository, folder))
            .filter(|_| is_elsewhere && layout.of_namespace().is_some())
            .filter(|folder| brings_only_sources(survey, folder));
        Ok(Self {
            kind: if existing.kind() == OCI { OCI } else { HELM },
            name: existing.name().to_owned(),
            namespace: Some(existing.namespace().to_owned()),
            version,
            new: None,
            component: component.map(str::to_owned),
            access: None,
        })
    }

    fn create(survey: &Survey<'_>, layout: &Layout, tag: &str) -> Result<Self, Error> {
        let (app, source) = (&survey.request.app, &survey.request.source);
        let oci_kinds = survey.votes(&|example| {
            let source = source_of(survey, example)?;
            url(source).starts_with("oci://").then(|| source.kind())
        });
        let (kind, address, is_insecure) = match source {
            Source::Oci { url, insecure } if most_frequent(oci_kinds) == Some(HELM) => {
                (HELM, paths::split(url).0, *insecure)
            }
            Source::Oci { url, insecure } => (OCI, url.as_str(), *insecure),
            Source::Repository { url, .. } => (HELM, url.as_str(), false),
            Source::Folder { .. } => {
                return Err(Error::Request("Flux cannot read a local directory".into()));
            }
        };
        let (mut place, namespace) = place(survey, layout, kind);
        let examples = survey.votes(&|example| {
            let source = source_of(survey, example).filter(|it| it.kind() == kind)?;
            survey.written(source, &example.app)
        });
        let default = format!("{{apiVersion: {SOURCE_GROUP}/v1, kind: {kind}}}");
        let mut document = Document::common(&Vec::from_iter(&examples), &default);
        document.fill(app);

        let is_shared = place.file.contains(SOURCE);
        let chart = source.chart().to_ascii_lowercase();
        let by_chart = (is_shared && kind == HELM && is_label(&chart)).then_some(chart);
        let longer = [app.name.clone(), format!("{}-{}", app.namespace, app.name)];
        let is_free = |name: &String| {
            let namespace = namespace.as_ref().unwrap_or(&app.namespace);
            let file = paths::fill(&place.file.replace(SOURCE, name), app);
            survey
                .graph
                .find(SOURCE_GROUP, kind, namespace, name)
                .is_none()
                && !(is_shared && survey.repository.exists(&file))
        };
        let name = by_chart.into_iter().chain(longer).find(is_free);
        let name = name.ok_or_else(|| Error::Exists(format!("{kind} {}", app.name)))?;
        place.file = place.file.replace(SOURCE, &name);

        let body = &mut document.body;
        retain(body, &["metadata"], &|key, _| {
            key == "name" || key == "namespace"
        });
        set(body, &["metadata", "name"], name.as_str().into());
        if let Some(namespace) = &namespace {
            set(body, &["metadata", "namespace"], namespace.as_str().into());
        }
        // Credentials and signatures are mostly those of another registry.
        retain(body, &["spec"], &|key, _| {
            ["interval", "timeout", "url"].contains(&key)
        });
        set_default(body, &["spec", "interval"], "1h".into());
        retain(body, &["spec"], &|key, _| key != "url");
        if is_insecure {
            set(body, &["spec", "insecure"], true.into());
        }
        if kind == OCI {
            set(body, &["spec", "layerSelector"], parse(CHART_LAYER));
            set(
                body,
                &["spec", "ref"],
                texts(&[("tag", &tag.replace('+', "_"))]),
            );
        } else if address.starts_with("oci://") {
            set(body, &["spec", "type"], "oci".into());
        }
        let access = access::inherit(
            survey,
            body,
            address,
            namespace.as_ref().unwrap_or(&app.namespace),
        );
        set(body, &["spec", "url"], address.into());
        Ok(Self {
            kind,
            name,
            namespace,
            version: tag.replace('_', "+"),
            new: Some((place, document)),
            component: None,
            access,
        })
    }

    /// Adds its file, or its component, and returns the field of the release that names it.
    pub(crate) fn put(
        &self,
        survey: &Survey<'_>,
        layout: &Layout,
        draft: &mut Draft<'_>,
        release: &Value,
    ) -> Result<(&'static str, Value), Error> {
        let app = &survey.request.app;
        let mut namespace = self.namespace.as_deref();
        let own = &release["metadata"]["namespace"];
        if let Some((place, document)) = &self.new {
            let mut document = document.clone();
            if namespace.is_none() {
                retain(&mut document.body, &["metadata"], &|key, _| key == "name");
                if !own.is_null() {
                    set(&mut document.body, &["metadata", "namespace"], own.clone());
                }
            }
            draft.put(place, document)?;
        }
        if let (Some(component), Some([folder, ..])) = (&self.component, layout.of_namespace()) {
            let existing = survey.kustomization(&draft.path(folder)).map(Node::to_json);
            let body = existing.or_else(|| draft.kustomization(folder).cloned());
            if body.is_some_and(|body| body["namespace"] == app.namespace) {
                draft.list(folder, "components", component)?;
                namespace = None;
            }
        }
        let mut reference = texts(&[("kind", self.kind), ("name", &self.name)]);
        let home = own.as_str().unwrap_or(&app.namespace);
        if let Some(namespace) = namespace.filter(|it| self.kind == HELM || *it != home) {
            reference["namespace"] = namespace.into();
        }
        if self.kind == OCI {
            return Ok(("chartRef", reference));
        }
        let chart = survey.request.source.chart();
        let mut spec = texts(&[("chart", chart), ("version", &self.version)]);
        spec["sourceRef"] = reference;
        let interval = &release["spec"]["chart"]["spec"]["interval"];
        if !interval.is_null() {
            spec["interval"] = interval.clone();
        }
        Ok(("chart", Value::from_iter([("spec", spec)])))
    }

    /// A sentence about a source that was there, or about the credentials of a new one.
    pub(crate) fn note(&self) -> Option<String> {
        let (kind, name) = (self.kind, &self.name);
        let pin = if kind == OCI {
            ", which sets the version"
        } else {
            ""
        };
        let note = format!("The chart comes from the repository's existing {kind} {name}{pin}.");
        self.new
            .is_none()
            .then_some(note)
            .or_else(|| self.access.clone())
    }
}

/// The place of a new source, and its namespace if that is not the release's.
fn place(survey: &Survey<'_>, layout: &Layout, kind: &str) -> (Place, Option<String>) {
    let file_name = format!("{}.yaml", kind.to_ascii_lowercase());
    let vote = |example: &Example<'_>, is_same_kind: bool| {
        let source = source_of(survey, example).filter(|it| (it.kind() == kind) == is_same_kind)?;
        let release = example.release?;
        let (folder, name) = paths::split(survey.file(source));
        if survey.file(source) == survey.file(release) {
            return Some((layout.release.clone(), None));
        }
        let mut place = Place::of(survey, example, source)?;
        let is_own = place.folder().contains(NAME);
        let is_beside = folder == paths::split(survey.file(release)).0;
        if is_beside && source.namespace() == release.namespace() {
            let tells_kind = ["oci", "helm"].iter().any(|it| name.starts_with(it));
            let name = paths::split(&place.file).1;
            let name = if tells_kind && !is_same_kind {
                &file_name
            } else {
                name
            };
            return Some((layout.release.beside(name), None));
        }
        if !is_own {
            place.file = paths::join(place.folder(), &format!("{SOURCE}.yaml"));
        }
        let follows = place.file.contains(NAMESPACE) && source.namespace() == release.namespace();
        let is_in_component = kustomize::is_component(survey.repository, folder);
        (!is_in_component).then(|| (place, (!follows).then(|| source.namespace().to_owned())))
    };
    let learned = [true, false]
        .into_iter()
        .filter(|_| !survey.settings.conventions.source_beside_release)
        .find_map(|is_same_kind| most_frequent(survey.votes(&|it| vote(it, is_same_kind))));
    learned.unwrap_or_else(|| (layout.release.beside(&file_name), None))
}

fn source_of<'a>(survey: &Survey<'a>, example: &Example<'_>) -> Option<&'a Object> {
    let release = example.release?;
    let reference = release.spec(&["chartRef"]);
    let reference = reference.or_else(|| release.spec(&["chart", "spec", "sourceRef"]))?;
    let it = source_name(release, reference);
    let source = survey
        .graph
        .find(SOURCE_GROUP, &it.kind, &it.namespace, &it.name)?;
    [OCI, HELM].contains(&source.kind()).then_some(source)
}

fn url(source: &Object) -> &str {
    let url = source.spec(&["url"]).and_then(Node::text);
    url.unwrap_or_default().trim_end_matches('/')
}

fn pin(source: &Object) -> Option<&str> {
    source.spec(&["ref", "tag"])?.scalar_text()
}

/// The applied sources with this URL that a new app may use: shared ones first, and those of its namespace.
fn existing<'a>(survey: &Survey<'a>, kind: &str, wanted: &str) -> Vec<&'a Object> {
    let applied = survey.graph.objects().map(|(_, object)| object);
    let mut found: Vec<_> = applied
        .filter(|it| it.is(SOURCE_GROUP, kind) && url(it) == wanted.trim_end_matches('/'))
        .filter(|_| !survey.settings.conventions.source_beside_release)
        .collect();
    found.sort_by_key(|it| {
        (
            is_of_an_app(survey, it),
            it.namespace() != survey.request.app.namespace,
        )
    });
    found
}

fn is_of_an_app(survey: &Survey<'_>, source: &Object) -> bool {
    let folder = paths::split(survey.file(source)).0;
    let mut releases = survey.graph.helm_releases();
    releases.any(|release| paths::split(survey.file(release)).0 == folder)
}

fn brings_only_sources(survey: &Survey<'_>, folder: &str) -> bool {
    let objects = survey.graph.objects().map(|(_, object)| object);
    let mut inside = objects.filter(|it| paths::is_within(survey.file(it), folder));
    inside.all(|object| object.group() == SOURCE_GROUP)
}

fn helm_repository<'a>(survey: &Survey<'a>) -> Option<&'a Object> {
    let url = match &survey.request.source {
        Source::Oci { url, .. } => paths::split(url).0,
        Source::Repository { url, .. } => url,
        Source::Folder { .. } => return None,
    };
    existing(survey, HELM, url).first().copied()
}

/// The OCIRepositories of the chart that belong to no single app. That of an app would tie two versions together.
fn shared_pins<'a>(survey: &Survey<'a>) -> Vec<&'a Object> {
    let Source::Oci { url, .. } = &survey.request.source else {
        return Vec::new();
    };
    let mut found = existing(survey, OCI, url);
    // A range or a digest counts more than the tag.
    let has_only_tag = |it: &Object| it.spec(&["ref"]).is_some_and(|it| it.fields().len() == 1);
    found.retain(|it| !is_of_an_app(survey, it) && has_only_tag(it));
    found
}

impl Survey<'_> {
    /// The version of the chart that the repository shares among its apps, if it does.
    pub fn shared_version(&self) -> Option<String> {
        let pin = shared_pins(self).into_iter().find_map(pin)?;
        Some(pin.replace('_', "+"))
    }
}
