//! Reports of findings as text, Markdown, JSON, SARIF, JUnit XML and GitHub annotations, all from one [`Report`].

mod causes;
mod github;
mod graph;
mod json;
mod junit;
mod patch;
mod sarif;
mod text;

use std::collections::{BTreeMap, BTreeSet, HashMap};

use jiff::civil::Date;

use crate::baseline::Baseline;
use crate::finding::{Finding, Severity};
use crate::graph::Graph;
use crate::load::{Ignore, Repository};
use crate::render::Rendering;
use crate::rules::{self, Rule};
use crate::schema;
use crate::settings::Settings;
use crate::source::{FileId, Sources};

pub use causes::Cause;
pub use github::github;
pub use graph::{graph_dot, graph_json, graph_text};
pub use json::{Output, json};
pub use junit::junit;
pub use sarif::sarif;
pub use text::{markdown, text};

/// The result of a check.
#[derive(Debug)]
pub struct Report<'repository> {
    /// The files of the findings.
    pub sources: &'repository Sources,
    /// The reported folder, with a slash at its end; empty for the whole repository.
    folder: String,
    /// The prefix of each path in the formats `text`, `sarif` and `github`: the path to the reported folder, with a
    /// slash at its end, or nothing.
    prefix: String,
    /// The findings, one for each place, by file and location.
    pub findings: Vec<Finding>,
    /// The number of checked documents.
    pub documents: usize,
    /// Silenced findings.
    pub suppressed: Vec<(Finding, Suppression)>,
    /// Number of findings that are in the baseline, but past their last day.
    pub expired: usize,
    /// Entries of the baseline without a finding.
    pub unused: usize,
    /// Kustomizations from another repository, which were not checked.
    pub external: Vec<String>,
    /// Kinds without a schema, as `apiVersion Kind`, and the number of their objects, whose fields were not
    /// checked.
    pub without_schema: BTreeMap<String, usize>,
    /// The rendered HelmReleases.
    pub rendering: Rendering,
    /// The rules that were checked.
    pub rules: Vec<&'static Rule>,
    /// Rules of taste that most objects do not follow, each with its number of findings that are left out.
    pub habits: BTreeMap<&'static str, usize>,
    /// Number of findings that an earlier commit has too.
    pub earlier: usize,
    parents: patch::Parents,
}

/// The reason for silencing a finding.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Suppression {
    /// A comment in the repository.
    Comment {
        /// Its reason.
        reason: String,
    },
    /// An entry of the baseline.
    Baseline {
        /// Its reason.
        reason: String,
    },
}

impl Suppression {
    /// The reason that the author has given.
    pub fn reason(&self) -> &str {
        match self {
            Self::Comment { reason } | Self::Baseline { reason } => reason,
        }
    }
}

impl<'repository> Report<'repository> {
    /// Sorts the findings, and silences those with a `# nico-ignore` comment on the same line, or alone on the line
    /// above.
    pub fn new(repository: &'repository Repository, mut findings: Vec<Finding>) -> Self {
        let sources = &repository.sources;
        let silenced: HashMap<_, _> = repository
            .ignores
            .iter()
            .map(|ignore| (silenced_line(sources, ignore), &ignore.reason))
            .collect();
        findings.sort_by(|a, b| {
            let path = |finding: &Finding| sources.get(finding.location.file).path.as_str();
            (path(a), a.location, a.rule.id, &a.message).cmp(&(
                path(b),
                b.location,
                b.rule.id,
                &b.message,
            ))
        });
        let mut report = Self {
            sources,
            folder: String::new(),
            prefix: String::new(),
            findings: Vec::new(),
            documents: repository.documents.len(),
            suppressed: Vec::new(),
            expired: 0,
            unused: 0,
            external: Vec::new(),
            without_schema: BTreeMap::new(),
            rendering: Rendering::default(),
            rules: rules::all(),
            habits: BTreeMap::new(),
            earlier: 0,
            parents: patch::Parents::default(),
        };
        for finding in findings {
            let line = sources.position(finding.location).line;
            let place = (finding.location.file, line, finding.rule.id.to_owned());
            match silenced.get(&place) {
                Some(reason) => {
                    let reason = (*reason).clone();
                    let by = Suppression::Comment { reason };
                    report.suppressed.push((finding, by));
                }
                None => report.findings.push(finding),
            }
        }
        report
    }

