//! The rules that hold whatever happens. They judge by the model, never by the planner's own words.

use nico_talos_config::{Component, compatibility};
use nico_talos_plan::action::Mode;
use nico_talos_plan::preview::{Kind, Way};
use nico_talos_plan::{Action, Call, Goal, Outcome};

use crate::machine::{Cordon, Fate, Image, Machine};
use crate::operator::Operator;
use crate::world::{Member, World};

/// A rule that was broken.
pub(crate) type Broken = &'static str;

/// For so many seconds before a call, a fault cannot be known to its caller.
const BLIND: u64 = 4;

pub(crate) fn ensure(holds: bool, rule: Broken) -> Result<(), Broken> {
    holds.then_some(()).ok_or(rule)
}

/// Judges a call that is sent, whether or not it arrives.
pub(crate) fn of_intent(
    world: &World,
    operator: &Operator,
    node: usize,
    call: &Call,
) -> Result<(), Broken> {
    let (plan, name) = (&operator.shown, &world.machines[node].name);
    let has = |kind| plan.way(name, kind).is_some();
    let steps = || {
        plan.nodes
            .iter()
            .filter(|it| it.name == *name)
            .flat_map(|it| &it.steps)
    };
    let is_wanted = |image| has(Kind::Upgrade) && Image::parse(image) == operator.repository.image;
    let is_shown = match call {
        Call::Note { .. } | Call::Evict(_) | Call::ForfeitLeadership => steps().next().is_some(),
        Call::DeleteNode => has(Kind::Reset) || has(Kind::Resume),
        Call::PullInstaller(image) | Call::Install(image) | Call::Upgrade { image, .. } => {
            is_wanted(image)
        }
        Call::PullComponent(_) | Call::SetVersion(_) => has(Kind::Kubernetes),
        Call::Snapshot => plan.has(Kind::Upgrade),
        Call::Reboot { .. } => steps().any(|step| step.way == Way::Reboot),
        Call::Rollback => has(Kind::Rollback),
        Call::Apply(Mode::NoReboot) => has(Kind::Config),
        Call::Apply(Mode::Try) => plan.way(name, Kind::Config) >= Some(Way::Try),
        Call::Apply(Mode::Staged) => plan.way(name, Kind::Config) >= Some(Way::Reboot),
        Call::Configure => has(Kind::Install),
        Call::Bootstrap => has(Kind::Bootstrap) && operator.request.bootstrap,
        Call::RemoveMember(_) => plan.has(Kind::Reset) || plan.has(Kind::Resume),
        Call::Reset { .. } => has(Kind::Reset),
        Call::SyncManifests => plan.has(Kind::Kubernetes),
    };
    ensure(is_shown, "nothing is done that was not shown")?;
    let begins = matches!(
        call,
        Call::Note { was: None, .. }
            | Call::Apply(Mode::Try | Mode::Staged)
            | Call::Configure
            | Call::Bootstrap
            | Call::SetVersion(_)
    );
    let is_interrupted = operator
        .interrupted
        .is_some_and(|at| at < operator.observed);
    ensure(!begins || !is_interrupted, "nothing begins after Ctrl-C")?;
    ensure(
        !begins || plan.refusals.is_empty(),
        "nothing begins while something is refused",
    )?;
    let has_snapshot = || operator.done.iter().any(|it| it.call == Call::Snapshot);
    ensure(
        !begins || operator.request.goal != Goal::Upgrade || has_snapshot(),
        "a snapshot comes before an upgrade",
    )
}

