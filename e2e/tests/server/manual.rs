//! The documentation names only fields that exist, and only options that kubectl and helm have.

use std::process::Command;

use anyhow::{Result, ensure};
use nico_e2e::{Helm, output, skipped};
use nico_testbed::manual::{self, Code};
use serde_json::{Value, json};

/// Pages about the objects of Kubernetes and Flux rather than NICO's.
const FOREIGN: &[&str] = &[
    "diff",
    "check",
    "build",
    "flux",
    "health",
    "mesh",
    "rules",
    "detectors",
    "apiserver",
    "faults",
    "conformance",
];

/// The objects, or parts of them, that a piece of code shows: manifests, patches, paths like `spec.ref`.
fn objects(code: &Code) -> Vec<Value> {
    let mut found: Vec<Value> = match code.language.as_deref() {
        Some("yaml") => serde_saphyr::from_multiple(&code.text).expect(&code.text),
        _ => code
            .calls("kubectl")
            .concat()
            .iter()
            .filter_map(|word| serde_json::from_str(word).ok())
            .collect(),
    };
    // A gate's expression names the fields of objects in the workload cluster.
    let foreign = Vec::from_iter(found.iter().flat_map(expressions).flat_map(paths));
    for path in paths(&code.text) {
        if !foreign.contains(&path) {
            found.push(
                path.rsplit('.')
                    .fold(Value::Null, |inner, name| json!({name: inner})),
            );
        }
    }
    found.retain(|it| {
        it["apiVersion"]
            .as_str()
            .is_none_or(|group| group.contains("homystack"))
    });
    found.retain(|it| it.get("spec").or(it.get("status")).is_some());
    found
}

fn paths(text: &str) -> Vec<String> {
    text.replace("[]", "")
        .split(|it: char| !it.is_alphanumeric() && it != '.')
        .map(|word| word.trim_matches('.').to_owned())
        .filter(|path| path.contains('.') && !path.ends_with(".rs") && !path.ends_with(".json"))
        .collect()
}

fn expressions(value: &Value) -> Vec<&str> {
    match value {
        Value::Array(items) => items.iter().flat_map(expressions).collect(),
        Value::Object(fields) => fields
            .values()
            .flat_map(expressions)
            .chain(value["expression"].as_str())
            .collect(),
        _ => Vec::new(),
    }
}

fn fits(value: &Value, schema: &Value) -> bool {
    let schema = schema.get("items").unwrap_or(schema);
    match (value, schema.get("properties")) {
        (Value::Array(items), _) => items.iter().all(|item| fits(item, schema)),
        (Value::Object(fields), Some(known)) => fields
            .iter()
            .all(|(name, value)| known.get(name).is_some_and(|schema| fits(value, schema))),
        (Value::Object(_), None) => schema["type"] == "object",
        _ => true,
    }
}

fn unknown_fields(codes: &[Code]) -> Vec<String> {
    let crds = Vec::from_iter(
        nico_api::crds::all()
            .into_iter()
            .chain(nico_api::crds::server_only())
            .map(|(_, crd)| json!(crd.spec)),
    );
    let is_known = |object: &Value| {
        crds.iter().any(|crd| {
            let schema = &crd["versions"][0]["schema"]["openAPIV3Schema"]["properties"];
            object
                .get("kind")
                .is_none_or(|kind| *kind == crd["names"]["kind"])
                && ["spec", "status"]
                    .iter()
                    .all(|part| fits(&object[part], &schema[part]))
        })
    };
    let unknown = codes.iter().flat_map(|code| {
        objects(code)
            .into_iter()
            .filter(|it| !is_known(it))
            .map(|it| format!("{}: {it}", code.page))
    });
    unknown.collect()
}

#[test]
fn every_field_is_in_a_crd() {
    let mut codes = manual::all();
    codes.retain(|code| !FOREIGN.iter().any(|topic| code.page.contains(topic)));
    assert_eq!(unknown_fields(&codes), [""; 0]);
    for page in [
        "`spec.rollout.fast`",
        "```yaml\nkind: Machine\nspec: {ref: a}\n```",
        "```yaml\n# spec.fast\nobjects: {expression: spec.replicas > 0}\n```",
        "```yaml\nspec: {rollout: {gates: [{objects: {sort: a, expression: spec.paused}}]}}\n```",
        r#"    kubectl patch x -p '{"spec": {"ip": 1}}'"#,
    ] {
        assert_eq!(
            unknown_fields(&manual::parse("page", page)).len(),
            1,
            "{page}"
        );
    }
}

/// Both parse the whole line before they answer `--help`.
#[test]
fn kubectl_and_helm_know_every_command_and_option() -> Result<()> {
    if skipped() || Helm::is_missing() {
        return Ok(());
    }
    ensure!(output(Command::new("kubectl").args(["get", "--wach", "--help"])).is_err());
    for code in manual::all().iter().filter(|code| code.language.is_some()) {
        for words in [code.calls("kubectl"), code.calls("helm")].concat() {
            let own = words[1..].iter().take_while(|word| *word != "--");
            let help = output(Command::new(&words[0]).args(own).arg("--help"));
            ensure!(help.is_ok(), "{}: {words:?}: {help:?}", code.page);
        }
    }
    Ok(())
}
