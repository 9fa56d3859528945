//! `SUB` rules: `postBuild` substitution of `${…}`.

use std::cell::LazyCell;
use std::collections::BTreeSet;

use crate::certainty::Doubt;
use crate::finding::{Finding, Severity};
use crate::graph::{Graph, KUSTOMIZE_GROUP, Kustomization};
use crate::kustomize::{Object, Undefined, is_switched_off};
use crate::load::Repository;
use crate::rules::absence::misspelling_of;
use crate::rules::helm::values::is_made;
use crate::rules::installed_flux::refuses_missing_variables;
use crate::rules::{Context, Rule};
use crate::settings::Settings;
use crate::source::Location;
use crate::yaml::{Node, Value};

/// An undefined variable.
pub static SUB001: Rule = Rule {
    id: "SUB001",
    title: "a variable that is used has a value",
    severity: Severity::Error,
    consequence: "the build of the Kustomization fails; before Flux 2.9, the variable becomes an empty string",
    fix: "define the variable, give it a default with `${NAME:=default}`, or write `$${NAME}` where no variable is meant",
    page: include_str!("pages/SUB001.md"),
};

/// A variable that is never substituted.
pub static SUB002: Rule = Rule {
    id: "SUB002",
    title: "a variable is used only where Flux substitutes variables",
    severity: Severity::Warning,
    consequence: "the text with `${` stays as it is",
    fix: "add `postBuild` to the Kustomization",
    page: include_str!("pages/SUB002.md"),
};

/// A variable of a script or another program that Flux replaces.
pub static SUB003: Rule = Rule {
    id: "SUB003",
    title: "`${…}` for a shell or an application is escaped from Flux",
    severity: Severity::Warning,
    consequence: "the build of the Kustomization fails; before Flux 2.9, the application gets an empty string",
    fix: "write `$${NAME}`, or annotate the object with `kustomize.toolkit.fluxcd.io/substitute: disabled`",
    page: include_str!("pages/SUB003.md"),
};

/// `substituteFrom` a missing object.
pub static SUB004: Rule = Rule {
    id: "SUB004",
    title: "the objects of `substituteFrom` exist",
    severity: Severity::Error,
    consequence: "the Kustomization is never ready: its build fails",
    fix: "correct the name, add the object to the namespace of the Kustomization, or mark it `optional`",
    page: include_str!("pages/SUB004.md"),
};

/// Checks the rules of this module.
pub fn check(context: &Context<'_>) -> Vec<Finding> {
    let graph = context.graph;
    let names = variables_of(graph);
    let is_refused = LazyCell::new(|| refuses_missing_variables(graph, context.settings));
    let is_given = gets_variables_otherwise(graph);
    let (mut findings, mut left) = (Vec::new(), Vec::new());
    let (mut with, mut without) = (0, 0);
    for kustomization in graph.kustomizations.values() {
        // An empty string in the documentation of a field does no harm.
        let undefined = kustomization.undefined.iter().filter(|undefined| {
            let is_description = undefined.object.kind == "CustomResourceDefinition"
                && undefined
                    .path
                    .last()
                    .is_some_and(|key| &**key == "description");
            !is_description || *is_refused == Some(true)
        });
        findings.extend(undefined.map(|undefined| {
            let finding = without_value(context.repository, kustomization, undefined, *is_refused);
            let name = &undefined.variable;
            let is_mistake = || {
                names.contains(name)
                    || misspelling_of(name, names.iter().map(String::as_str)).is_some()
            };
            // Clusters on one base often differ in the controllers that read annotations.
            let is_for_others =
                || is_in_annotation(undefined) && context.evidence.has_variable(name);
            let is_optional = finding.severity == Severity::Warning
                && (is_whole_value(context.repository, undefined) || is_for_others())
                && !is_mistake();
            match (is_given, is_optional) {
                (true, _) => finding.unproven(Doubt::Admission).warning_if_new(),
                (_, true) => finding.warning_if_new(),
                _ => finding,
            }
        }));
        findings.extend(absent(context, kustomization));
        if kustomization.spec("postBuild").is_some() {
            with += 1;
        } else if !names.is_empty() {
            let before = left.len();
            for object in &kustomization.objects {
                not_put_in(context, object, &object.node, &names, &mut left);
            }
            without += usize::from(left.len() > before);
        }
    }
    // No cluster works with most of its variables left in place.
    let is_added = is_given || without >= MANY && without > with;
    findings.extend(left.into_iter().map(|finding| match is_added {
        true => finding.unproven(Doubt::Admission).warning_if_new(),
        false => finding,
    }));
    findings
}

