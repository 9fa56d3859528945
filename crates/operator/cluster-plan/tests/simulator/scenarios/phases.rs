//! Changes that lose Git, their operator or their list of members in the middle.

use nico_api::node_change::NodeChange;
use serde_json::{Value, from_value};

use super::*;
use crate::world::Upkeep;

/// A change, and the action after which its node is in the phase.
const PHASES: [(&str, Event, &str); 9] = [
    ("permit", GOOD, "stage c-0-m-001"),
    ("drain", GOOD, "drain m-001"),
    ("act", GOOD, "update c-0-m-001"),
    ("verify", GOOD, "c-0-m-001: Healthy"),
    ("finish", GOOD, "c-0-m-001: Passed"),
    ("undo", BAD, "roll back c-0-m-001"),
    ("undone", BAD, "complete update of c-0-m-001"),
    ("restart-drain", RESTART, "drain m-001"),
    ("restart-act", RESTART, "restart m-001"),
];

const GOOD: Event = Event::Push(0, Quality::Good);
const BAD: Event = Event::Push(0, Quality::DoesNotActivate(1));
const RESTART: Event = Event::Upkeep(0, Upkeep::Restart { reboot: true });

/// Begins a change in a cluster with one worker, and stops the operator right after an action.
fn world_at(change: Event, action: &str) -> World {
    let mut world = World::new(&Setup::one_cluster(K3s, 1, 1));
    // The stored objects predate these defaults. Their spec takes the place of this one, and then must start no rollout.
    let spec = &mut world.clusters[0].object.spec;
    (spec.startup_taint, spec.reboot_after_lockout) = (Some(false), Some(false));
    spec.backup.get_or_insert_default().interval = std::time::Duration::ZERO.into();
    spec.rollout.get_or_insert_default().wait_for_workloads =
        Some(std::time::Duration::ZERO.into());
    world.converge().unwrap();
    for event in [run(3, 30), change] {
        world.apply_event(&event).unwrap();
    }
    for _ in 0..400 {
        while world.operate(0).unwrap() {
            if world
                .recent_log()
                .lines()
                .last()
                .is_some_and(|it| it.contains(action))
            {
                world.apply_event(&Event::Crash(0)).unwrap();
                return world;
            }
        }
        for event in [Event::ApplyAll, Event::Pass(5), Event::Probe] {
            world.apply_event(&event).unwrap();
        }
    }
    panic!("no {action}:\n{}", world.recent_log());
}

fn carry_on(world: &mut World, events: &[Event]) {
    let outcome = events
        .iter()
        .chain(&[run(80, 20)])
        .try_for_each(|it| world.apply_event(it));
    outcome.unwrap_or_else(|violation| panic!("{violation}\n{}", world.recent_log()));
}

/// Checks that the worker serves, and returns the number of its commit.
fn commit_in_service(world: &World) -> u32 {
    let (name, log) = (world.hosts.keys().nth(1).unwrap(), world.recent_log());
    let (cluster, host) = (&world.clusters[0], &world.hosts[name]);
    let node = &cluster.nodes[name];
    assert!(
        host.works(world.now) && !node.unschedulable && node.drain.is_none(),
        "{log}"
    );
    let record = NodeChange::of(cluster.configuration_of(name).unwrap());
    assert!(
        record.changing_since.is_none() || record.health_check.has_passed(),
        "{log}"
    );
    host.system
        .as_ref()
        .unwrap()
        .spec
        .reference
        .parse()
        .unwrap()
}

#[test]
fn with_git_cut_for_good_in_any_phase_the_node_ends_in_service() {
    for (phase, change, action) in PHASES {
        let mut world = world_at(change, action);
        carry_on(&mut world, &[Event::ToggleGit]);
        let is_updated = matches!(phase, "drain" | "act" | "verify" | "finish");
        assert_eq!(commit_in_service(&world), u32::from(is_updated), "{phase}");
    }
}

