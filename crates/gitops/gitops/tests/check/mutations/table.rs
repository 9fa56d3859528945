//! The mutations, and the locations of their findings.

mod files;
mod kustomizations;
mod machines;
mod networks;
mod releases;
mod secrets;
mod workloads;

/// A mutation that violates a rule.
pub(super) struct Mutation {
    /// The violated rule.
    pub rule: &'static str,
    /// Pattern for the path of the file.
    pub file: &'static str,
    /// Pattern for the replaced text; `^` and `$` match at lines.
    pub find: &'static str,
    /// The replacement.
    pub replace: &'static str,
    /// Patterns for the path and the line of the finding, if it is elsewhere.
    pub elsewhere: Option<(&'static str, &'static str)>,
    /// True if the tree has charts.
    pub has_charts: bool,
}

const fn here(
    rule: &'static str,
    file: &'static str,
    find: &'static str,
    replace: &'static str,
) -> Mutation {
    Mutation {
        rule,
        file,
        find,
        replace,
        elsewhere: None,
        has_charts: true,
    }
}

const fn elsewhere(
    rule: &'static str,
    file: &'static str,
    find: &'static str,
    replace: &'static str,
    place: (&'static str, &'static str),
) -> Mutation {
    Mutation {
        elsewhere: Some(place),
        ..here(rule, file, find, replace)
    }
}

const fn without_charts(
    rule: &'static str,
    file: &'static str,
    find: &'static str,
    replace: &'static str,
) -> Mutation {
    Mutation {
        has_charts: false,
        ..here(rule, file, find, replace)
    }
}

/// The mutations of a rule: either all need charts, or none does.
pub(super) fn mutations_of(rule: &str) -> Vec<&'static Mutation> {
    let all = [
        files::MUTATIONS,
        kustomizations::MUTATIONS,
        machines::MUTATIONS,
        networks::MUTATIONS,
        releases::MUTATIONS,
        secrets::MUTATIONS,
        workloads::MUTATIONS,
    ];
    let all = all.into_iter().flatten();
    all.filter(|mutation| mutation.rule == rule).collect()
}