/// So many Kustomizations do not lack `postBuild` by mistake.
const MANY: usize = 10;

/// True if so many Kustomizations lack variables that the cluster can only work if something adds `substituteFrom`.
pub(super) fn gets_variables_otherwise(graph: &Graph) -> bool {
    let all = graph.kustomizations.values();
    let (with, without): (Vec<_>, Vec<_>) =
        all.partition(|it| it.object.spec(&["postBuild", "substituteFrom"]).is_some());
    let lacking = without.iter().filter(|it| !it.undefined.is_empty()).count();
    lacking >= MANY && lacking > with.len()
}

/// The names of all variables that the Kustomizations of a cluster define.
pub(super) fn variables_of(graph: &Graph) -> BTreeSet<String> {
    let all = graph.kustomizations.values();
    all.flat_map(|kustomization| kustomization.variables.names().map(str::to_owned))
        .collect()
}

/// Undefined variables of a Kustomization whose Flux refuses them and applies nothing.
pub fn refused(
    repository: &Repository,
    graph: &Graph,
    settings: &Settings,
    kustomization: &Kustomization,
) -> Vec<Finding> {
    let is_refused = || refuses_missing_variables(graph, settings) == Some(true);
    if kustomization.undefined.is_empty() || !is_refused() {
        return Vec::new();
    }
    let undefined = kustomization.undefined.iter();
    undefined
        .map(|undefined| without_value(repository, kustomization, undefined, Some(true)))
        .collect()
}

fn without_value(
    repository: &Repository,
    kustomization: &Kustomization,
    undefined: &Undefined,
    is_refused: Option<bool>,
) -> Finding {
    let rule = if is_for_a_program(undefined) {
        &SUB003
    } else {
        &SUB001
    };
    let name = &undefined.variable;
    let at = exact(repository, undefined.at, name);
    let mut message = format!("nothing defines the variable {name}");
    // The location of a generated object is its generator, whose text may come from a file.
    let mut objects = kustomization.objects.iter();
    let object = objects.find(|object| object.display_name() == undefined.object);
    if object.is_some_and(Object::is_generated)
        && let Some(key) = undefined.path.last()
    {
        message += &format!(", which stands in `{key}`");
    }
    let mut finding = Finding::new(rule, at, message);
    finding.object = Some(undefined.object.clone());
    let finding = match is_refused {
        Some(true) => {
            let consequence = "the Kustomization is never ready: its build fails";
            return finding.severity(Severity::Error).consequence(consequence);
        }
        Some(false) => finding.consequence("Flux substitutes an empty string"),
        None => finding,
    };
    match may_be_empty(undefined) {
        true => finding.warning_if_new(),
        false => finding.severity(Severity::Warning),
    }
}

/// True if an empty string breaks no deployment: in a comment of a script, in a Grafana dashboard, or as the value
/// of another variable, which may have a default.
fn may_be_empty(undefined: &Undefined) -> bool {
    let Undefined {
        variable,
        object,
        path,
        ..
    } = undefined;
    undefined.is_in_comment
        || object.kind == "GrafanaDashboard"
        || variable.starts_with("DS_")
        || variable == "datasource"
        || object.kind == "Kustomization" && path.iter().any(|key| &**key == "substitute")
}

/// True if the variable is the whole value, which is then unset, as an optional setting may be.
fn is_whole_value(repository: &Repository, undefined: &Undefined) -> bool {
    let at = undefined.at;
    let text = &repository.sources.get(at.file).text;
    let written = text.get(at.start as usize..at.end as usize);
    written.is_some_and(|it| it.trim_matches(['"', '\'']) == format!("${{{}}}", undefined.variable))
}

/// True for an annotation of an object, of a Pod template or in the values of a chart.
fn is_in_annotation(undefined: &Undefined) -> bool {
    let parent = undefined.path.iter().nth_back(1);
    parent.is_some_and(|key| key.to_ascii_lowercase().ends_with("annotations"))
}

/// True if a shell or the like reads the text: file content, arguments, environment.
fn is_for_a_program(undefined: &Undefined) -> bool {
    let mut path = undefined.path.iter().map(|name| &**name);
    let is_file = undefined.object.kind == "ConfigMap" && path.clone().next() == Some("data");
    is_file || path.any(|name| matches!(name, "args" | "command" | "env"))
}

/// The exact location of the variable in a long text.
fn exact(repository: &Repository, at: Location, name: &str) -> Location {
    let text = &repository.sources.get(at.file).text;
    let part = text
        .get(at.start as usize..at.end as usize)
        .unwrap_or_default();
    let found = [format!("${{{name}"), format!("${name}")];
    let offset = found
        .iter()
        .find_map(|text| Some((part.find(text.as_str())?, text.len())));
    offset.map_or(at, |(offset, length)| {
        let start = at.start as usize + offset;
        Location::new(at.file, start, start + length)
    })
}

