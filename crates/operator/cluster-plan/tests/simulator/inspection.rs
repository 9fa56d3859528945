//! Simulates the operator's inspection of a host over SSH.

use nico_api::names::MachineName;
use nico_distribution::{ApiServer, Inspection, LocalEtcd, Service};
use nico_etcd::{Alarm, Member, MemberId, Report};

use crate::events::Distribution;
use crate::host::Join;
use crate::world::World;

impl World {
    /// etcd agrees on the lowest version of its members, once it has seen them all. A user who downgrades restores a backup.
    pub(crate) fn agree_on_etcd_versions(&mut self) {
        for number in 0..self.clusters.len() {
            let voters = (self.hosts.iter()).filter(|it| self.clusters[number].etcd.is_voter(it.0));
            let minors = voters.map(|(_, host)| {
                let system = host.system_of(number).filter(|_| host.etcd_runs(self.now));
                system.map(|it| it.commit.minor)
            });
            if let Some(Some(lowest)) = minors.min() {
                self.clusters[number].etcd_minor = Some(lowest);
            }
        }
    }

    pub(crate) fn inspect(&self, machine: &MachineName) -> Result<Inspection, String> {
        let host = &self.hosts[machine];
        if !host.can_be_reached(self.now) {
            return Err("no route to host".to_owned());
        }
        let without_kubernetes = Inspection {
            etcd: LocalEtcd::NoData,
            ..Inspection::default()
        };
        let Some(system) = &host.system else {
            return Ok(without_kubernetes);
        };
        let distribution = match system.distribution {
            Distribution::K3s => nico_distribution::Distribution::K3s,
            Distribution::Kubeadm => nico_distribution::Distribution::Kubeadm,
            Distribution::K0s => nico_distribution::Distribution::K0s,
            Distribution::Unknown => return Ok(Inspection::default()),
        };
        let number = system.cluster;
        let has_data = host.data.is_some_and(|data| data.member.is_some());
        let awaits_quorum = self.member_works(number, machine)
            && !self.has_quorum(number)
            && !self.clusters[number].etcd.responding.contains(machine);
        Ok(Inspection {
            distribution: Some(distribution),
            boot_id: Some(host.boots.to_string()),
            api_server: match self.api_server_works(number, machine) {
                true => ApiServer::Ready,
                false => ApiServer::NotReady("connection refused".to_owned()),
            },
            service: match host.kubelet_works(self.now) {
                true => Service::Running,
                false => Service::Stopped,
            },
            etcd: match (has_data, self.member_works(number, machine)) {
                (false, _) => LocalEtcd::NoData,
                (true, false) => LocalEtcd::Down("connection refused".to_owned()),
                (true, true) if awaits_quorum => LocalEtcd::Down("timed out".to_owned()),
                (true, true) => LocalEtcd::Running(self.report(number, machine)),
            },
            etcd_listens: awaits_quorum,
            token: self.clusters[number]
                .token
                .id()
                .filter(|_| has_data && system.distribution == Distribution::K3s),
            etcd_version: (self.clusters[number].etcd_minor.map(|it| (3, it)))
                .filter(|_| has_data && system.distribution != Distribution::Kubeadm),
            needs_join: host.join != Join::Done,
            has_no_node: host.is_nodeless(),
            has_hooks: self.clusters[number].shape.needs_credentials,
            version: (host.is_nodeless() && self.api_server_works(number, machine))
                .then(|| format!("v1.{}.0+k0s", system.commit.minor)),
            ..Inspection::default()
        })
    }

    fn report(&self, number: usize, machine: &MachineName) -> Report {
        let cluster = &self.clusters[number];
        let etcd = &cluster.etcd;
        let id_of = |machine: &MachineName| Some(MemberId(etcd.members.get(machine)?.id));
        let members = etcd.members.iter().map(|(machine, member)| Member {
            id: MemberId(member.id),
            name: match cluster.shape.distribution {
                _ if member.is_learner && !self.member_works(number, machine) => String::new(),
                Distribution::K3s => format!("{machine}-{:08x}", member.id),
                _ => machine.to_string(),
            },
            peer_urls: vec![format!("https://{machine}.lan:2380")],
            is_learner: member.is_learner,
        });
        let alarm = etcd.alarmed().and_then(id_of).map(|member| Alarm {
            member,
            name: "NOSPACE".to_owned(),
        });
        Report {
            space: nico_etcd::Space::default(),
            id: id_of(machine).unwrap(),
            leader: etcd.leader.as_ref().and_then(id_of),
            term: 1,
            applied_index: 1,
            members: members.filter(|_| etcd.is_voter(machine)).collect(),
            alarms: alarm.into_iter().collect(),
        }
    }
}