    /// Restricts the findings to one folder; `.` is the root. `prefix` is the path to it.
    #[must_use]
    pub fn of_folder(mut self, folder: &str, prefix: String) -> Self {
        if folder != "." {
            self.folder = format!("{folder}/");
        }
        let is_in_it = |finding: &Finding| {
            let path = &self.sources.get(finding.location.file).path;
            path.starts_with(&self.folder)
        };
        self.findings.retain(is_in_it);
        self.suppressed.retain(|(finding, _)| is_in_it(finding));
        self.prefix = prefix;
        self
    }

    /// The path of a finding's file in formats that are relative to the reported folder.
    fn path(&self, finding: &Finding) -> String {
        let path = &self.sources.get(finding.location.file).path;
        let path = path.strip_prefix(&self.folder).unwrap_or(path);
        format!("{}{path}", self.prefix)
    }

    /// Adds the Kustomizations from other repositories, and the parents of objects.
    #[must_use]
    pub(crate) fn with_clusters(mut self, clusters: &[Graph]) -> Self {
        let all = clusters.iter().flat_map(|graph| &graph.kustomizations);
        let external = all.filter(|(_, kustomization)| !kustomization.is_here);
        let external = external.map(|((namespace, name), _)| format!("{namespace}/{name}"));
        self.parents = patch::Parents::of(clusters);
        self.external = external.collect::<BTreeSet<_>>().into_iter().collect();
        self
    }

    /// Adds the kinds without a schema.
    #[must_use]
    pub(crate) fn with_schemas(mut self, clusters: &[Graph], settings: &Settings) -> Self {
        self.without_schema = schema::kinds_without(clusters, settings);
        self
    }

    /// Adds the rendered HelmReleases.
    #[must_use]
    pub(crate) fn with_rendering(mut self, rendering: Rendering) -> Self {
        self.rendering = rendering;
        self
    }

    /// Sets the checked rules, if these are not all.
    #[must_use]
    pub(crate) fn with_rules(mut self, rules: Vec<&'static Rule>) -> Self {
        self.rules = rules;
        self
    }

    /// Leaves out the findings of some rules, and counts them.
    #[must_use]
    pub(crate) fn without_habits(mut self, rules: &[&'static Rule]) -> Self {
        for rule in rules {
            for _ in self
                .findings
                .extract_if(.., |finding| finding.rule.id == rule.id)
            {
                *self.habits.entry(rule.id).or_default() += 1;
            }
        }
        self
    }

    /// Leaves out the findings that the report of an earlier commit has too. Lines may have moved, and files. The
    /// others are new, which makes [some](Finding::warning_if_new) of them warnings.
    pub fn since(&mut self, earlier: &Report<'_>) {
        let before = self.findings.len();
        let mut old: Vec<&Finding> = earlier.findings.iter().collect();
        for is_by_file in [true, false] {
            let identity = |sources: &Sources, finding: &Finding| {
                let file = is_by_file.then(|| sources.get(finding.location.file).path.clone());
                (
                    finding.rule.id,
                    finding.severity,
                    finding.object.clone(),
                    finding.message.clone(),
                    file,
                )
            };
            let mut known: HashMap<_, Vec<&Finding>> = HashMap::new();
            for finding in old {
                known
                    .entry(identity(earlier.sources, finding))
                    .or_default()
                    .push(finding);
            }
            self.findings.retain(|finding| {
                known
                    .get_mut(&identity(self.sources, finding))
                    .and_then(Vec::pop)
                    .is_none()
            });
            // Without an object, only a file that is gone can have moved.
            let may_have_moved = |finding: &&Finding| {
                finding.object.is_some()
                    || self
                        .sources
                        .find(&earlier.sources.get(finding.location.file).path)
                        .is_none()
            };
            old = known
                .into_values()
                .flatten()
                .filter(may_have_moved)
                .collect();
        }
        self.earlier = before - self.findings.len();
        for finding in self.findings.iter_mut().filter(|it| it.is_warning_if_new) {
            finding.severity = Severity::Warning;
        }
    }

    /// The findings, one for each cause.
    pub fn causes(&self) -> Vec<Cause<'_>> {
        causes::of(&self.findings, &self.parents)
    }

