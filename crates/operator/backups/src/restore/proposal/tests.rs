use nico_api::etcd_restore::Part;
use nico_distribution::Inspection;
use nico_etcd::{Member, MemberId, Report};

use super::*;
use crate::restore::description::describe;

/// Hosts `a`, `b`, … with one word each: a Raft index, or a state.
fn hosts(words: &str) -> Vec<Host> {
    let host = |(name, word): (char, &str)| {
        let report = Report {
            applied_index: word.parse().unwrap_or(99),
            leader: (word == "quorum").then_some(MemberId(1)),
            members: Vec::from_iter((word != "learner").then(Member::default)),
            ..Report::default()
        };
        let etcd = match word {
            "empty" => LocalEtcd::NoData,
            "down" => LocalEtcd::Down(String::new()),
            _ => LocalEtcd::Running(report),
        };
        let survey = Survey {
            inspection: Inspection {
                distribution: Some(Distribution::K3s),
                etcd,
                ..Inspection::default()
            },
            has_system: word != "empty",
            version: Some("v1.33.4+k3s1".to_owned()),
            ..Survey::default()
        };
        let stale = Mark {
            restore: "earlier".to_owned(),
            distribution: String::new(),
            part: Part::Returning,
            is_stale: true,
            keeps: None,
            restarts_pods: false,
        };
        Host {
            name: name.to_string(),
            is_selected: word != "leaving",
            mark: (word == "stale").then_some(stale),
            survey: (word != "off").then_some(survey),
        }
    };
    ('a'..).zip(words.split(' ')).map(host).collect()
}

fn outcome(choice: Result<Choice, Refusal>) -> String {
    match choice {
        Ok(choice) => choice.machine,
        Err(Refusal::NotYet(cause)) => format!("not yet: {cause}"),
        Err(Refusal::Final(cause)) => cause,
    }
}

#[test]
fn a_recovery_chooses_the_voter_with_the_newest_data() {
    for (words, named, expected) in [
        ("off 7 off", None, "b"),
        ("5 9 7 off off", None, "b"),
        ("5 9 off off off", Some("a"), "a"),
        ("off down empty", None, "b"),
        ("learner stale 3", None, "c"),
        ("stale off off", Some("a"), "a"),
        (
            "stale off empty",
            None,
            "no control plane node responds with current etcd data",
        ),
        (
            "5 down off off off",
            None,
            "not yet: etcd does not run on b",
        ),
        (
            "5 quorum off",
            None,
            "etcd has a quorum, according to its member on b",
        ),
        (
            "5 off off",
            Some("x"),
            "x is not one of its control plane machines",
        ),
    ] {
        let outcome = outcome(survivor(&hosts(words), named, true));
        assert!(
            outcome == expected || expected.len() > 1 && outcome.starts_with(expected),
            "{words}: {outcome}"
        );
    }
    // The others may only be unreachable over SSH.
    assert!(
        outcome(survivor(&hosts("5 off off"), None, false))
            .starts_with("not yet: the cluster's API")
    );
}

#[test]
fn a_restore_chooses_a_host_that_can_open_the_backup() {
    for (words, distribution, version, expected) in [
        ("off empty 5", "k3s", "v1.33.1", "c"),
        ("leaving empty", "k3s", "v1.33.1", "b"),
        ("5", "k3s", "v1.32.0", "a"),
        (
            "5",
            "k3s",
            "v1.34.0",
            "a: it has Kubernetes v1.33.4+k3s1, which cannot open a backup from v1.34.0",
        ),
        ("5", "k3s", "v1.31.0", "a: it has Kubernetes"),
        (
            "5",
            "k0s",
            "v1.33.1",
            "a: it runs k3s, but the backup is from k0s",
        ),
        ("5", "other", "v1.33.1", "NICO can restore only"),
        (
            "off leaving",
            "k3s",
            "v1.33.1",
            "not yet: no control plane machine",
        ),
    ] {
        let backup = Manifest {
            distribution: Some(distribution.to_owned()),
            kubernetes_version: Some(version.to_owned()),
            ..Manifest::default()
        };
        let outcome = outcome(target(&hosts(words), None, &backup));
        assert!(
            outcome == expected || expected.len() > 1 && outcome.starts_with(expected),
            "{words}: {outcome}"
        );
    }
}

