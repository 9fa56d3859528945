//! Members of etcd that do not work.

use nico_etcd::Quorum;

use crate::detect::{Context, Detector, Found};
use crate::facts::talos::{Machine, Reach, Role};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "talos-etcd-quorum",
    layer: Layer::Talos,
    finds: "Voting etcd members on Talos are unhealthy, or etcd was never bootstrapped.",
    severity: "warning while etcd has quorum, otherwise critical",
    fix: "restore the member before another one fails; remove it (`talosctl etcd remove-member`) \
         only if its machine is permanently lost",
    detect,
};

/// The voting members.
struct Votes<'a> {
    all: usize,
    /// The names of those that are known not to work, with their machines.
    lost: Vec<(String, Option<&'a Machine>)>,
}

fn detect(context: &Context<'_>, found: &mut Found) {
    if waits_for_bootstrap(context) {
        let message =
            "etcd is Preparing on every control plane node, so it may not have been bootstrapped";
        let fix = "if this persists, bootstrap exactly one of them, from a snapshot if the cluster had \
             data";
        found.critical(super::etcd(), message).fix(fix);
        return;
    }
    let votes = votes(context);
    if votes.lost.is_empty() {
        return;
    }
    let names: Vec<&str> = votes.lost.iter().map(|(name, _)| name.as_str()).collect();
    let is_counted = !super::members(context).is_empty();
    let count = match is_counted {
        true => {
            let quorum = votes.quorum();
            let (working, all, needed) = (quorum.healthy, quorum.voters, quorum.majority());
            format!("{working} of {all} etcd members are healthy, {needed} are needed for quorum")
        }
        false => "no etcd member can list the other members".to_owned(),
    };
    let message = format!("{count}; unhealthy: {}", names.join(", "));
    let issue = match votes.quorum().holds() {
        true => found.warning(super::etcd(), message),
        false => found.critical(super::etcd(), message).fix(
            "bring the members back with their data; if that is impossible, recover etcd from a \
             snapshot",
        ),
    };
    let lost = votes.lost.iter().filter_map(|(_, machine)| *machine);
    let causes = lost.filter(|machine| !holds_up(context, machine));
    // Without discovery, a control plane that is off is only an address in the talosconfig.
    let unnamed = super::machines(context).iter().filter(|machine| {
        !is_counted && machine.role == Role::Listed && machine.reach == Reach::Silent
    });
    issue.suspects(causes.chain(unnamed).map(Machine::reference));
}

/// Whether etcd as a whole is the reason that a machine is not ready, and not the other way round.
pub(super) fn holds_up(context: &Context<'_>, machine: &Machine) -> bool {
    waits_for_bootstrap(context)
        || (machine.has_etcd("Running") && !votes(context).quorum().holds())
}

/// Only if every control plane says so: one that is not heard may have a cluster.
fn waits_for_bootstrap(context: &Context<'_>) -> bool {
    let mut machines = super::machines(context).iter();
    let is_empty = |one: &Machine| one.role == Role::Worker || one.has_etcd("Preparing");
    machines.clone().any(|one| one.has_etcd("Preparing")) && machines.all(is_empty)
}

fn votes<'a>(context: &Context<'a>) -> Votes<'a> {
    let (machines, members) = (super::machines(context), super::members(context));
    let mut voters: Vec<(String, Option<&Machine>)> = Vec::new();
    for member in members.iter().filter(|member| !member.is_learner) {
        let machine = machines.iter().find(|machine| machine.is_member(member));
        voters.push((member.title(), machine));
    }
    // Without a leader nobody tells the members. The control planes stand in for them.
    if members.is_empty() && machines.iter().any(|machine| machine.etcd.is_some()) {
        let planes = machines.iter().filter(|one| one.role == Role::ControlPlane);
        voters.extend(planes.map(|machine| (machine.name.clone(), Some(machine))));
    }
    let all = voters.len();
    voters.retain(|(_, machine)| machine.is_none_or(is_lost));
    voters.sort_by(|one, other| one.0.cmp(&other.0));
    Votes { all, lost: voters }
}

fn is_lost(machine: &Machine) -> bool {
    match (machine.reach, &machine.etcd) {
        (Reach::Maintenance | Reach::Foreign | Reach::Silent, _) => true,
        (_, Some(etcd)) => etcd.state != "Running" || etcd.is_failing,
        (_, None) => machine.stage.is_some(),
    }
}

impl Votes<'_> {
    fn quorum(&self) -> Quorum {
        Quorum {
            voters: self.all,
            healthy: self.all - self.lost.len(),
        }
    }
}
