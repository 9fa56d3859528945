//! The list of issued kubeconfigs, and the rules that decide whether one is accepted. No I/O.
//!
//! A client certificate is accepted only if its fingerprint is listed. The CA's signature is not
//! enough, because everyone who has had a backup can sign with the CA.

use std::collections::BTreeSet;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::login::Role;

/// The name of `admin.kubeconfig` and of all its copies.
pub(crate) const ADMIN: &str = "admin";
/// The name of `admin.kubeconfig` in an encrypted data directory. The file is not encrypted, so it
/// works only on the server's host.
pub(crate) const LOCAL: &str = "local";
/// The name under which the server itself acts.
pub(crate) const SERVER: &str = "nico-server";

/// The ID of the entry for the kubeconfigs of earlier releases, which recorded no fingerprints.
const UNLISTED: &str = "unlisted";

/// A kubeconfig that the server has issued.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Issued {
    /// Distinguishes kubeconfigs that had the same name.
    pub id: String,
    /// The name in the audit log.
    pub name: String,
    /// The permissions.
    pub role: Role,
    /// The time at which it was issued.
    pub created: Timestamp,
    /// The time from which it is refused.
    pub expires: Option<Timestamp>,
    /// The name of the kubeconfig with which it was created.
    pub created_by: Option<String>,
    /// The time at which it was revoked.
    pub revoked: Option<Timestamp>,
    /// The SHA-256 fingerprints of its client certificates.
    pub fingerprints: BTreeSet<String>,
}

/// Whether a kubeconfig is accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum State {
    /// It is accepted.
    Valid,
    /// Its lifetime has ended.
    Expired,
    /// It was revoked.
    Revoked,
}

/// The credential that a request presents.
#[derive(Clone, Debug)]
pub(crate) enum Credential {
    Certificate {
        fingerprint: String,
        /// Whether its subject has the group `system:masters`.
        is_master: bool,
        is_from_this_host: bool,
    },
    /// A ServiceAccount token. The API server verifies its signature.
    Token { issued: Timestamp },
}

/// The reason why a credential is not accepted.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Refusal {
    #[error("the kubeconfig {0:?} was revoked at {1:.0}; {ADVICE}")]
    Revoked(String, Timestamp),
    #[error("the kubeconfig {0:?} expired at {1:.0}; {ADVICE}")]
    Expired(String, Timestamp),
    #[error("this kubeconfig works only on the server's host; {ADVICE}")]
    OtherHost,
    #[error("the server has no record of this kubeconfig; {ADVICE}")]
    Unknown,
    #[error("all ServiceAccount tokens from before {0:.0} were revoked; create a new token")]
    TokenRevoked(Timestamp),
}

const ADVICE: &str = "an administrator can issue a new one with `nico server kubeconfig create`";

/// All kubeconfigs that were ever issued with one CA.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Registry {
    pub(crate) kubeconfigs: Vec<Issued>,
    /// ServiceAccount tokens that were issued before this time are refused.
    tokens_revoked: Option<Timestamp>,
}

impl Issued {
    /// Returns an entry without a certificate, an expiry or a creator.
    pub(crate) fn new(name: &str, role: Role, now: Timestamp) -> Self {
        Self {
            id: uuid::Uuid::new_v4().to_string(),
            name: name.to_owned(),
            role,
            created: now,
            expires: None,
            created_by: None,
            revoked: None,
            fingerprints: BTreeSet::new(),
        }
    }

    /// Returns the state at a time.
    pub fn state(&self, now: Timestamp) -> State {
        match (self.revoked, self.expires) {
            (Some(_), _) => State::Revoked,
            (None, Some(expires)) if expires <= now => State::Expired,
            (None, _) => State::Valid,
        }
    }
}

impl Registry {
    /// Returns the registry for a CA that an earlier release created.
    pub(crate) fn of_earlier_release(now: Timestamp) -> Self {
        Self {
            kubeconfigs: vec![Issued {
                id: UNLISTED.to_owned(),
                ..Issued::new(ADMIN, Role::Admin, now)
            }],
            tokens_revoked: None,
        }
    }