/// Judges a call that is about to take effect.
pub(crate) fn of_effect(
    world: &World,
    operator: &Operator,
    node: usize,
    call: &Call,
) -> Result<(), Broken> {
    let machine = &world.machines[node];
    if operator.request.goal == Goal::ResetCluster {
        return Ok(());
    }
    // Nothing keeps a reset of the cluster and another command apart once the API is gone.
    let is_ending = world.machines.iter().any(|it| it.sequence.is_some())
        && world.ended.is_some_and(|at| world.now < at + 40);
    if (call.reboots() || *call == Call::Apply(Mode::Try)) && !is_ending {
        of_disruption(world, operator, node, call)?;
    }
    match call {
        Call::Install(image) | Call::Upgrade { image, .. } => {
            ensure(
                machine.default == machine.running && machine.installer.is_none(),
                "the system that runs is never overwritten",
            )?;
            ensure(
                machine.fate() == Fate::Works,
                "the way back of an ill node is never overwritten",
            )?;
            let image = Image::parse(image);
            ensure(image != machine.image(), "no image is installed that runs")?;
            ensure(image.version >= machine.image().version, "no downgrade")
        }
        Call::Reboot { .. } => {
            let is_agreed =
                machine.default == machine.running || operator.request.goal == Goal::Upgrade;
            ensure(is_agreed, "only an upgrade boots an installed image")
        }
        Call::Rollback => {
            ensure(
                machine.default == machine.running || machine.sequence.is_some(),
                "a rollback does not begin beside an installation",
            )?;
            let etcd = |image: Image| compatibility::etcd(image.version);
            let previous = machine.slots[1 - machine.running].and_then(|it| etcd(it.0));
            let mut members = world
                .members
                .iter()
                .map(|it| etcd(world.machines[it.node].image()));
            let is_too_old = previous.is_some() && members.all(|it| it > previous);
            ensure(
                !machine.is_control_plane || !is_too_old,
                "no etcd goes back behind all members",
            )
        }
        Call::Reset { graceful, .. } => {
            let is_member = world.voters().any(|it| Some(it.id) == machine.data);
            ensure(
                *graceful || !is_member,
                "no member is wiped without leaving etcd",
            )?;
            let has_data =
                |it: &Member| it.node != node && world.machines[it.node].data == Some(it.id);
            ensure(
                !is_member || world.voters().any(has_data) || world.has_lost_data,
                "the last data of etcd are never wiped",
            )
        }
        Call::RemoveMember(id) => {
            let Some(member) = world.members.iter().find(|it| it.id == *id) else {
                return Ok(());
            };
            let object = world.machines[member.node].object.as_ref();
            ensure(
                object.is_some_and(|it| it.note.is_some()),
                "only the member of a node in hand is removed",
            )
        }
        Call::Bootstrap => {
            let is_first = world.machines.iter().all(|it| it.data.is_none());
            ensure(is_first || machine.data.is_some(), "never two clusters")
        }
        Call::Note { was, note } => {
            let is_foreign = machine.object.as_ref().is_some_and(|it| {
                it.cordon == Some(Cordon::Foreign) && it.note.as_ref() == was.as_deref()
            });
            let lifts = was.as_ref().is_some_and(|it| it.cordoned)
                && !note.as_ref().is_some_and(|it| it.cordoned);
            ensure(!is_foreign || !lifts, "a foreign cordon is never lifted")
        }
        Call::DeleteNode => ensure(
            !machine.is_configured || machine.sequence.is_some(),
            "only the Node of a wiped machine is deleted",
        ),
        Call::Apply(Mode::NoReboot) => {
            let is_tried = machine.active.network == operator.repository.config.network;
            ensure(
                is_tried || world.now <= machine.struck + BLIND,
                "a network configuration is tried first",
            )
        }
        Call::SetVersion(component) => of_version(world, operator, machine, *component),
        _ => Ok(()),
    }
}

fn of_disruption(
    world: &World,
    operator: &Operator,
    node: usize,
    call: &Call,
) -> Result<(), Broken> {
    let (request, machine) = (&operator.request, &world.machines[node]);
    let is_just_struck = |it: &Machine| world.now <= it.struck + BLIND;
    let stays = |member: &Member| {
        let other = &world.machines[member.node];
        let works =
            world.is_alive(member) && other.sequence.is_none() && other.faults.alarm <= world.now;
        member.node != node && (works || is_just_struck(other))
    };
    let control_planes = world
        .machines
        .iter()
        .filter(|it| it.is_control_plane)
        .count();
    let is_announced =
        control_planes == 1 || (world.voters().count() <= 2 && request.accepts_outage);
    let is_just_removed = |other: usize| {
        let machine = &world.machines[other];
        machine.is_control_plane && is_just_struck(machine) && world.member(other).is_none()
    };
    let is_blind = (0..world.machines.len()).any(is_just_removed);
    let votes = world.voters().any(|it| it.node == node);
    ensure(
        !votes || is_announced || is_blind || world.is_majority(stays),
        "no quorum is lost by us",
    )?;
    let is_down =
        |it: &Machine| it.is_down_by_us && it.name != machine.name && !request.accepts(&it.name);
    ensure(
        !world.machines.iter().any(is_down),
        "one node is down by us at a time",
    )?;
    let has_pods = machine
        .object
        .as_ref()
        .is_some_and(|it| it.is_ready && !it.pods.is_empty() && operator.saw_ready(node));
    let is_exempt = !call.reboots()
        || (machine.is_control_plane && control_planes == 1)
        || is_just_struck(machine);
    ensure(
        !has_pods || is_exempt,
        "a Node that is Ready is drained before its reboot",
    )
}

