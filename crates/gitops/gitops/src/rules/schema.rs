//! `FLX024`: schema validation.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde_json::Value;

use crate::certainty::Doubt;
use crate::finding::{Finding, ObjectName, Severity};
use crate::kustomize::{self, Object};
use crate::parallel;
use crate::rules::substitution::gets_variables_otherwise;
use crate::rules::versions::Versions;
use crate::rules::{Context, Rule};
use crate::schema::validate::{self, Problem, Unknown};
use crate::schema::{Schemas, spelling};
use crate::source::Location;
use crate::yaml::Node;

/// An invalid field.
pub static FLX024: Rule = Rule {
    id: "FLX024",
    title: "an object has the fields of its kind, with the right types",
    severity: Severity::Error,
    consequence: "the API server refuses the object",
    fix: "correct the field",
    page: include_str!("pages/FLX024.md"),
};

/// The last valid version of each document, with its schema. Clusters share most of their objects, above all large
/// definitions.
#[derive(Debug, Default)]
pub struct Valid(Mutex<Versioned>);

type Versioned = HashMap<Location, (Node, Arc<Value>)>;

impl Valid {
    fn problems(&self, object: &Object, schema: Arc<Value>) -> Vec<Problem> {
        let known = self.lock().get(&object.node.at).cloned();
        if known.is_some_and(|(node, known)| Arc::ptr_eq(&known, &schema) && node == object.node) {
            return Vec::new();
        }
        let problems = validate::object(object, &schema);
        if problems.is_empty() {
            self.lock()
                .insert(object.node.at, (object.node.clone(), schema));
        }
        problems
    }

