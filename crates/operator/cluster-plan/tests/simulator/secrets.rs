//! The join token of a cluster: what is in its Secret, in the copies, and on the machines.

use std::collections::BTreeMap;

use nico_api::NixosConfigurationSpec;
use nico_cluster_plan::naming;
use nico_cluster_plan::observed::OwnedSecret;
use nico_cluster_plan::secrets::{SecretCopy, Secrets};

use crate::world::at;

/// The join token of a cluster. Each value has a number.
#[derive(Clone, Debug)]
pub(crate) struct Token {
    cluster: String,
    /// What is in the Secret; `None` while there is none.
    value: Option<u32>,
    /// The highest number that was given.
    last: u32,
    /// What is in each copy, and when it was made.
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

    /// Somebody makes another token: the operator for a new cluster, or a person.
    pub(crate) fn change(&mut self) {
        self.last += 1;
        self.value = Some(self.last);
    }

    /// The Secret is deleted.
    pub(crate) fn lose(&mut self) {
        self.value = None;
    }

    /// So are the copies.
    pub(crate) fn lose_copies(&mut self) {
        self.copies.clear();
    }

    /// A person puts the token back that the machines know.
    pub(crate) fn put_back(&mut self, known: Option<u32>) {
        if self.value.is_none() && self.copies.is_empty() {
            self.value = known.or(Some(self.last));
        }
    }

    /// Makes a copy, unless the Secret has changed since it was read.
    pub(crate) fn copy(&mut self, name: &str, now: i64) -> bool {
        let value = self.value.filter(|value| self.copy_of(*value) == name);
        if let Some(value) = value {
            self.copies.insert(name.to_owned(), (value, now));
        }
        value.is_some()
    }

    /// Makes the Secret again from a copy, unless that is gone.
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

    /// What a configuration asks for; `None` while the Secret that it names is not there.
    pub(crate) fn asked_for(&self, spec: &NixosConfigurationSpec) -> Option<u32> {
        let files = spec.additional_files.iter();
        let mut names = files.filter_map(|file| Some(&file.secret_ref.as_ref()?.name));
        let name = names.next().unwrap();
        match self.copies.get(name) {
            Some((value, _)) => Some(*value),
            None => self.value.filter(|_| *name == self.secret()),
        }
    }

    /// The Secret, as an operator sees it.
    pub(crate) fn shown(&self) -> OwnedSecret {
        match self.value {
            Some(_) => OwnedSecret::Ours {
                uid: "token".to_owned(),
            },
            None => OwnedSecret::Missing,
        }
    }

    /// What an operator sees of the Secret and its copies.
    pub(crate) fn secrets(&self) -> Secrets {
        let copies = self.copies.iter().map(|(name, (_, made))| {
            let copy = SecretCopy {
                of: self.secret(),
                uid: name.clone(),
                made: Some(at(*made)),
            };
            (name.clone(), copy)
        });
        let current = self.value.map(|value| (self.secret(), self.copy_of(value)));
        Secrets {
            current: current.into_iter().collect(),
            copies: copies.collect(),
        }
    }
}
