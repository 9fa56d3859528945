//! Inspection and removal of real etcd members.

use std::fs;

use nico_distribution::Distribution::{K0s, K3s, Kubeadm, Rke2};
use nico_distribution::LocalEtcd;
use nico_distribution::script::{defragment_etcd, holds_quorum, leave_etcd, remove_etcd_member};
use nico_etcd::{EtcdStatus, Health, MemberId};

use crate::cluster::{Cluster, eventually};
use crate::host::has;

#[test]
fn members_alarms_and_a_lost_quorum_are_reported() {
    if !has(&["curl", "etcd"]) {
        return;
    }
    let mut cluster = Cluster::start(&[K3s, Kubeadm, K0s]);
    let full = cluster.members[1].report_of(3).id;
    let alarm = format!(
        r#"{{"action":"ACTIVATE","memberID":"{}","alarm":"NOSPACE"}}"#,
        full.0
    );
    cluster.post("maintenance/alarm", &alarm);
    let reports = [0, 1, 2].map(|index| {
        cluster.members[index]
            .report(|it| it.leader.is_some() && it.members.len() == 3 && !it.alarms.is_empty())
    });
    assert!(reports.iter().all(|it| it.term > 0 && it.applied_index > 0));
    let status = EtcdStatus::from_reports(&reports.each_ref()).unwrap();
    for (index, health) in [
        (0, Health::Healthy),
        (1, Health::Alarm("NOSPACE".to_owned())),
        (2, Health::Healthy),
    ] {
        let mut members = status.members.iter();
        let (member, found) = members.find(|it| it.0.id == reports[index].id).unwrap();
        assert_eq!(member.name, format!("cp-{index}"));
        assert_eq!(member.peer_urls, [cluster.members[index].peer_url.clone()]);
        assert_eq!((member.is_learner, found), (false, &health));
    }

    let space = reports[0].space;
    assert!(
        0 < space.in_use && space.in_use <= space.size && space.quota == 2 << 30,
        "{space:?}"
    );
    for member in &cluster.members {
        member.host.succeeds(&defragment_etcd());
        assert_eq!(member.report_of(3).alarms, []);
    }

    cluster.members[1].stop();
    cluster.members[2].stop();
    let stopped = &cluster.members[1].host;
    let etcd = stopped.inspect().etcd;
    assert!(
        matches!(&etcd, LocalEtcd::Down(cause) if cause.contains("connect")),
        "{etcd:?}"
    );
    stopped.fails(&leave_etcd(), "cannot leave etcd: ");

    let survivor = &cluster.members[0];
    survivor.report(|it| it.leader.is_none() && it.members.len() == 3);
    let failure = format!("cannot remove etcd member {full}: etcdserver: no leader");
    survivor.host.fails(&remove_etcd_member(full), &failure);
    survivor
        .host
        .fails(&leave_etcd(), "cannot leave etcd: etcdserver: no leader");
}

#[test]
fn a_member_holds_the_quorum_only_while_one_of_three_is_down() {
    if !has(&["curl", "etcd"]) {
        return;
    }
    let holders = |cluster: &Cluster| {
        let hosts = cluster.members.iter().map(|it| &it.host);
        hosts
            .filter(|it| it.run_for(20, &holds_quorum()).status.success())
            .count()
    };
    let mut cluster = Cluster::start(&[K3s, Kubeadm, K0s]);
    for member in &cluster.members {
        member.report_of(3);
    }
    assert_eq!(holders(&cluster), 0);
    cluster.members[0].stop();
    eventually("both others hold it", || {
        (holders(&cluster) == 2).then_some(())
    });
    cluster.members[1].stop();
    assert_eq!(holders(&cluster), 0);

    let single = Cluster::start(&[K3s]);
    single.members[0].report_of(1);
    assert_eq!(holders(&single), 0);
}

#[test]
fn members_are_removed_until_one_is_left() {
    if !has(&["curl", "etcd"]) {
        return;
    }
    let mut cluster = Cluster::start(&[Rke2, Kubeadm, K3s]);
    let lost = cluster.members[2].report_of(3).id;
    cluster.members[2].stop();
    for absent_or_lost in [lost, lost, MemberId(u64::MAX)] {
        cluster.members[0]
            .host
            .succeeds(&remove_etcd_member(absent_or_lost));
    }
    let own = cluster.members[0].report_of(2).id;

    let leaving = &cluster.members[1].host;
    leaving.succeeds(&leave_etcd());
    assert_eq!(cluster.members[0].report_of(1).members[0].id, own);
    eventually("the removed member stops", || {
        matches!(leaving.inspect().etcd, LocalEtcd::Down(_)).then_some(())
    });
    leaving.succeeds(&leave_etcd());

    for script in [leave_etcd(), remove_etcd_member(own)] {
        cluster.members[0]
            .host
            .fails(&script, "the only voting member");
    }

    // This host was stopped before its removal, and knows no member to ask.
    let lost = &cluster.members[2].host;
    lost.fails(&leave_etcd(), "cannot leave etcd: ");
    lost.write("/var/lib/rancher/k3s/server/db/etcd/tombstone", "");
    lost.succeeds(&leave_etcd());
}

#[test]
fn a_learner_is_reported_and_leaves_once_it_votes() {
    if !has(&["curl", "etcd"]) {
        return;
    }
    let mut cluster = Cluster::start(&[K3s]);
    cluster.add_learner(K0s);
    let [voter, learner] = &cluster.members[..] else {
        unreachable!()
    };
    let id = learner.report(|it| it.leader.is_some()).id;
    let members = voter.report_of(2).members;
    assert!(members.iter().all(|it| it.is_learner == (it.id == id)));
    voter.host.fails(&leave_etcd(), "the only voting member");
    learner.host.fails(&leave_etcd(), "still a learner");

    std::thread::scope(|scope| {
        scope.spawn(|| learner.host.succeeds(&leave_etcd()));
        cluster.post("cluster/member/promote", &format!(r#"{{"ID":"{}"}}"#, id.0));
    });
    voter.report_of(1);

    fs::remove_file(voter.host.command("curl")).unwrap();
    assert_eq!(voter.host.inspect().etcd, LocalEtcd::Unknown);
    voter.host.fails(&leave_etcd(), "curl is not installed");
}

#[test]
fn a_stopped_member_asks_its_initial_peers_whether_it_was_removed() {
    if !has(&["curl", "etcd"]) {
        return;
    }
    let mut cluster = Cluster::start(&[K3s, K3s, Kubeadm]);
    let id = cluster.members[2].report_of(3).id;
    cluster.members[2].stop();
    let (first, stopped) = (&cluster.members[0], &cluster.members[2]);
    let path = "/etc/kubernetes/manifests/etcd.yaml";
    let manifest = format!(
        "    - --initial-advertise-peer-urls={own}\n    - --initial-cluster=cp-0={},cp-2={own}\n{}",
        first.peer_url,
        fs::read_to_string(stopped.host.path(path)).unwrap(),
        own = stopped.peer_url,
    );
    stopped.host.write(path, &manifest);

    stopped.host.fails(&leave_etcd(), "cannot leave etcd: ");
    first.host.succeeds(&remove_etcd_member(id));
    stopped.host.succeeds(&leave_etcd());
}
