//! Counts the situations that runs reach. An invariant proves nothing about a situation that never occurs.

use std::collections::BTreeMap;

/// A situation that the random runs must reach.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Situation {
    ControlPlaneUpdated,
    WorkerUpdated,
    CriticalSettingChanged,
    RepairedDuringDrain,
    BadRevisionOnControlPlane,
    BadRevisionOnWorker,
    JoinFailedAfterPromotion,
    ControlPlaneRebooted,
    WorkerRebooted,
    MemberRemoved,
    MemberWithoutNodeRemoved,
    DriftRepaired,
    DriftReportedWhilePaused,
    NodeKeptWithNewMachineId,
    ReinstalledNodeDeleted,
    DuplicateSkipped,
    Renamed,
    FixedDuringOutage,
    RollbackFinished,
    ControlPlaneJoinedWithCredentials,
    WorkerJoinedWithCredentials,
    JoinResumed,
    JoinLeftMemberBehind,
    NodelessUpdated,
    EtcdObjectDeleted,
    ConfigurationRecreated,
    ActivationSuspended,
    ApprovalWithdrawn,
    RolledBackLate,
    RestartContinued,
    CertificatesRenewed,
    RolledBackByGate,
    WaitedForGate,
    WaitedForWindow,
    FinishedAfterWindow,
    RebootDeferred,
    RolledBackByWatch,
    Reverted,
    HarmlessChange,
    TrialPassed,
    PowerRequestLost,
    PlugDistrusted,
    HostStopped,
    DrainedForMaintenance,
}

impl Situation {
    const ALL: [Self; 44] = [
        Self::CriticalSettingChanged,
        Self::ControlPlaneUpdated,
        Self::WorkerUpdated,
        Self::RepairedDuringDrain,
        Self::BadRevisionOnControlPlane,
        Self::BadRevisionOnWorker,
        Self::JoinFailedAfterPromotion,
        Self::ControlPlaneRebooted,
        Self::WorkerRebooted,
        Self::MemberRemoved,
        Self::MemberWithoutNodeRemoved,
        Self::DriftRepaired,
        Self::DriftReportedWhilePaused,
        Self::NodeKeptWithNewMachineId,
        Self::ReinstalledNodeDeleted,
        Self::DuplicateSkipped,
        Self::Renamed,
        Self::FixedDuringOutage,
        Self::RollbackFinished,
        Self::ControlPlaneJoinedWithCredentials,
        Self::WorkerJoinedWithCredentials,
        Self::JoinResumed,
        Self::JoinLeftMemberBehind,
        Self::NodelessUpdated,
        Self::EtcdObjectDeleted,
        Self::ConfigurationRecreated,
        Self::ActivationSuspended,
        Self::ApprovalWithdrawn,
        Self::RolledBackLate,
        Self::RestartContinued,
        Self::CertificatesRenewed,
        Self::RolledBackByGate,
        Self::WaitedForGate,
        Self::WaitedForWindow,
        Self::FinishedAfterWindow,
        Self::RebootDeferred,
        Self::RolledBackByWatch,
        Self::Reverted,
        Self::HarmlessChange,
        Self::TrialPassed,
        Self::PowerRequestLost,
        Self::PlugDistrusted,
        Self::HostStopped,
        Self::DrainedForMaintenance,
    ];
}

/// The number of times that each situation occurred.
#[derive(Clone, Debug, Default)]
pub(crate) struct Coverage(BTreeMap<Situation, u64>);

impl Coverage {
    pub(crate) fn record(&mut self, situation: Situation) {
        *self.0.entry(situation).or_default() += 1;
    }

    pub(crate) fn add(&mut self, other: &Self) {
        for (situation, count) in &other.0 {
            *self.0.entry(*situation).or_default() += count;
        }
    }

    pub(crate) fn has(&self, situation: Situation) -> bool {
        self.0.contains_key(&situation)
    }

    pub(crate) fn missing(&self) -> Vec<Situation> {
        let all = Situation::ALL.into_iter();
        all.filter(|situation| !self.has(*situation)).collect()
    }
}
