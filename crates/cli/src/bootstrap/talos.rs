//! The steps from machines in maintenance mode to a Kubernetes API.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use nico_files::write_private;
use nico_flux_bootstrap::Installation;
use nico_sops::Keys;
use nico_talos::bootstrap::logins::{self, Found, Login};
use nico_talos::bootstrap::snapshot;
use nico_talos::execute::Backups;
use nico_talos::kubernetes::Kubernetes;
use nico_talos::observe::Observer;
use nico_talos::report;
use nico_talos::runner::Runner;
use nico_talos_api::Dialer;
use nico_talos_plan::bootstrap::{self, Stage};
use nico_talos_plan::cluster::Machine;
use nico_talos_plan::preview::Kind;
use nico_talos_plan::{Cluster, Goal, Patience, Plan, Request};
use nico_talos_repository::Repository;
use nico_terminal::text::count;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::progress::{Progress, State};
use super::step::Step;
use super::{Arguments, check, files, flux};
use crate::talos::access::{dialer_of, through_talos};

/// The pause between two looks grows from the first of these to the second.
const PAUSES: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(2));

/// A Talos cluster on its way.
struct Machines<'a, 'b> {
    progress: &'a mut Progress<'b>,
    observer: Observer,
    /// The last look.
    cluster: Cluster,
    request: Request,
    backups: Backups,
    /// Whether the person has agreed to a new etcd.
    may_found: bool,
}

/// Runs all steps for a Talos cluster.
pub(super) async fn run(arguments: &Arguments, progress: &mut Progress<'_>) -> anyhow::Result<()> {
    let root = arguments.repository.as_deref().unwrap_or(Path::new("."));
    let keys = Keys::for_repository(root);
    files::initialise(progress, root)?;
    if !progress.begins(Step::Configure) {
        return Ok(());
    }
    files::configure(progress, root, &keys)?;
    if !progress.begins(Step::Check) {
        return Ok(());
    }
    let verdict = check::run(progress, root, arguments.baseline.as_deref())?;
    // A mistake in the last steps is found before the first disk is overwritten.
    let installation = progress.reaches(Step::FluxSecrets);
    let installation = installation.then(|| Installation::of_repository(root, &keys));
    let installation = installation.transpose()?;
    if let Some(installation) = &installation {
        flux::foresee(progress, installation).await?;
    }
    progress.end(State::AlreadyDone, verdict);
    if !progress.begins(Step::Look) {
        return Ok(());
    }
    let patience = Patience {
        boot: arguments.reboot_timeout,
        settle: arguments.settle,
        ..Patience::default()
    };
    let snapshot = arguments.snapshot.as_deref();
    let kubeconfig = form(progress, root, &keys, snapshot, patience).await?;
    match installation.zip(kubeconfig) {
        Some((it, kubeconfig)) => {
            flux::install(progress, &it, kubeconfig, arguments.ready_timeout).await
        }
        None => Ok(()),
    }
}

/// Returns a kubeconfig, unless `--until` stops the run before there is one.
async fn form(
    progress: &mut Progress<'_>,
    root: &Path,
    keys: &Keys,
    snapshot: Option<&Path>,
    patience: Patience,
) -> anyhow::Result<Option<String>> {
    let repository = Repository::read_without_secrets(root, keys)?;
    let recovery = snapshot.map(|path| {
        ensure!(
            repository.secrets().is_some(),
            "restoring a snapshot requires the secrets of its cluster, but the repository has no secrets file"
        );
        let read = snapshot::read(path, keys);
        read.with_context(|| format!("cannot use the snapshot {}", path.display()))
    });
    let backups = Backups {
        recovery: recovery.transpose()?,
        ..Backups::default()
    };
    for warning in &repository.all_warnings() {
        progress.tell(warning);
    }
    let dialer = dialer_of(&repository).unwrap_or_else(|| Ok(Dialer::anonymous()))?;
    let kubernetes = Kubernetes::new(through_talos());
    // Configurations of running nodes are not touched, so they need no dry run.
    let mut observer = Observer::new(repository, dialer, &[], kubernetes, Goal::Plan).await;
    observer.assume_running_versions().await?;
    let mut machines = Machines {
        progress,
        cluster: observer.observe().await,
        observer,
        request: Request {
            patience,
            ..Request::default()
        },
        backups,
        may_found: false,
    };
    machines.look().await?;
    if machines.progress.begins(Step::Secrets) {
        machines.make_secrets(root, keys).await?;
    }
    if machines.progress.begins(Step::Install) {
        machines.install().await?;
    }
    if machines.progress.begins(Step::Etcd) {
        machines.found().await?;
    }
    match machines.progress.begins(Step::Wait) {
        true => machines.join().await.map(Some),
        false => Ok(None),
    }
}

