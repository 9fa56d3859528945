//! A control plane that comes back without its data.

use super::*;

#[test]
fn an_empty_cluster_is_left_alone_until_a_user_accepts_it() {
    let meanwhile: [&[Event]; 5] = [
        &[],
        &[Event::DeleteKubeconfig(0)],
        &[Event::Push(0, Quality::Upgrade), Event::Crash(0)],
        &[Event::OperateAll, Event::PowerOff(0), Event::Crash(0)],
        &[
            Event::DeleteKubeconfig(0),
            Event::DeleteConfigurations(None),
        ],
    ];
    for (distribution, events) in [K3s, Kubeadm]
        .into_iter()
        .flat_map(|it| meanwhile.map(|events| (it, events)))
    {
        let mut world = world_after(&Setup::one_cluster(distribution, 1, 2), &[]);
        world.lose_data(0);
        let mut events = events.iter().chain(const { &[run(20, 30)] });
        let outcome = events
            .try_for_each(|it| world.apply_event(it))
            .and_then(|()| {
                world.approve_empty_cluster(0);
                world.recover_and_converge()
            });
        outcome.unwrap_or_else(|violation| panic!("{violation}\n{}", world.recent_log()));
        assert_eq!(world.clusters[0].loss, None);
    }
}
