//! Regular expressions of schemas.
//!
//! They are written for Go's `regexp`. The syntax of the `regex` crate is nearly the same: what only
//! Go has is rewritten, what Go does not have is refused.

use regex::{Regex, RegexBuilder};

/// A regular expression and the text that it was made of.
#[derive(Debug)]
pub(super) struct Pattern {
    /// As it stands in the schema.
    pub(super) text: String,
    regex: Regex,
}

/// Why a text is no regular expression, in Go's words where Go has its own rules.
#[derive(Debug, thiserror::Error)]
pub(super) enum PatternError {
    #[error("error parsing regexp: {problem}: `{part}`")]
    NotOfGo { problem: &'static str, part: String },
    #[error(transparent)]
    NotRegular(#[from] regex::Error),
}

/// The most memory that a compiled pattern may take, in bytes, as in Go.
const SIZE_LIMIT: usize = 128 << 20;

/// How often a part may be repeated at most, also by repetitions around it.
const MOST_REPETITIONS: u64 = 1000;

/// The classes that may stand in a class as `[:name:]`.
const NAMED_CLASSES: [&str; 14] = [
    "alnum", "alpha", "ascii", "blank", "cntrl", "digit", "graph", "lower", "print", "punct",
    "space", "upper", "word", "xdigit",
];

impl Pattern {
    /// Compiles a pattern of a schema.
    pub(super) fn parse(text: &str) -> Result<Self, PatternError> {
        let regex = RegexBuilder::new(&translate(text)?)
            .size_limit(SIZE_LIMIT)
            .build()?;
        Ok(Self {
            text: text.to_owned(),
            regex,
        })
    }

    /// Whether the pattern occurs in `value`.
    pub(super) fn is_match(&self, value: &str) -> bool {
        self.regex.is_match(value)
    }

    /// Where it does, one after the other.
    pub(super) fn find_all<'a>(&'a self, value: &'a str) -> impl Iterator<Item = &'a str> {
        self.regex.find_iter(value).map(|found| found.as_str())
    }
}

/// The same expression in the syntax of the `regex` crate.
fn translate(pattern: &str) -> Result<String, PatternError> {
    let mut translation = Translation {
        rest: pattern,
        translated: String::with_capacity(pattern.len()),
        repetitions: 1,
        groups: vec![1],
        repeated: None,
    };
    while !translation.rest.is_empty() {
        translation.take_part()?;
    }
    Ok(translation.translated)
}

struct Translation<'a> {
    /// What is still to be translated.
    rest: &'a str,
    translated: String,
    /// How often the last part, or what is in it, is repeated at most.
    repetitions: u64,
    /// The same for the whole and each group that is open: the most of their parts.
    groups: Vec<u64>,
    /// The pattern from the last part on, if that was a repetition.
    repeated: Option<&'a str>,
}

impl<'a> Translation<'a> {
    fn take_part(&mut self) -> Result<(), PatternError> {
        let repeated = self.repeated.take();
        match self.rest.as_bytes()[0] {
            b'*' | b'+' | b'?' => self.repeat(repeated, 1, 1),
            b'{' => match counts(self.rest) {
                Some((length, most)) => self.repeat(repeated, length, most),
                None => self.take_literal(),
            },
            b'(' => self.open_group(),
            b')' => {
                self.copy(1);
                let inside = self.groups.pop().unwrap_or(1);
                self.note_part(inside);
                Ok(())
            }
            b'[' => self.take_class(),
            b'\\' => self.take_escaped(),
            b'|' | b'^' | b'$' | b'.' => {
                self.copy(1);
                self.note_part(1);
                Ok(())
            }
            _ => self.take_literal(),
        }
    }

    /// Takes what stands the same in both syntaxes.
    fn copy(&mut self, length: usize) {
        let (copied, rest) = self.rest.split_at(length);
        self.translated.push_str(copied);
        self.rest = rest;
    }

    fn note_part(&mut self, repetitions: u64) {
        self.repetitions = repetitions;
        if let Some(most) = self.groups.last_mut() {
            *most = repetitions.max(*most);
        }
    }

    /// Takes a repetition, which may ask for as little as possible. It cannot be repeated itself.
    fn repeat(
        &mut self,
        repeated: Option<&'a str>,
        length: usize,
        most: u64,
    ) -> Result<(), PatternError> {
        let start = self.rest;
        let is_lazy = start[length..].starts_with('?');
        self.copy(length + usize::from(is_lazy));
        if let Some(first) = repeated {
            return Err(self.problem("invalid nested repetition operator", first));
        }
        let repetitions = self.repetitions.saturating_mul(most);
        if repetitions > MOST_REPETITIONS {
            return Err(self.problem("invalid repeat count", start));
        }
        self.note_part(repetitions);
        self.repeated = Some(start);
        Ok(())
    }

