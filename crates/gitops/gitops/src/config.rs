//! The configuration `.nico.yaml` at the root of a repository.

use std::collections::BTreeMap;

use globset::{Glob, GlobMatcher};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_saphyr::{MessageFormatter, UserMessageFormatter};

use crate::duration;
use crate::finding::{Finding, Severity};
use crate::graph::{CONFIG_FILE, Key};
use crate::rules::{self, Rule};
use crate::settings::{Conventions, PathConvention, Settings, Tier};
use crate::source::Sources;

/// The name of the file.
pub const FILE: &str = CONFIG_FILE;

/// A configuration.
#[derive(Clone, Debug, Default)]
pub struct Config {
    /// Settings of the rules.
    pub settings: Settings,
    severities: BTreeMap<&'static str, Level>,
    ignored: Vec<GlobMatcher>,
}

/// Errors of a configuration. Each names the field.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// It has unknown fields or wrong types.
    #[error("invalid configuration: {0}")]
    Malformed(String),
    /// A glob pattern is invalid.
    #[error("{field}: {pattern:?} is not a valid pattern")]
    Pattern {
        /// The field.
        field: &'static str,
        /// The pattern.
        pattern: String,
        /// The error of the glob parser.
        source: globset::Error,
    },
    /// No rule has this identifier.
    #[error("{field}: no rule is called {pattern:?}; `nico gitops check rules` lists them")]
    UnknownRule {
        /// The field.
        field: &'static str,
        /// The pattern.
        pattern: String,
    },
    /// A value is invalid.
    #[error("{field}: {value:?} is not {expected}")]
    Value {
        /// The field.
        field: String,
        /// The value.
        value: String,
        /// A description of valid values.
        expected: &'static str,
    },
}

/// The file as it is written.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
struct File {
    rules: BTreeMap<String, Level>,
    ignore: Vec<String>,
    clusters: Vec<String>,
    sources: BTreeMap<String, String>,
    kubernetes_version: Option<String>,
    flux_version: Option<String>,
    tiers: Option<Vec<FileTier>>,
    providers: BTreeMap<String, String>,
    outside: Vec<String>,
    ingress_classes: Vec<String>,
    secret_reads_a_day: Option<u64>,
    strict_substitution: Option<bool>,
    conventions: FileConventions,
    /// The section of `nico health`.
    #[serde(rename = "health")]
    _health: IgnoredAny,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
struct FileConventions {
    path: Option<String>,
    source_beside_release: bool,
    external_ingresses: Option<Vec<String>>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct FileTier {
    name: String,
    namespaces: Vec<String>,
    min_interval: String,
    max_interval: String,
}

/// The severity of a rule's findings, or `off`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Level {
    Off,
    Info,
    Warning,
    Error,
}

impl Config {
    /// Reads the text of a configuration.
    pub fn parse(text: &str) -> Result<Self, Error> {
        let options = serde_saphyr::options! { coerce_quoted_scalars: true };
        // serde gives no value for a file with nothing but comments.
        let file: Option<File> = serde_saphyr::from_str_with_options(text, options)
            .map_err(|error| Error::Malformed(what_is_wrong(&error)))?;
        let file = file.unwrap_or_default();
        let mut config = Self::default();
        for (pattern, level) in file.rules {
            let rules = matching_rules("rules", &pattern)?;
            // An exact identifier wins over a pattern.
            let is_pattern = rules::find(&pattern).is_none();
            for rule in rules {
                if is_pattern {
                    config.severities.entry(rule.id).or_insert(level);
                } else {
                    config.severities.insert(rule.id, level);
                }
            }
        }
        for pattern in file.ignore {
            let ignored = glob("ignore", pattern.trim_start_matches("./"))?;
            config.ignored.push(ignored);
        }
        check_layout(&file.clusters, &file.sources)?;
        let settings = &mut config.settings;
        let version = |field: &str, text: Option<String>, major| {
            let minor = text.map(|text| minor_version(field, &text, major));
            minor.transpose()
        };
        settings.kubernetes = version("kubernetesVersion", file.kubernetes_version, 1)?;
        settings.flux = version("fluxVersion", file.flux_version, 2)?;
        if let Some(tiers) = file.tiers {
            settings.tiers = tiers.into_iter().map(tier).collect::<Result<_, _>>()?;
        }
        for (group, name) in file.providers {
            let (namespace, name) = name.split_once('/').ok_or_else(|| Error::Value {
                field: format!("providers.{group}"),
                value: name.clone(),
                expected: "the NAMESPACE/NAME of a Kustomization",
            })?;
            let key = (namespace.to_owned(), name.to_owned());
            settings.providers.push((group, key));
        }
        settings.outside = file
            .outside
            .iter()
            .map(|text| outside(text))
            .collect::<Result<_, _>>()?;
        settings.ingress_classes = file.ingress_classes;
        if let Some(reads) = file.secret_reads_a_day {
            settings.secret_reads_a_day = reads;
        }
        settings.strict_substitution = file.strict_substitution;
        settings.conventions = conventions(file.conventions)?;
        Ok(config)
    }

