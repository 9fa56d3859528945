//! Single commands in the model, each with the calls that it has to make.

use nico_talos_config::Version;
use nico_talos_plan::action::Mode;
use nico_talos_plan::request::TRY_TIMEOUT;
use nico_talos_plan::{Call, Goal, Request};

use crate::events::request;
use crate::history::{self, is_in_order};
use crate::machine::{Cordon, Fate, Kind};
use crate::operator::{End, Operator};
use crate::world::World;

/// Three control planes of one hardware and two workers of another, one minor version behind.
fn outdated(minor: u32) -> World {
    let mut world = World::new(0, 3, 2, Version::new(1, minor, 0));
    world.repository.image.version.minor += 1;
    world
}

fn run(world: &mut World, request: Request) -> (End, Operator) {
    history::run(world, request).unwrap()
}

/// Runs a command while something happens, and gives its reason to stop.
fn stopped(
    world: &mut World,
    goal: Goal,
    meanwhile: impl FnMut(&mut World, &mut Operator),
) -> String {
    let operator = Operator::new(world, 0, request(goal, &[]));
    match history::finish(world, operator, meanwhile).unwrap().0 {
        End::Stopped(reason) => reason,
        End::Done => panic!("it did not stop"),
    }
}

fn assert_installed_once(world: &World) {
    for (node, machine) in world.machines.iter().enumerate() {
        assert!(
            is_in_order(world, node) && machine.installations == 1,
            "{machine:?}"
        );
    }
}

#[test]
fn the_first_node_of_each_hardware_is_power_cycled_and_the_leader_hands_over() {
    for minor in [12, 13] {
        let mut world = outdated(minor);
        let (end, operator) = run(&mut world, request(Goal::Upgrade, &[]));
        let calls = operator.done.iter().filter_map(|action| match action.call {
            Call::Reboot { power_cycle } | Call::Upgrade { power_cycle, .. } => Some(format!(
                "{}{}",
                action.node,
                if power_cycle { "!" } else { "" }
            )),
            Call::ForfeitLeadership => Some("forfeit".to_owned()),
            _ => None,
        });
        assert_eq!(Vec::from_iter(calls).join(" "), "w1! c2! c3 forfeit c1 w2");
        assert_eq!(end, End::Done);
        assert_installed_once(&world);
    }
}

#[test]
fn the_same_command_goes_on_after_a_budget_and_after_ctrl_c() {
    let mut world = outdated(13);
    world.machines[1].faults.budget = u64::MAX;
    let reason = stopped(&mut world, Goal::Upgrade, |_, _| {});
    assert!(
        reason.contains("is blocked by PodDisruptionBudget web"),
        "{reason}"
    );
    assert_eq!(world.machines[1].installations, 0);
    assert_eq!(world.machines[1].object.as_ref().unwrap().cordon, None);

    world.machines[1].faults.budget = 0;
    let reason = stopped(&mut world, Goal::Upgrade, |world, operator| {
        if world.machines[1].installer.is_some() {
            operator.interrupt(world.now);
        }
    });
    assert_eq!(reason, "interrupted");
    assert!(is_in_order(&world, 1) && !is_in_order(&world, 2));

    assert_eq!(run(&mut world, request(Goal::Upgrade, &[])).0, End::Done);
    assert_installed_once(&world);
}

#[test]
fn a_node_that_stays_ill_is_rolled_back_or_left_out() {
    let with_ill_worker = || {
        let mut world = outdated(13);
        let reason = stopped(&mut world, Goal::Upgrade, |world, _| {
            world.machines[3]
                .installer
                .iter_mut()
                .for_each(|it| it.1 = Fate::Ill);
        });
        assert!(reason.contains("`nico talos rollback w1`"), "{reason}");
        world
    };
    let mut world = with_ill_worker();
    assert_eq!(
        run(&mut world, request(Goal::Rollback, &["w1"])).0,
        End::Done
    );
    assert_eq!(world.machines[3].image().version.minor, 13);
    assert_eq!(world.machines[3].object.as_ref().unwrap().cordon, None);

    let mut world = with_ill_worker();
    let without = Request {
        accepted: vec!["w1".to_owned()],
        ..request(Goal::Upgrade, &[])
    };
    assert_eq!(run(&mut world, without).0, End::Done);
    assert_eq!(
        world.machines[3].object.as_ref().unwrap().cordon,
        Some(Cordon::Ours)
    );
    assert!(
        [0, 1, 2, 4]
            .into_iter()
            .all(|node| is_in_order(&world, node))
    );
}

#[test]
fn a_node_that_is_ill_after_its_reboot_gets_the_configuration_that_cures_it() {
    let mut world = World::new(0, 1, 1, Version::new(1, 13, 0));
    world.repository.config.file = 1;
    let mut is_ill_until_cured = |world: &mut World, _: &mut Operator| {
        let worker = &mut world.machines[1];
        let is_ill = (worker.active.file, worker.active.sysctl) == (1, 0);
        worker.faults.illness = if is_ill { u64::MAX } else { 0 };
    };
    let reason = stopped(&mut world, Goal::Apply, &mut is_ill_until_cured);
    assert!(reason.starts_with("w1 is not ready"), "{reason}");

    world.repository.config.sysctl = 1;
    let operator = Operator::new(&mut world, 0, request(Goal::Apply, &[]));
    let (end, operator) = history::finish(&mut world, operator, is_ill_until_cured).unwrap();
    assert_eq!(
        (end, &operator.done[0].call),
        (End::Done, &Call::Apply(Mode::NoReboot))
    );
    assert!(is_in_order(&world, 0) && is_in_order(&world, 1));
}

#[test]
fn the_trial_of_a_staged_configuration_is_confirmed() {
    let mut world = World::new(0, 1, 1, Version::new(1, 13, 0));
    world.repository.config.network = 1;
    world.machines[1].persistent = world.repository.config;
    assert_eq!(run(&mut world, request(Goal::Apply, &[])).0, End::Done);
    world.pass(TRY_TIMEOUT.as_secs());
    assert!(is_in_order(&world, 1));
}

#[test]
fn a_rejoin_that_has_rebooted_without_its_wipe_can_be_repeated() {
    let mut world = World::new(0, 3, 0, Version::new(1, 13, 0));
    world.members.pop();
    let rejoin = request(Goal::Rejoin, &["c3"]);
    let operator = Operator::new(&mut world, 0, rejoin.clone());
    let fail_the_wipe = |world: &mut World, _: &mut Operator| {
        world.machines[2]
            .sequence
            .iter_mut()
            .for_each(|it| it.kind = Kind::Reboot);
    };
    assert_ne!(
        history::finish(&mut world, operator, fail_the_wipe)
            .unwrap()
            .0,
        End::Done
    );
    assert_eq!(run(&mut world, rejoin).0, End::Done);
    assert!(is_in_order(&world, 2));
}
