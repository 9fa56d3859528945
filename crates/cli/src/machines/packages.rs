//! `nico machines packages`: the versions that the hosts run.

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;

use anyhow::{bail, ensure};
use clap::Args;
use futures::{StreamExt, stream};
use kube::ResourceExt;
use kube::api::ListParams;
use nico_api::{Machine, labels};
use nico_enrolment::Fleet;
use nico_preview::installed::{self, KERNEL, Package};
use nico_runtime::causes::chain;
use nico_terminal::text::printable;
use nico_terminal::tree::{self, Branch, Line, Span, Tone};
use serde::Serialize;

use crate::NOT_THERE_YET;
use crate::connection::Connection;
use crate::format::Output;

const CONCURRENCY: usize = 64;
const MAX_SUGGESTIONS: usize = 5;

/// List the packages that the machines run, or find those below a version.
///
/// Asks each accepted machine over SSH. The package `linux` is the kernel that has booted, even if a newer one is installed. A
/// backported patch keeps its version, and statically linked libraries and container images are not seen.
///
/// Exit codes: 0 every machine has answered and none is below the version, 3 at least one is, 1 a machine has not answered,
/// or none has a package of that name.
#[derive(Args)]
pub(super) struct Arguments {
    /// Name of a package as in its store path, such as `openssh` or `linux`. Defaults to all.
    #[arg(value_name = "NAME")]
    package: Option<String>,
    /// Find the machines with an earlier version than this one.
    #[arg(long, value_name = "VERSION", requires = "package", value_parser = version)]
    below: Option<String>,
    /// Ask only the machines of this cluster.
    #[arg(long, value_name = "NAME")]
    cluster: Option<String>,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connection: Connection,
}

fn version(text: &str) -> Result<String, &'static str> {
    let is_version = text
        .trim()
        .trim_start_matches('v')
        .starts_with(|it: char| it.is_ascii_digit());
    is_version
        .then(|| text.trim().to_owned())
        .ok_or("expected a version, such as 6.12.31")
}

#[derive(Serialize)]
struct Report {
    machines: Vec<Host>,
}

#[derive(Serialize)]
struct Host {
    name: String,
    /// Absent without `--below`, and for a host that has not answered.
    #[serde(skip_serializing_if = "Option::is_none")]
    below: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    packages: Option<Vec<Package>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
}

pub(super) async fn run(arguments: Arguments) -> anyhow::Result<ExitCode> {
    let fleet = arguments.connection.fleet().await?;
    let mut machines = fleet.machines().list(&ListParams::default()).await?.items;
    machines.retain(|it| it.label(labels::ENROLMENT).is_none());
    machines.retain(|it| {
        arguments.cluster.is_none() || it.label(labels::CLUSTER) == arguments.cluster.as_deref()
    });
    ensure!(
        !machines.is_empty(),
        "there is no machine to ask; `nico machines` lists them"
    );
    let hosts = stream::iter(&machines)
        .map(|it| ask(&fleet, it))
        .buffered(CONCURRENCY);
    let mut report = Report {
        machines: hosts.collect().await,
    };
    let name = arguments
        .package
        .as_ref()
        .map(|it| it.trim().to_lowercase());
    let name = name
        .as_deref()
        .map(|it| if it == "kernel" { KERNEL } else { it });
    let advice = name.and_then(|it| report.unknown_name(it));
    if let Some(name) = name {
        report.keep(name, arguments.below.as_deref());
    }
    arguments.output.format.print(&report, |width| match name {
        Some(_) => report.by_machine(arguments.below.as_deref(), width),
        None => report.by_package(width),
    })?;
    let silent = Vec::from_iter(
        report
            .machines
            .iter()
            .filter(|it| it.error.is_some())
            .map(|it| &*it.name),
    );
    ensure!(
        silent.is_empty(),
        "cannot tell what runs on {}",
        silent.join(", ")
    );
    if let Some(advice) = advice {
        bail!(advice);
    }
    Ok(
        match report.machines.iter().any(|it| it.below == Some(true)) {
            true => ExitCode::from(NOT_THERE_YET),
            false => ExitCode::SUCCESS,
        },
    )
}

