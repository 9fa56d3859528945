//! `nico adopt`: hands a running cluster over to NICO.
//!
//! The operator verifies the machines, and changes nothing until this command has confirmed a commit.
//!
//! - [`hosts`]: reads the running systems and the join token; [`plan`]: the text that the user confirms

mod hosts;
mod plan;

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use clap::Args;
use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::ResourceExt;
use kube::runtime::wait::await_condition;
use nico_api::kubernetes_cluster::{InstallMode, Plane, conditions};
use nico_api::names::{CommitId, GitUrl, MachineName};
use nico_api::reason::ClusterReason;
use nico_api::references::LocalReference;
use nico_api::{KubernetesCluster, KubernetesClusterSpec, Machine, condition, labels};
use nico_cluster_plan::naming;
use nico_cluster_plan::observed::Source;
use nico_cluster_plan::plan::configuration::JOIN_TOKEN;
use nico_clusters::Settings;
use nico_clusters::source::Sources;
use nico_enrolment::{edits, manifests};

use super::announce;
use super::delete::{delete_exactly, record_confirmation, wait_until_deleted};
use crate::connection::{Connection, Management, cluster_name};
use crate::output::Screen;
use hosts::Token;

/// Maximum time for the operator to verify the machines, and to start the adoption.
const OPERATOR_TIMEOUT: Duration = Duration::from_secs(120);

/// Maximum time for the operator's first evaluation of a flake, which downloads its inputs.
const EVALUATION_TIMEOUT: Duration = Duration::from_secs(1800);

/// Take over a cluster that is already running on NixOS.
///
/// Add and accept its machines first. Your flake needs an output `nixosConfigurations.<name>` for each Machine, and
/// nothing else: NICO adds no files to it. The command checks that the machines form one running cluster, compares
/// their systems with the pushed commit, shows a plan and asks. This needs Nix, but builds nothing.
///
/// A machine that already runs the commit's system is not activated. Any other is updated in an ordinary rollout.
/// Nothing is installed or erased, and the cluster keeps its join token. `nico release` takes the cluster back.
///
/// If a manifest with `adopted: true` has been applied or synced already, name only the cluster.
#[derive(Args)]
pub(crate) struct Arguments {
    /// Name that the cluster gets in NICO.
    #[arg(value_name = "CLUSTER", value_parser = cluster_name)]
    cluster: String,
    /// Machines that are control plane nodes.
    #[arg(
        long,
        value_name = "MACHINE",
        value_delimiter = ',',
        requires = "repository"
    )]
    control_plane: Vec<MachineName>,
    /// Machines that are workers.
    #[arg(
        long,
        value_name = "MACHINE",
        value_delimiter = ',',
        requires = "control_plane"
    )]
    workers: Vec<MachineName>,
    /// Git URL of your flake.
    #[arg(long, value_name = "URL", requires = "control_plane")]
    repository: Option<GitUrl>,
    /// Branch, tag or commit to follow. Defaults to the repository's default branch.
    #[arg(long = "ref", value_name = "REF", requires = "repository")]
    reference: Option<String>,
    /// Directory of `flake.nix` within the repository.
    #[arg(long, value_name = "DIR", requires = "repository")]
    subdir: Option<String>,
    /// Secret with the credentials for a private repository.
    #[arg(long, value_name = "SECRET", requires = "repository")]
    credentials_secret: Option<String>,
    /// Do not copy the join token from the cluster into NICO. Use this if your flake provides it with sops-nix or
    /// agenix, for example.
    #[arg(long)]
    no_token: bool,
    /// Show the plan, and do not adopt the cluster.
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,
    /// Skip the confirmation prompt.
    #[arg(long, short)]
    yes: bool,
    #[command(flatten)]
    connection: Connection,
}