    fn lock(&self) -> MutexGuard<'_, Versioned> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Checks the rules of this module.
pub fn check(context: &Context<'_>) -> Vec<Finding> {
    let Context {
        repository,
        graph,
        settings,
        ..
    } = context;
    let has_variable = |at: Location| {
        let text = &repository.sources.get(at.file).text;
        let text = text.get(at.start as usize..at.end as usize);
        text.is_some_and(|text| text.contains('$'))
    };
    let schemas = Schemas::new(graph, settings);
    let versions = Versions::new(graph, settings);
    let undefined = graph.kustomizations.values().flat_map(|it| &it.undefined);
    let unfilled: HashSet<&ObjectName> = match gets_variables_otherwise(graph) {
        true => undefined.map(|it| &it.object).collect(),
        false => HashSet::new(),
    };
    let of_object = |object: &Object| -> Vec<Finding> {
        let mut findings = Vec::from_iter(versions.check(object));
        // An object of a version that is only deprecated is still applied.
        if findings.iter().any(|it| it.severity == Severity::Error) {
            return findings;
        }
        let Some(schema) = schemas.of(object) else {
            let problem = spelling::check(object).filter(|_| findings.is_empty());
            let finding = problem.map(|it| Finding::new(&FLX024, it.at, it.message).about(object));
            findings.extend(finding);
            return findings;
        };
        for mut problem in context.valid.problems(object, Arc::clone(&schema)) {
            if problem.unknown.is_none() && problem.doubt.is_none() {
                problem.doubt = completed_by(&problem, object, &unfilled);
            }
            let is_of_labels = problem.message.starts_with("`metadata.labels")
                && problem.message.ends_with(" is wanted");
            let finding = Finding::new(&FLX024, problem.at, problem.message).about(object);
            // Flux cannot read such labels, and replaces them with its own.
            let finding = match is_of_labels && is_applied_by_flux(context, object) {
                true => finding
                    .warning_if_new()
                    .consequence("Flux drops all labels of the object without a message"),
                false => finding,
            };
            findings.push(match (problem.doubt, problem.unknown) {
                (Some(doubt), _) => finding.unproven(doubt),
                (_, Some(unknown))
                    if unknown != Unknown::Value && is_normalized(context, object) =>
                {
                    dropped(finding, unknown)
                }
                (_, Some(unknown)) => match validate::date(&schema) {
                    Some(date) => possibly_newer(finding, unknown, date),
                    None => finding,
                },
                _ if !problem.wants_quotes => finding,
                _ if has_variable(problem.at) => finding.fix(QUOTED_VARIABLE),
                _ => finding.fix("put it in quotes"),
            });
        }
        findings
    };
    let files = repository.sources.len();
    let findings = parallel::map_for(files, graph.checked_objects(), of_object);
    findings.into_iter().flatten().collect()
}

/// What may complete an object in the cluster. Flux applies on the server, so that a manifest for an existing object
/// needs only the fields that it adds. `unfilled` are the objects whose variables may come from outside of Git.
fn completed_by(
    problem: &Problem,
    object: &Object,
    unfilled: &HashSet<&ObjectName>,
) -> Option<Doubt> {
    if unfilled.contains(&object.display_name()) {
        return Some(Doubt::Admission);
    }
    let is_missing = problem.message.ends_with("` is missing")
        || problem.message.contains(": Required value")
        || problem.message.contains("selector");
    let policy = object.metadata("annotations", "kustomize.toolkit.fluxcd.io/ssa");
    // The platform has created most of what is in `kube-system`.
    let is_merged = policy.is_some_and(|it| it.eq_ignore_ascii_case("merge"))
        || object.namespace() == "kube-system" && kustomize::is_built_in(object);
    let mut fields = object.node.fields().iter();
    let is_only_metadata = fields
        .all(|it| ["apiVersion", "kind", "metadata", "sops"].contains(&&*it.key))
        && ["labels", "annotations"]
            .iter()
            .any(|key| object.node.path(&["metadata", key]).is_some());
    (is_missing && (is_merged || is_only_metadata)).then_some(Doubt::Partial)
}

fn is_applied_by_flux(context: &Context<'_>, object: &Object) -> bool {
    let graph = context.graph;
    let applied = graph.find(
        object.group(),
        object.kind(),
        object.namespace(),
        object.name(),
    );
    !context.settings.ignores_flux
        && applied.is_some()
        && graph.applied.contains(&object.node.at.file)
}

/// True if Flux converts the object to its Go type, which drops unknown fields. It does so for the kinds of
/// client-go, except roles.
fn is_normalized(context: &Context<'_>, object: &Object) -> bool {
    kustomize::is_built_in(object)
        && !["apiextensions.k8s.io", "apiregistration.k8s.io"].contains(&object.group())
        && !["Role", "ClusterRole"].contains(&object.kind())
        && is_applied_by_flux(context, object)
}

/// The fields that decide what runs, with which data, and who can reach it.
const ESSENTIAL: &str = "args command containers data egress env envFrom from image imagePullSecrets ingress \
    initContainers nodeSelector podSelector ports replicas rules securityContext selector serviceAccountName \
    storageClassName stringData subPath tls to tolerations type volumeMounts volumes";

/// Weighs a field that Flux drops. Only the misspelling of an essential one is unlikely to go unnoticed in a cluster.
fn dropped(finding: Finding, unknown: Unknown) -> Finding {
    let name = finding
        .message
        .trim_end_matches('`')
        .rsplit(['.', '`'])
        .next();
    let is_essential = ESSENTIAL.split(' ').any(|it| Some(it) == name);
    let finding =
        finding.consequence("Flux drops the field without a message, so it has no effect");
    match unknown {
        Unknown::MisspeltField if is_essential => finding.severity(Severity::Warning),
        _ => finding.warning_if_new(),
    }
}

/// Weighs a field or value that the built-in schema of an operator lacks. The cluster may run a newer version, or a
/// fork.
fn possibly_newer(finding: Finding, unknown: Unknown, date: &str) -> Finding {
    const FIX: &str = "correct the field, or give the newer schema with --schemas";
    match unknown {
        Unknown::MisspeltField => finding,
        Unknown::Field => finding.fix(FIX).unproven(Doubt::UnknownDefinition),
        Unknown::MisplacedField | Unknown::Value => finding
            .severity(Severity::Warning)
            .consequence(format!(
                "unless the operator has added it since {date}, the API server refuses the object"
            ))
            .fix(FIX),
    }
}

/// Flux substitutes variables in the output of kustomize, which has quotes only where YAML needs them.
const QUOTED_VARIABLE: &str = "write `${quote}${NAME}${quote}`, with `quote: '\"'` in `substitute`: quotes around a variable are removed before substitution";

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use crate::graph::Clusters;
    use crate::load::{RawFile, Repository};
    use crate::settings::Settings;

    use super::*;

    #[test]
    fn quotes_are_no_advice_where_they_were_dropped() {
        let kustomization = "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\nmetadata: {name: a}\nspec: {path: ./app, postBuild: {substitute: {PORT: '80'}}}\n";
        let app = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a, namespace: b}\ndata:\n  port: \"${PORT}\"\n  other: 80\n";
        let files = [("ks.yaml", kustomization), ("app/a.yaml", app)];
        let repository = Repository::from_files(files.map(|(path, text)| RawFile {
            path: path.to_owned(),
            content: Ok(text.as_bytes().to_vec()),
        }));
        let clusters = Clusters::of(&repository);
        let findings = check(&Context {
            repository: &repository,
            graph: &clusters[0],
            settings: &Settings::default(),
            installed: &BTreeSet::new(),
            evidence: &crate::rules::Evidence::new(&repository, &clusters),
            valid: &Valid::default(),
        });
        let fixes = findings
            .iter()
            .filter(|finding| finding.message.starts_with("`data."));
        let fixes: Vec<&str> = fixes.map(|finding| finding.fix.as_str()).collect();
        assert_eq!(fixes, [QUOTED_VARIABLE, "put it in quotes"]);
    }
}
