//! Machines as members of etcd: bootstrap, joining, leaving, and the calls that ask a member.
//!
//! After machined's `services/etcd.go` and `internal/pkg/etcd`.

use sha2::{Digest, Sha256};
use tonic::Code;

use super::etcd::{Cluster, Member};
use super::machine::Happening;
use super::record::{Defect, Violation};
use super::refusal::Refusal;
use super::world::World;

/// The size of a snapshot without the hash at its end, in bytes.
const SNAPSHOT_SIZE: usize = 20 * 1024;
const SNAPSHOT_HEAD: &[u8] = b"snapshot of a stand-in for etcd\n";

fn no_leader() -> Refusal {
    Refusal::plain("etcdserver: no leader")
}

fn no_client() -> Refusal {
    let why = "failed to create etcd client: error building etcd client: context deadline exceeded";
    Refusal::new(Code::DeadlineExceeded, why)
}

impl World {
    /// The cluster of which a machine has data, and its member there unless that was removed.
    pub(crate) fn membership(&self, index: usize) -> Option<(&Cluster, Option<&Member>)> {
        let (cluster, member) = self.machines[index].disk.etcd?;
        let cluster = self.clusters.iter().find(|it| it.id == cluster)?;
        Some((cluster, cluster.member(member)))
    }

    /// The member that runs on a machine.
    pub(crate) fn local_member(&self, index: usize) -> Result<(&Cluster, &Member), Refusal> {
        match self.membership(index) {
            Some((cluster, Some(member))) if member.up => Ok((cluster, member)),
            _ => Err(no_client()),
        }
    }

    /// The cluster of the local member, for a request that needs a voter with a leader.
    pub(crate) fn local_quorum(&self, index: usize) -> Result<&Cluster, Refusal> {
        let (cluster, member) = self.local_member(index)?;
        if member.learner {
            return Err(Refusal::plain("etcdserver: rpc not supported for learner"));
        }
        cluster.leader.map(|_| cluster).ok_or_else(no_leader)
    }

    /// The cluster that a machine finds at any control plane.
    pub(crate) fn any_quorum(&self, index: usize) -> Result<usize, Refusal> {
        let machine = &self.machines[index];
        let authority = machine.active().map(|it| it.etcd_authority());
        let own = machine.disk.etcd.map(|(cluster, _)| cluster);
        let found = self.clusters.iter().position(|cluster| {
            own.is_none_or(|own| own == cluster.id)
                && authority == Some(&cluster.authority)
                && cluster.voters().any(|voter| voter.up)
        });
        let found = found.ok_or_else(no_client)?;
        let leader = self.clusters[found].leader;
        leader.map(|_| found).ok_or_else(no_leader)
    }

    /// Finds out which members run, who leads, and who holds the VIP.
    pub(super) fn elect(&mut self) {
        let machines = &self.machines;
        self.clusters.retain(|cluster| {
            let mut data = machines.iter().filter_map(|machine| machine.disk.etcd);
            data.any(|(id, _)| id == cluster.id)
        });
        for cluster in &mut self.clusters {
            let is_alone = cluster.members.len() == 1;
            for member in &mut cluster.members {
                let machine = &machines[member.machine];
                let up = machine.disk.etcd == Some((cluster.id, member.id))
                    && machine.boot.as_ref().is_some_and(|boot| boot.etcd)
                    && (is_alone || !machine.is_cut_off())
                    && !machine.has(&Defect::EtcdDown);
                if up && !member.up {
                    member.name = machine.hostname().0;
                }
                member.up = up;
            }
            cluster.elect();
        }
        // The VIP is won in an election in etcd, and given up with the API server.
        let candidates = || (0..self.machines.len()).filter(|&it| self.serves_kubernetes(it));
        let holder = candidates().find(|&index| self.vip_holder == Some(index));
        self.vip_holder = holder.or_else(|| candidates().next());
    }

