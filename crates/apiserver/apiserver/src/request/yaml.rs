//! YAML as Kubernetes reads it: mostly after version 1.1, where `0644` is octal and `yes` is true.
//! Of several documents only the first one counts.

use std::collections::BTreeSet;

use serde::Deserialize;
use serde::de::{Deserializer, MapAccess, SeqAccess, Visitor};
use serde_saphyr::Spanned;

/// Has the first document of a text read.
///
/// # Errors
/// What is wrong with it.
pub(crate) fn read<T, F>(bytes: &[u8], read: F) -> Result<T, String>
where
    F: FnOnce(serde_saphyr::Deserializer<'_, '_>) -> Result<T, serde_saphyr::Error>,
{
    let options = serde_saphyr::options! {
        duplicate_keys: serde_saphyr::options::DuplicateKeyPolicy::LastWins,
        legacy_octal_numbers: true,
        // Makes keys such as `y` and `off` booleans.
        no_schema: true,
    };
    let document = first_document(bytes);
    serde_saphyr::with_deserializer_from_slice_with_options(document, options, read)
        .map_err(|error| format!("yaml: {error}"))
}

/// What stands before the `---` that ends the first document. One may begin with it, too.
fn first_document(text: &[u8]) -> &[u8] {
    let mut has_begun = false;
    let mut end = 0;
    for line in text.split_inclusive(|byte| *byte == b'\n') {
        let rest = line.strip_prefix(b"---");
        let is_mark = rest.is_some_and(|rest| rest.first().is_none_or(u8::is_ascii_whitespace));
        if is_mark && has_begun {
            return &text[..end];
        }
        let first = line.trim_ascii_start().first();
        has_begun |= is_mark || !matches!(first, None | Some(b'#' | b'%'));
        end += line.len();
    }
    text
}

/// What a reader that allows no key twice says: `line 5: key "a" already set in map`. JSON is YAML,
/// too.
pub(crate) fn repeated_keys(bytes: &[u8]) -> Vec<String> {
    // Here JSON may be indented by tabs, and YAML may not. There are none within JSON's texts.
    let spaced: Vec<u8> = bytes.iter().map(|byte| spaces_only(*byte)).collect();
    let keys: Result<Keys, _> = read(&spaced, |deserializer| Keys::deserialize(deserializer));
    keys.map_or_default(|keys| keys.0)
}

fn spaces_only(byte: u8) -> u8 {
    if byte == b'\t' { b' ' } else { byte }
}

/// A key, which is text in the end, whatever it is in YAML: `010` is the number 8, and so `"8"`.
pub(crate) struct Key(pub String);

impl<'de> Deserialize<'de> for Key {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(KeyVisitor)
    }
}

struct KeyVisitor;

impl Visitor<'_> for KeyVisitor {
    type Value = Key;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a key")
    }

    fn visit_bool<E>(self, key: bool) -> Result<Key, E> {
        Ok(Key(key.to_string()))
    }

    fn visit_i64<E>(self, key: i64) -> Result<Key, E> {
        Ok(Key(key.to_string()))
    }

    fn visit_u64<E>(self, key: u64) -> Result<Key, E> {
        Ok(Key(key.to_string()))
    }

    fn visit_f64<E>(self, key: f64) -> Result<Key, E> {
        Ok(Key(key.to_string()))
    }

    fn visit_str<E>(self, key: &str) -> Result<Key, E> {
        Ok(Key(key.to_owned()))
    }

    fn visit_string<E>(self, key: String) -> Result<Key, E> {
        Ok(Key(key))
    }
}

/// What is said about the repeated keys of a value.
struct Keys(Vec<String>);

impl<'de> Deserialize<'de> for Keys {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(KeysVisitor)
    }
}

struct KeysVisitor;

