//! The step that waits for Flux.
//!
//! [`obstacles`] lists what is not ready; [`access`] has advice for a repository that refuses Flux.

mod access;
mod obstacles;

use std::collections::BTreeSet;
use std::time::Duration;

use jiff::Timestamp;
use nico_health::collect::Wanted;
use nico_health::facts::flux::FluxObject;
use nico_health::facts::meta::condition;
use nico_health::flux::status::status;
use nico_health::issue::Layer;
use nico_health::world::index::all_flux;
use tokio::time::Instant;

use crate::diagnosis;
use crate::error::Error;
use crate::installation::{Installation, Outcome, Tell};
use crate::target::{PACE, Target};
use crate::unpushed::unpushed;
use obstacles::{Obstacle, Reason, obstacles};

/// Looks become rarer up to this.
const SLOWEST: Duration = Duration::from_secs(5);

/// Waits until the source, the Kustomizations and HelmReleases that the repository declares, and all other objects of
/// Flux exist and are ready or suspended.
///
/// # Errors
/// [`Error::Failed`] at once if Flux has given up on an object, and after `timeout` if one fails; [`Error::Late`]
/// after `timeout` otherwise. Both name the object and its root cause.
pub async fn ready(
    installation: &Installation,
    target: &Target,
    timeout: Duration,
    tell: Tell<'_>,
) -> Result<Outcome, Error> {
    let start = Instant::now();
    let mut outcome = Outcome::AlreadyDone;
    let mut told = BTreeSet::new();
    let mut tell_once = |text: String| {
        if told.insert(text.clone()) {
            tell(&text);
        }
    };
    if let Some(warning) = unpushed(installation).await {
        tell_once(warning);
    }
    loop {
        let is_over = start.elapsed() >= timeout;
        match look(installation, target).await {
            Ok(obstacles) => {
                let Some(first) = obstacles.first() else {
                    return Ok(outcome);
                };
                if is_over || first.reason == Reason::Stalled {
                    return Err(verdict(installation, target, first, obstacles.len()).await);
                }
                match first.reason {
                    Reason::Failed | Reason::NotInRemote => {
                        tell_once(installation.hide(&first.to_string()));
                    }
                    _ => tell_once(format!("waiting for {}", first.object)),
                }
                advice(installation, first)
                    .into_iter()
                    .for_each(&mut tell_once);
            }
            Err(error) if is_over => return Err(error),
            Err(error) => tell_once(error.to_string()),
        }
        outcome = Outcome::Done;
        let pause = (start.elapsed() / 10).clamp(PACE, SLOWEST);
        tokio::time::sleep(pause.min(timeout.saturating_sub(start.elapsed()))).await;
    }
}

/// The kinds are not listed at one moment: a Kustomization may be seen ready, and its HelmReleases not at all. So a
/// second look must confirm that there is no obstacle.
async fn look(installation: &Installation, target: &Target) -> Result<Vec<Obstacle>, Error> {
    for _ in 0..2 {
        let instances = target
            .list("/apis/fluxcd.controlplane.io/v1/fluxinstances")
            .await?;
        let world = diagnosis::world(target, Wanted::Alone(Layer::Flux)).await;
        let report = status(&world, Timestamp::now());
        if !report.unread.is_empty() {
            return Err(Error::Api {
                doing: "read the Flux resources".to_owned(),
                code: None,
                problem: report.unread.join("; "),
            });
        }
        let stalled = all_flux(&world).filter(|object| {
            let stalled = condition(&object.status().conditions, "Stalled");
            stalled.is_some_and(|it| it.is_true() && object.is_current(it))
        });
        let stalled: Vec<_> = stalled.map(FluxObject::reference).collect();
        let found = obstacles(
            &installation.declared,
            &report.objects,
            &stalled,
            &instances,
        );
        if !found.is_empty() {
            return Ok(found);
        }
    }
    Ok(Vec::new())
}

fn advice(installation: &Installation, obstacle: &Obstacle) -> Option<String> {
    installation
        .followed
        .as_ref()
        .filter(|it| it.source == obstacle.object)?;
    access::advice(installation, &obstacle.message)
}

async fn verdict(
    installation: &Installation,
    target: &Target,
    first: &Obstacle,
    count: usize,
) -> Error {
    let mut lines = vec![format!("Flux is not ready: {first}")];
    let advice = advice(installation, first);
    match first.reason {
        _ if advice.is_some() => {}
        Reason::NotInRemote => {
            lines.push(
                "fix: push your local commits, or pull newer commits from the remote".to_owned(),
            );
        }
        _ if first.reason == Reason::Missing || first.object.kind == "FluxInstance" => {
            lines.extend(diagnosis::of_namespace(target, &first.object.namespace).await);
        }
        _ => lines.extend(diagnosis::of_object(target, &first.object).await),
    }
    let mut lines = vec![installation.hide(&lines.join("\n"))];
    // The public key is in a Secret too, and must not be hidden.
    lines.extend(advice);
    lines.extend(unpushed(installation).await);
    if count > 1 {
        lines.push(format!(
            "{count} objects are not ready; `nico flux status` lists those that exist"
        ));
    }
    match first.reason {
        Reason::Stalled | Reason::Failed => Error::Failed(lines.join("\n")),
        _ => Error::Late(lines.join("\n")),
    }
}
