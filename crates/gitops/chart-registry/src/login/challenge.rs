//! The header `WWW-Authenticate` (RFC 9110, section 11.6.1).

use std::collections::BTreeMap;

/// A way to log in that a server offers.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Challenge {
    /// In small letters.
    pub(super) scheme: String,
    /// With names in small letters.
    pub(super) parameters: BTreeMap<String, String>,
}

/// The challenges in a value of the header.
pub(super) fn parse(header: &str) -> Vec<Challenge> {
    let mut all: Vec<Challenge> = Vec::new();
    for item in items(header) {
        let (before, value) = item.split_once('=').unzip();
        let mut words = before.unwrap_or(&item).split_whitespace();
        let name = value.and_then(|_| words.next_back());
        if let Some(scheme) = words.next() {
            all.push(Challenge {
                scheme: scheme.to_ascii_lowercase(),
                ..Challenge::default()
            });
        }
        if let (Some(name), Some(value), Some(last)) = (name, value, all.last_mut()) {
            let (name, value) = (name.to_ascii_lowercase(), value.trim().to_owned());
            last.parameters.insert(name, value);
        }
    }
    all
}

/// The parts between commas that are not quoted, without their quotes.
fn items(header: &str) -> Vec<String> {
    let (mut all, mut item, mut is_quoted) = (Vec::new(), String::new(), false);
    let mut letters = header.chars();
    while let Some(letter) = letters.next() {
        match letter {
            '"' => is_quoted = !is_quoted,
            '\\' if is_quoted => item.extend(letters.next()),
            ',' if !is_quoted => all.push(std::mem::take(&mut item)),
            _ => item.push(letter),
        }
    }
    all.push(item);
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commas_separate_challenges_and_parameters_unless_they_are_quoted() {
        let all = parse(
            r#"Negotiate, Basic realm="a \"b\"", BEARER Realm="https://x/t?a=b",service=x, scope="repository:a:pull,push""#,
        );
        let schemes = Vec::from_iter(all.iter().map(|it| it.scheme.as_str()));
        assert_eq!(schemes, ["negotiate", "basic", "bearer"]);
        assert_eq!(all[1].parameters["realm"], "a \"b\"");
        let values = Vec::from_iter(all[2].parameters.values());
        assert_eq!(values, ["https://x/t?a=b", "repository:a:pull,push", "x"]);
    }
}
