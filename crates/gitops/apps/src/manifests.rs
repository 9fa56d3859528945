//! The Flux Kustomization, the HelmRelease and the Namespace of an app, after those of the examples.

use nico_gitops::graph::source_name;
use nico_gitops::yaml::Node;
use serde_json::Value;

use crate::document::Document;
use crate::error::Error;
use crate::fields::{get, parse, retain, set, set_default, subtract, texts};
use crate::majority::{in_most, most_frequent};
use crate::paths::{self, NAME, NAMESPACE};
use crate::request::LONGEST_RELEASE;
use crate::survey::Survey;
use crate::{layout, listing};

/// For a repository without an example.
const APPLIER: &str = "
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: '{name}'}
spec:
  targetNamespace: '{namespace}'
  commonMetadata: {labels: {app.kubernetes.io/name: '{name}'}}
  interval: 1h
  retryInterval: 2m
  timeout: 10m
  prune: true
  wait: true
";
const RELEASE: &str = "
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: '{name}'}
spec: {interval: 1h, chart: {}, install: {remediation: {retries: 3}}, upgrade: {cleanupOnFail: true}}
";
const NAMESPACE_OBJECT: &str = "
apiVersion: v1
kind: Namespace
metadata: {name: '{namespace}', annotations: {kustomize.toolkit.fluxcd.io/prune: disabled}}
";

/// Fields without which an object is not built, or not put into its place. `chart`, `chartRef` and `dependsOn` are
/// here for their position, and get other values.
const ESSENTIAL: &str = "interval path prune sourceRef targetNamespace storageNamespace releaseName chart chartRef dependsOn";
/// Fields that say how a repository runs its apps, for each kind. All others are about one app, or mistakes.
const OF_APPLIER: &str = "commonMetadata decryption deletionPolicy kubeConfig postBuild retryInterval \
    serviceAccountName timeout wait";
const OF_RELEASE: &str = "commonMetadata driftDetection install kubeConfig maxHistory rollback serviceAccountName \
    test timeout uninstall upgrade";

const RETRIES: i64 = 3;

fn is_among(key: &str, words: &str) -> bool {
    words.split(' ').any(|word| word == key)
}

fn has_placeholder(value: &Value) -> bool {
    value == NAME || value == NAMESPACE
}

/// The consensus of examples, without the fields that are about one app.
fn conventional(examples: &[Document], default: &str, fields: &str) -> Document {
    let mut document = Document::common(&Vec::from_iter(examples), default);
    let body = &mut document.body;
    retain(body, &[], &|key, _| {
        is_among(key, "apiVersion kind metadata spec")
    });
    retain(body, &["metadata"], &|key, _| {
        is_among(key, "name namespace labels annotations")
    });
    retain(body, &["spec"], &|key, value| match key {
        "releaseName" | "targetNamespace" | "storageNamespace" => has_placeholder(value),
        _ => is_among(key, ESSENTIAL) || is_among(key, fields),
    });
    retain(body, &["spec", "postBuild", "substitute"], &|_, value| {
        has_placeholder(value)
    });
    // One example does not tell its own labels from those that all apps have.
    let is_general = |_: &str, value: &Value| examples.len() > 1 || has_placeholder(value);
    for field in ["labels", "annotations"] {
        retain(body, &["metadata", field], &is_general);
        retain(body, &["spec", "commonMetadata", field], &is_general);
    }
    set(body, &["metadata", "name"], NAME.into());
    set_default(body, &["spec", "interval"], "1h".into());
    document
}

