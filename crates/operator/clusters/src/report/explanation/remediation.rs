//! The notices about the repair of unhealthy nodes.

use nico_api::explanation::{Level, Notice};
use nico_api::kubernetes_cluster::Change;
use nico_api::machine::PowerState;
use nico_api::remediation::{Record, Step};

use super::{Subject, listed};

pub(super) fn notices(subject: &Subject<'_>) -> Vec<Notice> {
    let (report, mut notices) = (subject.report, vec![]);
    let mut stopped = Vec::from_iter(
        report
            .blockers
            .iter()
            .filter(|it| it.change == Change::Remediate),
    );
    stopped.sort_by_key(|it| it.cause());
    for group in stopped.chunk_by(|one, other| one.cause() == other.cause()) {
        let machines = Vec::from_iter(group.iter().filter_map(|it| it.machine.clone()));
        let silent = machines.iter().find(|name| {
            let machine = subject.snapshot.machines.get(&report.namespace, name);
            machine.is_some_and(|it| !it.responds() && it.power_state() == PowerState::Unknown)
        });
        let next_step = match silent {
            Some(name) => format!(
                "Repair the node, or switch it off and run {}.",
                subject.command("machines power confirm-off", name)
            ),
            None => machines
                .iter()
                .find_map(|it| super::power::advice(subject, it))
                .unwrap_or("Remove that cause, or repair the node yourself.".to_owned()),
        };
        notices.push(Notice {
            level: Level::Warning,
            reason: group[0].reason.clone(),
            what: format!("the remediation of {} has stopped", listed(&machines)),
            cause: group[0].cause().to_owned(),
            next_step,
            machines,
            ..Notice::default()
        });
    }
    for name in report.members().map(|it| &it.name) {
        notices.extend(step(subject, name).map(|step| Notice {
            reason: "Remediating".to_owned(),
            what: format!("NICO is {}", step.describe(name)),
            machines: vec![name.clone()],
            next_step: advice(subject, name),
            ..Notice::default()
        }));
    }
    notices
}

/// The step with which NICO is repairing a machine, unless the repair has stopped.
pub(super) fn step(subject: &Subject<'_>, name: &str) -> Option<Step> {
    let mut blockers = subject.report.blockers.iter();
    if subject.cluster.spec.remediation.is_none()
        || blockers.any(|it| it.change == Change::Remediate && it.machine.as_deref() == Some(name))
    {
        return None;
    }
    Record::of(
        subject
            .snapshot
            .machines
            .get(&subject.report.namespace, name)?,
    )
    .step()
}

pub(super) fn advice(subject: &Subject<'_>, name: &str) -> String {
    format!(
        "Wait for the repair, or stop it with {}.",
        subject.command("machines maintenance", name)
    )
}