    /// True if a rule is given a severity.
    pub fn names(&self, rule: &Rule) -> bool {
        self.severities.contains_key(rule.id)
    }

    /// Sets the severities of the findings, and drops those of rules that are off and those in ignored files.
    pub fn apply(&self, findings: Vec<Finding>, sources: &Sources) -> Vec<Finding> {
        let is_ignored = |finding: &Finding| {
            let path = &sources.get(finding.location.file).path;
            self.ignored.iter().any(|pattern| pattern.is_match(path))
        };
        let with_severity = |finding: Finding| match self.severities.get(finding.rule.id) {
            None => Some(finding),
            Some(Level::Off) => None,
            // The owner knows what the files do not show, so this also applies to unproven findings.
            Some(level) => Some(Finding {
                severity: level.severity(),
                is_warning_if_new: false,
                ..finding
            }),
        };
        let looked_at = findings.into_iter().filter(|finding| !is_ignored(finding));
        looked_at.filter_map(with_severity).collect()
    }
}

impl Level {
    fn severity(self) -> Severity {
        match self {
            Self::Off | Self::Info => Severity::Info,
            Self::Warning => Severity::Warning,
            Self::Error => Severity::Error,
        }
    }
}

/// Validates `clusters` and `sources`, which [`graph`](crate::graph) reads.
fn check_layout(clusters: &[String], sources: &BTreeMap<String, String>) -> Result<(), Error> {
    let wrong = |field: &str, value: &String, expected| Error::Value {
        field: field.to_owned(),
        value: value.clone(),
        expected,
    };
    let kinds = [
        "GitRepository",
        "OCIRepository",
        "Bucket",
        "ExternalArtifact",
    ];
    let is_source = |key: &str| {
        let parts = key.split_once(' ');
        parts.is_some_and(|(kind, name)| kinds.contains(&kind) && !name.contains([' ', '/']))
    };
    if let Some(key) = sources.keys().find(|key| !is_source(key)) {
        let expected = "the kind and name of a source, such as `OCIRepository flux-system`";
        return Err(wrong("sources", key, expected));
    }
    let clusters = clusters.iter().map(|folder| ("clusters", folder));
    let mut folders = clusters.chain(sources.values().map(|folder| ("sources", folder)));
    match folders.find(|(_, folder)| crate::kustomize::join(".", folder).is_none()) {
        Some((field, folder)) => Err(wrong(
            field,
            folder,
            "a relative path inside the repository",
        )),
        None => Ok(()),
    }
}

fn conventions(file: FileConventions) -> Result<Conventions, Error> {
    let path = file.path.map(|pattern| {
        PathConvention::parse(&pattern).map_err(|source| Error::Pattern {
            field: "conventions.path",
            pattern,
            source,
        })
    });
    let ingresses = file.external_ingresses.map(|patterns| {
        let patterns = patterns.iter();
        let patterns = patterns.map(|pattern| glob("conventions.externalIngresses", pattern));
        patterns.collect::<Result<_, _>>()
    });
    Ok(Conventions {
        path: path.transpose()?,
        source_beside_release: file.source_beside_release,
        external_ingresses: ingresses.transpose()?,
    })
}

fn tier(tier: FileTier) -> Result<Tier, Error> {
    let interval = |field: &str, text: &str| {
        duration::parse(text).ok_or_else(|| Error::Value {
            field: format!("tiers.{}.{field}", tier.name),
            value: text.to_owned(),
            expected: "a duration, such as 10m",
        })
    };
    Ok(Tier {
        at_least: interval("minInterval", &tier.min_interval)?,
        at_most: interval("maxInterval", &tier.max_interval)?,
        name: tier.name,
        namespaces: tier.namespaces,
        severity: Severity::Warning,
    })
}

/// The kind and the name of an object, as in `ConfigMap flux-system/settings` or `Namespace media`.
fn outside(text: &str) -> Result<(String, Key), Error> {
    let (kind, name) = text.split_once(' ').ok_or_else(|| Error::Value {
        field: "outside".to_owned(),
        value: text.to_owned(),
        expected: "a KIND and a NAMESPACE/NAME, such as ConfigMap flux-system/settings",
    })?;
    let (namespace, name) = name.split_once('/').unwrap_or(("", name));
    Ok((kind.to_owned(), (namespace.to_owned(), name.to_owned())))
}

/// The position and description of a YAML error, worded for the author of the file.
pub(crate) fn what_is_wrong(error: &serde_saphyr::Error) -> String {
    let error = error.without_snippet();
    let what = match error {
        serde_saphyr::Error::Unexpected { expected, .. } => match *expected {
            "sequence start" => "a list is expected here".into(),
            "mapping start" => "fields are expected here".into(),
            other => format!("{other} is expected here").into(),
        },
        other => UserMessageFormatter.format_message(other),
    };
    match error.location() {
        Some(place) => format!("line {}, column {}: {what}", place.line(), place.column()),
        None => what.into_owned(),
    }
}

/// The rules whose identifiers match a glob such as `FLX*`. `field` names its origin for errors.
pub fn matching_rules(field: &'static str, pattern: &str) -> Result<Vec<&'static Rule>, Error> {
    let glob = glob(field, &pattern.to_ascii_uppercase())?;
    let mut rules = rules::all();
    rules.retain(|rule| glob.is_match(rule.id));
    if rules.is_empty() {
        let pattern = pattern.to_owned();
        return Err(Error::UnknownRule { field, pattern });
    }
    Ok(rules)
}

fn glob(field: &'static str, pattern: &str) -> Result<GlobMatcher, Error> {
    let glob = Glob::new(pattern).map_err(|source| Error::Pattern {
        field,
        pattern: pattern.to_owned(),
        source,
    })?;
    Ok(glob.compile_matcher())
}

/// The minor number of a version such as `1.33`, `v1.33` or `1.33.2`, whose major number is given. `field` names
/// its origin for errors.
pub fn minor_version(field: &str, text: &str, major: u32) -> Result<u32, Error> {
    let mut numbers = text.strip_prefix('v').unwrap_or(text).split('.');
    let mut number = || numbers.next().and_then(|number| number.parse::<u32>().ok());
    let minor = (number() == Some(major)).then(number).flatten();
    minor.ok_or_else(|| Error::Value {
        field: field.to_owned(),
        value: text.to_owned(),
        expected: match major {
            1 => "a version of Kubernetes, such as 1.33",
            _ => "a version of Flux, such as 2.6",
        },
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::load::{RawFile, Repository};

    #[test]
    fn everything_can_be_said() {
        let config = Config::parse(
            "# comment\n\
             rules: {FLX*: info, FLX023: error}\n\
             ignore: [archive/**]\n\
             kubernetesVersion: v1.33.1\n\
             fluxVersion: '2.6'\n\
             tiers:\n\
             - {name: slow, namespaces: [media], minInterval: 30m, maxInterval: 2h}\n\
             providers: {cert-manager.io: cert-manager/cert-manager}\n\
             outside: [ConfigMap flux-system/a, Namespace media]\n\
             ingressClasses: [internal]\n\
             secretReadsADay: '5000'\n\
             strictSubstitution: true\n\
             conventions:\n\
             \x20 path: ./apps/{namespace}/{name}/**\n\
             \x20 sourceBesideRelease: true\n\
             \x20 externalIngresses: [network/*]\n",
        )
        .unwrap();
        let settings = &config.settings;
        assert_eq!(settings.strict_substitution, Some(true));
        assert!(settings.conventions.source_beside_release);
        let path = settings.conventions.path.as_ref().unwrap();
        assert!(path.fits("./apps/a/b/app", "a", "b") && !path.fits("./apps/a/c/app", "a", "b"));
        let external = settings.conventions.external_ingresses.as_ref().unwrap();
        assert!(external[0].is_match("network/a") && !external[0].is_match("media/a"));
        assert_eq!((settings.kubernetes, settings.flux), (Some(33), Some(6)));
        assert_eq!(settings.tiers.len(), 1);
        assert_eq!(settings.tiers[0].at_most, Duration::from_secs(7200));
        let key = ("cert-manager".to_owned(), "cert-manager".to_owned());
        assert_eq!(settings.providers, [("cert-manager.io".to_owned(), key)]);
        assert!(settings.is_outside("ConfigMap", "flux-system", "a"));
        assert!(settings.is_outside("Namespace", "", "media"));
        assert_eq!(config.severities["FLX023"], Level::Error);
        assert_eq!(config.severities["FLX003"], Level::Info);
    }

    #[test]
    fn nothing_need_be_said() {
        for text in ["", "# nothing\n", "{}\n", "health: {anything: 1}\n"] {
            let config = Config::parse(text).unwrap();
            assert_eq!(config.settings.secret_reads_a_day, 1000);
        }
    }

    #[test]
    fn a_mistake_is_named() {
        for (text, expected) in [
            ("rulez: {}", "rulez"),
            ("rules: {FLX003: fatal}", "fatal"),
            ("rules: {NOPE*: info}", "rules: no rule is called \"NOPE*\""),
            (
                "rules: {'FLX[': info}",
                "rules: \"FLX[\" is not a valid pattern",
            ),
            ("ignore: ['a[']", "ignore: \"a[\" is not a valid pattern"),
            (
                "kubernetesVersion: '33'",
                "kubernetesVersion: \"33\" is not a version",
            ),
            (
                "fluxVersion: '1.33'",
                "fluxVersion: \"1.33\" is not a version",
            ),
            (
                "tiers: [{name: a, namespaces: [], minInterval: 1d, maxInterval: 1h}]",
                "tiers.a.minInterval: \"1d\" is not a duration",
            ),
            (
                "providers: {a.b: c}",
                "providers.a.b: \"c\" is not the NAMESPACE/NAME",
            ),
            ("outside: [media]", "outside: \"media\" is not a KIND"),
            ("secretReadsADay: many", "line 1, column 18: "),
            ("ignore: a", "line 1, column 9: a list is expected here"),
            ("- a", "line 1, column 1: fields are expected here"),
            (
                "ignore: []\nignore: []",
                "line 2, column 1: duplicate mapping key `ignore` is not allowed here",
            ),
            (
                "conventions: {path: 'a['}",
                "conventions.path: \"a[\" is not a valid pattern",
            ),
        ] {
            let error = Config::parse(text).unwrap_err();
            let source = std::error::Error::source(&error).map(ToString::to_string);
            let told = format!("{error} {}", source.unwrap_or_default());
            assert!(told.contains(expected), "{text}: {told}");
        }
    }

    #[test]
    fn findings_get_their_severity_or_are_left_out() {
        let files = [
            ("archive/old/a.yaml", "a: 1\na: 2\n"),
            ("b.yaml", "a: 1\na: 2\n"),
        ];
        let repository = Repository::from_files(files.map(|(path, text)| RawFile {
            path: path.to_owned(),
            content: Ok(text.as_bytes().to_vec()),
        }));
        for (text, expected) in [
            ("{}", &[Severity::Error, Severity::Error][..]),
            ("ignore: [archive/**]", &[Severity::Error]),
            ("ignore: ['./*.yaml', archive/*/a.yaml]", &[]),
            ("rules: {flx023: info}", &[Severity::Info, Severity::Info]),
            ("rules: {FLX*: 'off'}", &[]),
        ] {
            let config = Config::parse(text).unwrap();
            let findings = config.apply(repository.findings.clone(), &repository.sources);
            let severities: Vec<_> = findings.iter().map(|finding| finding.severity).collect();
            assert_eq!(severities, expected, "{text}");
        }
    }
}
