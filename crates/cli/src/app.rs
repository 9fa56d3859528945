//! `nico app`: applications in a GitOps repository.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use clap::{Args, Subcommand, ValueEnum};
use jiff::Zoned;
use nico_apps::{Exposure, Folder, Ingress, Plan, Request, Review, Secret, SecretKind, Survey};
use nico_chart_registry::{Chart, Client, Options, Source};
use nico_gitops::check::Check;
use nico_gitops::graph::Clusters;
use nico_gitops::{Severity, disk, report};
use nico_sops::Rules;
use serde_json::Value;

use crate::check::{config_of, exit_code, read_baseline};
use crate::output::Screen;
use crate::tree::{Tree, canonical};

/// The exit code for an app that would bring errors.
const HAS_ERRORS: u8 = 2;
/// A Secret holds no more, in bytes.
const LARGEST_INPUT: u64 = 1024 * 1024;

/// Add applications to a GitOps repository.
#[derive(Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    action: Action,
}

#[derive(Subcommand)]
enum Action {
    /// Generate the files for a new app, following the repository's conventions.
    ///
    /// The repository is checked with the app added before any file is written. Pre-existing errors are ignored.
    /// Existing files are never overwritten. If a run is interrupted, run the same command again to complete it.
    ///
    /// Exit codes: 0 the app was added or already exists with this chart, 2 it would introduce errors, 3 it could
    /// not be added. With exit codes 2 and 3, nothing is changed.
    New(New),
}

#[derive(Args)]
struct New {
    /// Namespace and name of the app, such as media/jellyfin.
    #[arg(value_name = "NAMESPACE/NAME")]
    app: String,
    /// Chart URL: `oci://HOST/PATH/NAME[:VERSION]` or `https://HOST/PATH/NAME`.
    #[arg(long, value_name = "URL")]
    chart: String,
    /// Name of the chart, if `--chart` is the URL of a chart repository.
    #[arg(long, value_name = "NAME")]
    chart_name: Option<String>,
    /// Chart version, or a range whose latest match is pinned. Defaults to the latest stable version.
    #[arg(long)]
    version: Option<String>,
    /// Read the chart from this directory of `helm pull` archives instead of from a registry.
    #[arg(long, value_name = "DIR")]
    offline: Option<PathBuf>,
    /// Connect to the OCI registry without TLS, and set `insecure: true` on the source.
    #[arg(long)]
    plain_http: bool,
    /// Timeout for registry requests.
    #[arg(long, value_name = "DURATION", value_parser = crate::duration::duration)]
    timeout: Option<Duration>,
    /// Values file to merge over the generated values.
    #[arg(long, short = 'f', value_name = "FILE")]
    values: Option<PathBuf>,
    /// Container image with its tag, for the app-template chart.
    #[arg(long)]
    image: Option<String>,
    /// HTTP port of the container, for the app-template chart.
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    port: Option<u16>,
    /// How to expose the app. Defaults to internal if the chart and the repository support it.
    #[arg(long, value_enum, value_name = "REACH")]
    ingress: Option<Reach>,
    /// Host name, or only its first label. Defaults to the name of the app.
    #[arg(long, value_name = "NAME")]
    host: Option<String>,
    /// IngressClass or Gateway to use, if its name does not indicate internal or external.
    #[arg(long, value_name = "NAME")]
    class: Option<String>,
    /// Create a Secret with these keys for the app.
    #[arg(long, value_name = "KEY", num_args = 1.., value_delimiter = ',')]
    secret: Vec<String>,
    /// How to manage the Secret. Defaults to the first of the possible values that the repository uses.
    #[arg(long, value_enum, value_name = "KIND", requires = "secret")]
    secret_kind: Option<Kind>,
    /// File with KEY=VALUE lines for a SOPS Secret, or `-` for standard input. Other keys get random values.
    #[arg(long, value_name = "FILE", requires = "secret")]
    secret_values: Option<PathBuf>,
    /// Secret store for the ExternalSecret. Defaults to the most used store in the repository.
    #[arg(long, value_name = "NAME", requires = "secret")]
    store: Option<String>,
    /// Vault for the OnePasswordItem. Defaults to the most used vault in the repository.
    #[arg(long, value_name = "NAME", requires = "secret")]
    vault: Option<String>,
    /// Repository root. Defaults to the repository that contains the current directory.
    #[arg(long, value_name = "DIR")]
    root: Option<PathBuf>,
    /// Directory of the cluster, if the repository has several clusters.
    #[arg(long, value_name = "DIR")]
    cluster: Option<String>,
    /// Suppress the findings in this baseline file, as in `nico gitops check`.
    #[arg(long, value_name = "FILE")]
    baseline: Option<PathBuf>,
    /// Print the files instead of writing them.
    #[arg(long)]
    dry_run: bool,
}

