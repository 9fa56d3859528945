//! `nico talos render`: writes the machine configurations of a repository to files.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, ensure};
use clap::Args;
use nico_files::write_private;
use nico_sops::Keys;
use nico_talos_config::Version;
use nico_talos_repository::Repository;
use nico_terminal::text::printable;

use super::access::resolve_names;
use super::writing::Selection;
use crate::output::Screen;

#[derive(Args)]
pub(super) struct Render {
    /// Directory for the files, which are named `CLUSTER-NODE.yaml`. It is created if it does not exist.
    #[arg(value_name = "DIR")]
    directory: PathBuf,
    /// Generate for nodes that run this Talos version. Defaults to each node's version in the repository.
    #[arg(long, value_name = "VERSION")]
    talos_version: Option<Version>,
    #[command(flatten)]
    selection: Selection,
    /// The repository, or its talconfig.yaml or topf.yaml. Defaults to the repository that contains the current
    /// directory.
    #[arg(long, value_name = "DIR")]
    repository: Option<PathBuf>,
}

impl Render {
    pub(super) fn run(mut self) -> anyhow::Result<ExitCode> {
        let start = self.repository.as_deref().unwrap_or(Path::new("."));
        let repository = Repository::read(start, &Keys::from_environment())?;
        let warn = |warnings: &[String]| {
            for warning in warnings {
                Screen::remark(&printable(warning));
            }
        };
        let first = repository.all_warnings();
        warn(&first);
        let selected = &mut self.selection.nodes;
        resolve_names(&repository, selected)?;
        let (mut files, mut problems) = (Vec::new(), Vec::new());
        for node in repository
            .nodes
            .iter()
            .filter(|it| selected.is_empty() || selected.contains(&it.name))
        {
            let talos = self
                .talos_version
                .or(node.installer.version())
                .unwrap_or(repository.talos);
            let configuration = repository
                .configuration(node, talos)
                .with_context(|| format!("cannot render {} for Talos {talos}", node.name))?;
            problems.extend(
                configuration
                    .validate(talos)
                    .iter()
                    .map(ToString::to_string),
            );
            let name = format!("{}-{}.yaml", repository.name, node.name).replace('/', "_");
            let path = self.directory.join(name);
            ensure!(
                files.iter().all(|(other, _)| *other != path),
                "cannot render {}: two nodes have this name; rename one",
                node.name
            );
            files.push((path, configuration));
        }
        warn(&repository.all_warnings()[first.len()..]);
        create(&self.directory)
            .with_context(|| format!("cannot create {}", self.directory.display()))?;
        for (path, configuration) in &files {
            write_private(path, configuration.to_yaml().as_bytes())
                .with_context(|| format!("cannot write {}", path.display()))?;
            Screen::new().say(&printable(&path.to_string_lossy()))?;
        }
        problems.sort();
        problems.dedup();
        ensure!(
            problems.is_empty(),
            "Talos would reject these configurations:\n{}",
            problems.join("\n")
        );
        Ok(ExitCode::SUCCESS)
    }
}

/// The files contain the cluster's secrets, so a new or empty directory is hidden from Git.
fn create(directory: &Path) -> std::io::Result<()> {
    fs::create_dir_all(directory)?;
    match fs::read_dir(directory)?.next() {
        None => fs::write(directory.join(".gitignore"), "*\n"),
        Some(_) => Ok(()),
    }
}
