//! The programs that topf runs: vals, and the providers of nodes and secrets.

use std::path::Path;
use std::process::Stdio;
use std::sync::LazyLock;
use std::time::Duration;

use nico_process::{Command, Runner};
use regex::Regex;

use crate::error::Error;
use crate::yaml::{self, Checked as _, Yaml};

/// Long enough to unlock a password manager.
const TIMEOUT: Duration = Duration::from_secs(300);

/// A reference of helmfile/vals.
static REFERENCE: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"ref\+[a-zA-Z0-9]+://").expect("the expression is valid"));

/// The document that the program in `field` prints. Its messages go to the terminal, as with topf.
pub(super) fn provided(
    field: &Yaml,
    arguments: &[&str],
    folder: &Path,
) -> Result<Option<Yaml>, Error> {
    let runner = Runner::foreground().stderr(Stdio::inherit);
    run(runner, field.as_text()?, arguments, folder, field)
}

/// Gives the secrets of a new cluster to the provider in `field`.
pub(super) fn store(
    field: &Yaml,
    cluster: &str,
    secrets: &str,
    folder: &Path,
) -> Result<(), Error> {
    let runner = Runner::foreground()
        .input(secrets.as_bytes())
        .stderr(Stdio::inherit);
    output(
        runner,
        field.as_text()?,
        &["secrets", "put", cluster],
        folder,
        field,
    )
    .map(drop)
}

/// Replaces the vals references in the documents of a file, and returns the values that they stand for.
///
/// Like topf, it runs the program only if a value starts with a reference.
pub(super) fn resolve(
    documents: &mut [Yaml],
    vals: &str,
    folder: &Path,
) -> Result<Vec<String>, Error> {
    let (mut references, mut first) = (Vec::new(), None);
    for document in documents.iter_mut() {
        document.visit(&mut |node| {
            let text = node.text().unwrap_or_default();
            if let Some(found) = REFERENCE.find(text) {
                references.push(text.to_owned());
                if found.start() == 0 && first.is_none() {
                    first = Some(node.clone());
                }
            }
        });
    }
    let Some(first) = first else {
        return Ok(Vec::new());
    };
    let numbered = references.iter().enumerate();
    let input: serde_json::Value = numbered
        .map(|(index, text)| (format!("r{index}"), text.as_str()))
        .collect();
    let input = input.to_string();
    // The messages of vals can quote a value.
    let runner = Runner::foreground()
        .input(input.as_bytes())
        .stderr(Stdio::null);
    let values = run(runner, vals, &["eval", "-f", "-"], folder, &first)?;
    let mut secrets = Vec::new();
    for document in documents {
        document.walk(&mut |node| {
            if let Some(index) = references
                .iter()
                .position(|it| node.text() == Some(it.as_str()))
            {
                let value = values.as_ref().and_then(|it| it.get(&format!("r{index}")));
                let missing =
                    || node.invalid("cannot resolve the reference: vals printed no value");
                let mut value = value.ok_or_else(missing)?.clone();
                value.visit(&mut |part| {
                    part.origin = Some(node.place());
                    secrets.extend(part.text().filter(|it| !it.is_empty()).map(str::to_owned));
                });
                *node = value;
            }
            Ok(())
        })?;
    }
    Ok(secrets)
}

/// What a program prints. No error quotes it.
fn output(
    runner: Runner<'_>,
    program: &str,
    arguments: &[&str],
    folder: &Path,
    cause: &Yaml,
) -> Result<Vec<u8>, Error> {
    let failed = |reason: String| cause.invalid(format!("cannot run `{program}`: {reason}"));
    let folder =
        std::path::absolute(folder.join(".")).map_err(|error| failed(error.to_string()))?;
    let mut command = Command::new(if program.contains('/') {
        folder.join(program)
    } else {
        program.into()
    });
    command.args(arguments).current_dir(&folder);
    let output = (runner.timeout(TIMEOUT).output_blocking(&mut command)).map_err(|error| {
        failed(format!(
            "{error}; check that it is installed and executable"
        ))
    })?;
    if !output.status.success() {
        return Err(failed(format!(
            "with the arguments `{}`, it ended with {}; run it yourself to see why",
            arguments.join(" "),
            output.status
        )));
    }
    Ok(output.stdout)
}

/// The first document that a program prints, at the place of `cause`.
fn run(
    runner: Runner<'_>,
    program: &str,
    arguments: &[&str],
    folder: &Path,
    cause: &Yaml,
) -> Result<Option<Yaml>, Error> {
    let printed = output(runner, program, arguments, folder, cause)?;
    let documents = (std::str::from_utf8(&printed).ok())
        .and_then(|text| yaml::parse(text, program).ok())
        .ok_or_else(|| {
            cause.invalid(format!(
                "cannot run `{program}`: its output is not YAML; run it yourself to see it"
            ))
        })?;
    let mut document = documents.into_iter().next();
    if let Some(document) = &mut document {
        document.visit(&mut |node| node.origin = Some(cause.place()));
    }
    Ok(document)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// With `sh` as the program, its first argument names this script.
    fn resolved(script: &str, text: &str) -> Result<(Yaml, Vec<String>), String> {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("eval"), script).unwrap();
        let mut documents = yaml::parse(text, "a.yaml").unwrap();
        let secrets = resolve(&mut documents, "sh", folder.path()).map_err(|it| it.to_string())?;
        Ok((documents.remove(0), secrets))
    }

    #[test]
    fn references_become_secret_values_at_their_lines() {
        let (document, secrets) =
            resolved("sed 's|ref+echo://||g'", "a: b\nc: ref+echo://hunter2").unwrap();
        assert_eq!(
            document.to_json(),
            serde_json::json!({"a": "b", "c": "hunter2"})
        );
        assert_eq!(document.get("c").unwrap().place().line, 2);
        assert_eq!(secrets, ["hunter2"]);
        assert!(resolved("exit 1", "a: see ref+echo://b").is_ok());
    }

    #[test]
    fn a_failure_does_not_quote_the_output() {
        for script in [
            "echo hunter2; exit 1",
            "echo '[hunter2'",
            "echo 'x: hunter2'",
        ] {
            let error = resolved(script, "a: ref+echo://b").err().unwrap();
            assert!(
                error.starts_with("a.yaml:1: cannot ") && !error.contains("hunter2"),
                "{error}"
            );
        }
    }
}