#[derive(Clone, Copy, ValueEnum)]
enum Reach {
    Internal,
    External,
    None,
}

#[derive(Clone, Copy, ValueEnum)]
enum Kind {
    ExternalSecret,
    OnePasswordItem,
    Sops,
}

pub(crate) fn run(arguments: &Arguments) -> ExitCode {
    let Action::New(new) = &arguments.action;
    exit_code(new.run())
}

impl New {
    fn run(&self) -> anyhow::Result<u8> {
        let screen = Screen::new();
        let (request, version) = self.request()?;
        let baseline = self.baseline.as_deref().map(read_baseline).transpose()?;
        let root = match &self.root {
            Some(root) => canonical(root)?,
            None => Tree::around(Path::new("."), None)?.root,
        };
        let folder = Folder::lock(&root)?;
        if let Some(plan) = folder.unfinished()? {
            let app = &plan.app;
            ensure!(
                !self.dry_run,
                "an earlier run for {app} was interrupted; run without --dry-run to complete it"
            );
            folder.write(&plan)?;
            screen.write(&format!(
                "Completed the interrupted run for {app}.\n{}",
                summary(&plan)
            ))?;
            if *app == request.app.to_string() {
                return Ok(0);
            }
        }

        let repository = disk::load(&root)?;
        let config = config_of(&repository, &root)?;
        let clusters = Clusters::of(&repository);
        let check = Check {
            config,
            ..Check::default()
        };
        let survey = Survey::new(&repository, &clusters, &check.config.settings, &request)?;
        if let Some(file) = survey.existing()? {
            let app = &request.app;
            screen.say(&format!(
                "{app} already exists with this chart, so nothing was changed. To modify it, edit {file}."
            ))?;
            return Ok(0);
        }
        let (chart, tag) = self.fetch(
            &request.source,
            version.or_else(|| survey.shared_version()).as_deref(),
        )?;
        let encrypt = |path: &str, text: &str| {
            let rules = Rules::find(&root).map_err(|error| error.to_string())?;
            let rules = rules.ok_or("no .sops.yaml found")?;
            rules
                .encrypt(&root.join(path), text)
                .map_err(|error| error.to_string())
        };
        let plan = Plan::new(&survey, &chart, &tag, &encrypt)?;
        let changed = plan.applied_to(&repository);
        let mut review = survey.review(&check, &root, &changed, &plan, &chart)?;
        if let Some(baseline) = baseline {
            review.earlier.apply(baseline.clone(), Zoned::now().date());
            review.report.apply(baseline, Zoned::now().date());
            // Its other entries are for the earlier findings.
            review.report.unused = 0;
        }

        if self.dry_run {
            for change in &plan.changes {
                screen.say(&format!(
                    "==> {} <==\n{}",
                    change.path,
                    change.text().trim_end()
                ))?;
            }
            screen.say("")?;
        }
        let has_errors =
            !review.errors.is_empty() || review.report.worst() == Some(Severity::Error);
        if has_errors {
            screen.write(&findings(&review, screen.has_colors()))?;
            screen.say(&format!(
                "{} would introduce errors, so nothing was changed.",
                plan.app
            ))?;
            return Ok(HAS_ERRORS);
        }
        if !self.dry_run {
            folder.write(&plan)?;
        }
        let verb = if self.dry_run { "Would add" } else { "Added" };
        screen.say(&format!(
            "{verb} {} with the chart {} {}.",
            plan.app, chart.name, chart.version
        ))?;
        screen.write(&summary(&plan))?;
        screen.write(&findings(&review, screen.has_colors()))?;
        Ok(0)
    }

