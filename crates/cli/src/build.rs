//! `nico gitops build`: the objects of a kustomization, or those that a Flux Kustomization applies.

use std::env;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, bail, ensure};
use clap::Args;
use nico_gitops::graph::{Clusters, Graph};
use nico_gitops::kustomize::{self, Build};
use nico_gitops::report::{self, Report};
use nico_gitops::rules::substitution;
use nico_gitops::{Repository, disk};

use crate::check::{config_of, exit_code};
use crate::format::{Manifests, json_list};
use crate::output::Screen;
use crate::tree::{Tree, canonical, way_to};

#[derive(Args)]
pub(crate) struct Arguments {
    /// Directory that contains the kustomization. With `--kustomization`, any directory of the repository.
    #[arg(default_value = ".")]
    path: PathBuf,
    /// Repository root. Files outside it are not read. Defaults to the nearest parent with a `.git`, then the
    /// current directory if it contains the kustomization, then the kustomization's directory.
    #[arg(long, value_name = "DIR")]
    root: Option<PathBuf>,
    /// Print the objects that this Flux Kustomization applies. The repository root is then detected as in `nico
    /// gitops check`.
    #[arg(long, value_name = "NAMESPACE/NAME")]
    kustomization: Option<String>,
    /// Entry directory of the cluster to use, if several clusters have this Kustomization.
    #[arg(long, value_name = "DIR", requires = "kustomization")]
    cluster: Option<String>,
    /// Output format.
    #[arg(
        long,
        short,
        visible_alias = "format",
        value_name = "FORMAT",
        default_value = "yaml"
    )]
    output: Manifests,
}

pub(crate) fn run(arguments: &Arguments) -> ExitCode {
    let code = match &arguments.kustomization {
        Some(name) => print_kustomization(arguments, name),
        None => print_folder(arguments),
    };
    exit_code(code)
}

fn print_kustomization(arguments: &Arguments, name: &str) -> anyhow::Result<u8> {
    let (namespace, name) = name
        .split_once('/')
        .context("--kustomization expects NAMESPACE/NAME, such as flux-system/apps")?;
    let Tree {
        root, repository, ..
    } = Tree::around(&arguments.path, arguments.root.as_deref())?;
    let settings = config_of(&repository, &root)?.settings;
    let clusters = Clusters::of(&repository);
    let cluster = arguments.cluster.as_deref();
    let key = (namespace.to_owned(), name.to_owned());
    let homes = clusters.iter().filter_map(|graph| graph.home.as_deref());
    let homes = homes.collect::<Vec<_>>().join(", ");
    let is_meant = |graph: &&Graph| cluster.is_none() || graph.home.as_deref() == cluster;
    ensure!(
        clusters.iter().any(|graph| is_meant(&graph)),
        "--cluster is not the entry directory of a cluster; expected one of: {homes}"
    );
    let meant = clusters.iter().filter(is_meant);
    let mut found = meant.filter_map(|graph| Some((graph, graph.kustomizations.get(&key)?)));
    let (graph, kustomization) = found.next().with_context(|| {
        format!(
            "Kustomization {namespace}/{name} not found; run `nico gitops check graph` to list the Kustomizations"
        )
    })?;
    if found.next().is_some() {
        bail!("several clusters have this Kustomization; set --cluster to one of {homes}");
    }
    if !kustomization.is_here {
        bail!(
            "Kustomization {namespace}/{name} comes from another repository; if its source is a directory of this one, name that under `sources` in .nico.yaml"
        );
    }
    let mut built =
        kustomize::build_flux(&repository, &kustomization.object, &kustomization.variables);
    let refused = substitution::refused(&repository, graph, &settings, kustomization);
    built.findings.extend(refused);
    print_objects(&repository, built, arguments.output)
}

fn print_folder(arguments: &Arguments) -> anyhow::Result<u8> {
    let path = canonical(&arguments.path)?;
    let root = match &arguments.root {
        Some(root) => canonical(root)?,
        None => root_of(&path)?,
    };
    let folder = way_to(&path, &root)?;
    let (repository, built) = disk::build(&root, &folder)?;
    let built =
        built.with_context(|| format!("no kustomization found in {}", arguments.path.display()))?;
    print_objects(&repository, built, arguments.output)
}

#[expect(clippy::print_stderr, reason = "standard output is for the objects")]
fn print_objects(repository: &Repository, built: Build, format: Manifests) -> anyhow::Result<u8> {
    let mut findings = built.findings;
    let own = repository.findings.iter();
    findings.extend(
        own.filter(|finding| built.files.contains(&finding.location.file))
            .cloned(),
    );
    if findings.is_empty() {
        Screen::new().write(&match format {
            Manifests::Yaml => kustomize::yaml(&built.objects),
            Manifests::Json => json_list(built.objects.iter().map(|it| it.node.to_json())),
        })?;
        return Ok(0);
    }
    eprint!(
        "{}",
        report::text(&Report::new(repository, findings), false)
    );
    eprintln!("no objects were printed because the build is incomplete");
    Ok(2)
}

fn root_of(path: &Path) -> anyhow::Result<PathBuf> {
    if let Some(root) = path.ancestors().find(|folder| folder.join(".git").exists()) {
        return Ok(root.to_owned());
    }
    let current = env::current_dir().context("cannot determine the current directory")?;
    let holds_it = path.starts_with(&current);
    Ok(if holds_it { current } else { path.to_owned() })
}
