//! The list of `nico machines`.

use std::process::ExitCode;

use anyhow::bail;
use clap::Args;
use jiff::Timestamp;
use nico_api::explanation::Explanation;
use nico_clusters::report::inventory::{self, Entry, Inventory};
use nico_clusters::report::snapshot::{Scope, Snapshot};
use nico_clusters::report::{changes, text};
use nico_terminal::tree::Line;
use serde::Serialize;

use crate::connection::{Connection, Management};
use crate::follow::{Followed, follow};
use crate::format::{Format, Output};
use crate::{NOT_THERE_YET, status};

#[derive(Args)]
pub(super) struct List {
    /// Show only machines that are not ready.
    #[arg(long)]
    not_ready: bool,
    /// Show only machines that are waiting to be accepted.
    #[arg(long)]
    pending: bool,
    /// Show only the machines of this cluster.
    #[arg(long, value_name = "NAME")]
    cluster: Option<String>,
    /// List machines in all namespaces.
    #[arg(long, short = 'A', conflicts_with = "namespace")]
    all_namespaces: bool,
    /// Watch for changes until you press q or Ctrl-C, like `nico status --watch`.
    #[arg(long, short)]
    watch: bool,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Serialize)]
#[serde(transparent)]
struct Table {
    inventory: Inventory,
    #[serde(skip)]
    with_namespaces: bool,
    #[serde(skip)]
    is_ready: bool,
}

pub(super) async fn run(list: &List) -> anyhow::Result<ExitCode> {
    let management = match list.watch {
        true => list.connection.open_to_watch().await?,
        false => list.connection.open().await?,
    };
    let scope = Scope {
        namespace: (!list.all_namespaces).then(|| management.namespace.clone()),
        cluster: None,
    };
    if list.watch {
        return follow(
            &management.client,
            &scope,
            list.output.format,
            |snapshot, now| list.table(&management, snapshot, now),
        )
        .await;
    }
    let snapshot = Snapshot::read(&management.client, &scope).await;
    if let Some(why) = snapshot.machines.problem() {
        bail!("cannot read the machines at {}: {why}", management.url);
    }
    let table = list.table(&management, &snapshot, Timestamp::now());
    list.output
        .format
        .print(&table, |width| table.lines(width))?;
    Ok(match table.is_ready {
        true => ExitCode::SUCCESS,
        false => ExitCode::from(NOT_THERE_YET),
    })
}

impl List {
    fn table(&self, management: &Management, snapshot: &Snapshot, now: Timestamp) -> Table {
        let mut inventory = inventory::report(snapshot, &status::report(management, snapshot, now));
        let machines = &mut inventory.machines;
        // A machine on which a commit cannot be staged serves, but does not run what it should.
        let is_ready = |it: &Entry| it.ready && !it.is_explained;
        machines.retain(|it| !self.not_ready || !is_ready(it));
        machines.retain(|it| !self.pending || it.pending);
        machines.retain(|it| self.cluster.is_none() || self.cluster == it.cluster);
        let is_listed = |it: &Explanation| {
            machines.iter().any(|entry| {
                entry.namespace == it.namespace && entry.cluster.as_ref() == Some(&it.cluster)
            })
        };
        inventory.clusters.retain(is_listed);
        let is_ready = machines.iter().all(is_ready);
        if self.output.format == Format::Wide {
            for machine in machines.iter_mut().filter(|it| !it.labels.is_empty()) {
                let labels = machine
                    .labels
                    .iter()
                    .map(|(name, value)| format!("{name}={value}"));
                if std::mem::take(&mut machine.is_explained) {
                    machine.reasons.clear();
                }
                machine.reasons.push(Vec::from_iter(labels).join(","));
            }
        }
        Table {
            inventory,
            with_namespaces: self.all_namespaces,
            is_ready,
        }
    }
}

impl Followed for Table {
    fn lines(&self, width: usize) -> Vec<Line> {
        text::of_inventory(&self.inventory, self.with_namespaces, width)
    }

    fn changes(&self, before: Option<&Self>) -> Vec<String> {
        changes::between_inventories(before.map(|table| &table.inventory), &self.inventory)
    }

    fn is_same(&self, other: &Self) -> bool {
        let other = Inventory {
            observed_at: self.inventory.observed_at.clone(),
            ..other.inventory.clone()
        };
        self.inventory == other
    }
}