    /// The request, and the version that is asked for.
    fn request(&self) -> anyhow::Result<(Request, Option<String>)> {
        let app = self.app.parse()?;
        let (source, in_url) =
            nico_apps::chart_address(&self.chart, self.chart_name.as_deref(), self.plain_http)?;
        ensure!(
            in_url.is_none() || self.version.is_none() || in_url == self.version,
            "the chart URL and --version specify different versions"
        );
        ensure!(
            self.values.is_none() || self.values != self.secret_values,
            "--values and --secret-values cannot read the same input"
        );
        let request = Request {
            app,
            source,
            cluster: self.cluster.clone(),
            ingress: Ingress {
                exposure: self.ingress.map(|reach| match reach {
                    Reach::Internal => Exposure::Internal,
                    Reach::External => Exposure::External,
                    Reach::None => Exposure::None,
                }),
                host: self.host.clone(),
                class: self.class.clone(),
            },
            secret: Secret {
                keys: self.secret.clone(),
                kind: self.secret_kind.map(|kind| match kind {
                    Kind::ExternalSecret => SecretKind::ExternalSecret,
                    Kind::OnePasswordItem => SecretKind::OnePasswordItem,
                    Kind::Sops => SecretKind::Sops,
                }),
                store: self.store.clone(),
                vault: self.vault.clone(),
                values: self.secret_values.as_deref().map(read).transpose()?,
            },
            image: self.image.clone(),
            port: self.port,
            values: self.values.as_deref().map(read_values).transpose()?,
        };
        Ok((request, in_url.or_else(|| self.version.clone())))
    }

    fn fetch(&self, source: &Source, version: Option<&str>) -> anyhow::Result<(Chart, String)> {
        let mut options = Options::default();
        options.timeout = self.timeout.unwrap_or(options.timeout);
        let local = self.offline.clone().map(|path| Source::Folder {
            path,
            chart: source.chart().to_owned(),
        });
        crate::block_on(async {
            let source = local.as_ref().unwrap_or(source);
            Ok(nico_apps::fetch(&Client::new(options), source, version).await?)
        })
    }
}

/// The bytes of a file, or of standard input for `-`.
fn read(path: &Path) -> anyhow::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let mut take = |input: &mut dyn Read| input.take(LARGEST_INPUT + 1).read_to_end(&mut bytes);
    let size = if path == Path::new("-") {
        take(&mut io::stdin())
    } else {
        File::open(path).and_then(|mut file| take(&mut file))
    };
    let size = size.with_context(|| format!("cannot read {}", path.display()))?;
    ensure!(
        size as u64 <= LARGEST_INPUT,
        "{} is larger than 1 MiB",
        path.display()
    );
    Ok(bytes)
}

fn read_values(path: &Path) -> anyhow::Result<Value> {
    let values = nico_chart_registry::values(&read(path)?);
    values.map_err(|why| anyhow!("cannot use {}: {why}", path.display()))
}

/// The files and the notes.
fn summary(plan: &Plan) -> String {
    let files = plan.changes.iter().map(|change| {
        let verb = if change.before.is_some() {
            "edited"
        } else {
            "new"
        };
        format!("  {verb:<7}{}\n", change.path)
    });
    let notes = plan.notes.iter().map(|note| format!("{note}\n"));
    files.chain(notes).collect()
}

/// The notes and findings that the app brings, and the number of errors that were there.
fn findings(review: &Review<'_>, has_colors: bool) -> String {
    let mut text = String::from_iter(review.notes.iter().map(|note| format!("{note}\n")));
    if review.report.worst() > Some(Severity::Info) {
        text += &format!("\n{}", report::text(&review.report, has_colors));
    } else if review.errors.is_empty() {
        text += "The check found no new errors or warnings.\n";
    }
    text.extend(
        review
            .errors
            .iter()
            .map(|error| format!("error: {error}\n")),
    );
    match review.earlier.count(Severity::Error) {
        0 => {}
        1 => text += "The repository has 1 pre-existing error: see `nico gitops check`.\n",
        errors => {
            text += &format!(
                "The repository has {errors} pre-existing errors: see `nico gitops check`.\n"
            );
        }
    }
    text
}
