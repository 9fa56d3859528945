//! The names of the objects that a cluster owns. Names are deterministic, so a repeated action never
//! creates a duplicate.

use sha2::{Digest, Sha256};

/// The longest name of a Kubernetes object.
const MAX_NAME: usize = 253;

/// The longest value of a label.
const MAX_LABEL_VALUE: usize = 63;

/// Name of the NixosConfiguration of a machine: `<cluster>-<machine>`.
pub fn configuration(cluster: &str, machine: &str) -> String {
    shorten(format!("{cluster}-{machine}"), MAX_NAME)
}

/// Name of the Secret with the join token.
pub fn join_token(cluster: &str) -> String {
    shorten(format!("{cluster}-join-token"), MAX_NAME)
}

/// Name of the Secret with the kubeconfig.
pub fn kubeconfig(cluster: &str) -> String {
    shorten(format!("{cluster}-kubeconfig"), MAX_NAME)
}

/// Name of the MachineOperation that removes an etcd member.
pub(crate) fn etcd_member_removal(cluster: &str, member: nico_etcd::MemberId) -> String {
    shorten(format!("{cluster}-remove-etcd-{member}"), MAX_NAME)
}

/// Name of the MachineOperation with which a cluster defragments a machine's etcd member.
pub(crate) fn defragmentation(cluster: &str, machine: &str) -> String {
    shorten(format!("{cluster}-defrag-{machine}"), MAX_NAME)
}

/// Name of the MachineOperation for one attempt to join a machine: `<cluster>-join-<machine>-<attempt>`.
pub fn join(cluster: &str, machine: &str, attempt: u32) -> String {
    let suffix = format!("-{attempt}");
    shorten(format!("{cluster}-join-{machine}"), MAX_NAME - suffix.len()) + &suffix
}

/// Name of the MachineOperation that restarts or repairs a machine. `occasion` differs from one to the next.
pub(crate) fn operation(cluster: &str, verb: &str, machine: &str, occasion: &str) -> String {
    let hash = &hex::encode(Sha256::digest(occasion))[..6];
    shorten(format!("{cluster}-{verb}-{machine}-{hash}"), MAX_NAME)
}

/// The number of the attempt in a name from [`join`].
pub(crate) fn join_attempt(name: &str) -> Option<u32> {
    name.rsplit_once('-')?.1.parse().ok()
}

/// Name of the copy of a Secret that a cluster's machines use. The name changes with the content.
pub fn secret_copy(secret: &str, cluster: &str, content_hash: &str) -> String {
    let hash = content_hash.trim_start_matches("sha256:");
    let hash = hash.get(..10).unwrap_or(hash);
    shorten(format!("{secret}.{cluster}.{hash}"), MAX_NAME)
}

/// Name that stands for a machine's own SSH key. No Secret has it: the key exists only as a [`machine_key_copy`].
pub fn machine_key(machine: &str) -> String {
    format!("nico-key-of-{machine}")
}

/// Name of the Secret with a machine's own SSH key. It changes with `login`, which is the [`secret_copy`] of the
/// key from which the machine's key is derived.
pub fn machine_key_copy(machine: &str, cluster: &str, login: &str) -> String {
    secret_copy(&machine_key(machine), cluster, &content_hash(login))
}

/// Whether one of two Secrets is a copy of the other, judging by their names.
pub fn are_copies(one: &str, other: &str) -> bool {
    let is_copy_of = |copy: &str, secret: &str| {
        let rest = copy.strip_prefix(secret);
        rest.is_some_and(|rest| rest.starts_with('.'))
    };
    is_copy_of(one, other) || is_copy_of(other, one)
}

/// A cluster's name as the value of a label.
pub fn label_value(cluster: &str) -> String {
    shorten(cluster.to_owned(), MAX_LABEL_VALUE)
}

/// Returns `text`, or, if it is longer than `max` bytes, a prefix followed by a hash of the whole.
fn shorten(text: String, max: usize) -> String {
    if text.len() <= max {
        return text;
    }
    let hash = &hex::encode(Sha256::digest(&text))[..10];
    let mut end = max - hash.len() - 1;
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    let beginning = text[..end].trim_end_matches(['-', '.']);
    format!("{beginning}-{hash}")
}

/// `sha256:` and the hash of `text`.
pub fn content_hash(text: &str) -> String {
    format!("sha256:{}", hex::encode(Sha256::digest(text)))
}

/// Derives an incarnation from something that identifies a cluster, such as its CA.
pub fn incarnation(identity: &[u8]) -> String {
    hex::encode(&Sha256::digest(identity)[..4])
}

/// Shortens a commit ID to seven digits. Other references are returned unchanged.
pub fn short(revision: &str) -> &str {
    let is_commit = revision.len() >= 40 && revision.bytes().all(|byte| byte.is_ascii_hexdigit());
    match is_commit {
        true => &revision[..7],
        false => revision,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use nico_api::names::MachineName;
    use proptest::prelude::*;

    #[test]
    fn short_names_are_not_hashed() {
        assert_eq!(configuration("home", "cp-01"), "home-cp-01");
        assert_eq!(join_token("home"), "home-join-token");
        assert_eq!(kubeconfig("home"), "home-kubeconfig");
        assert_eq!(label_value("home"), "home");
    }

    #[test]
    fn long_names_with_the_same_prefix_stay_distinct() {
        let machine = |last: char| format!("{}{last}", "m".repeat(250));
        let name = |last| configuration("home", &machine(last));
        assert_ne!(name('a'), name('b'));
        assert_eq!(name('a').len(), MAX_NAME);
    }

    proptest! {
        #[test]
        fn every_generated_name_is_valid(
            cluster in "[a-z0-9]([-a-z0-9.]{0,250}[a-z0-9])?",
            machine in "[a-z0-9]([-a-z0-9.]{0,250}[a-z0-9])?",
        ) {
            prop_assume!(cluster.parse::<MachineName>().is_ok() && machine.parse::<MachineName>().is_ok());
            for name in [configuration(&cluster, &machine), join_token(&cluster), kubeconfig(&cluster)] {
                prop_assert!(name.parse::<MachineName>().is_ok(), "{}", name);
            }
            let value = label_value(&cluster);
            prop_assert!(value.len() <= MAX_LABEL_VALUE);
            prop_assert!(value.ends_with(|c: char| c.is_ascii_alphanumeric()));
        }
    }
}
