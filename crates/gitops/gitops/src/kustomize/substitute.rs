//! `postBuild`: variable substitution in the objects of a Flux Kustomization.
//!
//! Flux converts each object to YAML, substitutes the variables in the text, and parses it again. A value that
//! looks like a number becomes one, unless YAML needs quotes around the surrounding text.

use std::collections::BTreeMap;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;

use crate::catalogue::BLD001;
use crate::finding::{Finding, ObjectName};
use crate::load::{parse, plain_scalar};
use crate::source::Location;
use crate::yaml::{Field, Node, Value};

use super::envsubst::{self, Variable};
use super::object::Object;

/// The label or annotation that disables substitution in an object.
const SWITCH: &str = "kustomize.toolkit.fluxcd.io/substitute";

/// Variables of a Kustomization, from `substitute` and `substituteFrom`.
#[derive(Debug, Default)]
pub struct Variables {
    /// Values by name; none if the value is unknown, as in an encrypted Secret.
    values: BTreeMap<String, Option<String>>,
    /// Locations of the names.
    places: BTreeMap<String, Location>,
    /// `substituteStrategy: Always`: substitutes even if there are no variables, so that defaults as in
    /// `${NAME:=default}` apply.
    is_always: bool,
    /// True if the cluster may have more variables than these.
    is_open: bool,
    /// Objects of `substituteFrom` that are not in this repository: kind, name and location.
    pub absent: Vec<(String, String, Location)>,
}

/// An undefined variable. Flux replaces it by nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Undefined {
    /// Its name.
    pub variable: String,
    /// The location of the text that contains it.
    pub at: Location,
    /// The object that contains it.
    pub object: ObjectName,
    /// The keys that lead to the text.
    pub path: Vec<Box<str>>,
    /// True if it is only in lines of that text that begin with `# `.
    pub is_in_comment: bool,
}