    /// A problem with what was taken since `start`.
    fn problem(&self, problem: &'static str, start: &str) -> PatternError {
        let part = start[..start.len() - self.rest.len()].to_owned();
        PatternError::NotOfGo { problem, part }
    }

    /// Groups lose their names, which nobody asks for and Go lets several have. Flags may stand alone.
    fn open_group(&mut self) -> Result<(), PatternError> {
        let start = self.rest;
        let Some(special) = start.strip_prefix("(?") else {
            self.copy(1);
            self.groups.push(1);
            return Ok(());
        };
        let named = special.strip_prefix('P').unwrap_or(special);
        if let Some((name, rest)) = named.strip_prefix('<').and_then(|it| it.split_once('>')) {
            self.rest = rest;
            let is_letter = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
            if name.is_empty() || !name.chars().all(is_letter) {
                return Err(self.problem("invalid named capture", start));
            }
            self.translated.push('(');
            self.groups.push(1);
            return Ok(());
        }
        let flags = special.trim_start_matches(['i', 'm', 's', 'U', '-']);
        let end = flags.chars().next();
        self.copy(start.len() - flags.len() + end.map_or(0, char::len_utf8));
        match end {
            Some(':') => self.groups.push(1),
            Some(')') => {}
            _ => return Err(self.problem("invalid or unsupported Perl syntax", start)),
        }
        Ok(())
    }

    fn take_literal(&mut self) -> Result<(), PatternError> {
        let literal = self.take_character()?;
        let literal = regex::escape(literal.encode_utf8(&mut [0; 4]));
        self.translated.push_str(&literal);
        self.note_part(1);
        Ok(())
    }

    /// Takes what begins with a backslash and does not stand in a class.
    fn take_escaped(&mut self) -> Result<(), PatternError> {
        let translated = match self.rest.as_bytes().get(1) {
            Some(b'A') => r"\A",
            Some(b'z') => r"\z",
            Some(b'b') => r"(?-u:\b)",
            Some(b'B') => r"(?-u:\B)",
            Some(b'Q') => {
                let quoted = &self.rest[2..];
                let (literal, rest) = quoted.split_once(r"\E").unwrap_or((quoted, ""));
                self.translated.push_str(&regex::escape(literal));
                self.rest = rest;
                self.note_part(1);
                return Ok(());
            }
            _ if self.take_escaped_class() => return Ok(()),
            _ => return self.take_literal(),
        };
        self.translated.push_str(translated);
        self.rest = &self.rest[2..];
        self.note_part(1);
        Ok(())
    }

    /// Takes a class like `\d`, which has letters of ASCII only, or `\p{Greek}`, if there is one.
    fn take_escaped_class(&mut self) -> bool {
        let translated = match self.rest.get(..2) {
            Some(r"\d") => "[0-9]",
            Some(r"\D") => "[^0-9]",
            Some(r"\w") => "[0-9A-Za-z_]",
            Some(r"\W") => "[^0-9A-Za-z_]",
            Some(r"\s") => r"[\t\n\f\r ]",
            Some(r"\S") => r"[^\t\n\f\r ]",
            Some(r"\p" | r"\P") => {
                let name = &self.rest[2..];
                let first = name.chars().next().map_or(0, char::len_utf8);
                let length = name.find('}').filter(|_| name.starts_with('{'));
                self.copy(2 + length.map_or(first, |end| end + 1));
                self.note_part(1);
                return true;
            }
            _ => return false,
        };
        self.translated.push_str(translated);
        self.rest = &self.rest[2..];
        self.note_part(1);
        true
    }

    /// Takes a class in brackets. A closing bracket that stands first in it is one of its characters.
    fn take_class(&mut self) -> Result<(), PatternError> {
        self.copy(1);
        if self.rest.starts_with('^') {
            self.copy(1);
        }
        let mut is_first = true;
        while is_first || !self.rest.starts_with(']') {
            is_first = false;
            if self.take_named_class()? || self.take_escaped_class() {
                continue;
            }
            self.take_literal()?;
            if self.rest.starts_with('-') && !self.rest.starts_with("-]") {
                self.copy(1);
                self.take_literal()?;
            }
        }
        self.copy(1);
        self.note_part(1);
        Ok(())
    }

    /// Takes `[:alpha:]` or the like, if there is one.
    fn take_named_class(&mut self) -> Result<bool, PatternError> {
        let start = self.rest;
        let named = start.strip_prefix("[:").and_then(|it| it.split_once(":]"));
        let Some((name, _)) = named else {
            return Ok(false);
        };
        self.copy(name.len() + 4);
        if !NAMED_CLASSES.contains(&name.strip_prefix('^').unwrap_or(name)) {
            return Err(self.problem("invalid character class range", start));
        }
        Ok(true)
    }

