//! Keeps copies of a cluster's newest backups on its nodes, and fetches those that the operator's directory lacks.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use futures::future::join_all;
use kube::ResourceExt;
use kube::api::ListParams;
use nico_api::{EtcdBackup, KubernetesCluster, Machine};
use nico_ssh::{Session, quote};

use super::holders::{self, Part};
use super::retention;
use crate::environment::Environment;
use crate::error::Error;
use crate::storage::{self, Record, Repository, files};
use crate::transfer::{self, Host};

/// The directory on the nodes. It has the backups as the operator's own directory has them.
pub const DIRECTORY: &str = "/var/lib/nico/copies";

/// The nodes that matter to the copies of one cluster.
pub(super) struct Copies<'a> {
    repository: &'a Repository,
    local: &'a Path,
    remote: PathBuf,
    nodes: Vec<Node>,
    /// The machines that did not respond.
    silent: Vec<String>,
    /// The errors so far, each with its machine.
    problems: Vec<String>,
}

struct Node {
    name: String,
    part: Part,
    session: Session,
    /// The names of the backups on its disk.
    backups: BTreeSet<String>,
}

impl Node {
    /// Compares its copies with their hashes. A damaged one no longer counts.
    async fn forget_damaged(&mut self, directory: &Path, backups: &[EtcdBackup]) -> io::Result<()> {
        for backup in backups {
            let name = backup.name_any();
            let hash = backup.status.as_ref().and_then(|it| it.sha256.as_ref());
            let Some(hash) = hash.filter(|_| self.backups.contains(&name)) else {
                continue;
            };
            let [file, _] = files(&name).map(|it| quote(&directory.join(it).to_string_lossy()));
            let found = transfer::run(&self.session, &format!("sha256sum <{file} || true")).await?;
            if !found.contains(hash.as_str()) {
                tracing::warn!(machine = self.name, backup = name, "a copy is damaged");
                self.backups.remove(&name);
            }
        }
        Ok(())
    }
}

enum Fetched {
    Intact,
    Damaged,
}

impl<'a> Copies<'a> {
    /// Asks the nodes for their copies; `None` if the repository is a bucket, which needs none.
    pub(super) async fn survey(
        environment: &Environment,
        cluster: &KubernetesCluster,
        repository: &'a Repository,
        backups: &[EtcdBackup],
    ) -> Result<Option<Self>, Error> {
        let Some(local) = repository.directory() else {
            return Ok(None);
        };
        let namespace = cluster.namespace().unwrap_or_default();
        let remote = Path::new(DIRECTORY)
            .join(&namespace)
            .join(cluster.name_any());
        let machines: Vec<Machine> = environment.list(&namespace, &ListParams::default()).await?;
        let parts = holders::parts(cluster, &machines, backups, repository.is_durable());
        let list = &format!("[ ! -d {0} ] || ls {0}", quote(&remote.to_string_lossy()));
        let asked = parts.iter().map(|(machine, part)| async move {
            let session = Box::pin(environment.hosts.connect(machine, !backups.is_empty())).await?;
            let files = transfer::run(&session, list)
                .await
                .map_err(|it| it.to_string())?;
            Ok::<_, String>(Node {
                name: machine.name_any(),
                part: *part,
                backups: storage::complete(files.lines().filter(|it| is_plain(it))),
                session,
            })
        });
        let (mut nodes, mut silent, mut problems) = (vec![], vec![], vec![]);
        for (node, (machine, _)) in join_all(asked).await.into_iter().zip(&parts) {
            match node {
                Ok(node) => nodes.push(node),
                Err(cause) => {
                    problems.push(format!("{}: {cause}", machine.name_any()));
                    silent.push(machine.name_any());
                }
            }
        }
        Ok(Some(Self {
            repository,
            local,
            remote,
            nodes,
            silent,
            problems,
        }))
    }

    /// Fetches the backups that the directory lacks. A damaged copy no longer counts, so [`Self::spread`] replaces it.
    pub(super) async fn fetch(&mut self, backups: &[EtcdBackup]) -> Result<(), Error> {
        let mut stored = self.repository.names().await?;
        let has_hash = |it: &&EtcdBackup| it.status.iter().any(|it| it.sha256.is_some());
        for index in 0..self.nodes.len() {
            for name in &self.nodes[index].backups - &stored {
                let mut hashed = backups.iter().filter(has_hash);
                let known = hashed.find(|it| it.name_any() == name);
                if known.is_none() && !self.nodes[index].part.is_trusted {
                    continue;
                }
                let fetched = self.fetch_from(&self.nodes[index], &name, known).await;
                let node = &mut self.nodes[index];
                match fetched {
                    Ok(Fetched::Intact) => {
                        stored.insert(name);
                        continue;
                    }
                    Ok(Fetched::Damaged) => {
                        tracing::warn!(machine = node.name, backup = name, "a copy is damaged");
                        node.backups.remove(&name);
                    }
                    Err(error) => {
                        let problem = format!("{}: cannot fetch {name}: {error}", node.name);
                        self.problems.push(problem);
                    }
                }
                self.repository.delete(&name).await?;
            }
        }
        Ok(())
    }

