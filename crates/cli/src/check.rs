//! `nico gitops check`: a GitOps repository, before it is merged.

mod output;

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, bail, ensure};
use clap::{Args, Subcommand, ValueEnum};
use jiff::civil::Date;
use jiff::{ToSpan, Zoned};
use nico_gitops::baseline::Baseline;
use nico_gitops::check::Check;
use nico_gitops::config::{self, Config, matching_rules, minor_version};
use nico_gitops::git::Git;
use nico_gitops::graph::Clusters;
use nico_gitops::presets::{self, Intervals, Preset};
use nico_gitops::report::{self, Report};
use nico_gitops::rules::Rule;
use nico_gitops::{Repository, Severity, disk, rules};

use crate::COULD_NOT_CHECK;
use crate::format::Output;
use crate::output::Screen;
use crate::rendering::{self, Charts};
use crate::tree::Tree;
use output::{Format, GraphFormat};

/// How long a finding may stay in a baseline, where nobody says it.
const BASELINE_DAYS: i32 = 90;

#[derive(Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    question: Option<Question>,
    /// Directory to report findings for: the repository root or a subdirectory.
    #[arg(default_value = ".")]
    path: PathBuf,
    /// Repository root, which the paths of Flux Kustomizations are relative to. Defaults to `PATH`, or to its
    /// nearest parent within the Git repository from which such a path resolves.
    #[arg(long, value_name = "DIR")]
    root: Option<PathBuf>,
    /// Output format.
    #[arg(long, short = 'o', visible_alias = "output", value_enum, default_value_t = Format::Text)]
    format: Format,
    /// Minimum severity that fails the command.
    #[arg(long, value_enum, default_value_t = Threshold::Warning, value_name = "SEVERITY")]
    fail_on: Threshold,
    /// Directory of JSON schemas, with kubeconform's file names, for kinds whose CRD is not in the repository.
    #[arg(long, value_name = "DIR")]
    schemas: Option<PathBuf>,
    #[command(flatten)]
    charts: Charts,
    /// Report only findings introduced since the merge base with this branch or commit.
    #[arg(long, value_name = "REF", conflicts_with = "write_baseline")]
    since: Option<String>,
    /// Run only the rules that match these patterns, such as `FLX*,HR001`.
    #[arg(long, value_name = "GLOB", value_delimiter = ',')]
    rules: Vec<String>,
    /// Run the equivalent of a legacy validation script.
    #[arg(long, value_enum, value_name = "NAME", conflicts_with = "rules")]
    preset: Option<PresetName>,
    /// Suppress the findings in this baseline file until they expire.
    #[arg(long, value_name = "FILE")]
    baseline: Option<PathBuf>,
    /// Write the findings to this baseline file instead of reporting them. Findings that are already in
    /// `--baseline` keep their reason and expiry date.
    #[arg(long, value_name = "FILE", requires = "reason")]
    write_baseline: Option<PathBuf>,
    /// Reason to record for the findings in the new baseline.
    #[arg(long, value_name = "TEXT", requires = "write_baseline")]
    reason: Option<String>,
    /// Last day on which the new baseline suppresses its findings. Defaults to 90 days from now.
    #[arg(long, value_name = "DATE", requires = "write_baseline")]
    expires: Option<Date>,
    /// Kubernetes version to validate against, such as 1.33.
    #[arg(long, value_name = "VERSION", value_parser = kubernetes_version)]
    kubernetes_version: Option<u32>,
    /// Flux version to validate against, such as 2.6.
    #[arg(long, value_name = "VERSION", value_parser = flux_version)]
    flux_version: Option<u32>,
}

#[derive(Subcommand)]
enum Question {
    /// Explain what a rule checks, why, and how to fix its findings.
    Explain {
        /// Rule ID, such as FLX023.
        rule: String,
        #[command(flatten)]
        output: Output,
    },
    /// List all rules.
    Rules(Output),
    /// Show which Kustomizations create and depend on each other.
    Graph {
        /// The repository root or a subdirectory.
        #[arg(default_value = ".")]
        path: PathBuf,
        /// Output format.
        #[arg(long, short = 'o', visible_alias = "output", value_enum, default_value_t = GraphFormat::Text)]
        format: GraphFormat,
    },
}

