//! One cluster of etcd: its members, its quorum, and the changes that it refuses.
//!
//! The rules are those of etcd's `server/etcdserver/server.go` with `--strict-reconfig-check`.

/// A member.
#[derive(Clone, Debug)]
pub(crate) struct Member {
    pub id: u64,
    pub name: String,
    /// The machine at its peer URL.
    pub machine: usize,
    pub learner: bool,
    /// It runs, with its data, and the other members can reach it.
    pub up: bool,
}

/// A cluster.
pub(crate) struct Cluster {
    pub id: u64,
    /// The id of the cluster whose content it has: its own, or that of a snapshot.
    pub content: u64,
    /// The CA of its members.
    pub authority: String,
    /// The token with which kubelets join its Kubernetes.
    pub token: String,
    pub members: Vec<Member>,
    pub leader: Option<u64>,
    pub term: u64,
    pub index: u64,
}

const UNHEALTHY: &str = "etcdserver: unhealthy cluster";

impl Cluster {
    pub(crate) fn member(&self, id: u64) -> Option<&Member> {
        self.members.iter().find(|member| member.id == id)
    }

    pub(crate) fn voters(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|member| !member.learner)
    }

    /// Keeps the leader, finds a new one, or has none.
    pub(crate) fn elect(&mut self) {
        let up: Vec<u64> = self.voters().filter(|it| it.up).map(|it| it.id).collect();
        if up.len() * 2 <= self.voters().count() {
            self.leader = None;
        } else if !self.leader.is_some_and(|leader| up.contains(&leader)) {
            self.lead(up[0]);
        }
    }

    pub(crate) fn lead(&mut self, id: u64) {
        self.leader = Some(id);
        self.term += 1;
        self.index += 1;
    }

    /// Adds a learner.
    pub(crate) fn add(&mut self, member: Member) -> Result<(), &'static str> {
        if self.voters().any(|voter| !voter.up) {
            return Err(UNHEALTHY);
        }
        if self.members.iter().any(|it| it.machine == member.machine) {
            return Err("etcdserver: Peer URLs already exists");
        }
        if self.members.iter().any(|it| it.learner) {
            return Err("etcdserver: too many learner members in cluster");
        }
        self.members.push(member);
        self.index += 1;
        Ok(())
    }

    /// Removes a member, unless it runs and those that stay would have no quorum.
    pub(crate) fn remove(&mut self, id: u64) -> Result<(), &'static str> {
        let member = self.member(id).ok_or("etcdserver: member not found")?;
        if !member.learner {
            let staying = || self.voters().filter(|voter| voter.id != id);
            if staying().count() == 0 {
                return Err(
                    "etcdserver: re-configuration failed due to not enough started members",
                );
            }
            if member.up && staying().filter(|voter| voter.up).count() * 2 <= staying().count() {
                return Err(UNHEALTHY);
            }
        }
        self.members.retain(|member| member.id != id);
        self.index += 1;
        self.elect();
        Ok(())
    }
}
