//! Image references: `[HOST/]PATH[:TAG][@DIGEST]`.

use super::names::{is_enclosed, is_lowercase_or_digit};

/// When an image is fetched if nobody says it: always if its tag may mean another image tomorrow.
pub(crate) fn pull_policy(reference: &str) -> &'static str {
    match tag(reference) {
        Some("latest") => "Always",
        _ => "IfNotPresent",
    }
}

/// The tag, which is `latest` if there is no digest either; none for what is no reference.
fn tag(reference: &str) -> Option<&str> {
    let (name, digest) = split(reference, '@');
    let path = match name.split_once('/') {
        Some((host, path)) if is_host(host) => path,
        _ => name,
    };
    let (path, tag) = split(path, ':');
    let is_reference = path.split('/').all(is_path_component)
        && tag.is_none_or(is_tag)
        && digest.is_none_or(is_digest);
    match (is_reference, tag, digest) {
        (false, ..) | (true, None, Some(_)) => None,
        (true, None, None) => Some("latest"),
        (true, tag, _) => tag,
    }
}

fn split(text: &str, separator: char) -> (&str, Option<&str>) {
    match text.split_once(separator) {
        Some((before, after)) => (before, Some(after)),
        None => (text, None),
    }
}

/// Paths have no capital letters, so what has some is a host.
fn is_host(text: &str) -> bool {
    text == "localhost" || text.contains(|c: char| matches!(c, '.' | ':') || c.is_uppercase())
}

fn is_path_component(text: &str) -> bool {
    is_enclosed(text, is_lowercase_or_digit, "._-")
}

fn is_tag(text: &str) -> bool {
    let is_word = |c: char| c.is_ascii_alphanumeric() || c == '_';
    text.len() <= 128
        && text.starts_with(is_word)
        && text.chars().all(|c| is_word(c) || matches!(c, '.' | '-'))
}

fn is_digest(text: &str) -> bool {
    let is_hash = |hash: &str| hash.len() >= 32 && hash.chars().all(|c| c.is_ascii_hexdigit());
    text.split_once(':').is_some_and(|(_, hash)| is_hash(hash))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_may_be_another_image_tomorrow_is_always_pulled() {
        let digest = format!("sha256:{}", "0a".repeat(32));
        for (image, policy) in [
            ("x", "Always"),
            ("y:latest", "Always"),
            ("example.com:5000/x", "Always"),
            ("example.com/main:1", "IfNotPresent"),
            ("UPPER/x", "Always"),
            ("UPPER", "IfNotPresent"),
            ("", "IfNotPresent"),
            ("x/UPPER", "IfNotPresent"),
            ("x@sha256:00", "IfNotPresent"),
            (&format!("x@{digest}"), "IfNotPresent"),
            (&format!("x:latest@{digest}"), "Always"),
        ] {
            assert_eq!(pull_policy(image), policy, "{image}");
        }
    }
}
