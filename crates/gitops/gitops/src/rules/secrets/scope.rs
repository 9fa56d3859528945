//! SOPS scope: `encrypted_regex`, `unencrypted_suffix` and the like, which select the encrypted values of a file.

use std::sync::Arc;

use regex::Regex;

use crate::pattern;
use crate::yaml::Node;

/// Selects the values below fields with some names, or all others. SOPS applies one such rule to a file.
pub(super) struct Scope<'a> {
    names: Names<'a>,
    /// True if the values below these names are encrypted, and not the others.
    is_inside: bool,
}

enum Names<'a> {
    EndingIn(&'a str),
    Matching(Arc<Regex>),
}

impl<'a> Scope<'a> {
    /// The scope in the field `sops` of a file. None if comments decide, or the pattern is unsupported.
    pub(super) fn of(sops: &'a Node) -> Option<Self> {
        let text = |key| sops.text_of(key).filter(|text| !text.is_empty());
        let by_comment = ["encrypted_comment_regex", "unencrypted_comment_regex"];
        if by_comment.into_iter().any(|key| text(key).is_some()) {
            return None;
        }
        // Older files may have several; then the first of these counts.
        let (names, is_inside) = if let Some(pattern) = text("encrypted_regex") {
            (Names::Matching(pattern::compile(pattern)?), true)
        } else if let Some(pattern) = text("unencrypted_regex") {
            (Names::Matching(pattern::compile(pattern)?), false)
        } else if let Some(end) = text("encrypted_suffix") {
            (Names::EndingIn(end), true)
        } else {
            let end = text("unencrypted_suffix").unwrap_or("_unencrypted");
            (Names::EndingIn(end), false)
        };
        Some(Self { names, is_inside })
    }

    /// True if the value at a path of keys is encrypted.
    pub(super) fn has(&self, path: &[&str]) -> bool {
        let fits = |name: &&str| match &self.names {
            Names::EndingIn(end) => name.ends_with(end),
            Names::Matching(pattern) => pattern.is_match(name),
        };
        path.iter().any(fits) == self.is_inside
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::load;
    use crate::source::FileId;

    #[test]
    fn a_file_says_what_of_it_is_encrypted() {
        for (sops, path, expected) in [
            ("encrypted_regex: ^(data|stringData)$", "data.a", Some(true)),
            ("encrypted_regex: ^(data|stringData)$", "kind", Some(false)),
            ("unencrypted_regex: ^(kind|metadata)$", "data.a", Some(true)),
            (
                "unencrypted_regex: ^(kind|metadata)$",
                "metadata.name",
                Some(false),
            ),
            ("encrypted_suffix: _secret", "data.a_secret", Some(true)),
            ("encrypted_suffix: _secret", "data.a", Some(false)),
            ("unencrypted_suffix: _plain", "data.a", Some(true)),
            ("unencrypted_suffix: _plain", "data_plain.a", Some(false)),
            ("mac: x", "data.a_unencrypted", Some(false)),
            ("mac: x", "kind", Some(true)),
            ("encrypted_comment_regex: secret", "kind", None),
        ] {
            let sops = load::parse(FileId::default(), sops).documents.remove(0);
            let path: Vec<&str> = path.split('.').collect();
            let has = Scope::of(&sops).map(|scope| scope.has(&path));
            assert_eq!(has, expected, "{sops:?} {path:?}");
        }
    }
}
