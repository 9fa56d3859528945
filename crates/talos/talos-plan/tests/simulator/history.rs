//! The life of one cluster: two operators among faults, then one who has to bring it to order.

use nico_talos_config::Version;
use nico_talos_plan::note::Work;
use nico_talos_plan::{Goal, Request};

use crate::events::{named_commands, request};
use crate::invariants::{self, Broken, ensure};
use crate::machine::Machine;
use crate::operator::{End, LEASE, Operator};
use crate::world::World;

/// The seconds until the faults end.
const FAULTS: u64 = 5_000;

/// No command takes longer, in seconds.
const LONGEST_RUN: u64 = 20_000;

/// How often the three commands that follow the repository may be given.
const ROUNDS: usize = 6;

pub(crate) fn any_world(seed: u64) -> World {
    let control_planes = [1, 2, 3, 3, 3, 5][seed as usize % 6];
    let (workers, minor) = (seed as usize / 6 % 3, 11 + (seed / 18 % 3) as u32);
    World::new(seed, control_planes, workers, Version::new(1, minor, 0))
}

pub(crate) fn live(world: &mut World) -> Result<(), Broken> {
    suffer(world)?;
    world.heal();
    recover(world)
}

fn suffer(world: &mut World) -> Result<(), Broken> {
    let oldest = world.repository.image.version;
    let mut any_of = |rates: [u64; 3]| rates[world.below(3) as usize];
    let (faults, deaths) = (any_of([60, 200, 1_000]), any_of([8, 30, 200]));
    let (call_faults, second) = (any_of([6, 25, 100]), any_of([20, 100, 500]));
    world.call_faults = call_faults;
    world.bad_network = world.one_in(2).then_some(3);
    let mut operators: [Option<Operator>; 2] = [None, None];
    let mut next: [Option<Request>; 2] = [None, None];
    for _ in 0..FAULTS {
        world.tick();
        invariants::watch(world);
        if world.one_in(faults) {
            world.strike();
        }
        if world.one_in(1_500) {
            world.change_repository(oldest);
        }
        for (person, place) in operators.iter_mut().enumerate() {
            let Some(operator) = place else {
                if world.one_in([10, second][person]) {
                    let request = match next[person].take().filter(|_| !world.one_in(4)) {
                        Some(request) => world.vary(Request {
                            accepted: Vec::new(),
                            ..request
                        }),
                        None => world.any_request(oldest),
                    };
                    let operator = place.insert(Operator::new(
                        world,
                        2 * world.now as usize + person,
                        request,
                    ));
                    // The question may stay unanswered for a long time.
                    if operator.shown.may_start() && world.one_in(4) {
                        operator.wakes += world.below(400);
                    }
                }
                continue;
            };
            if world.one_in(1_000) {
                operator.interrupt(world.now);
            }
            let is_calling = operator.is_between_calls();
            let end = match world.one_in(if is_calling { deaths } else { 20 * deaths }) {
                true => {
                    world.tell(|| format!("operator {person} dies"));
                    Some(End::Stopped(String::new()))
                }
                false => operator.tick(world)?,
            };
            if let Some(End::Stopped(message)) = &end {
                let named = named_commands(message)
                    .pop()
                    .filter(|it| it.goal != Goal::ResetCluster);
                next[person] =
                    named.or_else(|| operator.shown.may_start().then(|| operator.request.clone()));
            }
            place.take_if(|_| end.is_some());
        }
    }
    Ok(())
}

/// Runs a command alone, to its end.
pub(crate) fn run(world: &mut World, request: Request) -> Result<(End, Operator), Broken> {
    world.pass(LEASE + 1);
    let operator = Operator::new(world, 0, request);
    finish(world, operator, |_, _| {})
}

/// Runs a command to its end, and lets something happen in each second.
pub(crate) fn finish(
    world: &mut World,
    mut operator: Operator,
    mut meanwhile: impl FnMut(&mut World, &mut Operator),
) -> Result<(End, Operator), Broken> {
    for _ in 0..LONGEST_RUN {
        world.tick();
        invariants::watch(world);
        meanwhile(world, &mut operator);
        if let Some(end) = operator.tick(world)? {
            return Ok((end, operator));
        }
    }
    Err("every command ends")
}

