//! `FLX024`: schema validation.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde_json::Value;

use crate::finding::{Finding, Severity};
use crate::kustomize::Object;
use crate::rules::versions::Versions;
use crate::rules::{Context, Rule};
use crate::schema::validate::{self, Problem};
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
    let mut findings = Vec::new();
    for object in graph.checked_objects() {
        if let Some(finding) = versions.check(object) {
            findings.push(finding);
            continue;
        }
        let Some(schema) = schemas.of(object) else {
            let problem = spelling::check(object);
            findings
                .extend(problem.map(|it| Finding::new(&FLX024, it.at, it.message).about(object)));
            continue;
        };
        findings.extend(
            context.valid.problems(object, schema)
                .into_iter()
                .map(|problem| {
                    let finding = Finding::new(&FLX024, problem.at, problem.message).about(object);
                    if let Some(doubt) = problem.doubt {
                        return finding.unproven(doubt);
                    }
                    if let Some(date) = problem.unknown_on {
                        return finding
                            .severity(Severity::Warning)
                            .consequence(format!("unless the operator has added it since {date}, the API server refuses the object"))
                            .fix("correct the field, or give the newer schema with --schemas");
                    }
                    match problem.wants_quotes {
                        true if has_variable(problem.at) => finding.fix(QUOTED_VARIABLE),
                        true => finding.fix("put it in quotes"),
                        false => finding,
                    }
                }),
        );
    }
    findings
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
