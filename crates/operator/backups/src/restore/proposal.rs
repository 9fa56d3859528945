//! Chooses the node around which a control plane is rebuilt, and checks that it can be.

use kube::ResourceExt;
use nico_api::EtcdBackup;
use nico_api::etcd_restore::Mark;
use nico_distribution::{Distribution, LocalEtcd, Survey, TokenId};
use nico_terminal::text::size;

use crate::archive::Manifest;

/// Space for two segments of etcd's write-ahead log, and for the first writes.
const RESERVE_BYTES: u64 = 200_000_000;

/// A control plane machine.
#[derive(Clone, Debug)]
pub(super) struct Host {
    pub(super) name: String,
    /// Whether the spec asks for the machine, as opposed to one that is leaving.
    pub(super) is_selected: bool,
    pub(super) mark: Option<Mark>,
    /// `None` if the host does not respond.
    pub(super) survey: Option<Survey>,
}

/// The first node of the new control plane.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Choice {
    pub(super) machine: String,
    pub(super) distribution: Distribution,
}

/// The reason why there is no plan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Refusal {
    /// The reason may go away within moments.
    NotYet(String),
    Final(String),
}

impl Host {
    /// Whether the cluster has continued without the host's data, after an earlier restore.
    pub(super) fn is_stale(&self) -> bool {
        self.mark.as_ref().is_some_and(|it| it.is_stale)
    }

    /// Whether the host is part of a quorum of the cluster.
    pub(super) fn has_leader(&self) -> bool {
        !self.is_stale() && self.survey.as_ref().is_some_and(Survey::has_leader)
    }

    fn etcd(&self) -> Option<&LocalEtcd> {
        Some(&self.survey.as_ref()?.inspection.etcd)
    }

    /// Whether the host has the data of a voter. Only a learner does not list the members.
    fn has_data(&self) -> bool {
        match self.etcd() {
            Some(LocalEtcd::Running(report)) => !report.members.is_empty(),
            Some(LocalEtcd::Down(_)) => true,
            Some(LocalEtcd::NoData | LocalEtcd::Unknown) | None => false,
        }
    }

    /// The last entry of the Raft log that the member has applied, if it runs.
    fn index(&self) -> Option<u64> {
        match self.etcd()? {
            LocalEtcd::Running(report) => Some(report.applied_index),
            _ => None,
        }
    }
}

fn candidates<'a>(hosts: &'a [Host], named: Option<&str>) -> Result<Vec<&'a Host>, Refusal> {
    let all = Vec::from_iter(
        hosts
            .iter()
            .filter(|it| named.is_none_or(|name| it.name == name)),
    );
    match named {
        Some(name) if all.is_empty() => Err(Refusal::Final(format!(
            "{name} is not one of its control plane machines"
        ))),
        _ => Ok(all),
    }
}

/// Chooses the surviving member with the newest data. `is_down` tells whether the cluster's API has been unreachable
/// for some time: members that NICO cannot reach over SSH may well have a quorum.
pub(super) fn survivor(
    hosts: &[Host],
    named: Option<&str>,
    is_down: bool,
) -> Result<Choice, Refusal> {
    if let Some(host) = hosts.iter().find(|it| it.has_leader()) {
        return Err(Refusal::Final(format!(
            "etcd has a quorum, according to its member on {}",
            host.name
        )));
    }
    let mut survivors = candidates(hosts, named)?;
    survivors.retain(|it| it.has_data());
    // Data that the cluster has left behind is used only on request.
    survivors.retain(|it| named.is_some() || !it.is_stale());
    let unknown = survivors
        .iter()
        .find(|it| it.index().is_none())
        .filter(|_| survivors.len() > 1);
    let Some(newest) = survivors.iter().rev().max_by_key(|it| it.index()) else {
        let nobody = named.map_or("no control plane node responds with".to_owned(), |it| {
            format!("{it} does not respond with")
        });
        return Err(Refusal::Final(format!(
            "{nobody} current etcd data; restore a backup with `nico etcd restore`"
        )));
    };
    let distribution = newest
        .survey
        .as_ref()
        .and_then(|it| it.inspection.distribution);
    let problem = |it: &Survey| {
        it.recovery_problem
            .clone()
            .or_else(|| lack_of_space(it, it.data_bytes))
    };
    if let Some(problem) = newest.survey.as_ref().and_then(problem) {
        return Err(Refusal::Final(format!("{}: {problem}", newest.name)));
    }
    match (distribution, unknown) {
        (None, _) => Err(Refusal::Final(
            "NICO can recover only k3s, RKE2, k0s and kubeadm".to_owned(),
        )),
        _ if !is_down => Err(Refusal::NotYet(
            "the cluster's API has not been unreachable for a minute".to_owned(),
        )),
        (_, Some(unknown)) => Err(Refusal::NotYet(format!(
            "etcd does not run on {}, so NICO cannot tell which survivor has the newest data; choose one with --machine",
            unknown.name
        ))),
        (Some(distribution), None) => Ok(Choice {
            machine: newest.name.clone(),
            distribution,
        }),
    }
}

