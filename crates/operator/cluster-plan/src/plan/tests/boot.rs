//! Rollouts of a system that a host could not boot.

use super::*;

const MACHINES: [&str; 5] = ["cp-01", "cp-02", "cp-03", "w-01", "w-02"];

#[test]
fn a_system_that_one_host_cannot_boot_is_activated_on_none() {
    for machine in ["cp-03", "w-02"] {
        let mut world = home().applied().with_secrets();
        let nodes = MACHINES.map(|name| Node {
            name: name.to_owned(),
            ready: true,
            ..Node::default()
        });
        world.observed.workload = reachable(nodes.to_vec());
        world.step();
        push(&mut world, "b");
        world.step();
        world.apply_all();
        assert_eq!(action_names(&world), ["drain w-01"]);

        stall(&mut world, machine, "Unbootable", "set boot.initrd.luks");
        assert_eq!(world.step().actions, [], "{machine}");
        assert_eq!(world.plan().status.phase, Some(Phase::Failed));
        let (_, reason, message) = condition(&world, kind::ROLLING_OUT);
        assert_eq!(reason, "NodeFailed");
        let failure = format!("{machine} failed at Apply: Unbootable: set boot.initrd.luks");
        assert!(message.contains(&failure), "{message}");

        push(&mut world, "c");
        assert_eq!(
            action_names(&world),
            MACHINES.map(|it| format!("stage {it}"))
        );
    }
}
