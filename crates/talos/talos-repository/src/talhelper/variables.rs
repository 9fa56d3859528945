//! Variables of talhelper: `talenv.yaml`, and their substitution as in a8m/envsubst.

use std::collections::BTreeMap;

use nico_yaml::Origin;

use crate::error::Error;
use crate::files::Files;
use crate::yaml::{self, Checked as _, Style, Value, Yaml};

/// Later files win over earlier ones, and all of them over the environment.
const FILES: [&str; 4] = [
    "talenv.yaml",
    "talenv.sops.yaml",
    "talenv.yml",
    "talenv.sops.yml",
];

pub(super) struct Variables {
    pub(super) values: BTreeMap<String, String>,
    /// The names of those that are in the repository as plain text. All others are secret.
    public: Vec<String>,
}

impl Variables {
    pub(super) fn read(
        files: &mut Files,
        environment: BTreeMap<String, String>,
    ) -> Result<Self, Error> {
        let mut variables = Self {
            values: environment,
            public: Vec::new(),
        };
        let paths = FILES.map(|name| files.folder.join(name));
        for path in paths.iter().filter(|path| path.exists()) {
            let (documents, secrets) = files.documents(path)?;
            let mut own = BTreeMap::new();
            for document in &documents {
                for (name, node) in document.as_fields()? {
                    let (value, is_composed) =
                        definition(name, node, &own, &mut |it| files.warn(it))?;
                    let was_encrypted = secrets.iter().any(|secret| Some(&**secret) == node.text());
                    let is_secret = was_encrypted || is_composed && !secrets.is_empty();
                    variables.public.retain(|public| public != name);
                    variables.public.extend((!is_secret).then(|| name.clone()));
                    own.insert(name.clone(), value);
                }
            }
            variables.values.extend(own);
        }
        Ok(variables)
    }

    /// Substitutes in a YAML file outside of its comments. Secret values that are used are added to `secrets`.
    pub(super) fn in_file(
        &self,
        text: &str,
        file: &str,
        secrets: &mut Vec<String>,
    ) -> Result<String, Error> {
        let mut result = String::new();
        for (number, line) in (1..).zip(yaml::without_comments(text).split_inclusive('\n')) {
            let substituted = self.substitute(line, secrets);
            result += &substituted
                .map_err(|problem| Error::invalid(&Origin::new(file, number), problem))?;
        }
        Ok(result)
    }

    /// Substitutes in the keys and values of a decrypted document. An error does not quote them.
    pub(super) fn in_document(
        &self,
        document: &mut Yaml,
        secrets: &mut Vec<String>,
    ) -> Result<(), Error> {
        document.walk(&mut |node| {
            let place = node.place();
            let failed = |_| {
                let problem = "this value has a `$` that does not refer to a defined variable; define the \
                     variable in talenv.yaml, or use `$$` for a literal dollar sign";
                Error::invalid(&place, problem)
            };
            match &mut node.value {
                Value::Text(text) if text.contains('$') => {
                    let text = self.substitute(text, secrets).map_err(failed)?;
                    // talhelper substitutes in the output of sops, where `${PORT}` has no quotes.
                    node.value = Value::unquoted(&text);
                }
                Value::Map(fields) => {
                    for (key, _) in fields {
                        *key = self.substitute(key, secrets).map_err(failed)?;
                    }
                }
                _ => {}
            }
            Ok(())
        })
    }

    fn substitute(&self, text: &str, secrets: &mut Vec<String>) -> Result<String, String> {
        let mut result = String::new();
        let mut rest = text;
        while let Some((before, after)) = rest.split_once('$') {
            result += before;
            rest = if let Some(after) = after.strip_prefix('$') {
                result.push('$');
                after
            } else if let Some(after) = after.strip_prefix('{') {
                let (inside, after) = after
                    .split_once('}')
                    .ok_or("`${` is not closed; use `$$` for a literal dollar sign")?;
                result += &self.expression(inside, secrets)?;
                after
            } else if let ("" | "_", _) = split_name(after) {
                result.push('$');
                after
            } else {
                let (name, after) = split_name(after);
                result += self.value(name, secrets)?;
                after
            };
        }
        Ok(result + rest)
    }

    /// `NAME`, or `NAME:-default` and its relatives.
    fn expression(&self, inside: &str, secrets: &mut Vec<String>) -> Result<String, String> {
        let (name, rest) = split_name(inside);
        let value = self.values.get(name);
        let operators = [":-", ":=", ":+", "-", "=", "+"];
        let operator = operators
            .into_iter()
            .find(|operator| rest.starts_with(operator));
        let takes_other = match operator {
            _ if name.is_empty() => {
                return Err("`${` is not followed by a variable name".to_owned());
            }
            None if rest.is_empty() => false,
            Some(":-" | ":=") => value.is_none_or(String::is_empty),
            Some("-" | "=") => value.is_none(),
            Some(_) if value.is_none() => return Ok(String::new()),
            Some(_) => true,
            None => {
                return Err(format!(
                    "`${{{name}` must be followed by `}}`, or by a default with `:-`, `:=`, `:+`, \
                     `-`, `=` or `+`"
                ));
            }
        };
        match &rest[operator.map_or(0, str::len)..] {
            other if takes_other && !other.is_empty() => self.substitute(other, secrets),
            _ => self.value(name, secrets).map(str::to_owned),
        }
    }