impl Machines<'_, '_> {
    async fn look(&mut self) -> anyhow::Result<()> {
        let patience = self.request.patience;
        self.reach(Stage::Seen, patience.boot).await?;
        self.request = Request {
            patience,
            recovers: self.backups.recovery.is_some(),
            ..bootstrap::installation(&self.cluster)
        };
        let (mut ours, mut empty) = (0, 0);
        for node in &self.cluster.nodes {
            match &node.machine {
                Machine::Configured(_) => ours += 1,
                Machine::Maintenance { disk: Ok(_) } => empty += 1,
                Machine::Maintenance { disk: Err(reason) } => bail!("{}: {reason}", node.name),
                Machine::Off(reason) => self.progress.tell(&format!(
                    "{} is unreachable and is skipped until the next run: {reason}",
                    node.name
                )),
                Machine::Foreign => {}
            }
        }
        let (ours, empty) = (count(ours, "node"), count(empty, "machine"));
        let summary = format!("{ours} in this cluster, {empty} in maintenance mode");
        self.progress.end(State::AlreadyDone, summary);
        Ok(())
    }

    async fn make_secrets(&mut self, root: &Path, keys: &Keys) -> anyhow::Result<()> {
        let is_new = self.observer.repository().secrets().is_none();
        if is_new {
            self.observer.repository().create_secrets(keys)?;
            let repository = Repository::read(root, keys)?;
            let dialer =
                dialer_of(&repository).context("cannot find the newly created secrets")??;
            let is_same = self.observer.follow(repository, dialer);
            ensure!(
                is_same,
                "the nodes in the repository changed during the run"
            );
            self.cluster = self.observer.observe().await;
        }
        let repository = self.observer.repository();
        let file = repository.secrets_file().unwrap_or(root);
        let file = file
            .strip_prefix(&repository.root)
            .unwrap_or(file)
            .display();
        let summary = match (is_new, repository.secrets_provider()) {
            (true, None) => format!("created {file} (encrypted); commit it"),
            (false, None) => format!("{file} exists"),
            (true, Some(program)) => format!("created, and stored with {program}"),
            (false, Some(program)) => format!("{program} provides them"),
        };
        self.progress.end(State::of(is_new), summary);
        Ok(())
    }

    async fn install(&mut self) -> anyhow::Result<()> {
        let plan = Plan::of(&self.cluster, &self.request);
        let installs = plan.has(Kind::Install);
        if installs {
            let whole = Request {
                bootstrap: self.progress.reaches(Step::Etcd),
                ..self.request.clone()
            };
            self.agree(&Plan::of(&self.cluster, &whole))?;
            self.run(self.request.clone(), plan).await?;
        }
        self.reach(Stage::Installed, self.request.patience.boot)
            .await?;
        let nodes = self.cluster.nodes.iter().filter(|it| it.host().is_some());
        let summary = format!("Talos is installed on {}", count(nodes.count(), "node"));
        self.progress.end(State::of(installs), summary);
        Ok(())
    }

    async fn found(&mut self) -> anyhow::Result<()> {
        let request = Request {
            bootstrap: true,
            ..self.request.clone()
        };
        // A control plane that has just booted has no etcd yet, and cannot be told from one with data.
        self.reach(Stage::Started, request.patience.boot).await?;
        let plan = Plan::of(&self.cluster, &request);
        let founds = plan.has(Kind::Bootstrap);
        if founds {
            if !self.may_found || plan.has(Kind::Install) {
                self.agree(&plan)?;
            }
            self.run(request, plan).await?;
        }
        self.reach(Stage::Founded, self.request.patience.boot)
            .await?;
        let summary = match (self.request.recovers, founds) {
            (true, true) => "etcd is running, restored from the snapshot",
            (true, false) => "etcd was already running, so the snapshot was not used",
            (false, _) => "etcd is running",
        };
        self.progress.end(State::of(founds), summary);
        Ok(())
    }