impl Arguments {
    /// Writes the machines and the source into `spec`, if the options name them.
    fn apply_to(&self, spec: &mut KubernetesClusterSpec) {
        let Some(repository) = &self.repository else {
            return;
        };
        let plane = |machines: &[MachineName]| Plane {
            machines: Some(machines.iter().map(ToString::to_string).collect()),
            ..Plane::default()
        };
        spec.control_plane = plane(&self.control_plane);
        spec.data_plane = (!self.workers.is_empty()).then(|| plane(&self.workers));
        spec.git_repo = Some(repository.to_string());
        spec.reference.clone_from(&self.reference);
        spec.configuration_subdir.clone_from(&self.subdir);
        spec.credentials_ref = self
            .credentials_secret
            .clone()
            .map(|name| LocalReference { name });
    }
}

/// A commit, and the store path of each machine's system in it.
struct Evaluation {
    repository: GitUrl,
    commit: CommitId,
    systems: BTreeMap<String, String>,
}

pub(crate) async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let management = arguments.connection.open_for_changes().await?;
    let (api, name) = (management.api::<KubernetesCluster>(), &arguments.cluster);
    let existing = api.get_opt(name).await;
    let existing = existing.with_context(|| format!("cannot read cluster {name}"))?;
    let mut cluster = match &existing {
        Some(cluster) => pending(cluster.clone())?,
        None if arguments.repository.is_some() => new_cluster(name, &management.namespace),
        None => bail!("cluster {name} does not exist yet; use --control-plane and --repository"),
    };
    arguments.apply_to(&mut cluster.spec);
    let evaluation = evaluate(&management, &mut cluster, existing.is_none()).await?;
    match &existing {
        None => {
            // The operator may have cached an older commit of this branch.
            let request = (
                labels::RECONCILE_AT.to_owned(),
                evaluation.commit.to_string(),
            );
            cluster.annotations_mut().extend([request]);
            let created = api.create(&edits::post_params(), &cluster).await;
            cluster = created.with_context(|| format!("cannot create cluster {name}"))?;
        }
        Some(existing) if existing.spec != cluster.spec => {
            ensure!(
                !arguments.dry_run,
                "cluster {name} exists with other machines or another source; omit the options"
            );
            cluster = edits::edit(&api, name, |it| arguments.apply_to(&mut it.spec)).await?;
        }
        Some(_) => {}
    }
    let review = review(&arguments, &management, &cluster, &evaluation).await;
    if existing.is_none() && (review.is_err() || arguments.dry_run) {
        let withdraw = async {
            record_confirmation(&management, &cluster).await?;
            delete_exactly(&management, &cluster).await?;
            let gone = wait_until_deleted(&management, &cluster);
            tokio::time::timeout(OPERATOR_TIMEOUT, gone).await?
        };
        if let Err(error) = withdraw.await {
            Screen::remark(&format!(
                "warning: cluster {name} still exists in NICO: {error:#}"
            ));
        }
    }
    let token = review?;
    if arguments.dry_run {
        return Ok(());
    }
    if existing.is_none() {
        edits::set_paused(&api, name, false).await?;
    }
    start(&management, name, &evaluation.commit, token).await
}

/// The cluster starts paused, because an operator that does not know `spec.adopted` would provision it.
fn new_cluster(name: &str, namespace: &str) -> KubernetesCluster {
    let spec = KubernetesClusterSpec {
        adopted: true,
        deletion_protection: true,
        paused: true,
        recurse_submodules: Some(false),
        install_mode: InstallMode::Never,
        ..KubernetesClusterSpec::default()
    };
    let mut cluster = KubernetesCluster::new(name, spec);
    cluster.metadata.namespace = Some(namespace.to_owned());
    cluster
}

/// Checks that an existing cluster waits for its adoption.
fn pending(cluster: KubernetesCluster) -> anyhow::Result<KubernetesCluster> {
    let name = cluster.name_any();
    ensure!(
        cluster.metadata.deletion_timestamp.is_none(),
        "cluster {name} is still being deleted; try again when it is gone"
    );
    ensure!(
        cluster.spec.adopted,
        "cluster {name} exists and does not have `adopted: true`; choose another name"
    );
    ensure!(
        !has_begun(&cluster),
        "cluster {name} is already adopted; to add a machine, list it in the cluster's spec"
    );
    Ok(cluster)
}