    /// Takes one character, which may be escaped.
    fn take_character(&mut self) -> Result<char, PatternError> {
        let start = self.rest;
        let mut letters = start.chars();
        let letter = letters.next();
        self.rest = letters.as_str();
        if letter != Some('\\') {
            return letter.ok_or_else(|| self.problem("missing closing ]", "["));
        }
        let escaped = letters.next();
        self.rest = letters.as_str();
        let character = match escaped {
            Some('a') => Some('\x07'),
            Some('f') => Some('\x0c'),
            Some('n') => Some('\n'),
            Some('r') => Some('\r'),
            Some('t') => Some('\t'),
            Some('v') => Some('\x0b'),
            Some('x') => self.take_code(),
            Some('0') => Some('\0'),
            escaped => escaped.filter(|it| it.is_ascii() && !it.is_ascii_alphanumeric()),
        };
        character.ok_or_else(|| self.problem("invalid escape sequence", start))
    }

    /// Takes the hexadecimal code of a character: two digits, or any number of them in braces.
    fn take_code(&mut self) -> Option<char> {
        let braced = self
            .rest
            .strip_prefix('{')
            .and_then(|it| it.split_once('}'));
        let (code, rest) = braced.or_else(|| self.rest.split_at_checked(2))?;
        self.rest = rest;
        char::from_u32(u32::from_str_radix(code, 16).ok()?)
    }
}

/// The length of `{n}`, `{n,}` or `{n,m}`, if `text` begins with one, and the larger number in it.
fn counts(text: &str) -> Option<(usize, u64)> {
    let inside = text.strip_prefix('{')?;
    let end = inside.find(|letter: char| letter != ',' && !letter.is_ascii_digit())?;
    let (counts, behind) = inside.split_at(end);
    if !behind.starts_with('}') {
        return None;
    }
    let (least, most) = counts.split_once(',').unwrap_or((counts, counts));
    let count = |text: &str| {
        let is_count = text.bytes().all(|byte| byte.is_ascii_digit())
            && !text.is_empty()
            && (text == "0" || !text.starts_with('0'));
        // What is too large for the type is too large for Go as well.
        is_count.then(|| text.parse().unwrap_or(u64::MAX))
    };
    let least = count(least)?;
    let most = if most.is_empty() { 1 } else { count(most)? };
    Some((counts.len() + 2, least.max(most)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_mean_what_they_mean_in_go() {
        for (pattern, matching, other) in [
            ("^[a-z]+$", "abc", "ABC"),
            (r"^\d+$", "12", "١٢"),
            (r"^[\w.-]+$", "a_1.b-c", "ä"),
            (r"^[^[\]]+$", "abc", "a[b"),
            ("^[]a]$", "]", "b"),
            ("^[^]a]$", "b", "]"),
            ("^[a&&b]$", "&", "c"),
            ("^[[:alpha:]_]+$", "ab_c", "a1"),
            ("^{x}$", "{x}", "x"),
            ("^a{2}$", "aa", "a{2}"),
            ("^a{2,}b{0,1}$", "aaab", "ab"),
            (r"^\$\{[^}]+\}$", "${NAME}", "NAME"),
            (r"^([0-9]+(\.[0-9]+)?(ms|s|m|h))+$", "1h30m", "1 h"),
            (r"^\p{L}+$", "äb", "1"),
            (r"^[\p{Lu}\d]\PN$", "Äb", "äb"),
            (r"^\P{C}\p{Greek}$", "aα", "aa"),
            (r"^[^\x00-\x1f\x{10FFFF}]$", "a", "\n"),
            (r"^[^\0]$", "a", "\0"),
            (r"^\Qa+b\E+$", "a+bb", "aab"),
            (r"^(?P<n>a)|(?P<n>b)(?<1>c)$", "bc", "cb"),
            (r"^(?i:a)b$", "Ab", "aB"),
            (r"^\<\/\_$", "</_", "/_"),
            ("^[!--]$", "-", "a"),
            ("^[a-]{1,2}?$", "a-", "b"),
            ("^(a{500}){0}{,5}$", "{,5}", "a"),
        ] {
            let compiled = Pattern::parse(pattern).unwrap();
            assert!(
                compiled.is_match(matching),
                "{pattern} should match {matching}"
            );
            assert!(
                !compiled.is_match(other),
                "{pattern} should not match {other}"
            );
        }
    }

    #[test]
    fn what_go_does_not_know_is_refused() {
        for pattern in [
            "(",
            "a(?=b)",
            "a(?<=b)",
            r"(a)\1",
            "[b-a]",
            "[a--b]",
            "[",
            "[[:letter:]]",
            "^.{1,2000}$",
            "(a{500}){3}",
            "((a{20}b){20}c|d){20}",
            "a++",
            "a**",
            "a{2}{3}",
            r"\u0041",
            r"[\b]",
            r"a\",
            "(?x) a",
            "(?R)",
            "(?u)a",
        ] {
            assert!(Pattern::parse(pattern).is_err(), "{pattern}");
        }
    }
}