impl Variables {
    /// The variables of a Kustomization. `find` returns a ConfigMap or Secret by kind and name, from the namespace
    /// of the Kustomization.
    pub fn of<'a>(kustomization: &Object, find: &dyn Fn(&str, &str) -> Option<&'a Node>) -> Self {
        let post_build = kustomization.node.path(&["spec", "postBuild"]);
        let entry = |key| post_build.and_then(|post_build| post_build.get(key));
        let mut variables = Self {
            is_always: entry("substituteStrategy").and_then(Node::text) == Some("Always"),
            ..Self::default()
        };
        for from in entry("substituteFrom").map_or(&[][..], Node::items) {
            let text = |key| from.text_of(key).unwrap_or_default();
            match find(text("kind"), text("name")) {
                Some(object) => variables.add_all(object),
                None => {
                    let (kind, name) = (text("kind").to_owned(), text("name").to_owned());
                    variables.absent.push((kind, name, from.at));
                }
            }
        }
        for Field {
            key, key_at, node, ..
        } in entry("substitute").map_or(&[][..], Node::fields)
        {
            let value = node.scalar_text().unwrap_or_default();
            variables.add(key, *key_at, Some(value));
        }
        variables
    }

    /// Notes that the cluster may have more variables, if `is_open`: then none counts as undefined.
    #[must_use]
    pub(crate) fn open(self, is_open: bool) -> Self {
        Self {
            is_open: self.is_open || is_open,
            ..self
        }
    }

    /// Adds the variables of a ConfigMap or Secret.
    fn add_all(&mut self, object: &Node) {
        // Flux only creates such an object: its values are placeholders that something else replaces.
        let policy = object.path(&["metadata", "annotations", "kustomize.toolkit.fluxcd.io/ssa"]);
        let is_placeholder = policy
            .and_then(Node::text)
            .is_some_and(|it| it.eq_ignore_ascii_case("IfNotPresent"));
        self.is_open |= is_placeholder;
        let is_encrypted = object.get("sops").is_some();
        let is_secret = object.text_of("kind") == Some("Secret");
        let fields = |key| object.get(key).map_or(&[][..], Node::fields).iter();
        for Field {
            key, key_at, node, ..
        } in fields("data")
        {
            let text = node.scalar_text().unwrap_or_default();
            let decoded = is_secret.then(|| BASE64_STANDARD.decode(text).unwrap_or_default());
            let decoded = decoded.map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
            let value = decoded.as_deref().unwrap_or(text);
            self.add(key, *key_at, (!is_encrypted).then_some(value));
        }
        for Field {
            key, key_at, node, ..
        } in fields("stringData").filter(|_| is_secret)
        {
            let text = node.scalar_text().unwrap_or_default();
            self.add(key, *key_at, (!is_encrypted).then_some(text));
        }
    }

    fn add(&mut self, name: &str, at: Location, value: Option<&str>) {
        let value = value.map(|value| value.replace('\n', ""));
        self.values.insert(name.to_owned(), value);
        self.places.insert(name.to_owned(), at);
    }

    /// The location of the name of a variable, where it is defined.
    pub fn place(&self, name: &str) -> Option<Location> {
        self.places.get(name).copied()
    }

    /// The names of all defined variables.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.values.keys().map(String::as_str)
    }

    fn get(&self, name: &str) -> Variable<'_> {
        match self.values.get(name) {
            Some(Some(value)) => Variable::Known(value),
            Some(None) => Variable::Hidden,
            // An object outside of the repository may define it.
            None if self.is_open || !self.absent.is_empty() => Variable::Elsewhere,
            None => Variable::Missing,
        }
    }

    /// Reports variable names that Flux refuses.
    fn check(&self) -> Vec<Finding> {
        let is_letter = |letter: char| letter.is_ascii_alphabetic() || letter == '_';
        let is_name = |name: &str| {
            name.starts_with(is_letter)
                && name
                    .chars()
                    .all(|letter| is_letter(letter) || letter.is_ascii_digit())
        };
        let wrong = self.places.iter().filter(|(name, _)| !is_name(name));
        wrong
            .map(|(name, at)| {
                let message = format!("{name:?} cannot be the name of a variable");
                Finding::new(&BLD001, *at, message)
                    .fix("use letters, digits and `_`, and no digit at the beginning")
            })
            .collect()
    }

    /// Substitutes the variables in the objects. Returns the undefined ones, and findings for texts that Flux
    /// refuses.
    pub(super) fn put_into(&self, objects: &mut [Object]) -> (Vec<Undefined>, Vec<Finding>) {
        // Flux skips the substitution without variables, unless `substituteStrategy` is `Always`.
        if self.values.is_empty() && self.absent.is_empty() && !self.is_always {
            return (Vec::new(), Vec::new());
        }
        let mut writer = Writer {
            variables: self,
            path: Vec::new(),
            undefined: Vec::new(),
            findings: self.check(),
        };
        let is_meant = |object: &Object| has_variable(&object.node) && !is_switched_off(object);
        for object in objects.iter_mut().filter(|object| is_meant(object)) {
            let name = object.display_name();
            let before = (writer.undefined.len(), writer.findings.len());
            writer.visit(&mut object.node, &name);
            for undefined in &mut writer.undefined[before.0..] {
                undefined.object = object.display_name();
            }
            for finding in &mut writer.findings[before.1..] {
                finding.object = Some(object.display_name());
            }
        }
        (writer.undefined, writer.findings)
    }
}

fn has_variable(node: &Node) -> bool {
    let mut fields = node.fields().iter();
    fields.any(|field| field.key.contains('$') || has_variable(&field.node))
        || node.items().iter().any(has_variable)
        || node.text().is_some_and(|text| text.contains('$'))
}

/// True if an object disables substitution.
pub(crate) fn is_switched_off(object: &Object) -> bool {
    ["labels", "annotations"].into_iter().any(|field| {
        let switch = object.node.path(&["metadata", field, SWITCH]);
        switch.and_then(Node::text) == Some("disabled")
    })
}

struct Writer<'a> {
    variables: &'a Variables,
    /// The keys that lead to the current node.
    path: Vec<Box<str>>,
    undefined: Vec<Undefined>,
    findings: Vec<Finding>,
}