    /// Silences the findings that are in the baseline.
    pub fn apply(&mut self, baseline: Baseline, today: Date) {
        let findings = std::mem::take(&mut self.findings);
        let applied = baseline.apply(findings, self.sources, today);
        self.findings = applied.left;
        let silenced = applied.silenced.into_iter();
        let silenced =
            silenced.map(|(finding, reason)| (finding, Suppression::Baseline { reason }));
        self.suppressed.extend(silenced);
        self.expired = applied.expired;
        self.unused = applied.unused.len();
    }

    /// The number of findings that comments silence.
    pub fn ignored(&self) -> usize {
        let by_comment = |by: &Suppression| matches!(by, Suppression::Comment { .. });
        let suppressed = self.suppressed.iter();
        suppressed.filter(|(_, by)| by_comment(by)).count()
    }

    /// The number of causes of this severity.
    pub fn count(&self, severity: Severity) -> usize {
        self.causes()
            .iter()
            .filter(|cause| cause.first().severity == severity)
            .count()
    }

    /// The highest severity among the findings.
    pub fn worst(&self) -> Option<Severity> {
        self.findings.iter().map(|finding| finding.severity).max()
    }
}

/// The line for which a comment silences a rule: its own, or the next if the comment stands alone.
fn silenced_line(sources: &Sources, ignore: &Ignore) -> (FileId, usize, String) {
    let text = &sources.get(ignore.at.file).text;
    let before = &text[..ignore.at.start as usize];
    let line_start = before.rfind('\n').map_or(0, |newline| newline + 1);
    let stands_alone = before[line_start..].trim().is_empty();
    let line = sources.position(ignore.at).line + usize::from(stands_alone);
    (ignore.at.file, line, ignore.rule.to_ascii_uppercase())
}

/// The exit code: 2 for errors, 1 for warnings, 0 if there is nothing at or above `fail_on`. With `--fail-on info`,
/// information counts as a warning.
pub fn exit_code(worst: Option<Severity>, fail_on: Severity) -> u8 {
    match worst {
        Some(Severity::Error) => 2,
        Some(worst) if worst >= fail_on => 1,
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::load::RawFile;

    pub(super) fn repository(files: &[(&str, &str)]) -> Repository {
        Repository::from_files(files.iter().map(|(path, text)| RawFile {
            path: (*path).to_owned(),
            content: Ok(text.as_bytes().to_vec()),
        }))
    }

    pub(super) fn report(repository: &Repository) -> Report<'_> {
        Report::new(repository, repository.findings.clone())
    }

    #[test]
    fn the_exit_code_follows_the_worst_finding_and_the_threshold() {
        use Severity::{Error, Info, Warning};
        for (worst, fail_on, expected) in [
            (None, Info, 0),
            (Some(Info), Info, 1),
            (Some(Info), Warning, 0),
            (Some(Warning), Warning, 1),
            (Some(Warning), Error, 0),
            (Some(Error), Warning, 2),
            (Some(Error), Error, 2),
        ] {
            assert_eq!(exit_code(worst, fail_on), expected, "{worst:?} {fail_on:?}");
        }
    }

    #[test]
    fn a_comment_silences_its_line_or_the_next_one_and_only_its_rule() {
        for (text, left) in [
            ("a: 1\na: 2 # nico-ignore: FLX023 on purpose\n", 0),
            ("a: 1\n# nico-ignore: FLX023 on purpose\na: 2\n", 0),
            ("a: 1\n  # nico-ignore: FLX023 on purpose\na: 2\n", 0),
            ("a: 1 # nico-ignore: FLX023 wrong line\na: 2\n", 1),
            ("a: 1\na: 2 # nico-ignore: FLX009 other rule\n", 1),
        ] {
            let repository = repository(&[("a.yaml", text)]);
            let report = report(&repository);
            assert_eq!(report.findings.len(), left, "{text}");
            assert_eq!(report.ignored(), 1 - left, "{text}");
        }
    }
}
