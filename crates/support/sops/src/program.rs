//! Encryption and decryption by the program `sops`, which gets the text on its standard input.

use std::fs;
use std::io::ErrorKind;

use nico_process::{Command, Runner};
use nico_yaml::{Node, Value};

use crate::cipher::{is_comment, is_encrypted};
use crate::keys::Keys;

/// Encrypts the text of a file. `rules` is the text of a `.sops.yaml`, and `file` the path from there.
pub(crate) fn encrypt(text: &str, file: &str, rules: &str) -> Result<String, String> {
    // The rules need not be in their own file yet.
    let unwritable = |error| format!("cannot copy the rules to a temporary directory: {error}");
    let folder = tempfile::tempdir().map_err(unwritable)?;
    let copy = folder.path().join(".sops.yaml");
    fs::write(&copy, rules).map_err(unwritable)?;
    let mut command = Command::new("sops");
    command.arg("--config").arg(copy).arg("--encrypt");
    command.arg("--filename-override");
    command.arg(folder.path().join(file));
    run(command, text)
}

/// Decrypts the documents of `text` in place, and returns the strings and numbers that were encrypted.
pub(crate) fn decrypt(
    documents: &mut [Node],
    text: &str,
    keys: &Keys,
) -> Result<Vec<String>, String> {
    let mut command = keys.sops();
    command.args(["--decrypt", "--input-type", "yaml", "--output-type", "yaml"]);
    let output = run(command, text)?;
    let unexpected = || "the output of sops does not match this file".to_owned();
    let plain = nico_yaml::read(&output, "", 1).map_err(|_| unexpected())?;
    let mut secrets = Vec::new();
    let fits = plain.len() == documents.len()
        && (documents.iter_mut().zip(&plain)).all(|(ours, plain)| fill(ours, plain, &mut secrets));
    fits.then_some(secrets).ok_or_else(unexpected)
}

fn run(mut command: Command, text: &str) -> Result<String, String> {
    let runner = Runner::foreground().input(text.as_bytes());
    let output = runner.output_blocking(command.arg("/dev/stdin"));
    let output = output.map_err(|error| match error.kind() {
        ErrorKind::NotFound => {
            "this requires the sops binary, which is not in the PATH; install it".to_owned()
        }
        _ => format!("this requires the sops binary, which cannot be started: {error}"),
    })?;
    if !output.status.success() {
        let message = String::from_utf8_lossy(&output.stderr);
        let words: Vec<_> = message
            .split_whitespace()
            .filter(|word| *word != "|")
            .collect();
        return Err(format!("sops failed: {}", words.join(" ")));
    }
    String::from_utf8(output.stdout).map_err(|_| "the output of sops is not text".to_owned())
}

/// Copies the decrypted values into the encrypted document, which has the right lines. False if they differ in shape.
fn fill(ours: &mut Node, plain: &Node, secrets: &mut Vec<String>) -> bool {
    let was_encrypted = is_encrypted(ours);
    match (&mut ours.value, &plain.value) {
        (Value::List(ours), Value::List(plain)) => {
            ours.retain(|item| !is_comment(item));
            ours.len() == plain.len()
                && (ours.iter_mut().zip(plain)).all(|(ours, plain)| fill(ours, plain, secrets))
        }
        (Value::Map(ours), Value::Map(plain)) => {
            ours.len() == plain.len()
                && (ours.iter_mut().zip(plain))
                    .all(|(ours, plain)| ours.0 == plain.0 && fill(&mut ours.1, &plain.1, secrets))
        }
        (Value::List(_) | Value::Map(_), _) | (_, Value::List(_) | Value::Map(_)) => false,
        _ => {
            if was_encrypted && !plain.to_json().is_boolean() {
                secrets.extend(plain.text().map(str::to_owned));
            }
            ours.value = plain.value.clone();
            ours.style = plain.style;
            true
        }
    }
}