    /// The files come first: whoever has to find out why a node does not join needs them.
    async fn join(&mut self) -> anyhow::Result<String> {
        let talosconfig = logins::talosconfig(&self.observer).await?;
        let kubeconfig = logins::kubeconfig(&self.observer).await?;
        let has_written = self.keep(&talosconfig)? | self.keep(&kubeconfig)?;
        self.reach(Stage::Joined, self.request.patience.boot)
            .await?;
        let nodes = self.cluster.nodes.iter().filter(|it| it.object.is_some());
        let voters = count(self.cluster.members().len(), "etcd member");
        let summary = format!("{voters}, {}", count(nodes.count(), "Node"));
        let direct = logins::at_control_plane(&self.observer, &kubeconfig.text);
        let direct = direct.context("cannot use the kubeconfig from Talos")?;
        self.progress.end(State::of(has_written), summary);
        Ok(direct)
    }

    /// Whether the file was written.
    fn keep(&mut self, login: &Login) -> anyhow::Result<bool> {
        let (path, root) = (&login.path, &self.observer.repository().root);
        let name = path.strip_prefix(root).unwrap_or(path).to_string_lossy();
        if login.found == Found::Other {
            (self.progress).tell(&format!(
                "{name} exists, but does not grant access to this cluster"
            ));
        }
        let writes = match login.found {
            Found::Nothing => true,
            Found::Ours => false,
            Found::Other => self.progress.may_overwrite(&name)?,
        };
        if writes {
            fs::create_dir_all(path.with_file_name(""))
                .and_then(|()| write_private(path, login.text.as_bytes()))
                .with_context(|| format!("cannot write {name}"))?;
            self.progress.tell(&format!("wrote {name}"));
        }
        if is_seen_by_git(root, path) {
            (self.progress).tell(&format!(
                "Git does not ignore {name}: add it to .gitignore."
            ));
        }
        Ok(writes)
    }

    /// Shows a plan, and asks.
    fn agree(&mut self, plan: &Plan) -> anyhow::Result<()> {
        (self.progress).show(|width| report::plan::lines(plan, width));
        ensure!(plan.refusals.is_empty(), "the plan has blockers");
        self.progress.confirm()?;
        self.may_found = plan.has(Kind::Bootstrap);
        Ok(())
    }

    async fn run(&mut self, request: Request, plan: Plan) -> anyhow::Result<()> {
        let mut runner = Runner {
            observer: &mut self.observer,
            backups: &self.backups,
            // Nothing here has to be finished: a signal ends the process at once.
            interrupt: CancellationToken::new(),
            tell: &mut |text| self.progress.tell(text),
        };
        runner.run(request, plan).await?;
        self.cluster = self.observer.observe().await;
        Ok(())
    }

    /// Looks until a stage is reached.
    async fn reach(&mut self, stage: Stage, limit: Duration) -> anyhow::Result<()> {
        let (started, mut pause) = (Instant::now(), PAUSES.0);
        let has_secrets = self.observer.repository().secrets().is_some();
        loop {
            if let Some(refusal) = bootstrap::refusal(&self.cluster, has_secrets) {
                bail!(refusal);
            }
            bootstrap::take_back(&mut self.request, &self.cluster);
            let Some(reason) = bootstrap::missing(&self.cluster, &self.request, stage) else {
                return Ok(());
            };
            ensure!(started.elapsed() < limit, reason);
            self.progress.waits(&reason);
            tokio::time::sleep(pause).await;
            pause = (pause * 3 / 2).min(PAUSES.1);
            self.cluster = self.observer.observe().await;
        }
    }
}

/// Whether `git add` would take the file. Git says 1 for that, and 128 outside of a repository.
fn is_seen_by_git(root: &Path, file: &Path) -> bool {
    let mut git = Command::new("git");
    git.current_dir(root)
        .args(["check-ignore", "--quiet", "--"]);
    let status = git.arg(file).stderr(Stdio::null()).status();
    status.is_ok_and(|status| status.code() == Some(1))
}