#[derive(Clone, Copy, ValueEnum)]
enum Threshold {
    Error,
    Warning,
    Info,
}

#[derive(Clone, Copy, ValueEnum)]
enum PresetName {
    /// Six checks of Kustomization and HelmRelease settings, and a summary of their intervals.
    CheckFluxConfig,
    /// Checks that an API server would accept each file.
    ValidateManifests,
}

pub(crate) fn run(arguments: &Arguments) -> ExitCode {
    let code = match &arguments.question {
        Some(Question::Explain { rule, output }) => explain(rule, output),
        Some(Question::Rules(output)) => list_rules(output),
        Some(Question::Graph { path, format }) => show_graph(path, *format),
        None => check(arguments),
    };
    exit_code(code)
}

/// The exit code of a command that may be unable to check.
pub(crate) fn exit_code(code: anyhow::Result<u8>) -> ExitCode {
    match code {
        Ok(code) => ExitCode::from(code),
        Err(error) => {
            crate::invocation::report(&error);
            ExitCode::from(COULD_NOT_CHECK)
        }
    }
}

fn check(arguments: &Arguments) -> anyhow::Result<u8> {
    ensure!(
        !arguments.path.is_file(),
        "{} is a file; specify the root directory of the repository",
        arguments.path.display()
    );
    let Tree {
        root,
        folder,
        repository,
    } = Tree::around(&arguments.path, arguments.root.as_deref())?;
    let mut config = config_of(&repository, &root)?;
    let settings = &mut config.settings;
    settings.kubernetes = arguments.kubernetes_version.or(settings.kubernetes);
    settings.flux = arguments.flux_version.or(settings.flux);
    let preset = arguments.preset.map(PresetName::preset);
    let rules = asked_for(&arguments.rules, preset)?;
    let baseline = arguments.baseline.as_deref().map(read_baseline);
    let baseline = baseline.transpose()?;

    let helm = arguments.charts.helm(&root, &config.settings)?;
    let check = Check {
        config,
        rules,
        preset,
        schemas: arguments.schemas.as_deref(),
        helm: helm.as_ref(),
    };
    let (report, clusters) = check.run(&root, &repository)?;
    let mut report = report.of_folder(&folder, arguments.format.prefix(&arguments.path));
    rendering::report_failed_pulls(check.helm);

    if let Some(file) = &arguments.write_baseline {
        write_baseline(arguments, file, baseline.unwrap_or_default(), &report)?;
        return Ok(0);
    }
    if let Some(baseline) = baseline {
        report.apply(baseline, Zoned::now().date());
    }
    if let Some(base) = &arguments.since {
        let git = Git::around(&root)?;
        let checkout = git.checkout(&git.merge_base(base, "HEAD")?)?;
        let earlier = disk::load(&checkout.root)?;
        // With all rules named, habits hide no earlier finding.
        let rules = Some(report.rules.clone());
        report.since(&Check { rules, ..check }.run(&checkout.root, &earlier)?.0);
    }
    let fail_on = arguments.fail_on.severity();
    let mut text = arguments.format.write(&report, fail_on);
    if preset == Some(Preset::CheckFluxConfig) && arguments.format.is_for_people() {
        text += &presets::tally(&report.findings);
        text += &Intervals::of(&repository, &clusters).to_string();
    }
    Screen::new().write(&text)?;
    Ok(report::exit_code(report.worst(), fail_on))
}

fn asked_for(
    patterns: &[String],
    preset: Option<Preset>,
) -> anyhow::Result<Option<Vec<&'static Rule>>> {
    if let Some(preset) = preset {
        return Ok(Some(preset.rules()?));
    }
    if patterns.is_empty() {
        return Ok(None);
    }
    let mut rules = Vec::new();
    for pattern in patterns {
        rules.extend(matching_rules("--rules", pattern.trim())?);
    }
    rules.sort_by_key(|rule| rule.id);
    rules.dedup_by_key(|rule| rule.id);
    Ok(Some(rules))
}

