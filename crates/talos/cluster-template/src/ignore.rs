//! The lines that a `.gitignore` lacks. Pure.

use globset::Glob;

/// What to append so that Git ignores the files that these lines name; empty if it does.
pub(crate) fn addition(present: &str, wanted: &[String]) -> String {
    let missing = wanted
        .iter()
        .filter(|line| !ignores(present, line.trim_matches('/')));
    let missing: String = missing.map(|line| format!("{line}\n")).collect();
    let is_mid_line = !present.is_empty() && !present.ends_with('\n');
    match is_mid_line && !missing.is_empty() {
        true => format!("\n{missing}"),
        false => missing,
    }
}

/// The last pattern that matches decides. A pattern that is not understood does not match: a line too many is safe.
fn ignores(text: &str, name: &str) -> bool {
    let decision = |line: &str| {
        let pattern = line.strip_prefix('!').unwrap_or(line).trim_end_matches(' ');
        // With `/` at its end a pattern is for folders, and the only folder is the one with a path.
        let pattern = pattern
            .strip_suffix('/')
            .filter(|_| name.contains('/'))
            .unwrap_or(pattern);
        let glob = Glob::new(pattern.trim_start_matches('/')).ok();
        let glob = glob.filter(|_| !pattern.contains('{'))?;
        glob.compile_matcher()
            .is_match(name)
            .then(|| !line.starts_with('!'))
    };
    text.lines().rev().find_map(decision).unwrap_or(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_added_unless_the_last_matching_pattern_ignores_the_file() {
        let wanted = ["/age.key".to_owned()];
        for present in [
            "age.key",
            "/age.key  \r\n",
            "*.key\n",
            "**/*.key\n",
            "!age.key\n*\n",
        ] {
            assert_eq!(addition(present, &wanted), "", "{present}");
        }
        for present in [
            "",
            "# age.key\n",
            "age.key/\n",
            "*.key\n!age.*\n",
            "x/age.key\n",
            " age.key\n",
            "{age,x}.key\n",
        ] {
            assert_eq!(addition(present, &wanted), "/age.key\n", "{present}");
        }
        assert_eq!(addition("target", &wanted), "\n/age.key\n");
    }
}
