//! Hooks of a helmfile's releases, as tasks. No command of a hook is ever run. Pure.

use super::template::Scope;
use crate::installation::Task;
use crate::manifest::Manifest;
use crate::values;

const SUPPORTED: &str = "this hook is not supported; the supported hooks are `kubectl wait` for CRDs, `until kubectl \
     get crd …; do sleep …; done` and `kubectl apply --filename FILE`";

/// The tasks that do what a command does.
pub(super) fn tasks(scope: &Scope<'_>, command: &[String]) -> Result<Vec<Task>, String> {
    let words: Vec<&str> = command.iter().map(String::as_str).collect();
    let names = match &words[..] {
        ["kubectl", "apply", rest @ ..] => return applied(scope, rest),
        ["kubectl", "wait", rest @ ..] => awaited(rest),
        ["bash" | "sh", "-c", script] => polled(script),
        _ => None,
    };
    Ok(vec![Task::Await(names.ok_or(SUPPORTED)?)])
}

/// Options with their values, in either spelling, and the other words.
fn split<'a>(words: &[&'a str]) -> (Vec<(&'a str, &'a str)>, Vec<&'a str>) {
    const WITH_VALUE: [&str; 7] = [
        "--for",
        "--timeout",
        "--filename",
        "-f",
        "--namespace",
        "-n",
        "--field-manager",
    ];
    let (mut options, mut others) = (Vec::new(), Vec::new());
    let mut words = words.iter().copied();
    while let Some(word) = words.next() {
        match word.split_once('=') {
            _ if !word.starts_with('-') => others.push(word),
            Some(option) => options.push(option),
            None if WITH_VALUE.contains(&word) => {
                options.push((word, words.next().unwrap_or_default()));
            }
            None => options.push((word, "")),
        }
    }
    (options, others)
}

fn awaited(words: &[&str]) -> Option<Vec<String>> {
    let (options, others) = split(words);
    let is_known = |(option, value): &(&str, &str)| match *option {
        "--for" => matches!(&*value.to_lowercase(), "create" | "condition=established"),
        other => other == "--timeout",
    };
    crd_names(&others).filter(|_| options.iter().all(is_known))
}

fn polled(script: &str) -> Option<Vec<String>> {
    let script = script.replace("\\\n", " ").replace(';', " ");
    let is_meant = |word: &&str| !word.contains('>') && *word != "/dev/null";
    let words: Vec<&str> = script.split_whitespace().filter(is_meant).collect();
    match &words[..] {
        [
            "until",
            "kubectl",
            "get",
            names @ ..,
            "do",
            "sleep",
            _,
            "done",
        ] => crd_names(names),
        _ => None,
    }
}

/// `crd A B`, or `crd/A crd/B`.
fn crd_names(words: &[&str]) -> Option<Vec<String>> {
    let is_kind = |word: &str| {
        matches!(
            word.trim_end_matches('s'),
            "crd" | "customresourcedefinition"
        )
    };
    let is_name = |name: &&str| {
        name.contains('.')
            && name
                .chars()
                .all(|it| it.is_ascii_alphanumeric() || ".-".contains(it))
    };
    let names: Vec<Option<&str>> = match words {
        [] => return None,
        [kind, names @ ..] if is_kind(kind) && !names.is_empty() => {
            names.iter().copied().map(Some).collect()
        }
        _ => {
            let pairs = words
                .iter()
                .map(|word| word.split_once('/').filter(|(kind, _)| is_kind(kind)));
            pairs.map(|pair| Some(pair?.1)).collect()
        }
    };
    names
        .into_iter()
        .map(|name| name.filter(is_name).map(str::to_owned))
        .collect()
}

fn applied(scope: &Scope<'_>, words: &[&str]) -> Result<Vec<Task>, String> {
    let (options, others) = split(words);
    let (mut objects, mut namespace) = (Vec::new(), None);
    for (option, value) in options {
        match option {
            "--filename" | "-f" => {
                let documents = values::documents(&scope.read(value)?);
                objects.extend(documents.map_err(|why| format!("{value}: {why}"))?);
            }
            "--namespace" | "-n" => namespace = Some(value),
            "--server-side" | "--force-conflicts" | "--field-manager" | "--wait" => {}
            _ => {
                return Err(format!(
                    "`kubectl apply {option}` is not supported in a hook"
                ));
            }
        }
    }
    if !others.is_empty() || objects.is_empty() {
        return Err(SUPPORTED.to_owned());
    }
    let task = |object| {
        let mut manifest = Manifest(object);
        if manifest.kind().is_empty() || manifest.name().is_empty() {
            return Err("the hook applies a document without kind or name".to_owned());
        }
        if let (None, Some(namespace)) = (manifest.namespace(), namespace) {
            manifest.0["metadata"]["namespace"] = namespace.into();
        }
        Ok(Task::Create(manifest))
    };
    objects.into_iter().map(task).collect()
}