/// The app's Flux Kustomization, for the folder with this pattern.
pub(crate) fn applier(survey: &Survey<'_>, folder: &str) -> Result<Document, Error> {
    let own = survey.votes(&|it| it.has_own_applier.then(|| (it.applier, it.app.clone())));
    let written = own
        .iter()
        .filter_map(|(it, app)| survey.written(&it.object, app));
    let examples: Vec<_> = written.collect();
    let mut document = conventional(&examples, APPLIER, OF_APPLIER);
    let body = &mut document.body;
    let parent = layout::parent(survey)?;
    if examples.is_empty() {
        set(body, &["apiVersion"], parent.object.api_version().into());
        set(
            body,
            &["metadata", "namespace"],
            parent.object.namespace().into(),
        );
        let label = ["spec", "commonMetadata", "labels", "app.kubernetes.io/name"];
        let paths = [&["metadata", "name"][..], &label];
        let anchor = |path: &[&str]| {
            (
                path.iter().map(|it| (*it).to_owned()).collect(),
                "app".into(),
            )
        };
        document.anchors = paths.map(anchor).into();
    }
    let has_dot_slash = body["spec"]["path"]
        .as_str()
        .is_none_or(|it| it.starts_with("./"));
    let path = listing::entry(folder, has_dot_slash);
    set(body, &["spec", "path"], path.into());
    set_default(body, &["spec", "prune"], true.into());

    // The source is named with its namespace, also where the examples leave that out.
    let sources = own
        .iter()
        .map(|(it, _)| *it)
        .chain([parent])
        .filter_map(|it| {
            let source = source_name(&it.object, it.spec("sourceRef")?);
            survey.graph.has_source(&source).then_some(source)
        });
    if let Some(source) = most_frequent(sources) {
        let fields = [
            ("kind", &*source.kind),
            ("name", &source.name),
            ("namespace", &source.namespace),
        ];
        set(body, &["spec", "sourceRef"], texts(&fields));
    } else if let Some(reference) = parent.spec("sourceRef").map(Node::to_json) {
        set(body, &["spec", "sourceRef"], reference);
    }

    // Only what most apps of the whole cluster wait for is a convention.
    let all = survey.examples.iter().filter(|it| it.has_own_applier);
    let waits: Vec<Vec<_>> = all
        .map(|it| it.applier.dependencies().map(|(key, _)| key).collect())
        .collect();
    let awaited = if waits.len() > 1 {
        in_most(waits)
    } else {
        Vec::new()
    };
    let awaited = awaited
        .iter()
        .filter(|key| survey.graph.kustomizations.contains_key(key));
    let entries =
        awaited.map(|(namespace, name)| texts(&[("name", name), ("namespace", namespace)]));
    let entries: Vec<_> = entries.collect();
    if entries.is_empty() {
        retain(body, &["spec"], &|key, _| key != "dependsOn");
    } else {
        set(body, &["spec", "dependsOn"], entries.into());
    }
    document.fill(&survey.request.app);
    Ok(document)
}

/// The HelmRelease, without chart and values.
pub(crate) fn release(survey: &Survey<'_>) -> Document {
    let app = &survey.request.app;
    let examples = survey.votes(&|it| survey.written(it.release?, &it.app));
    let mut document = conventional(&examples, RELEASE, OF_RELEASE);
    retain(&mut document.body, &["spec"], &|key, _| key != "dependsOn");
    document.fill(app);
    let body = &mut document.body;
    // Flux puts the target namespace before the name, and cuts what is too long for Helm.
    if !body["spec"]["targetNamespace"].is_null() && app.to_string().len() > LONGEST_RELEASE {
        set(body, &["spec", "releaseName"], app.name.as_str().into());
    }
    document
}

/// Sets `chart` or `chartRef`, in the place of the one that the examples have.
pub(crate) fn set_chart(release: &mut Value, field: &str, value: Value) {
    if let Some(spec) = release["spec"].as_object_mut() {
        let is_chart = |key: &String| key == "chart" || key == "chartRef";
        let index = spec.keys().position(is_chart).unwrap_or(1);
        spec.retain(|key, _| !is_chart(key));
        spec.shift_insert(index.min(spec.len()), field.to_owned(), value);
    }
}

/// A copy with only the fields that a build needs: what the build adds to it comes from patches.
pub(crate) fn bare(document: &Document) -> Document {
    let mut bare = document.clone();
    retain(&mut bare.body, &["spec"], &|key, _| {
        is_among(key, ESSENTIAL)
    });
    bare
}

/// Removes the fields that the built bare object has by patches.
pub(crate) fn leave_to_patches(body: &mut Value, built: &Value) {
    let mut given = built.clone();
    retain(&mut given, &["spec"], &|key, _| !is_among(key, ESSENTIAL));
    subtract(&mut body["spec"], &given["spec"]);
}

