//! Collects the notices of a cluster, and ranks them by harm.

use std::cmp::Reverse;

use nico_api::explanation::{Level, Notice};
use nico_api::reason::ClusterReason as Reason;

use super::{Subject, conditions, etcd, failures, hosts, protection, requests, restarts, waits};

/// The harm that a notice reports, worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Harm {
    /// The cluster's API is down, or refuses writes.
    Outage,
    /// Workloads or an etcd member have lost their host.
    HostDown,
    /// A commit is not deployed until a user acts.
    Stopped,
    /// The cluster serves, but less safely than it should.
    Degraded,
    /// A change waits for something that a user may have to repair.
    Stuck,
    /// A user has asked for this state.
    None,
}

impl Harm {
    fn of(notice: &Notice) -> Self {
        match (Reason::parse(&notice.reason), notice.level) {
            (
                Some(Reason::EtcdQuorumLost | Reason::EtcdReadOnly | Reason::ClusterUnreachable),
                _,
            ) => Self::Outage,
            (Some(Reason::NodesNotReady), _) => Self::HostDown,
            (_, Level::Error) => Self::Stopped,
            (
                Some(
                    Reason::EtcdDegraded
                    | Reason::ApiServerNotReady
                    | Reason::ControlPlaneDegraded
                    | Reason::PodTestFailed
                    | Reason::CertificatesExpiring,
                ),
                _,
            ) => Self::Degraded,
            (_, Level::Warning) => Self::Stuck,
            (_, Level::Info) => Self::None,
        }
    }
}

pub(super) fn notices(subject: &Subject<'_>) -> Vec<Notice> {
    // Each of these is the cause of every other symptom.
    if let Some(notice) = protection::other_server(subject)
        .or_else(|| etcd::restore(subject))
        .or_else(|| requests::stop(subject))
        .or_else(|| protection::data_loss(subject))
    {
        return vec![notice];
    }
    let mut of_machines = [failures::notices(subject), hosts::notices(subject)].concat();
    super::lockouts::add(subject, &mut of_machines);
    let mut notices = Vec::from_iter(etcd::space(subject));
    notices.extend(super::refusals::of_request(subject));
    notices.extend(conditions::notices(subject, &of_machines));
    notices.extend(of_machines);
    notices.extend(super::pods::notices(subject));
    notices.extend(protection::notices(subject));
    notices.extend(requests::notices(subject));
    notices.extend(restarts::notices(subject));
    notices.extend(super::power::notices(subject));
    notices.extend(super::remediation::notices(subject));
    notices.extend(super::refusals::notices(subject));
    notices.extend(waits::notices(subject));
    super::promotion::add(subject, &mut notices);
    notices.sort_by_key(|it| (Harm::of(it), Reverse(it.level)));
    for commit in notices.iter_mut().filter_map(|it| it.commit.as_mut()) {
        *commit = subject.report.origin_of(commit).to_owned();
    }
    if let Some(first) = notices
        .first_mut()
        .filter(|it| Harm::of(it) <= Harm::HostDown && it.commit.is_none())
    {
        super::suspicion::add(subject, first);
    }
    // A restore has not ended until etcd has all its members.
    if let Some(missing) = etcd::missing_members(subject) {
        notices.retain(|it| {
            Harm::of(it) != Harm::HostDown
                || it.machines.iter().any(|it| !missing.machines.contains(it))
        });
        notices.insert(0, missing);
    }
    notices
}
