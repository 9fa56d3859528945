//! The join token of a cluster: its Secret and the copies of that Secret.

use std::collections::BTreeMap;

use nico_api::NixosConfigurationSpec;
use nico_cluster_plan::naming;
use nico_cluster_plan::observed::OwnedSecret;
use nico_cluster_plan::secrets::{SecretCopy, Secrets};
use nico_distribution::TokenId;

use crate::world::at;

/// The join token of a cluster. Token values are modeled as numbers.
#[derive(Clone, Debug)]
pub(crate) struct Token {
    cluster: String,
    /// The token in the Secret; `None` while the Secret does not exist.
    pub(crate) value: Option<u32>,
    /// The number of the newest token.
    last: u32,
    /// The token and creation time of each copy.
    copies: BTreeMap<String, (u32, i64)>,
}

impl Token {
    pub(crate) fn new(cluster: &str) -> Self {
        Self {
            cluster: cluster.to_owned(),
            value: None,
            last: 0,
            copies: BTreeMap::new(),
        }
    }

    fn secret(&self) -> String {
        naming::join_token(&self.cluster)
    }

    fn copy_of(&self, value: u32) -> String {
        naming::secret_copy(&self.secret(), &self.cluster, &format!("{value:010}"))
    }

    /// Generates a new token, as the operator does for a new cluster or a user does to rotate it.
    pub(crate) fn change(&mut self) {
        self.last += 1;
        self.value = Some(self.last);
    }

    /// The token of the cluster's data, which a simulated user always rotates together with the Secret.
    pub(crate) fn id(&self) -> Option<TokenId> {
        self.value.map(|it| TokenId::of(&it.to_string()))
    }

    /// Deletes the Secret.
    pub(crate) fn lose(&mut self) {
        self.value = None;
    }

    /// Deletes all copies.
    pub(crate) fn lose_copies(&mut self) {
        self.copies.clear();
    }

    /// Simulates a user who recreates the Secret with the token that the machines use.
    pub(crate) fn recreate(&mut self, known: Option<u32>) {
        if self.value.is_none() && self.copies.is_empty() {
            self.value = known.or(Some(self.last));
        }
    }

    /// Creates a copy, unless the Secret has changed since it was read.
    pub(crate) fn copy(&mut self, name: &str, now: i64) -> bool {
        let value = self.value.filter(|value| self.copy_of(*value) == name);
        if let Some(value) = value {
            self.copies.insert(name.to_owned(), (value, now));
        }
        value.is_some()
    }

    /// Recreates the Secret from a copy, unless that copy was deleted.
    pub(crate) fn restore(&mut self, copy: &str) -> bool {
        let value = self.copies.get(copy).map(|(value, _)| *value);
        self.value = self.value.or(value);
        value.is_some()
    }

    /// Deletes the Secret, or a copy.
    pub(crate) fn delete(&mut self, name: &str) {
        if self.copies.remove(name).is_none() {
            self.lose();
        }
    }

    /// The token that a configuration delivers; `None` while the Secret that it references is missing.
    pub(crate) fn delivered_by(&self, spec: &NixosConfigurationSpec) -> Option<u32> {
        let files = spec.additional_files.iter();
        let mut names = files.filter_map(|file| Some(&file.secret_ref.as_ref()?.name));
        let name = names.next().unwrap();
        match self.copies.get(name) {
            Some((value, _)) => Some(*value),
            None => self.value.filter(|_| *name == self.secret()),
        }
    }

    /// The Secret, as the operator observes it.
    pub(crate) fn observed(&self) -> OwnedSecret {
        match self.value {
            Some(_) => OwnedSecret::Ours {
                uid: "token".to_owned(),
            },
            None => OwnedSecret::Missing,
        }
    }

    /// The Secret and its copies, as the operator observes them.
    pub(crate) fn secrets(&self) -> Secrets {
        let copies = self.copies.iter().map(|(name, (_, created))| {
            let copy = SecretCopy {
                of: self.secret(),
                uid: name.clone(),
                created: Some(at(*created)),
            };
            (name.clone(), copy)
        });
        let current = self.value.map(|value| (self.secret(), self.copy_of(value)));
        Secrets {
            current: current.into_iter().collect(),
            copies: copies.collect(),
            token: self.id(),
            is_token_restored: false,
        }
    }
}