fn has_begun(cluster: &KubernetesCluster) -> bool {
    let mut status = cluster.status.iter();
    status.any(|status| !status.applied_machines.is_empty())
}

/// Returns the names of the cluster's machines with their roles, control plane nodes first.
fn members(spec: &KubernetesClusterSpec) -> Vec<(&str, &'static str)> {
    let planes = [
        (Some(&spec.control_plane), "control plane"),
        (spec.data_plane.as_ref(), "worker"),
    ];
    let members = planes.into_iter().flat_map(|(plane, role)| {
        let names = plane.and_then(Plane::named_machines).unwrap_or_default();
        names.iter().map(move |name| (name.as_str(), role))
    });
    members.collect()
}

/// Evaluates the systems. A new cluster gets its submodules only if its flake needs them, because Nix leaves them out.
async fn evaluate(
    management: &Management,
    cluster: &mut KubernetesCluster,
    is_new: bool,
) -> anyhow::Result<Evaluation> {
    let machines = Vec::from_iter(members(&cluster.spec).into_iter().map(|(name, _)| name));
    for name in &machines {
        ensure!(
            !management.get::<Machine>(name).await?.is_pending(),
            "Machine {name} is pending; run `nico machines accept {name}`"
        );
    }
    // Whether a file URL is allowed is left to the operator.
    let settings = Settings {
        allow_file_urls: true,
        ..Settings::default()
    };
    let sources = Sources::new(management.client.clone(), &settings);
    let (repository, commit) = match sources.resolve(cluster).await {
        Source::Resolved { repository, commit } => (repository, commit),
        Source::Unresolved(problem) => bail!("cannot read the repository: {}", problem.message),
    };
    Screen::remark(&format!(
        "Evaluating the systems of commit {}.",
        commit.short()
    ));
    let source = (&repository, &commit);
    let systems = nico_preview::systems_to_adopt(&management.client, cluster, &machines, source);
    let systems = match systems.await {
        Err(error) if is_new => {
            let mut whole = cluster.clone();
            whole.spec.recurse_submodules = Some(true);
            let systems =
                nico_preview::systems_to_adopt(&management.client, &whole, &machines, source);
            let systems = systems.await.or(Err(error))?;
            *cluster = whole;
            systems
        }
        systems => systems?,
    };
    Ok(Evaluation {
        repository,
        commit,
        systems,
    })
}

/// Waits for the operator's verdict, shows the plan, and asks for confirmation.
async fn review(
    arguments: &Arguments,
    management: &Management,
    cluster: &KubernetesCluster,
    evaluation: &Evaluation,
) -> anyhow::Result<Token> {
    let name = cluster.name_any();
    ensure!(
        cluster.spec.adopted,
        "the installed CRDs do not have the field spec.adopted; upgrade NICO and its CRDs"
    );
    Screen::remark("Verifying the machines.");
    let is_pending = |it: &KubernetesCluster| has_reason(it, ClusterReason::AdoptionPending);
    let cluster = verdict(management, &name, "verify the machines", is_pending).await?;
    let fleet = management.fleet().await?;
    let hosts = hosts::survey(&fleet, &members(&cluster.spec)).await?;
    let token = hosts::token(management, &fleet, &cluster, !arguments.no_token).await?;
    let plan = plan::lines(&cluster, evaluation, &hosts, &token);
    let question = format!("Adopt cluster {name}?");
    announce(&plan, &question, arguments.yes || arguments.dry_run)?;
    Ok(token)
}