impl Writer<'_> {
    fn visit(&mut self, node: &mut Node, object: &ObjectName) {
        // Mutable access would copy a part that other builds share.
        if !has_variable(node) {
            return;
        }
        match &mut node.value {
            Value::Sequence(items) => items.iter_mut().for_each(|item| self.visit(item, object)),
            Value::Mapping(fields) => {
                for field in fields {
                    if field.key.contains('$')
                        && let Some(key) = self.text(&field.key, field.key_at, object)
                    {
                        field.key = key.into();
                    }
                    self.path.push(field.key.clone());
                    self.visit(&mut field.node, object);
                    self.path.pop();
                }
            }
            Value::Text(text) if text.contains('$') => {
                let text = std::mem::take(text);
                let value = self.text(&text, node.at, object);
                node.value = match value {
                    None => Value::Text(text),
                    Some(value) if *value == *text || !is_written_plain(&text) => {
                        Value::Text(value.into())
                    }
                    Some(value) => self.reread(&value, node.at),
                };
            }
            _ => {}
        }
    }

    fn text(&mut self, text: &str, at: Location, object: &ObjectName) -> Option<String> {
        match envsubst::substitute(text, &|name| self.variables.get(name)) {
            Ok(substituted) => {
                let missing = substituted.missing.into_iter();
                let is_in_comment = |variable: &str| {
                    let written = format!("${{{variable}");
                    let mut lines = text.lines().filter(|line| line.contains(&written));
                    text.contains(&written) && lines.all(|line| line.trim_start().starts_with("# "))
                };
                self.undefined.extend(missing.map(|variable| Undefined {
                    is_in_comment: is_in_comment(&variable),
                    variable,
                    at,
                    object: object.clone(),
                    path: self.path.clone(),
                }));
                Some(substituted.text)
            }
            Err(error) => {
                let fix = "correct the text, or write `$${` where no variable is meant";
                self.findings
                    .push(Finding::new(&BLD001, at, error.to_string()).fix(fix));
                None
            }
        }
    }

    /// Parses an unquoted text again after the substitution.
    fn reread(&mut self, text: &str, at: Location) -> Value {
        if is_written_plain(text) || text.is_empty() {
            return plain_scalar(text);
        }
        let mut parsed = parse(at.file, &format!("value: {text}\n"));
        let field = match (parsed.documents.pop(), parsed.findings.is_empty()) {
            (Some(mut document), true) => document.remove("value"),
            _ => None,
        };
        if let Some(mut field) = field {
            field.node.place_all(at);
            return field.node.value;
        }
        let message = "with its variables put in, this is no YAML";
        self.findings.push(Finding::new(&BLD001, at, message));
        Value::Text(text.into())
    }
}