    /// Makes a new cluster. No other machine is asked whether there is one already.
    ///
    /// `BootstrapEtcd` only starts the service, which then restores the snapshot: if that fails, the
    /// call has succeeded, and the service has failed.
    pub(crate) fn bootstrap(
        &mut self,
        index: usize,
        recover: bool,
        checks_hash: bool,
    ) -> Result<(), Refusal> {
        let boot = self.boot(index)?;
        let Some(configuration) = boot.active.clone().filter(|_| boot.cri) else {
            return Err(Refusal::precondition("bootstrap is not available yet"));
        };
        if !boot.control_plane {
            return Err(Refusal::precondition(
                "bootstrap can only be performed on a control plane node",
            ));
        }
        let (id, member) = (self.id(), self.id());
        let machine = &mut self.machines[index];
        if machine.disk.etcd.is_some() {
            let why = "etcd data directory is not empty";
            return Err(Refusal::new(Code::AlreadyExists, why));
        }
        let snapshot = machine.disk.snapshot.as_deref();
        let content = match recover {
            true => content_of(snapshot, checks_hash),
            false => Ok(id),
        };
        if let Some(boot) = &mut machine.boot {
            (boot.etcd, boot.etcd_failure) = (content.is_ok(), content.err());
        }
        let Ok(content) = content else {
            return Ok(());
        };
        let hash = snapshot.filter(|_| recover).map(Sha256::digest);
        let hash = hash.map(hex::encode);
        self.history.restored.extend(hash);
        self.history.clusters += 1;
        let authority = configuration.etcd_authority().to_owned();
        if self.clusters.iter().any(|it| it.authority == authority) {
            let node = machine.name.clone();
            self.violations.push(Violation::SecondCluster { node });
        }
        (machine.disk.etcd, machine.disk.snapshot) = (Some((id, member)), None);
        self.clusters.push(Cluster {
            id,
            content,
            authority,
            token: configuration.cluster_token().to_owned(),
            members: vec![Member {
                id: member,
                name: machine.hostname().0,
                machine: index,
                learner: false,
                up: true,
            }],
            leader: None,
            term: 1,
            index: 48_000,
        });
        self.publish(index, "", Happening::Service("etcd", true));
        Ok(())
    }

    /// Lets a control plane without data join as a learner, or promotes one.
    pub(super) fn join_etcd(&mut self, index: usize) -> bool {
        let machine = &self.machines[index];
        let runs = machine.boot.as_ref().is_some_and(|boot| boot.etcd);
        if !runs || machine.is_cut_off() || machine.has(&Defect::EtcdDown) {
            return false;
        }
        let Ok(found) = self.any_quorum(index) else {
            return false;
        };
        if let Some((_, id)) = machine.disk.etcd {
            let mut members = self.clusters[found].members.iter_mut();
            let learner = members.find(|member| member.id == id && member.learner);
            let promoted = learner.filter(|_| !machine.has(&Defect::LearnerNotPromoted));
            return promoted.map(|member| member.learner = false).is_some();
        }
        let (name, id) = (machine.hostname().0, self.id());
        let cluster = &mut self.clusters[found];
        // A member of the same name is taken for this machine's former self, even if it runs.
        if let Some(namesake) = cluster.members.iter().find(|member| member.name == name) {
            return cluster.remove(namesake.id).is_ok();
        }
        let learner = Member {
            id,
            name,
            machine: index,
            learner: true,
            up: true,
        };
        if cluster.add(learner).is_err() {
            return false;
        }
        self.machines[index].disk.etcd = Some((cluster.id, id));
        self.publish(index, "", Happening::Service("etcd", true));
        true
    }

    /// Stops the service on behalf of a call.
    pub(super) fn stop_etcd(&mut self, index: usize) {
        let leads = |world: &Self| {
            let cluster = world.membership(index).map(|(cluster, _)| cluster);
            cluster.is_some_and(|it| it.leader.is_some() && it.voters().count() > 1)
        };
        let had_quorum = leads(self);
        let boot = self.machines[index].boot.as_mut();
        if !boot.is_some_and(|boot| std::mem::take(&mut boot.etcd)) {
            return;
        }
        self.publish(index, "", Happening::Service("etcd", false));
        self.elect();
        if had_quorum && !leads(self) {
            let node = self.machines[index].name.clone();
            self.violations.push(Violation::QuorumLost { node });
        }
    }

