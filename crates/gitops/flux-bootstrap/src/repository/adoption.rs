//! A release of a helmfile, with the name and the values of the HelmRelease that will take it over. Pure.

use nico_chart_registry::merge;
use nico_gitops::graph::{Graph, HELM_GROUP, Kustomization};
use nico_gitops::kustomize::{Object, kustomization_file};
use nico_gitops::render::{Chart, Origin, Remote};
use nico_gitops::yaml::Node;
use serde_json::Value;

use super::decrypted::Decrypted;
use crate::helmfile::Entry;
use crate::installation::Release;
use crate::manifest::Manifest;
use crate::values;

/// The release as it is installed. `notes` gets what Flux will do differently.
pub(super) fn release(
    files: &Decrypted,
    graph: &Graph,
    entry: &Entry,
    notes: &mut Vec<String>,
) -> Result<Release, String> {
    let mut release = entry.release.clone();
    let set = std::mem::replace(&mut release.values, values::none());
    let mut written: Vec<&(Option<String>, Value)> = entry.values.iter().collect();
    if let Some((applier, object)) = adopter(graph, &release) {
        let url = |remote: &Remote| format!("{}/{}", remote.url, remote.name);
        let remote = Remote::of(graph, object).filter(|it| url(it) == release.chart.reference);
        release.chart.is_plain_http |= remote.is_some_and(|it| it.is_insecure);
        if !entry.is_for_crds {
            (release.name, release.namespace) = names(object);
            check_storage(object, &release).map_err(|why| format!("{}: {why}", entry.place))?;
            if !object
                .spec(&["postRenderers"])
                .map_or(&[][..], Node::items)
                .is_empty()
            {
                notes.push(format!(
                    "{release} is installed without its postRenderers; Flux adds them"
                ));
            }
        }
        // The helmfile chooses the parts. The oldest template leaves out `spec.values` on purpose: those of Cilium
        // take away the toleration with which its operator starts on Nodes that are not ready.
        let has_inline = written
            .iter()
            .any(|(_, values)| is_inline(files, object, values))
            || written.is_empty() && !entry.is_for_crds;
        written.retain(|(path, values)| {
            !is_inline(files, object, values) && !is_beside(files, object, path.as_deref())
        });
        if has_inline || written.len() < entry.values.len() {
            release.values = merged(files, graph, object, has_inline, notes)?;
            if applier.spec("postBuild").is_some() && !entry.is_for_crds {
                note_variables(files, graph, applier, &release, notes)?;
            }
        }
    }
    for (_, above) in written {
        merge(&mut release.values, above);
    }
    merge(&mut release.values, &set);
    Ok(release)
}

/// The name and the namespace of the release that helm-controller makes.
fn names(object: &Object) -> (String, String) {
    let unknown = Origin::Here {
        path: String::new(),
        digest: String::new(),
    };
    let chart = Chart::new(object, unknown, Vec::new());
    (chart.name, chart.namespace)
}

/// The HelmRelease for a release, and the Kustomization that applies it.
fn adopter<'a>(graph: &'a Graph, release: &Release) -> Option<(&'a Kustomization, &'a Object)> {
    let all = || {
        graph
            .objects()
            .filter(|(_, it)| it.is(HELM_GROUP, "HelmRelease"))
    };
    let wanted = (release.name.clone(), release.namespace.clone());
    all().find(|(_, it)| names(it) == wanted).or_else(|| {
        let is_there =
            |it: &Object| it.namespace() == release.namespace || names(it).1 == release.namespace;
        all().find(|(_, it)| it.name() == release.name && is_there(it))
    })
}

/// The program `helm` can only keep its records in the namespace of the release.
fn check_storage(object: &Object, release: &Release) -> Result<(), String> {
    let storage = object.spec(&["storageNamespace"]).and_then(Node::text);
    let (storage, target) = (storage.unwrap_or(object.namespace()), &release.namespace);
    if storage == target {
        return Ok(());
    }
    Err(format!(
        "{} looks for its release in {storage}, but Helm records it in {target}; set \
         `storageNamespace: {target}` in the HelmRelease, so that Flux adopts the release",
        object.display_name()
    ))
}

