//! `nico charts`: the pinned versions of Helm charts, compared with newer ones.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::ensure;
use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use nico_chart_registry::{Client, Options};
use nico_charts::{Kubernetes, Survey, Target};
use nico_gitops::{Severity, config, report};

use crate::COULD_NOT_CHECK;
use crate::check::{config_of, exit_code};
use crate::duration::duration;
use crate::format::Output;
use crate::tree::{Tree, canonical};

/// Find Helm chart updates and what they would break.
///
/// Shows the latest patch, minor and major version of each chart that a GitOps repository pins. The proposed
/// version is compared with the pinned one, considering your values, schemas, defaults, `kubeVersion`, CRDs,
/// images and the chart's notes. If `helm` is in the PATH, both versions are also rendered.
///
/// Exit codes: 0 no breaking changes found, 1 warnings, 2 errors, 3 something could not be compared.
#[derive(Args)]
pub(crate) struct Arguments {
    /// HelmReleases, as `NAME` or `NAMESPACE/NAME`, or chart names. Defaults to all.
    #[arg(value_name = "APP")]
    apps: Vec<String>,
    /// Version to propose, or `patch`, `minor` or `major` for the latest update up to that level. Defaults to
    /// `minor`, or to `patch` for versions before 1.0.0.
    #[arg(long, value_name = "VERSION")]
    to: Option<Target>,
    /// Update each pinned version that has no errors, including in the helmfile that bootstraps the release.
    #[arg(long)]
    write: bool,
    /// Also update pinned versions that have errors.
    #[arg(long, requires = "write")]
    force: bool,
    /// Read packaged or unpacked charts from this directory, without network access.
    #[arg(long, value_name = "DIR")]
    offline: Option<PathBuf>,
    /// Use the Secrets that sources name in `secretRef` and `certSecretRef`, decrypting them with your SOPS keys.
    /// Use this only on commits that you trust, because the credentials are sent to the URL of the source.
    #[arg(long, conflicts_with = "offline")]
    use_secrets: bool,
    /// Repository root. Defaults to the repository that contains the current directory.
    #[arg(long, value_name = "DIR")]
    root: Option<PathBuf>,
    /// Kubernetes version of the cluster, such as 1.33.1. Defaults to the version in `.nico.yaml` or `talenv.yaml`.
    #[arg(long, value_name = "VERSION", value_parser = kubernetes_version)]
    kubernetes_version: Option<Kubernetes>,
    /// Minimum severity that fails the command.
    #[arg(long, default_value = "warning", value_name = "SEVERITY", value_parser = severity())]
    fail_on: Severity,
    /// Timeout for each registry request.
    #[arg(long, default_value = "30s", value_name = "DURATION", value_parser = duration)]
    timeout: Duration,
    #[command(flatten)]
    output: Output,
}

pub(crate) fn run(arguments: &Arguments) -> ExitCode {
    exit_code(compare(arguments))
}

fn compare(arguments: &Arguments) -> anyhow::Result<u8> {
    let target = arguments.to.clone().unwrap_or_default();
    ensure!(
        !matches!(target, Target::Version(_)) || !arguments.apps.is_empty(),
        "--to with a version applies to a single chart; specify the app"
    );
    let folder = arguments.root.clone().unwrap_or_else(|| ".".into());
    let Tree {
        root, repository, ..
    } = Tree::around(&folder, arguments.root.as_deref())?;
    // The version of Kubernetes is not taken from a configuration that `nico gitops check` refuses.
    config_of(&repository, &root)?;
    arguments.offline.as_deref().map(canonical).transpose()?;
    let told = arguments.kubernetes_version.clone();
    let survey = Survey {
        apps: &arguments.apps,
        target,
        offline: arguments.offline.as_deref(),
        kubernetes: told.or_else(|| Kubernetes::of(&repository)),
        write: arguments.write,
        force: arguments.force,
        use_secrets: arguments.use_secrets,
    };
    let report = tokio::runtime::Runtime::new()?.block_on(async {
        let client = Client::new(Options {
            timeout: arguments.timeout,
            ..Options::default()
        });
        survey.run(&root, &repository, &client).await
    })?;
    let format = arguments.output.format;
    format.print(&report, |width| report.lines(width))?;
    let is_unanswered = match arguments.apps.is_empty() {
        true => !report.unread.is_empty(),
        false => !report.not_judged.is_empty(),
    };
    Ok(if report.has_failure() || is_unanswered {
        COULD_NOT_CHECK
    } else {
        report::exit_code(report.worst(), arguments.fail_on)
    })
}

fn kubernetes_version(text: &str) -> Result<Kubernetes, config::Error> {
    Kubernetes::parse(text, "--kubernetes-version")
}

fn severity() -> impl TypedValueParser<Value = Severity> {
    PossibleValuesParser::new(["error", "warning", "info"]).map(|word| match &*word {
        "error" => Severity::Error,
        "warning" => Severity::Warning,
        _ => Severity::Info,
    })
}
