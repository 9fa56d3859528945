use super::*;

const ASK: Likeness = Likeness::Undecided { is_presumed: false };
const PRESUME: Likeness = Likeness::Undecided { is_presumed: true };

/// Builds a host from one character each for its address, host key, machine ID, boot ID and firmware
/// UUID. `-` is an unknown ID.
fn host(name: &str, ids: &str, standing: Standing) -> Host {
    let id = |index| ids.get(index..=index).filter(|it| *it != "-");
    let id = |index| id(index).map(str::to_owned);
    Host {
        namespace: "default".to_owned(),
        name: name.to_owned(),
        endpoint: id(0).unwrap_or_default(),
        ids: Ids {
            host_keys: id(1).into_iter().collect(),
            machine_id: id(2),
            boot_id: id(3),
            system_uuid: id(4),
        },
        standing,
        ..Host::default()
    }
}

#[test]
fn a_new_machine_is_compared_by_all_its_ids() {
    use Likeness::{Different, Same};
    let known = host("old", "aaaaa", Standing::Unique);
    for (case, ids, expected) in [
        ("the same address", "aaaaa", Same),
        ("a second address", "baaaa", Same),
        ("a second SSH server", "bbaaa", Same),
        ("another host", "bbbbb", Different),
        ("boards with one firmware UUID", "bbbba", Different),
        ("containers on one kernel", "bbbaa", Different),
        ("a cloned virtual machine", "baabb", Different),
        ("a clone of a running virtual machine", "baaab", Different),
        ("a reboot with a new address, or a clone", "baab-", PRESUME),
        ("the same, with a new machine ID", "babba", PRESUME),
        ("an image with a host key", "babb-", ASK),
        ("an image with a machine ID", "bbab-", ASK),
        ("an address that DHCP has reused", "abbb-", ASK),
    ] {
        let new = host("new", ids, Standing::Unknown);
        assert_eq!(new.compare(&known, None), expected, "{case}");
    }
}

#[test]
fn only_proof_turns_a_working_machine_into_a_duplicate() {
    let known = host("old", "aaaa-", Standing::Unique);
    let compare = |host: Host| host.compare(&known, None);
    let clone = |standing| host("new", "baab-", standing);
    assert_eq!(compare(clone(Standing::Unique)), Likeness::Different);
    assert_eq!(compare(clone(Standing::Duplicate)), PRESUME);
    let restored = Host {
        is_claimed: true,
        ..clone(Standing::Unknown)
    };
    assert_eq!(compare(restored), ASK);
    assert_eq!(
        compare(host("new", "baaa-", Standing::Unique)),
        Likeness::Same
    );
}

#[test]
fn the_host_names_its_machine_after_a_restore_without_facts() {
    let (old, new) = (
        host("old", "a----", Standing::Unknown),
        host("new", "baaaa", Standing::Unknown),
    );
    assert_eq!(new.compare(&old, None), Likeness::Different);
    assert_eq!(new.compare(&old, Some(("default", "old"))), PRESUME);
}

#[test]
fn use_counts_more_than_age_and_exactly_one_machine_wins() {
    type Advantage = fn(&mut Host);
    let advantages: [(&str, Advantage); 5] = [
        ("older", |host| host.created = Some(Timestamp::MIN)),
        ("unique", |host| host.standing = Standing::Unique),
        ("owner", |host| host.name = "owner".to_owned()),
        ("configured", |host| host.is_configured = true),
        ("claimed", |host| host.is_claimed = true),
    ];
    let owner = Some(("default", "owner"));
    let plain = |name| Host {
        created: Some(Timestamp::MAX),
        ..host(name, "aaaaa", Standing::Unknown)
    };
    assert!(plain("a").outranks(&plain("z"), owner));
    for (index, (stronger, give)) in advantages.iter().enumerate() {
        for (weaker, give_other) in &advantages[..index] {
            let (mut winner, mut loser) = (plain("z"), plain("a"));
            give(&mut winner);
            give_other(&mut loser);
            assert!(winner.outranks(&loser, owner), "{stronger} over {weaker}");
            assert!(!loser.outranks(&winner, owner), "{weaker} over {stronger}");
        }
    }
}
