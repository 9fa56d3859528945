//! `nico machines accept`.

use anyhow::{Context, bail, ensure};
use clap::{Args, ValueEnum};
use kube::ResourceExt;
use kube::api::ListParams;
use nico_api::names::MachineName;
use nico_api::{KubernetesCluster, Machine};
use nico_enrolment::Fleet;
use nico_enrolment::acceptance::{self, Acceptance, CONTROL_PLANE, ROLE, WORKER};
use nico_enrolment::edits::parse_labels;

use crate::connection::Connection;
use crate::output::Screen;

/// Accept pending machines so that clusters can select them.
///
/// Machines can be given by name, by address, or by the two words on their screen. With --all, those that are named
/// after their address become cp-01, w-01 and so on, and the others keep their host names. Before the first cluster
/// exists, --all also gives every machine a role for `nico init`. Unless you choose the control plane nodes, they are
/// the machines with names such as cp-01 or master1, or else the three lowest addresses, or the lowest one of fewer
/// than three.
#[derive(Args)]
pub(super) struct Accept {
    /// Name, address or words of a pending Machine.
    #[arg(required_unless_present = "all", value_name = "MACHINE")]
    machines: Vec<String>,
    /// Accept all pending machines of the namespace.
    #[arg(long, conflicts_with = "machines")]
    all: bool,
    /// Label these machines `role=control-plane`.
    #[arg(long, value_name = "MACHINE,...", value_delimiter = ',')]
    control_plane: Vec<String>,
    /// Label these machines `role=worker`.
    #[arg(long, value_name = "MACHINE,...", value_delimiter = ',')]
    worker: Vec<String>,
    /// Rename a Machine. The name is also used for its flake output and its Node. For several machines, repeat the
    /// option as MACHINE=NAME.
    #[arg(long, value_name = "[MACHINE=]NAME", value_delimiter = ',', value_parser = renaming)]
    name: Vec<(Option<String>, MachineName)>,
    /// Label to set on each machine, such as `rack=2`. Can be repeated.
    #[arg(long, value_name = "NAME=VALUE")]
    label: Vec<String>,
    /// Print the resulting manifests without changing anything.
    #[arg(long)]
    dry_run: bool,
    /// Print the resulting manifests in this format.
    #[arg(long, short, visible_alias = "format", value_name = "FORMAT")]
    output: Option<Manifest>,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Clone, Copy, ValueEnum)]
enum Manifest {
    Yaml,
}

fn renaming(text: &str) -> anyhow::Result<(Option<String>, MachineName)> {
    Ok(match text.split_once('=') {
        Some((machine, name)) => (Some(machine.to_owned()), name.parse()?),
        None => (None, text.parse()?),
    })
}

pub(super) async fn run(arguments: &Accept) -> anyhow::Result<()> {
    let management = arguments.connection.open_for_changes().await?;
    let (fleet, screen, all) = (
        management.fleet().await?,
        Screen::new(),
        ListParams::default(),
    );
    let machines = fleet.machines().list(&all).await?.items;
    if arguments.all && !machines.iter().any(Machine::is_pending) {
        Screen::remark("No machine is pending; add one with `nico machines add ADDRESS`.");
        return Ok(());
    }
    let booting = machines
        .iter()
        .filter(|it| arguments.all && it.is_booting());
    match booting.count() {
        0 => {}
        1 => Screen::remark("1 machine is still booting, and is not accepted."),
        count => Screen::remark(&format!(
            "{count} machines are still booting, and are not accepted."
        )),
    }
    let mut acceptances = arguments.choices(&machines)?;
    if arguments.all {
        let clusters = management.api::<KubernetesCluster>();
        if clusters.list_metadata(&all).await?.items.is_empty() {
            acceptance::assign_roles(&mut acceptances, &machines);
        }
        acceptance::assign_names(&mut acceptances, &machines);
    }
    acceptance::check_names(&acceptances, &machines)?;
    for Acceptance {
        machine,
        name,
        labels,
    } in &acceptances
    {
        let machine = match arguments.dry_run {
            true => Fleet::accepted(machine, name.as_ref(), labels),
            false => {
                fleet
                    .accept(&machine.name_any(), name.as_ref(), labels)
                    .await?
            }
        };
        if arguments.dry_run || arguments.output.is_some() {
            super::print(&machine)?;
            continue;
        }
        let details = Vec::from_iter(machine.address().into_iter().chain(machine.label(ROLE)));
        screen.say(&match arguments.all {
            true => format!("{} accepted ({})", machine.name_any(), details.join(", ")),
            false => format!("{} accepted", machine.name_any()),
        })?;
    }
    Ok(())
}

impl Accept {
    /// Returns the machines to accept, with the names and labels that the options give them.
    fn choices(&self, machines: &[Machine]) -> anyhow::Result<Vec<Acceptance>> {
        let mut chosen = match self.all {
            true => acceptance::pending(machines),
            false => vec![],
        };
        for word in &self.machines {
            let machine = &machines[position(machines.iter(), word, "Machine")?];
            ensure!(
                machine.is_pending() || self.dry_run,
                "Machine {} is already accepted",
                machine.name_any()
            );
            if chosen.iter().all(|it| it.machine != *machine) {
                chosen.push(Acceptance::of(machine));
            }
        }
        let labels = parse_labels(&self.label.join(","))?;
        chosen
            .iter_mut()
            .for_each(|it| it.labels.clone_from(&labels));
        let find = |chosen: &[Acceptance], word: &str| {
            let renamed = chosen.iter().position(|it| it.final_name() == word.trim());
            let machines = chosen.iter().map(|it| &it.machine);
            renamed.map_or_else(|| position(machines, word, "machine to accept"), Ok)
        };
        for (word, name) in &self.name {
            let index = match word {
                Some(word) => find(&chosen, word)?,
                None if chosen.len() == 1 && self.name.len() == 1 => 0,
                None => bail!(
                    "--name NAME can only be used with a single machine; use --name MACHINE=NAME"
                ),
            };
            chosen[index].name = Some(name.clone());
        }
        let mut with_role = vec![];
        for (words, role) in [(&self.control_plane, CONTROL_PLANE), (&self.worker, WORKER)] {
            for word in words {
                let index = find(&chosen, word)?;
                ensure!(
                    role == CONTROL_PLANE || !with_role.contains(&(index, CONTROL_PLANE)),
                    "{word} is given for both --control-plane and --worker"
                );
                with_role.push((index, role));
                chosen[index].set_role(role);
            }
        }
        Ok(chosen)
    }
}

/// Returns the position of the machine with this name or these words, or else of the only one with this address.
fn position<'a>(
    machines: impl Iterator<Item = &'a Machine> + Clone,
    word: &str,
    what: &str,
) -> anyhow::Result<usize> {
    let word = word.trim();
    if let Some(index) = machines.clone().position(|it| it.name_any() == word) {
        return Ok(index);
    }
    let words = word.to_lowercase().replace(' ', "-");
    let shows_words =
        |it: &Machine| it.is_pending() && it.boot().is_some_and(|it| it.words == words);
    if let Some(index) = machines.clone().position(shows_words) {
        return Ok(index);
    }
    let mut found = machines
        .enumerate()
        .filter(|(_, it)| it.address() == Some(word));
    let (index, _) = found.next().with_context(|| {
        format!(
            "no {what} has the name or address {word:?}; run `nico machines --pending` to list them"
        )
    })?;
    ensure!(
        found.next().is_none(),
        "several machines have the address {word}; use a name"
    );
    Ok(index)
}
