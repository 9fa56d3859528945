//! Simple expressions in CEL, with which documents select disks and links, and the fields of old selectors.

use nico_yaml::Node;

/// The fields of a `deviceSelector`, and what they test.
const LINK: [(&str, &str); 4] = [
    ("hardwareAddr", "mac(link.hardware_addr)"),
    ("permanentAddr", "mac(link.permanent_addr)"),
    ("busPath", "link.bus_path"),
    ("driver", "link.driver"),
];

/// The subject and the text of `SUBJECT == "TEXT"` or `glob("TEXT", SUBJECT)`.
pub(crate) fn comparison(expression: &str) -> Option<(&str, &str)> {
    let expression = expression.trim();
    let (subject, literal, is_glob) = match expression.strip_prefix("glob(") {
        Some(arguments) => {
            let (literal, subject) = arguments.strip_suffix(')')?.split_once(',')?;
            (subject.trim(), literal.trim(), true)
        }
        None => {
            let (subject, literal) = expression.split_once("==")?;
            (subject.trim(), literal.trim(), false)
        }
    };
    let quote = literal
        .chars()
        .next()
        .filter(|quote| "'\"".contains(*quote))?;
    let text = literal.strip_prefix(quote)?.strip_suffix(quote)?;
    let is_simple = subject
        .chars()
        .all(|sign| sign.is_ascii_alphanumeric() || "._()".contains(sign))
        && !text.contains([quote, '\\'])
        && (is_glob || !text.contains('*'));
    is_simple.then_some((subject, text))
}

/// An expression for links in one spelling, if it only joins comparisons by `&&`.
pub(crate) fn respelled(expression: &str) -> String {
    let terms = expression
        .split("&&")
        .map(|term| comparison(term).map(|(subject, text)| format!("glob({text:?}, {subject})")));
    match terms.collect::<Option<Vec<_>>>() {
        Some(mut terms) => {
            terms.sort();
            terms.join(" && ")
        }
        None => expression.trim().to_owned(),
    }
}

/// The expression that a `deviceSelector` stands for; none if one of its fields has no equal.
pub(crate) fn expression(selector: &Node) -> Option<String> {
    let fields = selector
        .fields()
        .iter()
        .filter(|(_, value)| !value.is_empty());
    let terms = fields.map(|(key, value)| {
        let (_, subject) = LINK.iter().find(|(field, _)| field == key)?;
        Some(format!("glob({:?}, {subject})", value.text()?))
    });
    let terms: Vec<String> = terms.collect::<Option<_>>()?;
    (!terms.is_empty()).then(|| respelled(&terms.join(" && ")))
}

/// The hardware addresses that an expression for links asks for.
pub(crate) fn hardware_addresses(expression: &str) -> impl Iterator<Item = &str> {
    let terms = expression.split(['&', '|']).filter_map(comparison);
    terms.filter_map(|(subject, text)| subject.starts_with("mac(link.").then_some(text))
}
