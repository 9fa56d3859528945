//! SOPS: plain values in encrypted files, and Kustomizations without `decryption`.

use std::str;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;

use crate::certainty::Doubt;
use crate::finding::{Finding, Severity};
use crate::kustomize::{self, Object};
use crate::load::{Document, Repository};
use crate::rules::{Context, Rule, Whole};
use crate::source::Location;
use crate::yaml::{Field, Node, Value};

use super::credentials::{has_credential, strongest};
use super::exposure::{exposed, listed};
use super::scope::Scope;

/// A file that claims to be encrypted, and has plain values.
pub static SEC001: Rule = Rule {
    id: "SEC001",
    title: "a file named `*.sops.*` is encrypted",
    severity: Severity::Error,
    consequence: "the secret is in Git for everybody who can read it, and in its history for ever",
    fix: "encrypt the file with `sops --encrypt --in-place`, and change the secret",
    page: include_str!("../pages/SEC001.md"),
};

/// An encrypted object in a Kustomization without `decryption`.
pub static SEC004: Rule = Rule {
    id: "SEC004",
    title: "a Kustomization with encrypted objects decrypts them",
    severity: Severity::Error,
    consequence: "the encrypted text is applied as if it were the secret, or the apply fails",
    fix: "add `decryption` to the Kustomization, or to a patch of the one above it",
    page: include_str!("../pages/SEC004.md"),
};

/// The prefix of values that SOPS has encrypted.
const ENCRYPTED: &str = "ENC[AES256_GCM,";

/// Files with plain values that should be encrypted.
pub(crate) fn check_files(whole: &Whole<'_>) -> Vec<Finding> {
    let repository = whole.repository;
    let mut findings = Vec::new();
    for document in &repository.documents {
        if is_named_encrypted(&repository.sources.get(document.file).path) {
            findings.extend(not_encrypted(repository, document));
        }
    }
    for folder in kustomize::folders(repository) {
        findings.extend(plain_sources(repository, &folder));
    }
    findings
}

/// True if the name of a file promises encryption.
fn is_named_encrypted(path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or(path);
    name.contains(".sops.") && !name.starts_with(".sops.")
}

/// True if SOPS has encrypted a document.
pub fn is_encrypted(root: &Node) -> bool {
    root.path(&["sops", "mac"]).is_some() || root.path(&["sops", "lastmodified"]).is_some()
}

/// Sets the object of a finding, if the document has one.
pub(super) fn about(finding: Finding, root: &Node) -> Finding {
    match Object::new(root.clone()) {
        Some(object) => finding.about(&object),
        None => finding,
    }
}

fn not_encrypted(repository: &Repository, document: &Document) -> Option<Finding> {
    let root = &document.root;
    let Some(sops) = root.get("sops") else {
        let at = root.fields().first().map_or(root.at, |field| field.key_at);
        let message =
            "the name of the file says that SOPS has encrypted it, and there is no `sops` in it";
        let finding = about(Finding::new(&SEC001, at, message), root);
        return Some(weighed(repository, root, finding));
    };
    let scope = Scope::of(sops)?;
    let mut fields = root.fields().iter().filter(|field| &*field.key != "sops");
    let plain = fields.find(|field| has_plain(&field.node, &mut vec![&field.key], &scope))?;
    let message = format!(
        "SOPS should have encrypted `{}`, and something in it is plain",
        plain.key
    );
    let at = line_without_value(root, plain);
    Some(about(Finding::new(&SEC001, at, message), root))
}

/// Names the confidential keys of a Secret that was never encrypted. Without such a value in a file, nothing is given away.
fn weighed(repository: &Repository, root: &Node, finding: Finding) -> Finding {
    let has_lost_its_keys = repository
        .sources
        .get(root.at.file)
        .text
        .contains(ENCRYPTED);
    let is_secret = root.text_of("kind") == Some("Secret");
    if has_lost_its_keys || !is_secret && has_credential("", root) {
        return finding;
    }
    let exposed = exposed(repository, root);
    if !is_secret || strongest(&exposed).is_none() {
        return finding
            .severity(Severity::Info)
            .consequence("no value looks confidential, but one that is added later will be in Git")
            .fix("encrypt the file with `sops --encrypt --in-place`, or remove `.sops` from its name");
    }
    let keys = Vec::from_iter(exposed.into_iter().flat_map(|(_, keys)| keys));
    finding.fix(format!(
        "encrypt the file with `sops --encrypt --in-place`, and rotate {}",
        listed(&keys)
    ))
}