/// Stores the token and confirms the commit, in this order, so that the first configurations have the token.
async fn start(
    management: &Management,
    name: &str,
    commit: &CommitId,
    token: Token,
) -> anyhow::Result<()> {
    if let Token::Read(token) = token {
        let mut secret = Secret {
            string_data: Some([(JOIN_TOKEN.to_owned(), token)].into()),
            ..Secret::default()
        };
        secret.metadata.name = Some(naming::join_token(name));
        let label = (labels::CLUSTER.to_owned(), naming::label_value(name));
        secret.labels_mut().extend([label]);
        let secrets = management.api::<Secret>();
        let created = secrets.create(&edits::post_params(), &secret).await;
        created.context("cannot store the join token")?;
    }
    let api = management.api::<KubernetesCluster>();
    edits::annotate(&api, name, labels::ADOPTION_CONFIRMED, commit.as_str()).await?;
    let cluster = edits::annotate(&api, name, labels::RECONCILE_AT, commit.as_str()).await?;
    let note = format!("confirmed the adoption at commit {}", commit.short());
    management.record(&cluster, "AdoptionConfirmed", note).await;
    let screen = Screen::new();
    if cluster.is_paused() {
        let text = format!("{name} is paused; the adoption starts after `nico resume {name}`.");
        return Ok(screen.say(&text)?);
    }
    verdict(management, name, "start the adoption", has_begun).await?;
    screen.say(&format!(
        "{name} adopted. Follow it with `nico status {name} --watch`."
    ))?;
    if edits::applied_by(&cluster).is_none() {
        let manifest = manifests::yaml(&cluster);
        screen.say(&format!(
            "To keep the cluster in Git, commit this manifest:\n\n{}",
            manifest.trim_end()
        ))?;
    }
    Ok(())
}

/// Like [`wait`], but allows time for the operator's evaluation, and fails if the adoption is blocked.
async fn verdict(
    management: &Management,
    name: &str,
    task: &str,
    is_done: impl Fn(&KubernetesCluster) -> bool,
) -> anyhow::Result<KubernetesCluster> {
    let is_over =
        |it: &KubernetesCluster| is_done(it) || has_reason(it, ClusterReason::AdoptionBlocked);
    let is_evaluating = |it: &KubernetesCluster| has_reason(it, ClusterReason::AdoptionEvaluating);
    let has_reacted = |it: &KubernetesCluster| is_over(it) || is_evaluating(it);
    let mut cluster = wait(management, name, task, OPERATOR_TIMEOUT, has_reacted).await?;
    if is_evaluating(&cluster) {
        Screen::remark("Waiting for the operator to evaluate the systems.");
        cluster = wait(management, name, task, EVALUATION_TIMEOUT, is_over).await?;
    }
    ensure!(
        is_done(&cluster),
        "cannot adopt cluster {name}: {}",
        explain(&cluster)
    );
    Ok(cluster)
}

/// Waits until the cluster satisfies `is_done`. `task` is worded to follow "did not".
async fn wait(
    management: &Management,
    name: &str,
    task: &str,
    timeout: Duration,
    is_done: impl Fn(&KubernetesCluster) -> bool,
) -> anyhow::Result<KubernetesCluster> {
    let is_over = |cluster: Option<&KubernetesCluster>| cluster.is_none_or(&is_done);
    let done = await_condition(management.api::<KubernetesCluster>(), name, is_over);
    match tokio::time::timeout(timeout, done).await {
        Ok(cluster) => cluster?.with_context(|| format!("cluster {name} was deleted")),
        Err(_) => {
            let cause = explain(&management.cluster(name).await?);
            bail!("the operator did not {task} in time: {cause}")
        }
    }
}

/// The `Ready` condition, if it describes the current spec.
fn ready(cluster: &KubernetesCluster) -> Option<&Condition> {
    let ready = condition::find(&cluster.status.as_ref()?.conditions, conditions::READY)?;
    (ready.observed_generation == cluster.metadata.generation).then_some(ready)
}

fn has_reason(cluster: &KubernetesCluster, reason: ClusterReason) -> bool {
    ready(cluster).is_some_and(|ready| ready.reason == reason.as_str())
}

fn explain(cluster: &KubernetesCluster) -> String {
    match ready(cluster) {
        Some(ready) => nico_terminal::text::printable(&ready.message),
        None => "it has not reported on the cluster; check that it is running".to_owned(),
    }
}
