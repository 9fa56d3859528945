//! `nico apply`: applies manifests without `kubectl`, and asks before disks are erased.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};
use clap::Args;
use kube::ResourceExt;
use kube::api::DynamicObject;
use nico_enrolment::erasure::{self, Disks};
use nico_enrolment::manifests;
use nico_validation::invalid_fields;

use crate::confirm::Terminal;
use crate::connection::{Connection, Management};
use crate::output::Screen;

const DOWNLOAD_TIMEOUT: Duration = Duration::from_secs(60);
const MAX_DOWNLOAD_MIB: u64 = 64;

/// Apply manifests to the management cluster.
///
/// Equivalent to `kubectl apply --server-side --force-conflicts`. No objects are deleted.
///
/// If the manifests start a full install, the command first lists the disks that will be erased. In a terminal, it
/// then asks for confirmation, also as a part of a pipeline. Without a terminal, as in CI, it prints the list to
/// standard error and applies nothing, unless you pass --yes.
#[derive(Args)]
pub(crate) struct Arguments {
    /// A YAML or JSON file, a directory of such files, an HTTP or HTTPS URL, or `-` for standard input.
    #[arg(required_unless_present = "filename", value_name = "PATH")]
    paths: Vec<PathBuf>,
    /// Same as PATH, for compatibility with `kubectl`.
    #[arg(long, short, value_name = "PATH")]
    filename: Vec<PathBuf>,
    /// Include subdirectories.
    #[arg(long, short = 'R')]
    recursive: bool,
    /// Validate the manifests on the server and list the disks that would be erased, without changing anything.
    // `--dry-run=server` is how kubectl spells it.
    #[arg(long, num_args = 0..=1, require_equals = true, default_missing_value = "server", value_parser = ["server"], value_name = "MODE")]
    dry_run: Option<String>,
    /// Do not ask before disks are erased.
    #[arg(long, short)]
    yes: bool,
    #[command(flatten)]
    connection: Connection,
}

pub(crate) async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let mut objects = Vec::new();
    for path in arguments.paths.iter().chain(&arguments.filename) {
        objects.extend(read(path, arguments.recursive).await?);
    }
    ensure!(!objects.is_empty(), "no objects to apply");
    for object in &objects {
        if let Some((_, problem)) = invalid_fields(&serde_json::json!(object)).first() {
            let kind = object.types.clone().unwrap_or_default().kind;
            anyhow::bail!("cannot apply {kind} {}: {problem}", object.name_any());
        }
    }
    let management = arguments.connection.open_to_apply(&objects).await?;
    let is_dry_run = arguments.dry_run.is_some();
    let terminal = Terminal::open().filter(|_| !is_dry_run && !arguments.yes);
    let is_reviewed = is_dry_run || terminal.is_some();
    if let Some(warning) = erasure_warning(&management, &objects, is_reviewed).await {
        match terminal {
            Some(terminal) => ensure!(
                terminal.confirms(&format!("{warning}\nApply the manifests?"))?,
                "canceled; nothing was applied"
            ),
            None if is_dry_run => Screen::new().say(&warning)?,
            None if arguments.yes => Screen::remark(&warning),
            None => anyhow::bail!(
                "{}\nNothing was applied. Without a terminal, confirm this with --yes.",
                warning.trim_end()
            ),
        }
    }
    let Management {
        client,
        namespace,
        url,
    } = &management;
    for object in &objects {
        let kind = object.types.clone().unwrap_or_default().kind;
        let what = format!("{kind} {}", object.name_any());
        let result = manifests::apply(client, namespace, object, is_dry_run).await;
        let warnings = result.with_context(|| format!("cannot apply {what} at {url}"))?;
        let suffix = if is_dry_run { " (dry run)" } else { "" };
        Screen::new().say(&format!("{what} applied{suffix}"))?;
        for warning in warnings {
            Screen::remark(&format!("warning: {what}: {warning}"));
        }
    }
    Ok(())
}

async fn read(path: &Path, is_recursive: bool) -> anyhow::Result<Vec<DynamicObject>> {
    let text = path.to_string_lossy();
    if text.starts_with("http://") || text.starts_with("https://") {
        download(&text).await
    } else if is_recursive {
        Ok(manifests::read_recursively(path)?)
    } else {
        Ok(manifests::read(path)?)
    }
}

async fn download(url: &str) -> anyhow::Result<Vec<DynamicObject>> {
    // The query and the user information can contain credentials.
    let name = url.split(['?', '#']).next().unwrap_or(url);
    let name = name.rsplit('@').next().unwrap_or(name);
    let variables = std::env::vars_os();
    let environment = variables
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)));
    let client = nico_http::Client::new(environment.collect(), DOWNLOAD_TIMEOUT);
    let response = match client.download(url, MAX_DOWNLOAD_MIB << 20).await {
        Err(nico_http::Error::TooLarge) => {
            anyhow::bail!("cannot download {name}: it is larger than {MAX_DOWNLOAD_MIB} MiB")
        }
        result => result.with_context(|| format!("cannot download {name}"))?,
    };
    let status = response.status();
    ensure!(status.is_success(), "cannot download {name}: {status}");
    Ok(manifests::parse(response.body(), name)?)
}

/// Describes the disks that applying `objects` erases, if there are any. Evaluating their layouts takes seconds and
/// needs access to the Git repository, so it is only done when `is_reviewed`, that is, when a user reads the result.
async fn erasure_warning(
    management: &Management,
    objects: &[DynamicObject],
    is_reviewed: bool,
) -> Option<String> {
    let erasures = match erasure::predict(&management.client, &management.namespace, objects).await
    {
        Ok(erasures) if erasures.is_empty() => return None,
        Ok(erasures) => erasures,
        Err(error) => {
            let error = anyhow::Error::new(error);
            return Some(format!(
                "warning: cannot check whether disks will be erased: {error:#}"
            ));
        }
    };
    let layouts = if is_reviewed {
        Screen::remark("Evaluating the disk layouts...");
        erasure::layouts(&erasures).await
    } else {
        vec![Disks::Unknown("run with --dry-run to list them".to_owned()); erasures.len()]
    };
    let lines =
        (erasures.iter().zip(&layouts)).flat_map(|(erasure, disks)| erasure.describe(disks));
    let heading =
        "NixOS will be installed on these machines. All data on these disks will be erased:\n\n";
    Some(lines.fold(heading.to_owned(), |text, line| text + "  " + &line + "\n"))
}
