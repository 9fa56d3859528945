//! Files that are usable in the working tree of their owner, but not as Git stores them: ignored and encrypted files.
//!
//! A build that needs one is only proven to fail where Flux builds it from a GitRepository.

use crate::catalogue::FLX021;
use crate::certainty::{Certainty, Doubt};
use crate::finding::Finding;
use crate::load::{self, Repository};
use crate::source::Location;
use crate::yaml::Node;

use super::object::Object;
use super::source_ignore::is_ignored_by_git;

/// The finding for a file that does not exist, if Git ignores it. `path` is as written, `target` from the root.
pub(super) fn ignored(
    repository: &Repository,
    path: &str,
    target: &str,
    at: Location,
) -> Option<Finding> {
    is_ignored_by_git(repository, target).then(|| {
        Finding::new(&FLX021, at, format!("{path} does not exist"))
            .fix("Git ignores the file: create it before the build, or commit it, encrypted with SOPS if it is confidential")
            .unproven(Doubt::WorkingTree)
    })
}

/// Limits a finding about a missing file that a tool reads from the working tree, if Git ignores the file.
pub(crate) fn unless_ignored(
    repository: &Repository,
    target: Option<&str>,
    finding: Finding,
) -> Finding {
    match target.is_some_and(|target| is_ignored_by_git(repository, target)) {
        true => finding.unproven(Doubt::WorkingTree),
        false => finding,
    }
}

/// The finding for a file that kustomize must parse, if it is encrypted as a whole.
pub(super) fn encrypted(path: &str, content: &[u8], at: Location) -> Option<Finding> {
    let tool = load::encrypted_with(content)?;
    let finding = Finding::new(&FLX021, at, format!("{path} is encrypted with {tool}"))
        .fix("decrypt the file before the build; Flux only decrypts SOPS");
    Some(finding.unproven(Doubt::WorkingTree))
}

/// True for the findings of this module.
pub(crate) fn depends_on_working_tree(finding: &Finding) -> bool {
    finding.certainty == Certainty::Unproven(Doubt::WorkingTree)
}

/// Turns the findings of this module into errors if a Kustomization gets its files from Git. Other artifacts may be
/// made from a working tree.
pub(super) fn prove(kustomization: &Object, findings: &mut [Finding]) {
    let source = kustomization.spec(&["sourceRef", "kind"]);
    if source.and_then(Node::text) != Some("GitRepository") {
        return;
    }
    for finding in findings {
        if depends_on_working_tree(finding) {
            *finding = Finding::new(finding.rule, finding.location, &finding.message)
                .consequence(
                    "the Kustomization fails, because Flux reads the files as Git stores them",
                )
                .fix("commit the file, encrypted with SOPS if it is confidential");
        }
    }
}