/// The location of a field without its value, for reports show the line.
fn line_without_value(root: &Node, field: &Field) -> Location {
    let is_scalar = field.node.fields().is_empty() && field.node.items().is_empty();
    let sops = root.field("sops").filter(|_| is_scalar);
    sops.map_or(field.key_at, |sops| sops.key_at)
}

/// True if a value is plain that should be encrypted. `path` has the keys that lead to the node.
fn has_plain<'a>(node: &'a Node, path: &mut Vec<&'a str>, scope: &Scope<'_>) -> bool {
    match &node.value {
        Value::Mapping(fields) => fields.iter().any(|field| {
            path.push(&field.key);
            let is_plain = has_plain(&field.node, path, scope);
            path.pop();
            is_plain
        }),
        Value::Sequence(items) => items.iter().any(|item| has_plain(item, path, scope)),
        _ => {
            let text = node.scalar_text();
            let is_plain = text.is_some_and(|text| !text.is_empty() && !text.starts_with("ENC["));
            is_plain && scope.has(path)
        }
    }
}

/// Plain files other than YAML that a generator puts into an object, although their names promise encryption.
fn plain_sources(repository: &Repository, folder: &str) -> Vec<Finding> {
    let Some(root) = &kustomize::kustomization_of(repository, folder) else {
        return Vec::new();
    };
    let plain = kustomize::generator_sources(root).filter_map(|(path, at)| {
        let target = kustomize::join(folder, path).filter(|path| is_named_encrypted(path))?;
        // YAML files are checked on their own, and missing files are reported by the build.
        let is_yaml = repository.sources.find(&target).is_some();
        let content = repository.bytes(&target).ok().filter(|_| !is_yaml)?;
        let is_encrypted = String::from_utf8_lossy(&content).contains(ENCRYPTED);
        let message =
            format!("the name of {path} says that SOPS has encrypted it, and nothing in it is");
        (!is_encrypted).then(|| Finding::new(&SEC001, at, message))
    });
    plain.collect()
}

/// Kustomizations with encrypted objects, and without `decryption`.
pub fn check(context: &Context<'_>) -> Vec<Finding> {
    let all = context.graph.kustomizations.values();
    let all = all.filter(|kustomization| kustomization.spec("decryption").is_none());
    let wrong = all.filter_map(|kustomization| {
        // The SOPS Secrets Operator decrypts its own kind.
        let objects = kustomization.objects.iter();
        let mut objects = objects.filter(|it| !it.is("isindir.github.com", "SopsSecret"));
        let is_unread =
            |object: &&Object| is_encrypted(&object.node) || is_made_of_encrypted(object);
        let message = format!(
            "it has {}, which is encrypted, and no `decryption`",
            objects.find(is_unread)?.display_name()
        );
        let object = &kustomization.object;
        let finding = Finding::new(&SEC004, object.spec_at(), message).about(object);
        let file = object.node.at.file;
        let is_unmanaged = context.repository.path(file).ends_with("/gotk-sync.yaml")
            && !context.graph.applied.contains(&file);
        Some(match is_unmanaged {
            true => finding.unproven(Doubt::UnmanagedRoot),
            false => finding,
        })
    });
    wrong.collect()
}

/// True if a Secret was generated from an encrypted file.
fn is_made_of_encrypted(object: &Object) -> bool {
    let is_meant = object.is_generated() && object.is("", "Secret");
    let values = object.node.get("data").filter(|_| is_meant);
    values.map_or(&[][..], Node::fields).iter().any(|value| {
        let text = value.node.text().unwrap_or_default().replace('\n', "");
        let content = BASE64_STANDARD.decode(text).unwrap_or_default();
        str::from_utf8(&content).is_ok_and(|content| content.contains(ENCRYPTED))
    })
}
