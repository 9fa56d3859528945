//! Writes the Nix function that evaluates a group.

use crate::queue::Member;

/// `group.nix`, applied to the function with which the generated flake also leaves out removed options.
pub(crate) const GROUP: &str = concat!(
    "(\n",
    include_str!("group.nix"),
    ") (\n",
    include_str!("../../../../examples/flake/modules/supported.nix"),
    ")"
);

/// Returns the function to apply to `nixosConfigurations`.
pub(crate) fn group(details: &str, members: &[Member]) -> String {
    let members: String = members
        .iter()
        .map(|it| {
            let name = nix_string(&it.output);
            format!("{{ name = {name}; layout = {}; }}\n", it.disk_layout)
        })
        .collect();
    format!("(\n{GROUP}\n) (\n{details}\n) [\n{members}]")
}

/// Quotes `text` as a Nix string literal.
pub fn nix_string(text: &str) -> String {
    let escaped = text
        .replace('\\', r"\\")
        .replace('"', "\\\"")
        .replace("${", r"\${");
    format!("\"{escaped}\"")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn special_characters_in_a_nix_string_are_escaped() {
        assert_eq!(nix_string(r#"a"b\c${d}"#), r#""a\"b\\c\${d}""#);
    }
}