async fn ask(fleet: &Fleet, machine: &Machine) -> Host {
    let output = fleet
        .run(machine, installed::SCRIPT)
        .await
        .map_err(|it| chain(&it));
    let packages = output
        .and_then(|it| installed::parse(&it).ok_or_else(|| "its answer is incomplete".to_owned()));
    Host {
        name: machine.name_any(),
        below: None,
        error: packages.as_ref().err().cloned(),
        packages: packages.ok(),
    }
}

fn row(name: &str, cells: Vec<Span>, notes: impl IntoIterator<Item = String>) -> Branch {
    Branch {
        name: Span::new(Tone::Plain, printable(name)),
        cells,
        notes: notes
            .into_iter()
            .map(|it| Span::new(Tone::Faint, printable(&it)))
            .collect(),
        branches: vec![],
    }
}

impl Report {
    /// A mistyped name must not look like a package that no machine has.
    fn unknown_name(&self, name: &str) -> Option<String> {
        let all = self.machines.iter().flat_map(|it| &it.packages).flatten();
        let names = BTreeSet::from_iter(all.map(|it| printable(&it.name).to_lowercase()));
        let start = String::from_iter(name.chars().take(4));
        let similar = Vec::from_iter(
            names
                .iter()
                .filter(|it| it.contains(name) || it.starts_with(&start))
                .take(MAX_SUGGESTIONS)
                .cloned(),
        );
        (!names.is_empty() && !names.contains(name)).then(|| match similar.is_empty() {
            true => format!("no machine has a package named {name}"),
            false => format!(
                "no machine has a package named {name}; there are {}",
                similar.join(", ")
            ),
        })
    }

    fn keep(&mut self, name: &str, below: Option<&str>) {
        for host in &mut self.machines {
            if let Some(packages) = &mut host.packages {
                packages.retain(|it| it.name.to_lowercase() == name);
                host.below = below.map(|version| packages.iter().any(|it| it.is_below(version)));
            }
        }
    }

    fn by_machine(&self, below: Option<&str>, width: usize) -> Vec<Line> {
        let rows = self.machines.iter().map(|host| {
            let packages = host.packages.iter().flatten();
            let versions = Vec::from_iter(packages.clone().map(|it| {
                if it.version.is_empty() {
                    "unknown"
                } else {
                    &it.version
                }
            }));
            let (tone, state) = match (host.below, below) {
                _ if host.error.is_some() => (Tone::Bad, "no answer".to_owned()),
                _ if versions.is_empty() => (Tone::Faint, "not installed".to_owned()),
                (Some(true), Some(version)) => (Tone::Bad, format!("below {version}")),
                (Some(false), _) => (Tone::Good, "ok".to_owned()),
                _ => (Tone::Plain, "installed".to_owned()),
            };
            let next = packages.filter_map(|it| {
                Some(format!(
                    "{} is installed, and waits for a reboot",
                    it.after_reboot.as_ref()?
                ))
            });
            let cells = vec![
                Span::new(Tone::Plain, printable(&versions.join(", "))),
                Span::new(tone, state),
            ];
            row(&host.name, cells, next.chain(host.error.clone()))
        });
        tree::set(
            &["MACHINE", "VERSION", "STATE"],
            &Vec::from_iter(rows),
            width,
        )
    }

    fn by_package(&self, width: usize) -> Vec<Line> {
        let mut users = BTreeMap::<_, Vec<&str>>::new();
        for host in &self.machines {
            for package in host
                .packages
                .iter()
                .flatten()
                .filter(|it| !it.version.is_empty())
            {
                users
                    .entry((&package.name, &package.version))
                    .or_default()
                    .push(&host.name);
            }
        }
        let rows = users.into_iter().map(|((name, version), hosts)| {
            let hosts = if hosts.len() == self.machines.len() {
                "all".to_owned()
            } else {
                hosts.join(", ")
            };
            row(
                name,
                vec![
                    Span::new(Tone::Plain, printable(version)),
                    Span::new(Tone::Plain, hosts),
                ],
                None,
            )
        });
        tree::set(
            &["PACKAGE", "VERSION", "MACHINES"],
            &Vec::from_iter(rows),
            width,
        )
    }
}
