//! The step that applies CRDs and installs charts.
//!
//! [`history`] reads Helm's records and decides, [`helm`] runs the program, [`crds`] applies CRDs, [`lock`] keeps
//! two runs apart.

mod crds;
mod helm;
mod history;
mod lock;

use std::time::Duration;

use serde_json::Value;
use tokio::time::Instant;

use crate::diagnosis;
use crate::error::Error;
use crate::installation::{Crds, Installation, Outcome, Release, Task, Tell};
use crate::manifest::Manifest;
use crate::target::{ANSWER, PACE, Target};
use helm::Helm;
use history::{Action, History};
use lock::Lock;

/// Options of [`charts`].
#[derive(Clone, Debug)]
pub struct Options {
    /// The time for each release that has no `timeout` in its helmfile, and for each wait for CRDs.
    pub timeout: Duration,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            timeout: Duration::from_secs(600),
        }
    }
}

impl Installation {
    /// Looks for the programs that [`charts`] runs.
    ///
    /// # Errors
    /// [`Error::NoHelm`]; or `helm` has another version than 3 or 4; or CRDs have URLs and `curl` is missing.
    pub async fn check_programs(&self) -> Result<(), Error> {
        Helm::find().await?;
        if self
            .tasks
            .iter()
            .any(|task| matches!(task, Task::Crds(Crds::Url(_))))
        {
            crds::curl(&["--version"], ANSWER).await?;
        }
        Ok(())
    }
}

/// Applies the CRDs and installs the charts that are missing or different, in their order. It uninstalls nothing,
/// and leaves alone what Flux has taken over.
///
/// # Errors
/// At the first that fails or is late. Another run goes on there.
pub async fn charts(
    installation: &Installation,
    target: &Target,
    options: &Options,
    tell: Tell<'_>,
) -> Result<Outcome, Error> {
    if pending_charts(installation, target).await?.is_empty() {
        return Ok(Outcome::AlreadyDone);
    }
    let helm = Helm::find().await?;
    let mut lock = Lock::take(target, options.timeout, tell).await?;
    let work = async {
        for task in &installation.tasks {
            let done = perform(task, &helm, target, options.timeout, tell).await;
            done.map_err(|error| {
                error.reworded(&|text| format!("{task}: {}", installation.hide(text)))
            })?;
        }
        Ok(Outcome::Done)
    };
    let outcome = tokio::select! {
        outcome = work => outcome,
        lost = lock.keep(target) => return Err(lost),
    };
    lock.release(target).await;
    outcome
}

/// What [`charts`] would do, a line for each part. Only reads, and runs no program.
///
/// # Errors
/// If the API server does not answer, or a record of Helm is damaged.
pub async fn pending_charts(
    installation: &Installation,
    target: &Target,
) -> Result<Vec<String>, Error> {
    let mut pending = Vec::new();
    for task in &installation.tasks {
        pending.extend(change(task, target).await?);
    }
    Ok(pending)
}

async fn change(task: &Task, target: &Target) -> Result<Option<String>, Error> {
    Ok(match task {
        Task::Crds(source) => {
            (!crds::are_applied(source, target).await?).then(|| format!("apply {source}"))
        }
        Task::Await(names) => crds::first_late(names, target)
            .await?
            .map(|_| task.to_string()),
        Task::Create(manifest) => match target.path_of(manifest).await? {
            Some(path) if target.get(&path).await?.is_some() => None,
            _ => Some(format!("create {manifest}")),
        },
        Task::Release(release) => {
            let (action, history) = observe(release, target).await?;
            words(release, action, history.as_ref())
        }
    })
}

fn words(release: &Release, action: Action, history: Option<&History>) -> Option<String> {
    let verb = match action {
        Action::Nothing | Action::LeaveToFlux => return None,
        Action::Upgrade => "upgrade",
        Action::Install | Action::Resume | Action::Refuse => "install",
    };
    Some(
        match history
            .map(History::status)
            .filter(|status| *status != "deployed")
        {
            Some(status) => format!("{verb} {release}, which was left {status}"),
            None => format!("{verb} {release}"),
        },
    )
}