/// Gives a release a finite number of retries, unless a patch decides.
pub(crate) fn limit_retries(release: &mut Value, built: &Value) {
    const ENDLESS: &str = "RetryOnFailure";
    for action in ["install", "upgrade"] {
        let retries = ["spec", action, "remediation", "retries"];
        retain(release, &["spec", action], &|key, value| {
            key != "strategy" || value["name"] != ENDLESS
        });
        let is_decided =
            !get(built, &retries).is_null() || built["spec"][action]["strategy"]["name"] == ENDLESS;
        if !is_decided && get(release, &retries).as_i64().is_none_or(|it| it < 0) {
            set(release, &retries, RETRIES.into());
        }
    }
}

/// The Namespace.
pub(crate) fn namespace(survey: &Survey<'_>) -> Document {
    let mut found = survey.votes(&|example| {
        let name = &example.app.namespace;
        let object = survey.graph.find("", "Namespace", "", name)?;
        let mut app = example.app.clone();
        app.name.clear();
        Some((name.clone(), survey.written(object, &app)?))
    });
    found.sort_by(|a, b| a.0.cmp(&b.0));
    found.dedup_by(|a, b| a.0 == b.0);
    let examples: Vec<_> = found.iter().map(|(_, document)| document).collect();
    let mut document = Document::common(&examples, NAMESPACE_OBJECT);
    let body = &mut document.body;
    // Privileges are never inherited.
    retain(body, &["metadata", "labels"], &|_, value| {
        value != "privileged"
    });
    set(body, &["metadata", "name"], NAMESPACE.into());
    document.fill(&survey.request.app);
    document
}

/// The generator of a ConfigMap with the values, as an example has it.
#[derive(PartialEq)]
pub(crate) struct ValuesFile {
    /// The pattern of the ConfigMap's name.
    name: String,
    /// The file, from the folder of the release.
    pub(crate) file: String,
    /// The file that lets kustomize find the name in `valuesFrom`; none where the name gets no hash.
    pub(crate) configuration: Option<String>,
}

impl ValuesFile {
    /// None where most examples have their values in the release.
    pub(crate) fn of(survey: &Survey<'_>) -> Option<Self> {
        let votes = survey.votes(&|example| {
            let release = example.release?;
            let file = || {
                let root = survey.kustomization(paths::split(survey.file(release)).0)?;
                let from = release.spec(&["valuesFrom"])?.items();
                let generator = root
                    .items_of("configMapGenerator")
                    .iter()
                    .find(|generator| {
                        let name = generator.text_of("name").unwrap_or_default();
                        from.iter()
                            .any(|it| it.text_of("name").is_some_and(|it| it.starts_with(name)))
                    })?;
                let file = generator
                    .items_of("files")
                    .first()?
                    .text()?
                    .rsplit('=')
                    .next()?;
                let name = paths::word_pattern(generator.text_of("name")?, &example.app.name);
                let configuration = root.items_of("configurations").first().and_then(Node::text);
                (name.contains(NAME) && !file.starts_with("..")).then(|| Self {
                    name,
                    file: file.to_owned(),
                    configuration: configuration.map(str::to_owned),
                })
            };
            Some(file())
        });
        most_frequent(votes).flatten()
    }

    /// Adds the generator to a kustomization, and its ConfigMap to the release.
    pub(crate) fn connect(
        &self,
        survey: &Survey<'_>,
        kustomization: &mut Value,
        release: &mut Value,
    ) {
        let name = paths::fill(&self.name, &survey.request.app);
        let mut generator = texts(&[("name", &name)]);
        if let Some(namespace) = release["metadata"]["namespace"].as_str() {
            generator["namespace"] = namespace.into();
        }
        generator["files"] = vec![format!("values.yaml={}", self.file)].into();
        kustomization["configMapGenerator"] = vec![generator].into();
        match &self.configuration {
            Some(file) => kustomization["configurations"] = vec![file.as_str()].into(),
            None => kustomization["generatorOptions"] = parse("disableNameSuffixHash: true"),
        }
        release["spec"]["valuesFrom"] =
            vec![texts(&[("kind", "ConfigMap"), ("name", &name)])].into();
    }

    /// The content of the file `configuration`.
    pub(crate) fn name_reference() -> Document {
        Document::new(parse(
            "nameReference: [{kind: ConfigMap, version: v1, fieldSpecs: [{path: spec/valuesFrom/name, kind: HelmRelease}]}]",
        ))
    }
}
