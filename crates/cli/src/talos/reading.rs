//! The commands of `nico talos` that change nothing: `status`, `inventory`, `plan`.

use std::process::ExitCode;

use anyhow::ensure;
use clap::Args;
use futures::future::join_all;
use nico_talos::kubernetes::{Access, Kubernetes};
use nico_talos::report::{self, inventory, status};
use nico_talos_api::{Address, Dialer, discover};
use nico_talos_plan::Request;
use nico_talos_plan::cluster::Node;
use nico_talos_repository::Repository;
use nico_terminal::tree::{Line, Span};

use super::access::{Login, Source, through_talos};
use super::writing::{Accepting, Selection};
use crate::NOT_THERE_YET;
use crate::connection::Api;
use crate::showing::Showing;

#[derive(Args)]
pub(super) struct Status {
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    source: Source,
    #[command(flatten)]
    showing: Showing,
}

#[derive(Args)]
pub(super) struct Inventory {
    /// Addresses of the machines. Defaults to all nodes of the cluster.
    #[arg(value_name = "ADDRESS")]
    addresses: Vec<Address>,
    #[command(flatten)]
    source: Source,
    #[command(flatten)]
    showing: Showing,
}

#[derive(Args)]
pub(super) struct Plan {
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    accepting: Accepting,
    #[command(flatten)]
    source: Source,
    #[command(flatten)]
    api: Api,
    #[command(flatten)]
    showing: Showing,
}

impl Status {
    pub(super) async fn run(self) -> anyhow::Result<ExitCode> {
        let repository = self.source.optional_repository()?;
        let login = self.source.login(repository.as_ref())?;
        let names = declared(repository.as_ref());
        let addresses = addresses(&login, &names)?;
        let kubernetes = Kubernetes::new(match login.dialer.is_admin() {
            true => through_talos(),
            false => Access::Missing("this requires the role os:admin".to_owned()),
        });
        let mut status = status::Status::read(&login.dialer, &addresses, &names, kubernetes).await;
        let is = |node: &status::NodeStatus, typed: &String| {
            let mut names = node.name.iter().chain([&node.address]);
            names.any(|name| name.eq_ignore_ascii_case(typed))
        };
        for typed in &self.selection.nodes {
            ensure!(
                status.nodes.iter().any(|it| is(it, typed)),
                "the cluster has no node {typed}"
            );
        }
        let selected = &self.selection.nodes;
        status
            .nodes
            .retain(|node| selected.is_empty() || selected.iter().any(|it| is(node, it)));
        self.showing.print(&status, |width| status.lines(width))?;
        ensure!(status.has_answer(), "cannot read any node");
        Ok(code(status.is_well()))
    }
}

impl Inventory {
    pub(super) async fn run(self) -> anyhow::Result<ExitCode> {
        let access = self.source.optional_repository().and_then(|repository| {
            Ok((
                self.source.login(repository.as_ref())?,
                declared(repository.as_ref()),
            ))
        });
        let (dialer, addresses) = match access {
            Ok((login, names)) if self.addresses.is_empty() => {
                let nodes = discover(&login.dialer, &addresses(&login, &names)?).await;
                (
                    login.dialer,
                    nodes.into_iter().map(|it| it.address).collect(),
                )
            }
            Ok((login, _)) => (login.dialer, self.addresses),
            // Machines in maintenance mode come before any repository or talosconfig.
            Err(_) if !self.addresses.is_empty() && !self.source.has_talosconfig() => {
                (Dialer::anonymous(), self.addresses)
            }
            Err(error) => return Err(error),
        };
        let machines = join_all(
            addresses
                .iter()
                .map(|it| inventory::Inventory::read(&dialer, it)),
        )
        .await;
        self.showing
            .print(&serde_json::json!({"machines": machines}), |_| {
                let entries = machines.iter().flat_map(inventory::Inventory::entry);
                let lines = ["nodes:".to_owned()].into_iter().chain(entries);
                lines
                    .map(|text| Line(vec![Span::from(text.as_str())]))
                    .collect()
            })?;
        let unread = machines.iter().filter(|it| it.error.is_some()).count();
        ensure!(
            unread == 0,
            "cannot read {unread} of {} machines",
            machines.len()
        );
        Ok(ExitCode::SUCCESS)
    }
}

impl Plan {
    pub(super) async fn run(self) -> anyhow::Result<ExitCode> {
        let mut request = self.accepting.onto(Request {
            nodes: self.selection.nodes,
            ..Request::default()
        });
        let mut observer = self.source.observer(Some(&self.api), &mut request).await?;
        let cluster = observer.observe().await;
        let mut plan = nico_talos_plan::Plan::of(&cluster, &request);
        plan.remarks.extend(observer.repository().all_warnings());
        self.showing
            .print(&plan, |width| report::plan::lines(&plan, width))?;
        ensure!(
            !cluster.nodes.iter().all(Node::is_off),
            "all nodes are unreachable"
        );
        Ok(code(plan.is_settled()))
    }
}

fn declared(repository: Option<&Repository>) -> Vec<(Address, String)> {
    let nodes = repository.iter().flat_map(|it| &it.nodes);
    nodes
        .filter_map(|it| Some((it.addresses.first()?.parse().ok()?, it.name.clone())))
        .collect()
}

fn addresses(login: &Login, declared: &[(Address, String)]) -> anyhow::Result<Vec<Address>> {
    let declared = declared.iter().map(|(address, _)| address);
    let mut addresses = Vec::from_iter(declared.chain(&login.endpoints).cloned());
    addresses.sort();
    addresses.dedup();
    ensure!(
        !addresses.is_empty(),
        "the talosconfig has no endpoints; add one or use --repository"
    );
    Ok(addresses)
}

fn code(is_settled: bool) -> ExitCode {
    match is_settled {
        true => ExitCode::SUCCESS,
        false => ExitCode::from(NOT_THERE_YET),
    }
}
