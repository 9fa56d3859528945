//! Paths of fields, and the patterns that the tables of this crate are written in.

/// The keys that lead to a value. It begins with `machine` or `cluster`, or with the name of a
/// document, such as `LinkConfig/eth0`. The items of a list have the path of the list.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Path(Vec<String>);

impl Path {
    pub(crate) fn child(&self, key: &str) -> Self {
        let mut child = self.clone();
        child.0.push(key.to_owned());
        child
    }

    pub(crate) fn first(&self) -> &str {
        self.0.first().map_or("", String::as_str)
    }

    pub(crate) fn last(&self) -> &str {
        self.0.last().map_or("", String::as_str)
    }

    /// True if the other path lies beside this one, or below one that does.
    pub(crate) fn shares_parent_with(&self, other: &Self) -> bool {
        let parent = &self.0[..self.0.len().saturating_sub(1)];
        self != other && other.0.starts_with(parent)
    }

    /// The first key, without the name of a document.
    pub(crate) fn kind(&self) -> &str {
        let first = self.first();
        first.split_once('/').map_or(first, |(kind, _)| kind)
    }

    /// True if the path is one of the patterns: keys with dots, `*` for any, documents by kind.
    pub(crate) fn is(&self, patterns: &[&str]) -> bool {
        self.matches(patterns, &|length| length == self.0.len())
    }

    /// True if the path is one of the patterns or leads through one.
    pub(crate) fn is_within(&self, patterns: &[&str]) -> bool {
        self.matches(patterns, &|_| true)
    }

    fn matches(&self, patterns: &[&str], is_enough: &dyn Fn(usize) -> bool) -> bool {
        let kind = self.kind();
        patterns.iter().any(|pattern| {
            if !pattern.starts_with(kind) && !pattern.starts_with('*') {
                return false;
            }
            let mut length = 0;
            let is_prefix = pattern.split('.').all(|part| {
                let key = self
                    .0
                    .get(length)
                    .map(|key| if length == 0 { kind } else { key });
                length += 1;
                key.is_some_and(|key| part == "*" || part == key)
            });
            is_prefix && is_enough(length)
        })
    }

    /// The path for people: `machine.sysctls."vm.nr_hugepages"`.
    pub(crate) fn label(&self) -> String {
        let keys = self.0.iter().skip(1);
        keys.fold(self.first().to_owned(), |label, key| labelled(&label, key))
    }
}

/// The label of a key below another label.
pub(crate) fn labelled(parent: &str, key: &str) -> String {
    let is_word = |sign: char| sign.is_ascii_alphanumeric() || "_-".contains(sign);
    match (parent, key) {
        (label, "") | ("", label) => label.to_owned(),
        _ if key.chars().all(is_word) => format!("{parent}.{key}"),
        _ => format!("{parent}.{key:?}"),
    }
}

/// True if a word is among words that are separated by blanks.
pub(crate) fn is_among(word: &str, words: &str) -> bool {
    words.contains(word) && words.split_ascii_whitespace().any(|other| other == word)
}
