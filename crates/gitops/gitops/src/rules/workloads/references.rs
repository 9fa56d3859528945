//! Image references that no container runtime can parse.

use std::sync::LazyLock;

use regex::Regex;

use crate::finding::{Finding, Severity};
use crate::kustomize::Object;
use crate::pattern::regex;
use crate::rules::{Context, Rule};
use crate::yaml::Node;

use super::pods::workloads;

/// An invalid image reference.
pub(crate) static WKL009: Rule = Rule {
    id: "WKL009",
    title: "an image is a valid reference",
    severity: Severity::Error,
    consequence: "the container never starts, and its Pod reports InvalidImageName",
    fix: "write the image as NAME:TAG or NAME:TAG@sha256:DIGEST",
    page: include_str!("../pages/WKL009.md"),
};

/// The name of an image with its registry, by the grammar of the OCI distribution specification.
static NAME: LazyLock<Regex> = LazyLock::new(|| {
    let part = "[a-z0-9]+(([._]|__|-+)[a-z0-9]+)*";
    regex(&format!(
        r"^(([A-Za-z0-9][A-Za-z0-9.-]*|\[[A-Fa-f0-9:]+\])(:[0-9]+)?/)?{part}(/{part})*$"
    ))
});

/// Checks the rules of this module.
pub(crate) fn check(context: &Context<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for workload in workloads(context.graph) {
        for image in workload.all_containers().filter_map(|it| it.get("image")) {
            findings.extend(finding(workload.object, image, "image", of_reference));
        }
    }
    for release in context.graph.helm_releases() {
        findings.extend(in_values(release));
    }
    findings
}

type Flaw = Option<&'static str>;

fn finding(object: &Object, node: &Node, what: &str, flaw: fn(&str) -> Flaw) -> Option<Finding> {
    // Variables and templates are filled in later, and so is a blank image.
    let is_open = |text: &str| text.trim().is_empty() || text.contains(['$', '{', '<']);
    let text = node
        .text()
        .filter(|text| !is_open(text) && !node.is_unknown())?;
    let message = format!("the {what} {text:?} is not valid: {}", flaw(text)?);
    Some(Finding::new(&WKL009, node.at, message).about(object))
}

/// The images below keys such as `image` and `initImage`. A chart may rewrite them, so these are warnings.
fn in_values(release: &Object) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut open = Vec::from_iter(release.spec(&["values"]));
    while let Some(node) = open.pop() {
        let fields = node.fields().iter();
        for field in fields.filter(|it| &*it.key == "image" || it.key.ends_with("Image")) {
            let image = &field.node;
            // Any other text may be the address of a picture.
            if image.text().is_some_and(|text| text.contains("sha256:")) {
                findings.extend(finding(release, image, "image", of_reference));
            }
            let tag = image.get("tag");
            findings.extend(tag.and_then(|tag| finding(release, tag, "tag", of_tag_value)));
        }
        open.extend(node.children());
    }
    let lowered = findings.into_iter();
    lowered.map(|it| it.severity(Severity::Warning)).collect()
}

fn of_reference(text: &str) -> Flaw {
    let (named, digest) = text
        .split_once('@')
        .map_or((text, None), |(a, b)| (a, Some(b)));
    let tagged = named.rsplit_once(':').filter(|(_, tag)| !tag.contains('/'));
    let (name, tag) = tagged.map_or((named, None), |(name, tag)| (name, Some(tag)));
    if !NAME.is_match(name) {
        let usual = "a name consists of lowercase letters, digits, `.`, `_`, `-` and `/`";
        return of_lost_separator(named).or(Some(usual));
    }
    tag.and_then(of_tag).or_else(|| of_digest(digest?))
}

/// The `tag` of a chart's values, which may have a digest, or be one. Charts replace the `+` of a version.
fn of_tag_value(text: &str) -> Flaw {
    match text.trim_start_matches(':').split_once('@') {
        Some(("", digest)) => of_digest(digest),
        Some((tag, digest)) => of_tag(&tag.replace('+', "_")).or_else(|| of_digest(digest)),
        None if text.starts_with("sha256:") => of_digest(text),
        None => of_lost_separator(text)
            .or_else(|| of_tag(&text.trim_start_matches(':').replace('+', "_"))),
    }
}

fn of_lost_separator(text: &str) -> Flaw {
    text.contains("sha256:")
        .then_some("the `@` before `sha256:` is missing")
}

fn of_tag(tag: &str) -> Flaw {
    let is_word = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
    let is_valid = tag.len() <= 128
        && tag.starts_with(is_word)
        && tag
            .chars()
            .all(|letter| is_word(letter) || ".-".contains(letter));
    (!is_valid).then_some("a tag consists of 1 to 128 letters, digits, `.`, `_` and `-`")
}

fn of_digest(digest: &str) -> Flaw {
    let (algorithm, hash) = digest.split_once(':').unwrap_or_default();
    let is_valid = matches!(
        (algorithm, hash.len()),
        ("sha256", 64) | ("sha384", 96) | ("sha512", 128)
    ) && hash
        .bytes()
        .all(|digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f'));
    (!is_valid).then_some("a digest is `sha256:` and 64 lowercase hexadecimal digits")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assert_flaws(flaw: fn(&str) -> Flaw, table: &[(&str, &str)]) {
        for (text, start) in table {
            let found = flaw(&text.replace('#', &"0a".repeat(32))).unwrap_or("valid");
            assert!(found.starts_with(start), "{text}: {found}");
        }
    }

    #[test]
    fn a_reference_is_a_name_with_a_tag_and_a_digest() {
        let table = [
            ("web", "valid"),
            ("Registry.example:5000/a/b__c--d", "valid"),
            ("[::1]:5000/web:V1_2-x", "valid"),
            ("web:1@sha256:#", "valid"),
            ("web@sha256:#", "valid"),
            ("web:1sha256:#", "the `@`"),
            ("web:1@sha256:#0", "a digest"),
            ("web@1.2", "a digest"),
            ("web:", "a tag"),
            ("web:1+2", "a tag"),
            ("registry.example/Team/web:1", "a name"),
            ("https://registry.example/web", "a name"),
            ("web:1:2", "a name"),
        ];
        assert_flaws(of_reference, &table);
    }

    #[test]
    fn the_tag_of_a_chart_may_have_a_digest() {
        let table = [
            ("v1+k3s1", "valid"),
            ("1@sha256:#", "valid"),
            ("@sha256:#", "valid"),
            ("sha256:#", "valid"),
            ("#", "valid"),
            ("1sha256:#", "the `@`"),
            ("1@sha256:#@sha256:#", "a digest"),
            ("1 2", "a tag"),
        ];
        assert_flaws(of_tag_value, &table);
    }
}