impl<'de> Visitor<'de> for KeysVisitor {
    type Value = Keys;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a YAML value")
    }

    fn visit_bool<E>(self, _: bool) -> Result<Keys, E> {
        Ok(Keys(Vec::new()))
    }

    fn visit_i64<E>(self, _: i64) -> Result<Keys, E> {
        Ok(Keys(Vec::new()))
    }

    fn visit_u64<E>(self, _: u64) -> Result<Keys, E> {
        Ok(Keys(Vec::new()))
    }

    fn visit_f64<E>(self, _: f64) -> Result<Keys, E> {
        Ok(Keys(Vec::new()))
    }

    fn visit_str<E>(self, _: &str) -> Result<Keys, E> {
        Ok(Keys(Vec::new()))
    }

    fn visit_unit<E>(self) -> Result<Keys, E> {
        Ok(Keys(Vec::new()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut access: A) -> Result<Keys, A::Error> {
        let mut said = Vec::new();
        while let Some(Keys(inner)) = access.next_element()? {
            said.extend(inner);
        }
        Ok(Keys(said))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut access: A) -> Result<Keys, A::Error> {
        let mut said = Vec::new();
        let mut seen = BTreeSet::new();
        while let Some(Key(key)) = access.next_key()? {
            let value: Spanned<Keys> = access.next_value()?;
            said.extend(value.value.0);
            if seen.contains(&key) {
                let line = value.referenced.line();
                said.push(format!("line {line}: key {key:?} already set in map"));
            }
            seen.insert(key);
        }
        Ok(Keys(said))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::super::body::parse;
    use super::super::media::Encoding;
    use super::*;

    fn value(text: &str) -> Value {
        parse(text.as_bytes(), Encoding::Yaml).unwrap().value
    }

    #[test]
    fn words_without_quotes_mean_what_they_meant_in_yaml_1_1() {
        for (word, as_value, as_key) in [
            ("0644", json!(420), "420"),
            ("010", json!(8), "8"),
            ("0o17", json!(15), "15"),
            ("0x1F", json!(31), "31"),
            ("1_000", json!(1000), "1000"),
            ("1.10", json!(1.1), "1.1"),
            ("1e3", json!(1000.0), "1000"),
            ("y", json!(true), "true"),
            ("off", json!(false), "false"),
            ("12:30", json!("12:30"), "12:30"),
            ("2024-02-29", json!("2024-02-29"), "2024-02-29"),
            ("'0644'", json!("0644"), "0644"),
            ("\"no\"", json!("no"), "no"),
        ] {
            assert_eq!(value(&format!("a: {word}")), json!({"a": as_value}));
            assert_eq!(value(&format!("{word}: 1")), json!({as_key: 1}));
        }
    }

    #[test]
    fn texts_that_the_server_has_written_are_read_as_they_were() {
        for text in [
            "0644",
            "08",
            "0x1F",
            "1_000",
            "1.0",
            "1e3",
            "1e400",
            "y",
            "No",
            "on",
            "True",
            "null",
            "~",
            "",
            "-",
            "---",
            "# a",
            "12:30",
            "2024-02-29",
        ] {
            let written = json!({text: text, "a": [text]});
            let yaml = serde_saphyr::to_string(&written).unwrap();
            assert_eq!(value(&yaml), written, "{yaml}");
        }
    }

    #[test]
    fn what_follows_the_first_document_is_not_looked_at() {
        for (text, expected) in [
            ("a: 1\n---\nb: [\n", json!({"a": 1})),
            ("# b\n\n---\na: 1\n--- # c\nb: 1\n", json!({"a": 1})),
            ("a: 1\n---", json!({"a": 1})),
            ("---\n---\na: 1\n", json!(null)),
            ("a: |\n  ---\n  b\n", json!({"a": "---\nb\n"})),
            ("a: 1\n---b: 2\n", json!({"a": 1, "---b": 2})),
        ] {
            assert_eq!(value(text), expected, "{text:?}");
        }
    }

    #[test]
    fn repeated_keys_are_told_by_their_lines() {
        let yaml = b"a: 1\nb:\n- c: 1\n  c: 2\na:\n  d: 1\n  d: 1\n";
        let expected = [
            "line 4: key \"c\" already set in map",
            "line 7: key \"d\" already set in map",
            "line 6: key \"a\" already set in map",
        ];
        assert_eq!(repeated_keys(yaml), expected);
        let json = b"{\n\t\"a\": 1,\n\t\"a\": \"x\"\n}";
        let expected = ["line 3: key \"a\" already set in map"];
        assert_eq!(repeated_keys(json), expected);
    }
}