    /// Removes the member, stops it and deletes its data. It joins again at the next boot.
    pub(crate) fn leave_etcd(&mut self, index: usize) -> Result<(), Refusal> {
        let found = self.any_quorum(index)?;
        let id = self.local_member(index)?.1.id;
        self.clusters[found].remove(id).map_err(|why| {
            Refusal::plain(format!(
                "failed to leave cluster: failed to remove member {id}: {why}"
            ))
        })?;
        self.stop_etcd(index);
        self.machines[index].disk.etcd = None;
        Ok(())
    }

    /// The machine keeps its data, with which its etcd fails until EPHEMERAL is wiped.
    pub(crate) fn remove_member(&mut self, index: usize, id: u64) -> Result<(), Refusal> {
        let found = self.any_quorum(index)?;
        let cluster = &mut self.clusters[found];
        let code = cluster.member(id).map_or(Code::NotFound, |_| Code::Unknown);
        let failed = |why| Refusal::new(code, format!("failed to remove member {id}: {why}"));
        cluster.remove(id).map_err(failed)
    }

    /// Returns the new leader, which is the first other member; nothing if this one did not lead.
    pub(crate) fn forfeit_leadership(&mut self, index: usize) -> Result<String, Refusal> {
        let found = self.any_quorum(index)?;
        let id = self.local_member(index)?.1.id;
        let cluster = &mut self.clusters[found];
        let failed = |why| Refusal::plain(why).within("failed to forfeit leadership");
        let Some(next) = cluster.members.iter().find(|it| it.id != id).cloned() else {
            return Err(failed("cannot forfeit leadership, only one member"));
        };
        if cluster.leader != Some(id) {
            return Ok(String::new());
        }
        if next.learner || !next.up {
            return Err(failed("etcdserver: bad leader transferee"));
        }
        cluster.lead(next.id);
        Ok(next.name)
    }

    /// The check of the old upgrade.
    pub(super) fn validate_etcd_for_upgrade(&self, index: usize) -> Result<(), Refusal> {
        let members = &self.clusters[self.any_quorum(index)?].members;
        let why = match members.iter().find(|member| !member.up || member.learner) {
            _ if members.len() == 2 => {
                "etcd member count(2) is insufficient to maintain quorum if upgrade commences"
                    .into()
            }
            Some(Member { id, .. }) => format!(
                "etcd member {id:016x} is not healthy; all members must be healthy to perform an \
                 upgrade"
            ),
            None => return Ok(()),
        };
        Err(Refusal::plain(why).within("error validating etcd for upgrade"))
    }

    /// As etcd's, it is a multiple of 512 bytes and their SHA-256; but it is no database.
    pub(crate) fn snapshot(&self, index: usize) -> Result<Vec<u8>, Refusal> {
        let (cluster, _) = self.local_member(index)?;
        let mut snapshot = [SNAPSHOT_HEAD, &cluster.content.to_be_bytes()].concat();
        snapshot.resize(SNAPSHOT_SIZE, 0);
        let hash = Sha256::digest(&snapshot);
        snapshot.extend_from_slice(&hash);
        Ok(snapshot)
    }
}

/// The error is the last message of the service.
fn content_of(snapshot: Option<&[u8]>, checks_hash: bool) -> Result<u64, &'static str> {
    let snapshot = snapshot.ok_or(
        "Failed to run pre stage: error verifying snapshot: stat /var/lib/etcd.snapshot: no such file or directory",
    )?;
    let (data, hash) = snapshot.split_at(snapshot.len().min(SNAPSHOT_SIZE));
    let id = data
        .strip_prefix(SNAPSHOT_HEAD)
        .and_then(<[u8]>::first_chunk);
    let id = id.ok_or("Failed to run pre stage: error verifying snapshot: invalid database")?;
    if checks_hash && Sha256::digest(data).as_slice() != hash {
        return Err(
            "Failed to run pre stage: error recovering from the snapshot: snapshot hash does not match",
        );
    }
    Ok(u64::from_be_bytes(*id))
}
