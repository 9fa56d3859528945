//! `--watch` for reports that are made of snapshots: a screen on a terminal, else a line for each change.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::bail;
use futures::{FutureExt, StreamExt};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use kube::Client;
use nico_clusters::report::snapshot::{Scope, Snapshot};
use nico_runtime::server_status::ServerStatus;
use nico_runtime::shutdown::{self, SecondSignal};
use nico_terminal::tree::Line;
use serde::Serialize;

use crate::format::{Format, yaml};
use crate::output::Screen;
use crate::pager::{Live, Wish};

/// How often a report is made without news: ages grow, and an operator falls silent.
const TICK: Duration = Duration::from_secs(1);

/// Interval at which the problems of the NICO server are read. They cannot be watched.
const SERVER_INTERVAL: Duration = Duration::from_secs(5);

/// A report that can be followed.
pub(crate) trait Followed: Serialize {
    /// The screen.
    fn lines(&self, width: usize) -> Vec<Line>;

    /// What is different now, a line each; everything when there is nothing before.
    fn changes(&self, before: Option<&Self>) -> Vec<String>;

    /// Whether nothing but the time is different.
    fn is_same(&self, other: &Self) -> bool;
}

/// Shows the report of each snapshot, until q or Ctrl-C.
pub(crate) async fn follow<R: Followed>(
    client: &Client,
    scope: &Scope,
    format: Format,
    report: impl Fn(&Snapshot, Timestamp) -> R,
) -> anyhow::Result<ExitCode> {
    let stop = shutdown::on_signal(SecondSignal::EndsAtOnce)?;
    let mut snapshots = Snapshot::follow(client, scope).boxed();
    let polls = futures::stream::unfold(Duration::ZERO, |delay| async move {
        tokio::time::sleep(delay).await;
        Some((ServerStatus::fetch(client).await, SERVER_INTERVAL))
    });
    let (mut polls, mut server) = (polls.boxed(), ServerStatus::default());
    let screen = Screen::new();
    let mut live = match format.is_text() && screen.is_live() {
        true => Some(Live::open(screen.has_colors())?),
        false => None,
    };
    let mut ticks = tokio::time::interval(TICK);
    let mut latest: Option<Snapshot> = None;
    let mut told: Option<R> = None;
    loop {
        tokio::select! {
            () = stop.cancelled() => return Ok(ExitCode::SUCCESS),
            snapshot = snapshots.next() => {
                let Some(snapshot) = snapshot else {
                    bail!("the watch stream closed unexpectedly");
                };
                latest = Some(snapshot);
                // Of many changes at once only the last is worth to be seen.
                while let Some(Some(newer)) = snapshots.next().now_or_never() {
                    latest = Some(newer);
                }
            }
            Some(status) = polls.next() => server = status,
            _ = ticks.tick() => {}
            wish = wish(&mut live) => match wish? {
                Wish::Quit => return Ok(ExitCode::SUCCESS),
                Wish::Resized => {}
            },
        }
        let Some(snapshot) = &mut latest else {
            continue;
        };
        snapshot.server.clone_from(&server);
        let now = Timestamp::now();
        let report = report(snapshot, now);
        match (&mut live, format) {
            (Some(live), _) => live.show(report.lines(live.width()))?,
            _ if told.as_ref().is_some_and(|told| told.is_same(&report)) => {}
            (None, Format::Yaml) => screen.say(&yaml(&report)?)?,
            (None, Format::Json) => screen.say(&serde_json::to_string(&report)?)?,
            (None, Format::Text | Format::Wide) => {
                for change in report.changes(told.as_ref()) {
                    screen.say(&format!("{} {change}", clock(now)))?;
                }
            }
        }
        told = Some(report);
    }
}

/// The local time of day.
pub(crate) fn clock(time: Timestamp) -> String {
    let local = time.to_zoned(TimeZone::system());
    local.strftime("%H:%M:%S").to_string()
}

/// The user's next request at the terminal. Never completes without a terminal.
pub(crate) async fn wish(live: &mut Option<Live>) -> std::io::Result<Wish> {
    match live {
        Some(live) => live.wish().await,
        None => std::future::pending().await,
    }
}