/// Gives a command, and if that stops, the commands and flags that it names.
fn follow(world: &mut World, mut request: Request, depth: usize) -> Result<(), Broken> {
    request.accepts_outage = true;
    let (End::Stopped(message), _) = run(world, request.clone())? else {
        return Ok(());
    };
    if depth == 0 {
        return Ok(());
    }
    if let Some((_, rest)) = message.split_once("newer than the cluster's; set ") {
        let older = rest.split(' ').next().unwrap().parse().unwrap();
        let wanted = std::mem::replace(&mut world.repository.kubernetes, older);
        follow(world, request, depth)?;
        world.repository.kubernetes = wanted;
        return Ok(());
    }
    // Without faults no image is ill, so a rollback that is only offered is declined.
    let mut named = named_commands(message.split(". It runs Talos").next().unwrap());
    named.retain(|it| {
        it.goal != Goal::ResetCluster && (it.goal, &it.nodes) != (request.goal, &request.nodes)
    });
    named.dedup_by(|one, other| (one.goal, &one.nodes) == (other.goal, &other.nodes));
    for command in named {
        follow(world, command, depth - 1)?;
    }
    let offered = world.machines.iter().map(|it| it.name.clone());
    let offered =
        Vec::from_iter(offered.filter(|it| message.contains(&format!("--accept {it} to skip"))));
    if !offered.is_empty() {
        request.accepted.extend(offered);
        follow(world, request, depth - 1)?;
    }
    Ok(())
}

fn recover(world: &mut World) -> Result<(), Broken> {
    let has_data = world.machines.iter().any(|it| it.data.is_some());
    if has_data && world.leader.is_none() {
        ensure(
            world.ended.is_some() || world.has_lost_data,
            "etcd has its quorum when the faults end",
        )?;
        let (end, _) = run(world, request(Goal::ResetCluster, &[]))?;
        ensure(end == End::Done, "a cluster can always be reset")?;
    }
    let wanted = world.repository;
    let needs =
        |it: &Machine| usize::from(it.slots[it.default].is_none_or(|slot| slot.0 != wanted.image));
    let allowed = Vec::from_iter(world.machines.iter().map(|it| {
        // A rollback that was under way is finished first.
        let note = it.object.as_ref().and_then(|it| it.note.as_ref());
        needs(it).max(usize::from(
            note.is_some_and(|it| it.work == Work::Rollback),
        ))
    }));
    for _ in 0..ROUNDS {
        for goal in [Goal::Apply, Goal::Upgrade, Goal::UpgradeKubernetes] {
            follow(
                world,
                Request {
                    bootstrap: goal == Goal::Apply,
                    ..request(goal, &[])
                },
                2,
            )?;
        }
        if (0..world.machines.len()).all(|node| is_in_order(world, node)) {
            let mut installations = world
                .machines
                .iter()
                .map(|it| it.installations)
                .zip(allowed);
            return ensure(
                installations.all(|(made, allowed)| made <= allowed),
                "without faults, no image is installed twice",
            );
        }
    }
    Err("when the faults end, the commands that are named bring the cluster to order")
}

/// Whether a node is as the repository says, without a note or a cordon.
pub(crate) fn is_in_order(world: &World, node: usize) -> bool {
    let (machine, wanted) = (&world.machines[node], &world.repository);
    let mut services = machine.components().iter().map(|it| machine.service(*it));
    machine.is_configured
        && machine.image() == wanted.image
        && machine.default == machine.running
        && [machine.active, machine.persistent] == [wanted.config; 2]
        && services.all(|it| it.version == wanted.kubernetes)
        && machine.is_control_plane
            == world
                .voters()
                .any(|it| it.node == node && world.is_alive(it))
        && machine
            .object
            .as_ref()
            .is_some_and(|it| it.is_ready && it.note.is_none() && it.cordon.is_none())
}