/// True for the `spec.values` of a HelmRelease as its file has them, before the build.
fn is_inline(files: &Decrypted, object: &Object, values: &Value) -> bool {
    let documents = files.repository.documents_of(object.node.at.file).iter();
    let mut inline = documents.filter_map(|it| it.root.path(&["spec", "values"]));
    inline.any(|inline| inline.to_json() == *values)
}

/// True for a file beside a HelmRelease from which the build makes one of its `valuesFrom`.
fn is_beside(files: &Decrypted, object: &Object, path: Option<&str>) -> bool {
    let own = files.repository.path(object.node.at.file);
    let folder = &own[..own.rfind('/').map_or(0, |end| end + 1)];
    let is_generated_from = |rest: &str| {
        let kustomization = kustomization_file(&files.repository, folder.trim_end_matches('/'));
        kustomization.is_some_and(|file| files.repository.sources.get(file).text.contains(rest))
    };
    path.and_then(|path| path.strip_prefix(folder))
        .is_some_and(is_generated_from)
        && object.spec(&["valuesFrom"]).is_some()
}

/// `valuesFrom` in their order, then `values`; a `targetPath` wins over both (`ChartValuesFromReferences` of Flux).
fn merged(
    files: &Decrypted,
    graph: &Graph,
    object: &Object,
    has_inline: bool,
    notes: &mut Vec<String>,
) -> Result<Value, String> {
    let inline = object
        .spec(&["values"])
        .filter(|it| has_inline && !it.is_null());
    let mut inline = inline.map_or_else(values::none, Node::to_json);
    let mut merged = values::none();
    for from in object.spec(&["valuesFrom"]).map_or(&[][..], Node::items) {
        let [kind, name] = ["kind", "name"].map(|key| from.text_of(key).unwrap_or_default());
        let key = from.text_of("valuesKey").unwrap_or("values.yaml");
        let what = format!("{}: {key} of {kind} {name}", object.display_name());
        let text = match graph.find("", kind, object.namespace(), name) {
            Some(source) if kind == "Secret" => {
                check_open(files, source)?;
                let secret = Manifest::written_secret(&source.node.to_json(), "");
                secret.map_err(|why| format!("{what}: {why}"))?.text(key)
            }
            Some(source) => source
                .node
                .path(&["data", key])
                .and_then(Node::text)
                .map(str::to_owned),
            None => None,
        };
        let done = match (text, from.text_of("targetPath")) {
            (Some(text), Some(path)) => values::set(&mut inline, path, &text),
            (Some(text), None) => values::parse(&text).map(|above| merge(&mut merged, &above)),
            (None, _) => {
                let note = format!(
                    "{what} is not in the repository; the release is first installed without \
                     these values"
                );
                notes.extend((!from.is_set("optional")).then_some(note));
                Ok(())
            }
        };
        done.map_err(|why| format!("{what}: {why}"))?;
    }
    merge(&mut merged, &inline);
    Ok(merged)
}

fn check_open(files: &Decrypted, object: &Object) -> Result<(), String> {
    let closed = files.closed.get(files.repository.path(object.node.at.file));
    closed.cloned().map_or(Ok(()), Err)
}

/// Variables stay in the values if their source cannot be read.
fn note_variables(
    files: &Decrypted,
    graph: &Graph,
    applier: &Kustomization,
    release: &Release,
    notes: &mut Vec<String>,
) -> Result<(), String> {
    if !release.values.to_string().contains("${") {
        return Ok(());
    }
    let sources = applier.object.spec(&["postBuild", "substituteFrom"]);
    for from in sources.map_or(&[][..], Node::items) {
        let [kind, name] = ["kind", "name"].map(|key| from.text_of(key).unwrap_or_default());
        if let Some(source) = graph.find("", kind, applier.object.namespace(), name) {
            check_open(files, source)?;
        }
    }
    notes.extend(applier.variables.absent.iter().map(|(kind, name, _)| {
        format!(
            "{release} is first installed with unsubstituted variables in its values: {kind} \
             {name} is not in the repository"
        )
    }));
    Ok(())
}