#[test]
fn a_bad_commit_is_rolled_back_without_git_also_if_a_fix_was_being_staged() {
    let fix = [Event::ApplyAll, GOOD, Event::OperateAll];
    for bad in [BAD, push_that_breaks(Component::Kubelet, 0)] {
        for (action, meanwhile) in [
            ("drain m-001", &[][..]),
            ("update c-0-m-001", &[]),
            ("update c-0-m-001", &fix),
        ] {
            let mut world = world_at(bad, action);
            carry_on(&mut world, &[meanwhile, &[Event::ToggleGit]].concat());
            assert_eq!(commit_in_service(&world), 0, "{bad:?} {action}");
            world.recover_and_converge().unwrap();
        }
    }
}

#[test]
fn a_machine_that_comes_or_goes_does_not_retry_a_failed_commit() {
    for rolls_back in [true, false] {
        for edit in [
            Event::Scale(0, 3),
            Event::Scale(0, 1),
            Event::ToggleMachine(1),
        ] {
            let mut setup = Setup::one_cluster(K3s, 1, 2);
            (setup.spare, setup.clusters[0].rolls_back) = (1, rolls_back);
            let mut world = world_after(&setup, &[]);
            carry_on(&mut world, &[push_that_breaks(Component::Kubelet, 0)]);
            carry_on(&mut world, &[edit]);
            let log = world.recent_log();
            assert_eq!(log.matches("activates commit 1").count(), 1, "{log}");
            assert_eq!(
                world.clusters[0].object.status.as_ref().unwrap().phase,
                Some(Phase::Failed),
                "{log}"
            );
            world.recover_and_converge().unwrap();
        }
    }
}

/// Returns the stored objects as their planner writes them for `secretDelivery: Host`, with the hashes of the revision and the
/// attempt. Any other cluster gets a rollout.
fn with_secrets_on_hosts(objects: &str) -> Value {
    let replacements = [
        (r#"token"},"deliver":"Flake"#, r#"token"},"deliver":"Host"#),
        (
            r#"token\"},\"deliver\":\"Flake"#,
            r#"token\"},\"deliver\":\"Host"#,
        ),
        (
            "06b998a62668d65b578f17c63b7f5e5c1a19e8ea264e6b8dd8e238b26392d60c",
            "8d332a592d320ea71600093d3d26bb9c27a5b4ed2debbae873a1981ad1ec24f2",
        ),
        (
            "e101fc48ce8e89a8b68419d535e0ce013c5182e9144b0f06445e95681b62e0ed",
            "296d7bb1eef42647cffc2074619550d258e1de6e55b8015244274e4cfb2f41ee",
        ),
    ];
    let replace = |text: String, (old, new): (&str, &str)| text.replace(old, new);
    replacements
        .into_iter()
        .fold(objects.to_owned(), replace)
        .parse()
        .unwrap()
}

/// Each line of the file has the objects that the planner of 42ea0160 had written at the end of [`world_at`].
#[test]
fn the_objects_of_42ea0160_continue_in_any_phase_without_another_activation() {
    let mut lines = include_str!("phases-42ea0160.jsonl").lines();
    for (phase, change, action) in PHASES {
        let mut old: Value = with_secrets_on_hosts(lines.next().unwrap());
        assert_eq!(old["phase"], phase);
        let mut world = world_at(change, action);
        world.now = world.now.max(old["now"].as_i64().unwrap());
        world.operations = from_value(old["operations"].take()).unwrap();
        let log = world.recent_log();
        let cluster = &mut world.clusters[0];
        cluster.object = from_value(old["cluster"].take()).unwrap();
        cluster.configurations = from_value(old["configurations"].take()).unwrap();
        for (name, node) in &cluster.nodes {
            assert_eq!(
                node.drain.as_ref().map(|it| &*it.attempt),
                old["drains"][name.as_str()].as_str(),
                "{phase}\n{log}"
            );
        }
        carry_on(&mut world, &[]);
        let (log, is_restart) = (world.recent_log(), phase.starts_with("restart"));
        let counts = ["drain m-001", "m-001 activates commit 1", "restart m-001"]
            .map(|it| log.matches(it).count());
        assert_eq!(
            counts,
            [1, usize::from(!is_restart), usize::from(is_restart)],
            "{phase}\n{log}"
        );
        assert_eq!(
            commit_in_service(&world),
            u32::from(!is_restart && !phase.starts_with("undo")),
            "{phase}\n{log}"
        );
    }
}