/// Chooses the host for a backup: one that already runs Kubernetes is ready soonest.
pub(super) fn target(
    hosts: &[Host],
    named: Option<&str>,
    backup: &Manifest,
) -> Result<Choice, Refusal> {
    let Some(distribution) = backup.distribution.as_deref().and_then(Distribution::parse) else {
        return Err(Refusal::Final(
            "NICO can restore only k3s, RKE2, k0s and kubeadm".to_owned(),
        ));
    };
    let candidates = candidates(hosts, named)?
        .into_iter()
        .filter(|it| it.is_selected);
    let candidates = candidates.filter_map(|it| Some((it, it.survey.as_ref()?)));
    let problem = |survey: &Survey| {
        let other_ca = "the backup has another CA, and the host's system has no hook `init`";
        problem(survey, distribution, backup.kubernetes_version.as_deref())
            .or_else(|| {
                (survey.keeps_ca && has_other_ca(survey, backup)).then(|| other_ca.to_owned())
            })
            .or_else(|| lack_of_quota(survey, backup.compacted_bytes))
            // The backup, the new data, and the copy that a distribution or a defragmentation makes.
            .or_else(|| lack_of_space(survey, backup.snapshot_bytes.saturating_mul(3)))
    };
    let best = candidates.min_by_key(|(host, survey)| {
        (
            problem(survey).is_some(),
            !survey.has_system,
            host.is_stale(),
        )
    });
    let Some((host, survey)) = best else {
        return Err(Refusal::NotYet(
            "no control plane machine in its spec responds over SSH".to_owned(),
        ));
    };
    match problem(survey) {
        Some(problem) => Err(Refusal::Final(format!("{}: {problem}", host.name))),
        None => Ok(Choice {
            machine: host.name.clone(),
            distribution,
        }),
    }
}

/// The reason why a host's system cannot run a backup. A host without a system is checked once it has one.
pub(super) fn problem(
    host: &Survey,
    distribution: Distribution,
    version: Option<&str>,
) -> Option<String> {
    let runs = host.inspection.distribution.filter(|_| host.has_system)?;
    if runs != distribution {
        return Some(format!(
            "it runs {runs}, but the backup is from {distribution}"
        ));
    }
    let minor = |version: &str| version.split('.').nth(1)?.parse::<u32>().ok();
    let versions = host.version.as_deref().zip(version);
    // Kubernetes reads the data of its own minor version and of the one before.
    let skew = versions.filter(|(runs, backup)| {
        minor(runs)
            .zip(minor(backup))
            .is_some_and(|(runs, backup)| runs != backup && runs != backup + 1)
    });
    let skew = skew.map(|(runs, backup)| format!("it has Kubernetes {runs}, which cannot open a backup from {backup}; deploy the backup's commit first"));
    skew.or_else(|| host.problem.clone())
}

/// Warns if the chosen backup is one of a cluster that has replaced another of the same name, and so may be empty.
pub(super) fn earlier_incarnation(backups: &[EtcdBackup], chosen: &str) -> Option<String> {
    let chosen = backups.iter().find(|it| it.name_any() == chosen)?;
    let (own, others): (Vec<_>, Vec<_>) = (backups.iter().filter(|it| it.is_good()))
        .partition(|it| it.incarnation() == chosen.incarnation());
    let first = own.iter().map(|it| it.time()).min()?;
    let last = others
        .into_iter()
        .filter(|it| it.time() <= first)
        .max_by_key(|it| it.time())?;
    let (name, cluster) = (last.name_any(), &chosen.spec.cluster_ref.name);
    let verb = if last.incarnation().and(chosen.incarnation()).is_some() {
        "is"
    } else {
        "may be"
    };
    Some(format!(
        "Warning: this backup {verb} of a new cluster named {cluster}. For the data of the earlier one, run `nico etcd restore \
         {cluster} {name}`."
    ))
}

/// Whether the host is part of another cluster than the one that was backed up.
pub(super) fn has_other_ca(host: &Survey, backup: &Manifest) -> bool {
    let hashes = host.ca.as_ref().zip(backup.incarnation.as_ref());
    hashes.is_some_and(|(own, start)| !own.starts_with(start))
}

/// Whether the cluster has replaced the backup's token. One that was created again has never had it.
pub(super) fn reverts_token(hosts: &[Host], backup: &Manifest, current: Option<&TokenId>) -> bool {
    let mut surveys = hosts.iter().filter_map(|it| it.survey.as_ref());
    backup
        .token
        .as_ref()
        .zip(current)
        .is_some_and(|(old, new)| old != new)
        && !surveys.any(|it| has_other_ca(it, backup))
}

fn lack_of_quota(host: &Survey, bytes: u64) -> Option<String> {
    let quota = size(host.quota_bytes.filter(|it| *it <= bytes)?);
    Some(format!(
        "the backup needs {} after a compaction, and etcd's quota is {quota}; raise `quota-backend-bytes`, or choose \
         another backup",
        size(bytes)
    ))
}

fn lack_of_space(host: &Survey, bytes: u64) -> Option<String> {
    let (needed, free) = (bytes.saturating_add(RESERVE_BYTES), host.free_bytes?);
    (free < needed).then(|| {
        format!(
            "it needs {} of disk space, and has {}",
            size(needed),
            size(free)
        )
    })
}

#[cfg(test)]
mod tests;