/// The configuration at the root of a repository. Its file is a YAML file as others, and was read with them.
pub(crate) fn config_of(repository: &Repository, root: &Path) -> anyhow::Result<Config> {
    let path = root.join(config::FILE);
    let loaded = repository.sources.find(config::FILE);
    let text = match loaded.filter(|file| !repository.is_broken(*file)) {
        Some(file) => Ok(repository.sources.get(file).text.clone()),
        None => fs::read_to_string(&path),
    };
    match text {
        Ok(text) => Config::parse(&text).with_context(|| format!("cannot use {}", path.display())),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Config::default()),
        Err(error) => Err(error).with_context(|| format!("cannot read {}", path.display())),
    }
}

pub(crate) fn read_baseline(path: &Path) -> anyhow::Result<Baseline> {
    let text =
        fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))?;
    Baseline::parse(&text).with_context(|| format!("cannot use {}", path.display()))
}

#[expect(clippy::print_stderr, reason = "the answer of a command-line program")]
fn write_baseline(
    arguments: &Arguments,
    file: &Path,
    known: Baseline,
    report: &Report<'_>,
) -> anyhow::Result<()> {
    let reason = arguments.reason.as_deref().unwrap_or_default().trim();
    if reason.is_empty() {
        bail!("--reason is empty; explain why the findings are accepted");
    }
    let today = Zoned::now().date();
    let expires = arguments.expires.unwrap_or(today + BASELINE_DAYS.days());
    ensure!(expires >= today, "--expires {expires} is in the past");
    let baseline = Baseline::of(&report.findings, report.sources, known, reason, expires);
    fs::write(file, baseline.to_yaml())
        .with_context(|| format!("cannot write {}", file.display()))?;
    let count = baseline.findings.len();
    eprintln!("wrote {count} findings to {}", file.display());
    Ok(())
}

fn show_graph(path: &Path, format: GraphFormat) -> anyhow::Result<u8> {
    let tree = Tree::around(path, None)?;
    Screen::new().write(&format.write(&Clusters::of(&tree.repository)))?;
    Ok(0)
}

fn explain(id: &str, output: &Output) -> anyhow::Result<u8> {
    let rule = rules::find(id).with_context(|| {
        format!("unknown rule {id}; run `nico gitops check rules` to list the rules")
    })?;
    output.format.print_with(&rule, |screen| {
        screen.write(&format!(
            "{} ({}): {}\n\nOtherwise {}.\nTo fix it: {}.\n\n{}",
            rule.id, rule.severity, rule.title, rule.consequence, rule.fix, rule.page
        ))
    })?;
    Ok(0)
}

fn list_rules(output: &Output) -> anyhow::Result<u8> {
    let lines = rules::all().into_iter().map(|rule| {
        let (id, severity, title) = (rule.id, rule.severity.word(), rule.title);
        format!("{id:<8}{severity:<9}{title}\n")
    });
    output.format.print_with(&rules::all(), |screen| {
        screen.write(&lines.collect::<String>())
    })?;
    Ok(0)
}

fn kubernetes_version(text: &str) -> Result<u32, config::Error> {
    minor_version("--kubernetes-version", text, 1)
}

fn flux_version(text: &str) -> Result<u32, config::Error> {
    minor_version("--flux-version", text, 2)
}

impl PresetName {
    fn preset(self) -> Preset {
        match self {
            Self::CheckFluxConfig => Preset::CheckFluxConfig,
            Self::ValidateManifests => Preset::ValidateManifests,
        }
    }
}

impl Threshold {
    fn severity(self) -> Severity {
        match self {
            Self::Error => Severity::Error,
            Self::Warning => Severity::Warning,
            Self::Info => Severity::Info,
        }
    }
}