fn absent(context: &Context<'_>, kustomization: &Kustomization) -> Vec<Finding> {
    let entries = kustomization
        .spec("postBuild")
        .and_then(|post| post.get("substituteFrom"));
    let entries = entries.map_or(&[][..], Node::items);
    let absent = kustomization
        .variables
        .absent
        .iter()
        .filter_map(|(kind, name, at)| {
            let entry = entries.iter().find(|entry| entry.at == *at)?;
            let is_optional = entry
                .get("optional")
                .is_some_and(|node| node.value == Value::Bool(true));
            let namespace = kustomization.object.namespace();
            if is_optional || name.contains("${") || is_made(context, kind, namespace, name) {
                return None;
            }
            let at = entry.get("name").map_or(*at, |node| node.at);
            let finding = Finding::new(
                &SUB004,
                at,
                format!("nothing makes {kind} {namespace}/{name}"),
            );
            let finding = finding.about(&kustomization.object);
            Some(context.missing(finding, "", kind, namespace, name))
        });
    absent.collect()
}

fn not_put_in(
    context: &Context<'_>,
    object: &Object,
    node: &Node,
    names: &BTreeSet<String>,
    findings: &mut Vec<Finding>,
) {
    if is_switched_off(object) {
        return;
    }
    // Flux applies these to the objects of a Kustomization before its own `postBuild`; they are checked there.
    let is_spec = || {
        object.is(KUSTOMIZE_GROUP, "Kustomization")
            && object
                .spec(&[])
                .is_some_and(|spec| std::ptr::eq(spec, node))
    };
    let is_passed_on =
        |key: &str| ["patches", "images", "targetNamespace"].contains(&key) && is_spec();
    for field in node
        .fields()
        .iter()
        .filter(|field| !is_passed_on(&field.key))
    {
        not_put_in(context, object, &field.node, names, findings);
    }
    for item in node.items() {
        not_put_in(context, object, item, names, findings);
    }
    let Some(text) = node.text().filter(|text| text.contains("${")) else {
        return;
    };
    let used = names.iter().find(|name| {
        let rest = text.split(&format!("${{{name}")).nth(1);
        rest.is_some_and(|rest| rest.starts_with(['}', ':', '/', '%', '#']))
            && !text.contains(&format!("$${{{name}"))
    });
    if let Some(name) = used {
        let message =
            format!("the variable {name} is not put in: the Kustomization has no `postBuild`");
        let at = exact(context.repository, node.at, name);
        let finding = Finding::new(&SUB002, at, message).about(object);
        // A script or a configuration file may have its own variable of this name.
        findings.push(match text.contains('\n') {
            true => finding.warning_if_new(),
            false => finding,
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::graph::Clusters;
    use crate::load::RawFile;
    use crate::rules;

    #[test]
    fn a_variable_without_a_value_is_as_bad_as_its_flux_takes_it() {
        let files = [
            (
                "ks.yaml",
                "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\nmetadata: {name: a, namespace: flux-system}\nspec: {path: app, postBuild: {substitute: {X: x}}}\n",
            ),
            (
                "app/map.yaml",
                "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a, namespace: a}\ndata: {run: 'echo ${HOSTNAME}'}\n",
            ),
        ];
        let repository = Repository::from_files(files.map(|(path, text)| RawFile {
            path: path.to_owned(),
            content: Ok(text.as_bytes().to_vec()),
        }));
        let clusters = Clusters::of(&repository);
        for (flux, severity, consequence, refused) in [
            (None, Severity::Warning, "before Flux 2.9", 0),
            (
                Some(8),
                Severity::Warning,
                "Flux substitutes an empty string",
                0,
            ),
            (Some(9), Severity::Error, "never ready", 1),
        ] {
            let settings = Settings {
                flux,
                ..Settings::default()
            };
            let findings = rules::check_for(&[&SUB003], &repository, &clusters, &settings);
            let [finding] = &findings[..] else {
                panic!("{flux:?}: {findings:?}");
            };
            assert_eq!(finding.severity, severity, "{flux:?}");
            let told = &finding.consequence;
            assert!(told.contains(consequence), "{flux:?}: {told}");
            let graph = clusters.iter().next().unwrap();
            let kustomization = graph.kustomizations.values().next().unwrap();
            let found = super::refused(&repository, graph, &settings, kustomization);
            assert_eq!(found.len(), refused, "{flux:?}");
        }
    }
}