fn backup_of(distribution: Distribution) -> Manifest {
    Manifest {
        distribution: Some(distribution.to_string()),
        incarnation: Some("aaaa".to_owned()),
        snapshot_bytes: 100_000_000,
        ..Manifest::default()
    }
}

#[test]
fn what_would_fail_later_is_refused_beforehand() {
    type Change = fn(&mut Survey);
    let cases: [(Change, &str, &str); 5] = [
        (|it| it.free_bytes = Some(500_000_000), "Ok", "Ok"),
        (|it| it.free_bytes = Some(400_000_000), "disk space", "Ok"),
        (
            |it| (it.free_bytes, it.data_bytes) = (Some(1 << 30), 1 << 30),
            "Ok",
            "disk space",
        ),
        (
            |it| (it.keeps_ca, it.ca) = (true, Some("bbbb".into())),
            "another CA",
            "Ok",
        ),
        (
            |it| it.recovery_problem = Some("no flock".into()),
            "Ok",
            "a: no flock",
        ),
    ];
    for (change, restore, recovery) in cases {
        let mut hosts = hosts("7");
        change(hosts[0].survey.as_mut().unwrap());
        let results = [
            target(&hosts, None, &backup_of(Distribution::K3s)),
            survivor(&hosts, None, true),
        ];
        let results = results.map(|it| format!("{it:?}"));
        assert!(
            results[0].contains(restore) && results[1].contains(recovery),
            "{results:?}"
        );
    }
}

#[test]
fn the_plan_says_what_happens_to_workers_and_pods() {
    use Distribution::{K3s, Kubeadm, Rke2};
    for (distribution, ca, expected) in [
        (Kubeadm, "aaaa11", ["workers restart", "keep running"]),
        (Kubeadm, "bbbb11", ["they are emptied", "first, as undo"]),
        (K3s, "bbbb11", ["workers restart", "All containers restart"]),
        (Rke2, "aaaa11", ["are killed", "All containers restart"]),
    ] {
        let (mut hosts, backup) = (hosts("quorum"), backup_of(distribution));
        let survey = hosts[0].survey.as_mut().unwrap();
        (survey.ca, survey.raises_revision) = (Some(ca.to_owned()), distribution == Kubeadm);
        let choice = Choice {
            machine: "a".to_owned(),
            distribution,
        };
        let plan = describe(&hosts, &choice, Some(("b", &backup)), Some("undo")).join("\n");
        assert!(expected.iter().all(|it| plan.contains(it)), "{plan}");
    }
}

#[test]
fn a_plan_names_an_awaited_approval_and_a_rotation_that_it_undoes() {
    use crate::restore::plan::{Action, Observed, plan};
    for (host, ca, token, expected) in [
        ("off", "same", "old", "needs `nico approve home`"),
        ("empty", "same", "new", "NICO has rotated it."),
        ("empty", "same", "old", "Volumes are not restored."),
        ("empty", "other", "new", "Volumes are not restored."),
    ] {
        let mut observed = Observed {
            hosts: hosts(host),
            backup: Some("backup".to_owned()),
            manifest: Some(Ok(Manifest {
                distribution: Some("k3s".to_owned()),
                incarnation: Some("same".to_owned()),
                token: Some(TokenId::of("old")),
                ..Manifest::default()
            })),
            token: Some(TokenId::of(token)),
            awaited_approval: Some("`nico approve home`".to_owned()),
            ..Observed::default()
        };
        if let Some(survey) = &mut observed.hosts[0].survey {
            survey.ca = Some(ca.to_owned());
        }
        let [Action::Report(status)] = &plan(&observed, observed.created)[..] else {
            panic!("no report");
        };
        let last = status.plan.last().or(status.message.as_ref()).unwrap();
        assert!(last.ends_with(expected), "{last}");
    }
}