fn of_version(
    world: &World,
    operator: &Operator,
    machine: &Machine,
    component: Component,
) -> Result<(), Broken> {
    let wanted = operator.repository.kubernetes;
    ensure(
        machine.service(component).version <= wanted,
        "no downgrade of Kubernetes",
    )?;
    ensure(
        machine.persistent == machine.active || world.now <= machine.struck + BLIND,
        "no staged configuration is overwritten",
    )?;
    let servers = world
        .machines
        .iter()
        .filter(|it| it.is_control_plane && it.is_configured);
    let mut servers = servers.map(|it| it.service(Component::ApiServer));
    let is_behind = servers
        .any(|it| it.version < wanted || it.running(world.now).is_some_and(|it| it < wanted));
    ensure(
        component == Component::ApiServer || !is_behind,
        "nothing is newer than an API server",
    )
}

/// Keeps what later judgements need to know of a call.
pub(crate) fn remember(
    world: &mut World,
    operator: &Operator,
    node: usize,
    call: &Call,
    outcome: &Outcome,
) {
    match operator.request.goal {
        Goal::ResetCluster => world.ended = Some(world.now),
        _ => world.machines[node].is_down_by_us |= call.reboots() && *outcome == Outcome::Done,
    }
}

/// Notices the nodes that are back.
pub(crate) fn watch(world: &mut World) {
    for node in 0..world.machines.len() {
        let machine = &world.machines[node];
        let is_back =
            || machine.sequence.is_none() && (!machine.is_configured || world.has_kubelet(machine));
        if machine.is_down_by_us && is_back() {
            world.machines[node].is_down_by_us = false;
        }
    }
}

/// Judges the word that a command has reached its goal.
pub(crate) fn of_success(world: &World, operator: &Operator) -> Result<(), Broken> {
    let (plan, wanted) = (&operator.shown, &operator.repository);
    ensure(
        plan.refusals.is_empty(),
        "a plan that is refused does not succeed",
    )?;
    for (node, machine) in world.machines.iter().enumerate() {
        let has = |kind| plan.way(&machine.name, kind).is_some();
        let is_reached = match operator.request.goal {
            Goal::Upgrade => !has(Kind::Upgrade) || machine.image() == wanted.image,
            Goal::Apply => {
                let is_applied = [machine.active, machine.persistent] == [wanted.config; 2];
                (!has(Kind::Config) || is_applied || !machine.is_configured)
                    && (!has(Kind::Install) || machine.is_configured)
                    && (!has(Kind::Bootstrap) || world.member(node).is_some())
            }
            Goal::UpgradeKubernetes => {
                let mut services = machine.components().iter().map(|it| machine.service(*it));
                !has(Kind::Kubernetes)
                    || !machine.is_configured
                    || services.all(|it| it.version == wanted.kubernetes)
            }
            Goal::Reset | Goal::ResetCluster => {
                !has(Kind::Reset) || !machine.is_configured || !world.answers(machine)
            }
            _ => true,
        };
        ensure(is_reached, "a command that succeeds has reached its goal")?;
        let note = machine.object.as_ref().and_then(|it| it.note.as_ref());
        let is_own = |action: &Action| match &action.call {
            Call::Note { note: own, .. } => action.node == machine.name && own.as_deref() == note,
            _ => false,
        };
        ensure(
            note.is_none() || !operator.done.iter().any(is_own),
            "a command that succeeds leaves no note",
        )?;
    }
    Ok(())
}