async fn perform(
    task: &Task,
    helm: &Helm,
    target: &Target,
    timeout: Duration,
    tell: Tell<'_>,
) -> Result<(), Error> {
    if let Task::Release(release) = task {
        return deploy(
            release,
            helm,
            target,
            release.manner.timeout.unwrap_or(timeout),
            tell,
        )
        .await;
    }
    let Some(change) = change(task, target).await? else {
        return Ok(());
    };
    tell(&change);
    match task {
        Task::Crds(source) => crds::apply(source, helm, target, timeout).await,
        Task::Await(names) => crds::wait(names, target, timeout).await,
        Task::Create(manifest) => create(manifest, target, timeout).await,
        Task::Release(_) => Ok(()),
    }
}

async fn create(manifest: &Manifest, target: &Target, timeout: Duration) -> Result<(), Error> {
    let start = Instant::now();
    loop {
        match target.path_of(manifest).await? {
            Some(path) => return target.apply(&path, &manifest.0).await.map(drop),
            None if start.elapsed() >= timeout => {
                return Err(Error::Late("the cluster does not serve its kind".into()));
            }
            None => tokio::time::sleep(PACE).await,
        }
    }
}

fn secrets_of(release: &Release) -> String {
    format!("/api/v1/namespaces/{}/secrets", release.namespace)
}

async fn observe(release: &Release, target: &Target) -> Result<(Action, Option<History>), Error> {
    let path = format!(
        "{}?labelSelector=owner%3Dhelm,name%3D{}",
        secrets_of(release),
        release.name
    );
    let history = History::of(target.list(&path).await?).map_err(|secret| {
        Error::Failed(format!("Helm's Secret {secret} of {release} is corrupt"))
    })?;
    let mut action = history::next(release, history.as_ref(), false);
    if !matches!(action, Action::Nothing | Action::Install) {
        let objects = target
            .list("/apis/helm.toolkit.fluxcd.io/v2/helmreleases")
            .await?;
        action = history::next(
            release,
            history.as_ref(),
            objects.iter().any(|it| adopts(it, release)),
        );
    }
    Ok((action, history))
}

/// True for the HelmRelease of this release.
fn adopts(object: &Value, release: &Release) -> bool {
    let (metadata, spec) = (&object["metadata"], &object["spec"]);
    let own = metadata["name"].as_str().unwrap_or_default();
    let name = match (
        spec["releaseName"].as_str(),
        spec["targetNamespace"].as_str(),
    ) {
        (Some(name), _) => name.to_owned(),
        (None, Some(target)) => format!("{target}-{own}"),
        (None, None) => own.to_owned(),
    };
    // The history has a long name as it was shortened.
    (name == release.name || object["status"]["history"][0]["name"] == release.name)
        && spec["storageNamespace"]
            .as_str()
            .or(metadata["namespace"].as_str())
            == Some(&release.namespace)
}

async fn deploy(
    release: &Release,
    helm: &Helm,
    target: &Target,
    timeout: Duration,
    tell: Tell<'_>,
) -> Result<(), Error> {
    let (action, history) = observe(release, target).await?;
    let Some(change) = words(release, action, history.as_ref()) else {
        if action == Action::LeaveToFlux {
            tell(&format!("skipping {release}, which Flux now manages"));
        }
        return Ok(());
    };
    if action == Action::Refuse {
        let (name, namespace) = (&release.name, &release.namespace);
        let advice = format!(
            "it is being uninstalled; finish that with `helm uninstall {name} --namespace {namespace}`"
        );
        return Err(Error::Failed(advice));
    }
    tell(&change);
    if let Some(secret) = history.as_ref().and_then(History::unlocked) {
        let name = secret["metadata"]["name"].as_str().unwrap_or_default();
        target
            .write("PUT", &format!("{}/{name}", secrets_of(release)), &secret)
            .await?;
    }
    let was_deployed = history.is_some_and(|history| history.was_deployed);
    let start = Instant::now();
    match helm
        .deploy(release, action, was_deployed, target, timeout)
        .await
    {
        // helm says that its time is over, and not why.
        Err(Error::Failed(told)) if start.elapsed() >= timeout => {
            let causes = diagnosis::of_namespace(target, &release.namespace).await;
            Err(Error::Late([vec![told], causes].concat().join("\n")))
        }
        other => other,
    }
}
