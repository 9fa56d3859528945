use proptest::prelude::*;
use proptest::sample::select;

use super::*;

const SECRETS: [&str; 3] = ["old", "manifest", "new"];
const HOSTS: [&str; 7] = [
    "unchecked",
    "off",
    "spare-off",
    "rejected",
    "accepted",
    "both",
    "rotated",
];
const REPOSITORIES: [&str; 7] = [
    "absent", "outdated", "unpushed", "mixed", "pushed", "applied", "blocked",
];
const ROLLOUTS: [&str; 3] = ["idle", "running", "stopped"];

/// Builds a snapshot from the words for the Secret, the repository, the rollout and each host. Hosts run the commit
/// `applied`, except for a spare one, which has no configuration.
fn observed(line: &str) -> Observed {
    let words = Vec::from_iter(line.split_whitespace());
    let host = |(index, word): (usize, &&str)| Host {
        name: format!("h{index}"),
        commit: (*word != "spare-off").then(|| "applied".to_owned()),
        state: match *word {
            "unchecked" => HostState::Unchecked,
            "off" | "spare-off" => HostState::Unreachable("no route".to_owned()),
            "rejected" => HostState::NewKeyRejected("read-only".to_owned()),
            "accepted" => HostState::NewKeyAccepted,
            "both" => HostState::OldKeyAccepted(None),
            _ => HostState::Rotated,
        },
    };
    Observed {
        secret: match words[0] {
            "old" => SecretState::Old,
            "new" => SecretState::New,
            manager => SecretState::OldInManifest {
                manager: manager.to_owned(),
            },
        },
        repository: match words[1] {
            "absent" => RepositoryState::Absent,
            "outdated" => RepositoryState::Outdated(vec!["authorized_keys".to_owned()]),
            "unpushed" | "mixed" => RepositoryState::Unpushed {
                is_pushable: words[1] == "unpushed",
            },
            "blocked" => RepositoryState::Blocked("the push was rejected".to_owned()),
            head => RepositoryState::Published {
                head: head.to_owned(),
            },
        },
        rollout: match words[2] {
            "idle" => Rollout::Idle,
            "running" => Rollout::Running("1 of 2".to_owned()),
            _ => Rollout::Stopped("home is paused".to_owned()),
        },
        hosts: words[3..].iter().enumerate().map(host).collect(),
        may_push: true,
        may_wait: true,
    }
}

#[test]
fn each_state_has_its_step() {
    for (line, expected) in [
        ("old outdated idle rotated unchecked", "Authorize([1])"),
        ("old outdated idle accepted off", "Switch"),
        ("old absent idle", "Switch"),
        (
            "old outdated idle off off",
            "the old key is still in authorized_keys",
        ),
        // The hosts ignore the user's authorized_keys, so the commit has to bring the new key.
        ("old outdated idle rejected", "Commit"),
        ("old pushed idle rejected", "Wait"),
        (
            "manifest outdated idle accepted",
            "put the new private key into that manifest",
        ),
        ("new outdated idle off accepted rejected", "Revoke([1])"),
        ("new outdated idle rotated", "Commit"),
        ("new unpushed idle both", "Push"),
        ("new mixed idle rotated", "run `git push`"),
        ("new blocked idle both", "the push was rejected"),
        (
            "new absent idle both rotated both",
            "declares it: h0, h2; run this command in a clone",
        ),
        ("new pushed idle both spare-off", "Wait"),
        ("new pushed running both off", "--skip h1"),
        ("new pushed stopped both", "home is paused"),
        (
            "new applied idle both",
            "must not declare the old one anywhere else",
        ),
        ("new applied running rotated", "Wait"),
        ("new pushed stopped rotated", "Finish"),
        ("new absent idle rotated", "Finish"),
    ] {
        let step = format!("{:?}", next(&observed(line)));
        assert!(step.contains(expected), "{line}: {step}");
    }
}

proptest! {
    #[test]
    fn no_step_locks_nico_out_or_finishes_early(
        secret in select(&SECRETS[..]),
        repository in select(&REPOSITORIES[..]),
        rollout in select(&ROLLOUTS[..]),
        hosts in prop::collection::vec(select(&HOSTS[..]), 0..4),
        may_push: bool,
        may_wait: bool,
    ) {
        // A host gets into these states only after the switch.
        prop_assume!(secret == "new" || !hosts.iter().any(|it| ["both", "rotated"].contains(it)));
        let line = format!("{secret} {repository} {rollout} {}", hosts.join(" "));
        match next(&Observed { may_push, may_wait, ..observed(&line) }) {
            Step::Revoke(positions) => {
                prop_assert!(secret == "new" && positions.iter().all(|&it| hosts[it] == "accepted"));
            }
            Step::Switch => prop_assert_eq!(secret, "old"),
            Step::Push => prop_assert!(may_push && repository == "unpushed"),
            Step::Wait => prop_assert!(may_wait),
            Step::Finish => {
                prop_assert!(secret == "new" && rollout != "running");
                prop_assert!(["absent", "pushed", "applied"].contains(&repository));
                prop_assert!(hosts.iter().all(|it| *it == "rotated"));
            }
            Step::Stop(tasks) => prop_assert!(!tasks.is_empty()),
            Step::Authorize(_) | Step::Commit(_) => {}
        }
    }
}
