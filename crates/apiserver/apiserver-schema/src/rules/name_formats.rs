//! Formats of names in CEL: `format.dns1123Label().validate(self.name)`.

use std::sync::Arc;

use kube_cel::cel::Value;
use kube_cel::cel::objects::Opaque;
use nico_objects::names;

/// A format that names of kube-apiserver's own objects have, by its name.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct NameFormat(String);

impl Opaque for NameFormat {
    fn runtime_type_name(&self) -> &str {
        "kubernetes.NamedFormat"
    }
}

impl NameFormat {
    /// Finds a format by its name.
    pub(super) fn find(name: &str) -> Option<Value> {
        check_of(name)?;
        Some(Value::Opaque(Arc::new(Self(name.to_owned()))))
    }

    /// The format that a value is.
    pub(super) fn of(value: &Value) -> Option<&Self> {
        match value {
            Value::Opaque(opaque) => opaque.downcast_ref(),
            _ => None,
        }
    }

    /// What is wrong with a text.
    pub(super) fn problems(&self, text: &str) -> Vec<String> {
        let check = check_of(&self.0).unwrap_or(|_| Vec::new());
        match text.strip_suffix('-') {
            // More is to follow, so that a hyphen may be the last character.
            Some(before) if self.0.ends_with("Prefix") && !before.is_empty() => {
                let mut letters = before.chars();
                letters.next_back();
                check(&format!("{}a", letters.as_str()))
            }
            _ => check(text),
        }
    }
}

fn check_of(format: &str) -> Option<fn(&str) -> Vec<String>> {
    Some(match format {
        "dns1123Label" | "dns1123LabelPrefix" => names::label,
        "dns1123Subdomain" | "dns1123SubdomainPrefix" => names::subdomain,
        "dns1035Label" | "dns1035LabelPrefix" => names::label_1035,
        "qualifiedName" => names::qualified,
        "labelValue" => names::label_value,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::super::evaluation::value_of;

    #[test]
    fn names_are_checked_by_the_rules_for_kubernetes_own_objects() {
        for (format, good, bad) in [
            ("dns1123Label", "a-b", "A_b"),
            ("dns1123LabelPrefix", "a-", "-a"),
            ("dns1123Subdomain", "a.b", "a..b"),
            ("dns1035Label", "a1", "1a"),
            ("qualifiedName", "a.b/c", "a b"),
            ("labelValue", "", "a b"),
            ("uuid", "3f2504e0-4f89-41d3-9a0c-0305e82c3301", "x"),
        ] {
            for (text, wrong) in [(good, false), (bad, true)] {
                let source = format!("format.{format}().validate('{text}').hasValue()");
                assert_eq!(value_of(&source), Ok(wrong.into()), "{source}");
            }
        }
        let words = "format.dns1123Label().validate('A').value()[0].startsWith('a lowercase RFC')";
        assert_eq!(value_of(words), Ok(true.into()));
    }
}