    /// Checks a credential, and returns its kubeconfig if it is a certificate.
    pub(crate) fn check(
        &self,
        credential: &Credential,
        now: Timestamp,
    ) -> Result<Option<&Issued>, Refusal> {
        let (fingerprint, is_master, is_from_this_host) = match credential {
            Credential::Token { issued } => {
                return match self.tokens_revoked.filter(|revoked| issued <= revoked) {
                    Some(revoked) => Err(Refusal::TokenRevoked(revoked)),
                    None => Ok(None),
                };
            }
            Credential::Certificate {
                fingerprint,
                is_master,
                is_from_this_host,
            } => (fingerprint, *is_master, *is_from_this_host),
        };
        let all = || self.kubeconfigs.iter();
        let found = all()
            .find(|it| it.fingerprints.contains(fingerprint))
            .or_else(|| all().find(|it| it.id == UNLISTED && is_master))
            .ok_or(Refusal::Unknown)?;
        match (found.revoked, found.expires) {
            (Some(time), _) => Err(Refusal::Revoked(found.name.clone(), time)),
            (_, Some(time)) if time <= now => Err(Refusal::Expired(found.name.clone(), time)),
            _ if found.name == LOCAL && !is_from_this_host => Err(Refusal::OtherHost),
            _ => Ok(Some(found)),
        }
    }

    /// Returns the kubeconfigs that are accepted.
    pub(crate) fn valid(&self, now: Timestamp) -> impl Iterator<Item = &Issued> {
        let all = self.kubeconfigs.iter();
        all.filter(move |it| it.state(now) == State::Valid)
    }

    /// Adds a certificate to the valid kubeconfig with this name, or to a new admin kubeconfig.
    pub(crate) fn add_certificate(&mut self, name: &str, fingerprint: String, now: Timestamp) {
        let is_it = |it: &Issued| it.name == name && it.state(now) == State::Valid;
        let index = self.kubeconfigs.iter().position(is_it).unwrap_or_else(|| {
            self.kubeconfigs.push(Issued::new(name, Role::Admin, now));
            self.kubeconfigs.len() - 1
        });
        self.kubeconfigs[index].fingerprints.insert(fingerprint);
    }

    /// Returns `name` and the names of all kubeconfigs that were created with it, directly or not.
    pub(crate) fn lineage(&self, name: &str) -> BTreeSet<String> {
        let (mut names, mut next) = (BTreeSet::new(), vec![name]);
        while let Some(name) = next.pop() {
            if names.insert(name.to_owned()) {
                let all = self.kubeconfigs.iter();
                let created = all.filter(|it| it.created_by.as_deref() == Some(name));
                next.extend(created.map(|it| &*it.name));
            }
        }
        names
    }

    /// Revokes the selected kubeconfigs, unless they are revoked already.
    pub(crate) fn revoke(&mut self, is_selected: impl Fn(&Issued) -> bool, now: Timestamp) {
        for kubeconfig in self.kubeconfigs.iter_mut().filter(|it| is_selected(it)) {
            kubeconfig.revoked.get_or_insert(now);
        }
    }

    /// Revokes all ServiceAccount tokens that exist.
    pub(crate) fn revoke_tokens(&mut self, now: Timestamp) {
        self.tokens_revoked = self.tokens_revoked.max(Some(now));
    }

    /// Adds the entries of another registry of the same CA. A revocation in either one holds.
    pub(crate) fn merge(&mut self, other: Self) {
        self.tokens_revoked = self.tokens_revoked.max(other.tokens_revoked);
        for theirs in other.kubeconfigs {
            match self.kubeconfigs.iter_mut().find(|it| it.id == theirs.id) {
                Some(ours) => {
                    ours.revoked = ours.revoked.or(theirs.revoked);
                    ours.fingerprints.extend(theirs.fingerprints);
                }
                None => self.kubeconfigs.push(theirs),
            }
        }
    }
}