    fn value(&self, name: &str, secrets: &mut Vec<String>) -> Result<&str, String> {
        match self.values.get(name) {
            None => Err(format!(
                "the variable `{name}` is not set; define it in talenv.yaml, talenv.sops.yaml or \
                 the environment, or use `$$` for a literal dollar sign"
            )),
            Some(value) if value.is_empty() => {
                Err(format!("the variable `{name}` is empty; give it a value"))
            }
            Some(value) => {
                if !self.public.iter().any(|public| public == name) {
                    secrets.push(value.clone());
                }
                Ok(value)
            }
        }
    }
}

fn split_name(text: &str) -> (&str, &str) {
    let end = text.find(|letter: char| letter != '_' && !letter.is_alphanumeric());
    text.split_at(end.unwrap_or(text.len()))
}

/// The value of a variable, and whether others went into it. talhelper reads the file with joho/godotenv, which
/// replaces `$NAME` in capitals with an earlier variable, and with nothing if there is none.
fn definition(
    name: &str,
    node: &Yaml,
    earlier: &BTreeMap<String, String>,
    warn: &mut dyn FnMut(String),
) -> Result<(String, bool), Error> {
    let text = match &node.value {
        Value::Null => "",
        Value::Text(text) if node.style == Style::SingleQuoted => return Ok((text.clone(), false)),
        _ => node.as_text()?,
    };
    let (mut result, mut rest, mut is_composed) = (String::new(), text, false);
    while let Some((before, after)) = rest.split_once('$') {
        let inner = after.strip_prefix('{').unwrap_or(after);
        let is_name = |letter: char| matches!(letter, 'A'..='Z' | '0'..='9' | '_');
        let (other, tail) =
            inner.split_at(inner.find(|letter| !is_name(letter)).unwrap_or(inner.len()));
        if other.is_empty() || before.ends_with('\\') {
            result.extend([before.strip_suffix('\\').unwrap_or(before), "$"]);
            rest = after;
            continue;
        }
        if !earlier.contains_key(other) {
            // The name is not quoted, because it can be a part of a password.
            warn(format!(
                "{}: the value of `{name}` refers to a variable that is not defined earlier in this file, \
                 so the reference is dropped, as in talhelper; use single quotes to keep a `$`",
                node.place()
            ));
        }
        result.extend([before, earlier.get(other).map_or("", String::as_str)]);
        rest = tail.strip_prefix('}').unwrap_or(tail);
        is_composed = true;
    }
    Ok((result + rest, is_composed))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn substitute(text: &str) -> (Result<String, String>, Vec<String>) {
        let values = [("A", "a"), ("EMPTY", ""), ("SECRET", "s")];
        let variables = Variables {
            values: values
                .map(|(name, value)| (name.into(), value.into()))
                .into(),
            public: vec!["A".into()],
        };
        let mut secrets = Vec::new();
        let result = variables.in_file(text, "a.yaml", &mut secrets);
        (result.map_err(|error| error.to_string()), secrets)
    }

    #[test]
    fn variables_are_substituted_as_by_envsubst() {
        for (text, expected) in [
            ("${A}-$A.$$A $$$A", "a-a.$A $a"),
            ("$$patch: ^x$ $(b) $_", "$patch: ^x$ $(b) $_"),
            ("${A:-x} ${B:-x} ${EMPTY:=x} ${B-x} ${B=$A}", "a x x x a"),
            ("${A:+x}${B:+y}${EMPTY+z}", "xz"),
            ("a: 1 # ${B}", "a: 1 "),
        ] {
            assert_eq!(substitute(text).0.as_deref(), Ok(expected));
        }
    }

    #[test]
    fn a_variable_without_a_value_is_an_error() {
        for (text, expected) in [
            ("$patch", "`patch` is not set"),
            ("${B:-}", "`B` is not set"),
            ("${EMPTY}", "`EMPTY` is empty"),
            ("${EMPTY-x}", "`EMPTY` is empty"),
            ("${A", "not closed"),
            ("${A%x}", "must be followed by"),
        ] {
            let error = substitute(&format!("a:\n  {text}")).0.unwrap_err();
            assert!(
                error.starts_with("a.yaml:2: ") && error.contains(expected),
                "{error}"
            );
        }
    }

    #[test]
    fn only_variables_that_are_used_and_not_public_are_secret() {
        assert_eq!(substitute("$A").1, [""; 0]);
        assert_eq!(substitute("$A $SECRET").1, ["s"]);
    }

    #[test]
    fn a_definition_can_use_earlier_ones() {
        let earlier = [("A".to_owned(), "a".to_owned())].into();
        for (text, expected, warnings) in [
            ("x${A}y$A.$b\\$A", "xaya.$b$A", 0),
            ("'$A'", "$A", 0),
            ("pa$SWORD-${B}x", "pa-x", 2),
        ] {
            let node = yaml::parse(text, "talenv.yaml").unwrap().remove(0);
            let mut warned = Vec::new();
            let (value, _) = definition("B", &node, &earlier, &mut |it| warned.push(it)).unwrap();
            assert_eq!((&*value, warned.len()), (expected, warnings));
            assert!(warned.iter().all(|it| !it.contains("SWORD")));
        }
    }
}