/// True if YAML needs no quotes around a text.
fn is_written_plain(text: &str) -> bool {
    let starts_plain = !text.starts_with([
        '-', '?', ':', ',', '[', ']', '{', '}', '#', '&', '*', '!', '|', '>', '\'', '"', '%', '@',
        '`', ' ',
    ]) || text.starts_with('-') && text[1..].starts_with(char::is_alphanumeric);
    starts_plain
        && !text.ends_with([' ', ':'])
        && !text.contains(": ")
        && !text.contains(" #")
        && !text.contains(|letter: char| letter.is_control())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::source::Sources;

    fn document(text: &str) -> Node {
        let file = Sources::default().add(String::new(), String::new());
        parse(file, text).documents.remove(0)
    }

    /// `spec` of an object and the findings, after the substitution.
    fn substituted(
        post_build: &str,
        from: &[&str],
        spec: &str,
    ) -> (Node, Vec<Undefined>, Vec<Finding>) {
        let kustomization = document(&format!(
            "apiVersion: a/v1\nkind: K\nmetadata: {{name: k}}\nspec:\n  postBuild: {post_build}\n"
        ));
        let from: Vec<Node> = from.iter().map(|text| document(text)).collect();
        let find = |kind: &str, name: &str| {
            from.iter().find(|object| {
                object.text_of("kind") == Some(kind)
                    && object.path(&["metadata", "name"]).and_then(Node::text) == Some(name)
            })
        };
        let kustomization = Object::new(kustomization).unwrap();
        let variables = Variables::of(&kustomization, &find);
        let object = document(&format!(
            "apiVersion: v1\nkind: Thing\nmetadata: {{name: t}}\nspec: {spec}\n"
        ));
        let mut objects = [Object::new(object).unwrap()];
        let (undefined, findings) = variables.put_into(&mut objects);
        let [object] = objects;
        (
            object.node.get("spec").unwrap().clone(),
            undefined,
            findings,
        )
    }

    #[test]
    fn a_value_means_what_it_means_in_yaml_without_quotes() {
        let post_build =
            "{substitute: {N: '3', B: 'true', S: text, M: '{a: b}', Q: 'a: b', E: ''}}";
        for (before, after) in [
            ("[$N, '${N}', \"${N}m\", 'x: ${N}']", "[$N, 3, 3m, 'x: 3']"),
            ("[$B, '${B}', '${S}', '- ${N}']", "[$B, true, text, '- 3']"),
            ("['${M}', '${E}', '*${N}']", "[{a: b}, null, '*3']"),
            ("{'${S}': '$${N}'}", "{text: '${N}'}"),
            ("\"two\\nlines ${N}\"", "\"two\\nlines 3\""),
        ] {
            let (spec, _, findings) = substituted(post_build, &[], before);
            assert_eq!(spec, document(after), "{before}");
            assert!(findings.is_empty(), "{before}");
        }
        let (_, _, findings) = substituted(post_build, &[], "['${Q}: x']");
        assert!(findings.is_empty(), "needs quotes from the beginning");
        let (_, _, findings) = substituted(post_build, &[], "['${Q}']");
        assert_eq!(findings.len(), 1, "{findings:?}");
    }

    const MAP: &str = "kind: ConfigMap\nmetadata: {name: m}\ndata: {A: map, B: map}\n";
    const SECRET: &str =
        "kind: Secret\nmetadata: {name: s}\ndata: {B: c2VjcmV0}\nstringData: {C: plain}\n";
    const HIDDEN: &str = "kind: Secret\nmetadata: {name: h}\nstringData: {D: 'ENC[x]'}\nsops: {}\n";

    #[test]
    fn later_sources_win_and_inline_values_last() {
        let from = "{kind: ConfigMap, name: m}, {kind: Secret, name: s}, {kind: Secret, name: h}";
        let post_build = format!("{{substitute: {{A: inline}}, substituteFrom: [{from}]}}");
        let spec = "['${A}', '${B}', '${C}', '${D}', '${E}', '${F:=f}']";
        let (spec, undefined, _) = substituted(&post_build, &[MAP, SECRET, HIDDEN], spec);
        assert_eq!(spec, document("[inline, secret, plain, '${D}', null, f]"));
        let names: Vec<_> = undefined
            .iter()
            .map(|undefined| &*undefined.variable)
            .collect();
        assert_eq!(names, ["E"]);
    }

    #[test]
    fn what_an_absent_object_may_define_is_not_missed() {
        let post_build = "{substituteFrom: [{kind: ConfigMap, name: other}]}";
        let (spec, undefined, _) = substituted(post_build, &[], "['${A}', '${B:=b}']");
        assert_eq!(spec, document("['${A}', b]"));
        assert!(undefined.is_empty());
    }

    #[test]
    fn without_a_variable_nothing_is_changed() {
        let (spec, undefined, _) = substituted("{substitute: {}}", &[], "['${A}', '$${B}']");
        assert_eq!(spec, document("['${A}', '$${B}']"));
        assert!(undefined.is_empty());
    }

    #[test]
    fn what_is_always_put_in_needs_no_variable() {
        let text = "['${A:=a}', '${B}', '$${C}']";
        for (post_build, after) in [
            ("{substituteStrategy: Always}", "[a, null, '${C}']"),
            ("{substituteStrategy: WithVariables}", text),
            (
                "{substituteStrategy: WithVariables, substitute: {D: d}}",
                "[a, null, '${C}']",
            ),
        ] {
            let (spec, undefined, findings) = substituted(post_build, &[], text);
            assert_eq!(spec, document(after), "{post_build}");
            assert_eq!(undefined.len(), usize::from(after != text), "{post_build}");
            assert!(findings.is_empty(), "{post_build}");
        }
    }

    #[test]
    fn names_that_flux_refuses_are_found() {
        let (.., findings) = substituted("{substitute: {a-b: x, 1a: x, _a1: x}}", &[], "[]");
        assert_eq!(findings.len(), 2, "{findings:?}");
    }

    #[test]
    fn an_object_can_opt_out() {
        for field in ["labels", "annotations"] {
            let text = format!(
                "apiVersion: v1\nkind: Thing\nmetadata: {{name: '${{A}}', {field}: {{{SWITCH}: disabled}}}}\n"
            );
            let mut objects = [Object::new(document(&text)).unwrap()];
            let mut variables = Variables::default();
            variables.add("A", objects[0].node.at, Some("x"));
            variables.put_into(&mut objects);
            assert_eq!(objects[0].name(), "${A}");
        }
    }
}
