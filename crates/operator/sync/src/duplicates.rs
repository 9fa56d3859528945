//! Finds duplicate keys. kubectl keeps the last value, so a second `dataPlane` would silently remove workers.

use nico_yaml::{Error, Normalized};
use serde::de::IgnoredAny;

use crate::manifests::File;

/// Returns the error for the first duplicate key of a file, if it has one before any syntax error.
pub fn duplicate_key(file: &File) -> Option<Error> {
    check(file).err().filter(is_duplicate)
}

/// Rejects a file with a duplicate key.
pub(crate) fn check(file: &File) -> Result<(), Error> {
    let text = nico_yaml::decode(&file.content).map_err(|it| it.in_file(&file.path))?;
    // yq writes merge keys with a tag.
    let text = text.replace("!!merge <<", "<<");
    let mut line = 1;
    for part in json_values(&text).unwrap_or_else(|| vec![text.clone()]) {
        nico_yaml::read(Normalized::of(&part).text(), &file.path, line).map_err(with_advice)?;
        line += part.matches('\n').count();
    }
    Ok(())
}

/// Splits a sequence of JSON values into texts that are each valid YAML. Returns `None` for any other text.
fn json_values(text: &str) -> Option<Vec<String>> {
    let mut stream = serde_json::Deserializer::from_str(text).into_iter::<IgnoredAny>();
    let (mut values, mut start) = (Vec::new(), 0);
    while let Some(value) = stream.next() {
        value.ok()?;
        let end = stream.byte_offset();
        values.push(text[start..end].replace('\t', " "));
        start = end;
    }
    Some(values)
}

fn is_duplicate(error: &Error) -> bool {
    error.message().starts_with("duplicate key")
}

fn with_advice(error: Error) -> Error {
    match error.message().split_once(';') {
        Some((cause @ ("duplicate key \"apiVersion\"" | "duplicate key \"kind\""), _)) => {
            Error::new(
                error.origin(),
                format!("{cause}; if another object starts here, put a line with --- before it"),
            )
        }
        _ => error,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::manifests::read;

    const YAML: &str = "apiVersion: v1\nkind: Any\nmetadata: {name: a}\n";
    const JSON: &str = "{\n\t\"apiVersion\":\"v1\", \"kind\":\t\"Any\",\n\t\"metadata\": {\"name\": \"a\\/\\ud83d\\ude00\"}\n}\n";

    #[test]
    fn only_duplicate_keys_are_rejected() {
        let twice = JSON.replace("{\"name\"", "{\"name\": \"b\", \"name\"");
        let merge = |key: &str| format!("{YAML}a: &a {{b: 1}}\nc:\n  {key}: *a\n  b: 2\n");
        let cases = [
            (merge("<<"), None),
            (merge("!!merge <<"), None),
            (format!("{YAML}\u{feff}---\n{YAML}"), None),
            (JSON.repeat(2), None),
            (merge("<<") + "  b: 3\n", Some("f:8: duplicate key \"b\"")),
            (
                YAML.repeat(2),
                Some("f:4: duplicate key \"apiVersion\"; if"),
            ),
            (
                format!("{JSON}{twice}"),
                Some("f:7: duplicate key \"name\""),
            ),
            (
                format!("{YAML}a: 'b'#c\na: d\n"),
                Some("f:5: duplicate key"),
            ),
        ];
        for (text, expected) in cases {
            for encoding in [&b""[..], b"\xff\xfe"] {
                let file = File {
                    path: "f".to_owned(),
                    content: nico_yaml::encode_like(&text, encoding),
                };
                let error = read(&[file], None).err().map(|it| it[0].to_string());
                let is_expected = match (&error, expected) {
                    (Some(error), Some(start)) => error.starts_with(start),
                    (error, start) => error.is_none() && start.is_none(),
                };
                assert!(is_expected, "{text}: {error:?}");
            }
        }
    }
}