/// Checks the name of a new kubeconfig.
pub(crate) fn check_name(name: &str) -> Result<(), &'static str> {
    let is_allowed = |it: char| it.is_ascii_alphanumeric() || "-_.@".contains(it);
    if [ADMIN, LOCAL, SERVER].contains(&name) {
        Err("the server uses this name itself; choose another one")
    } else if name.len() <= 63
        && name.starts_with(|it: char| it.is_ascii_alphanumeric())
        && name.chars().all(is_allowed)
    {
        Ok(())
    } else {
        Err(
            "a name has up to 63 letters, digits and the characters -_.@, and starts with a letter or digit",
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    fn certificate(fingerprint: &str, is_master: bool, is_from_this_host: bool) -> Credential {
        Credential::Certificate {
            fingerprint: fingerprint.to_owned(),
            is_master,
            is_from_this_host,
        }
    }

    /// An upgraded server. Each certificate's fingerprint is the name of its kubeconfig.
    fn registry() -> Registry {
        let mut registry = Registry::of_earlier_release(at(0));
        registry.add_certificate(LOCAL, LOCAL.to_owned(), at(0));
        for (name, creator) in [("alice", ADMIN), ("bob", "alice"), ("carol", LOCAL)] {
            registry.kubeconfigs.push(Issued {
                expires: Some(at(10)),
                created_by: Some(creator.to_owned()),
                fingerprints: [name.to_owned()].into(),
                ..Issued::new(name, Role::Admin, at(0))
            });
        }
        registry
    }

    fn name(registry: &Registry, credential: &Credential, second: i64) -> Result<String, Refusal> {
        let found = registry.check(credential, at(second))?;
        Ok(found.map_or_default(|it| it.name.clone()))
    }

    #[test]
    fn a_certificate_is_accepted_until_it_expires_and_the_local_one_only_on_this_host() {
        let expired = Refusal::Expired("alice".to_owned(), at(10));
        for (credential, second, expected) in [
            (certificate("alice", false, false), 9, Ok("alice")),
            (certificate("alice", false, false), 10, Err(expired)),
            (certificate("earlier", true, false), 99, Ok(ADMIN)),
            (certificate("other", false, true), 0, Err(Refusal::Unknown)),
            (certificate(LOCAL, false, true), 0, Ok(LOCAL)),
            (certificate(LOCAL, false, false), 0, Err(Refusal::OtherHost)),
        ] {
            let found = name(&registry(), &credential, second);
            assert_eq!(found, expected.map(str::to_owned), "{credential:?}");
        }
    }

    #[test]
    fn the_signature_of_the_ca_is_not_enough_on_a_new_server_or_once_admin_is_revoked() {
        let signed = certificate("signed with the CA of a backup", true, true);
        let mut new = Registry::default();
        new.add_certificate(ADMIN, "first".to_owned(), at(0));
        assert_eq!(name(&new, &signed, 0), Err(Refusal::Unknown));

        let mut upgraded = registry();
        upgraded.revoke(|it| it.name == ADMIN, at(1));
        upgraded.add_certificate(ADMIN, "second".to_owned(), at(1));
        assert!(name(&upgraded, &signed, 2).is_err());
        assert!(name(&upgraded, &certificate("second", true, false), 2).is_ok());
    }

    #[test]
    fn a_lineage_includes_indirect_creations_and_survives_a_cycle() {
        let mut registry = registry();
        registry.kubeconfigs.push(Issued {
            created_by: Some("bob".to_owned()),
            ..Issued::new("alice", Role::Admin, at(20))
        });
        assert_eq!(
            Vec::from_iter(registry.lineage(ADMIN)),
            [ADMIN, "alice", "bob"]
        );
    }

    #[test]
    fn merging_keeps_the_revocations_of_both_sides() {
        let older = registry();
        let mut newer = older.clone();
        newer.revoke(|it| it.name == "bob", at(2));
        newer.revoke_tokens(at(2));
        newer.add_certificate("dave", "dave".to_owned(), at(2));
        for (mut merged, other) in [(older.clone(), newer.clone()), (newer.clone(), older)] {
            merged.merge(other);
            assert_eq!(merged, newer);
        }
        assert!(name(&newer, &Credential::Token { issued: at(2) }, 5).is_err());
        assert!(name(&newer, &Credential::Token { issued: at(3) }, 5).is_ok());
    }

    #[test]
    fn names_are_plain_and_not_those_of_the_server() {
        for good in ["alice", "CI-2", "alice@example.com"] {
            assert_eq!(check_name(good), Ok(()));
        }
        for bad in ["", ADMIN, LOCAL, "a b", "..", "system:x", &"a".repeat(64)] {
            assert!(check_name(bad).is_err(), "{bad}");
        }
    }
}