    /// The record of a backup that NICO knows comes from its object, and otherwise from the node.
    async fn fetch_from(
        &self,
        node: &Node,
        name: &str,
        known: Option<&EtcdBackup>,
    ) -> io::Result<Fetched> {
        let (host, [backup, record]) = (Host::Remote(&node.session), files(name));
        let download = async |file: &str| {
            let (from, to) = (self.remote.join(file), self.local.join(file));
            transfer::copy((host, &from), (Host::Local, &to)).await
        };
        let status = known.and_then(|it| it.status.as_ref());
        let size = status.and_then(|it| it.size).map(i64::unsigned_abs);
        if size.is_some() && size != host.size(&self.remote.join(&backup)).await? {
            return Ok(Fetched::Damaged);
        }
        download(&backup).await?;
        match known.zip(status) {
            Some((known, status)) => {
                let record = Record {
                    spec: known.spec.clone(),
                    status: status.clone(),
                };
                let stored = self.repository.put_record(name, &record).await;
                stored.map_err(io::Error::other)?;
            }
            None => download(&record).await?,
        }
        self.check(name).await.map_err(io::Error::other)
    }

    /// Compares a fetched backup with the hash in its record. Older records have none, and their restore finds any damage.
    async fn check(&self, name: &str) -> Result<Fetched, Error> {
        let record = self.repository.record(name).await?;
        Ok(match record.and_then(|it| it.status.sha256) {
            Some(hash) if hash != self.repository.sha256(name).await? => Fetched::Damaged,
            _ => Fetched::Intact,
        })
    }

    /// Gives each holder the backups that it should have, and then deletes its older ones. A file that is not among
    /// `backups` stays, because it may be the last copy of a backup that NICO has forgotten. Each new copy is the
    /// occasion to check the earlier ones.
    pub(super) async fn spread(&mut self, backups: &[EtcdBackup], keep: i32) -> Result<(), Error> {
        let (stored, (kept, dropped)) = (
            self.repository.names().await?,
            retention::on_nodes(backups, keep, nico_clock::now()),
        );
        let (local, remote, stored, kept, dropped) =
            (self.local, &self.remote, &stored, &kept, &dropped);
        let updates = self.nodes.iter_mut().map(|node| async move {
            let update = async {
                let is_wanted = |it: &&String| node.part.is_holder && stored.contains(*it);
                let wanted = Vec::from_iter(kept.iter().filter(is_wanted));
                if wanted.iter().any(|it| !node.backups.contains(*it)) {
                    node.forget_damaged(remote, backups).await?;
                }
                for name in wanted {
                    if node.backups.contains(name) {
                        continue;
                    }
                    for file in files(name) {
                        let target = (Host::Remote(&node.session), &*remote.join(&file));
                        transfer::overwrite((Host::Local, &local.join(&file)), target).await?;
                    }
                    node.backups.insert(name.clone());
                }
                for name in dropped {
                    if node.backups.contains(name) {
                        let paths = files(name).map(|it| quote(&remote.join(it).to_string_lossy()));
                        transfer::run(&node.session, &format!("rm -f {}", paths.join(" "))).await?;
                        node.backups.remove(name);
                    }
                }
                io::Result::Ok(())
            };
            let error = update.await.err()?;
            Some(format!("{}: {error}", node.name))
        });
        let problems = join_all(updates).await;
        self.problems.extend(problems.into_iter().flatten());
        Ok(())
    }

    /// The value of a backup's `status.copies`. A machine that does not respond has what it had.
    pub(super) fn of(&self, backup: &EtcdBackup) -> Vec<String> {
        let name = backup.name_any();
        let seen = self
            .nodes
            .iter()
            .filter(|it| it.backups.contains(&name))
            .map(|it| &it.name);
        let earlier = backup.status.iter().flat_map(|it| &it.copies);
        let all = BTreeSet::from_iter(seen.chain(earlier.filter(|it| self.silent.contains(it))));
        all.into_iter().cloned().collect()
    }

    /// Ends the sessions, and returns the problems.
    pub(super) async fn close(self) -> Vec<String> {
        join_all(self.nodes.into_iter().map(|it| it.session.close())).await;
        self.problems
    }
}

/// Whether a file name from a node can be that of an object, and so leads to no other directory.
fn is_plain(file: &str) -> bool {
    !file.starts_with('.')
        && file
            .bytes()
            .all(|it| matches!(it, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'.'))
}
