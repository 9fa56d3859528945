//! The life of a cluster with the settings of `nico init`: commits, commands and accidents overlap at random.
//!
//! `NICO_E2E_SEED` chooses the events and the host of the server, and `NICO_E2E_MINUTES` for how long the events come.

mod alarms;
mod client;
mod events;
mod failed_systems;
mod home;
mod own_host;
mod person;
mod rack;
mod replicas;
mod status;
mod steps;
mod timeline;
mod updates;
mod workstation;

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use nico_sandbox::tutorial::HOSTS;

use home::Home;
use workstation::Workstation;

/// NICO's own time to recover, before the owner follows its advice.
const RECOVERY: Duration = Duration::from_mins(25);
const ALL_CLEAR: Duration = Duration::from_mins(3);
const MAX_ADVICE: usize = 3;

fn number(variable: &str) -> Result<Option<u64>> {
    let text = std::env::var(variable).ok().filter(|it| !it.is_empty());
    text.map(|it| it.parse())
        .transpose()
        .with_context(|| format!("{variable} is not a number"))
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn a_cluster_survives_overlapping_changes_and_accidents() -> Result<()> {
    let seed = number("NICO_E2E_SEED")?.unwrap_or_else(|| rand::random::<u32>().into());
    let minutes = number("NICO_E2E_MINUTES")?.unwrap_or(30);
    let Some(workstation) = Workstation::create(HOSTS)? else {
        return Ok(());
    };
    let distribution = workstation.distribution;
    let server_node = events::server_node(seed);
    let run = format!(
        "NICO_E2E_SEED={seed} NICO_E2E_MINUTES={minutes} on {distribution}, with the server on {}",
        server_node.as_deref().unwrap_or("the workstation")
    );
    nico_e2e::say(&run);
    let mut home = Home::create(workstation, server_node).await?;
    let result = live(&mut home, seed, minutes * 60).await;
    home.timeline.add(&home.person.report());
    if result.is_err() {
        home.workstation.save_logs();
    }
    result.context(run)
}

async fn live(home: &mut Home, seed: u64, seconds: u64) -> Result<()> {
    home.events = events::draw(seed, seconds);
    home.run_until(Duration::MAX, |it| it.events.is_empty())
        .await?;
    home.end_events();

    for advice in 0.. {
        home.run_until(RECOVERY, |it| it.is_settled() || it.has_stalled())
            .await?;
        if home.is_settled() && !home.awaits_owner()? {
            break;
        }
        ensure!(advice < MAX_ADVICE, "the advice does not help");
        home.follow_advice()?;
    }
    home.timeline.add("the cluster is Ready");
    home.run_until(ALL_CLEAR, |it| it.alarms.open().is_empty() && it.serves())
        .await?;
    for alarm in home.alarms.open() {
        home.timeline
            .violation(&format!("no all-clear for: {alarm}"));
    }
    ensure!(home.serves(), "a Pod or an etcd member has not returned");
    home.timeline.add(&client::verify(&home.workstation)?);
    home.timeline.result()
}
