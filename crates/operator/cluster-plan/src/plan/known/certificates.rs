//! Decides when the certificates of a machine are renewed.

use k8s_openapi::jiff::{SignedDuration, Timestamp};
use nico_api::kubernetes_cluster::{Before, RolloutStrategy};
use nico_api::machine::Certificate;

use super::inventory::MachineView;

/// A certificate that has been expired for this long on a running cluster is probably not in use.
const GIVE_UP: SignedDuration = SignedDuration::from_hours(7 * 24);

/// The time that remains for the renewal of a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Urgency {
    /// The renewal is not due.
    None,
    /// The node is restarted like for any other change.
    Due,
    /// Three quarters of the time for the renewal have passed, so the restart waits for less.
    Urgent,
}

pub(crate) fn of<'a>(view: &MachineView<'a>) -> Option<&'a Certificate> {
    view.machine?.status.as_ref()?.certificate.as_ref()
}

pub(crate) fn is_renewal_on(strategy: &RolloutStrategy) -> bool {
    strategy.certificate_renewal_days() > 0
}

/// The time before its expiry at which a certificate is due. Without renewal, this is the time for a warning.
fn lead(certificate: &Certificate, strategy: &RolloutStrategy) -> SignedDuration {
    let days = match strategy.certificate_renewal_days() {
        0 => Before::default().certificates_expiry_days,
        days => days,
    };
    let lifetime = certificate
        .not_after
        .0
        .duration_since(certificate.not_before.0);
    SignedDuration::from_hours(i64::from(days) * 24).min(lifetime / 3)
}

pub(crate) fn urgency(
    certificate: &Certificate,
    strategy: &RolloutStrategy,
    now: Timestamp,
) -> Urgency {
    let (left, lead) = (
        certificate.not_after.0.duration_since(now),
        lead(certificate, strategy),
    );
    match (left <= lead, left <= lead / 4) {
        (_, true) => Urgency::Urgent,
        (true, false) => Urgency::Due,
        (false, false) => Urgency::None,
    }
}

/// The time at which the last restart that was to renew the machine's certificates has ended.
fn last_attempt(view: &MachineView<'_>) -> Option<Timestamp> {
    let renewals = view
        .operations
        .iter()
        .filter(|it| it.spec.renew_certificates);
    renewals
        .filter_map(|it| Some(it.status.as_ref()?.finished_at.as_ref()?.0))
        .max()
}

/// Whether the machine's certificates have not been read since they were last renewed.
pub(crate) fn is_outdated(view: &MachineView<'_>) -> bool {
    let status = view.machine.and_then(|it| it.status.as_ref());
    let read = status.and_then(|it| Some(it.last_hardware_scan_time.as_ref()?.0));
    last_attempt(view).is_some_and(|attempt| read < Some(attempt))
}

/// Whether a restart has left the certificate as it was.
pub(crate) fn was_not_renewed(view: &MachineView<'_>, strategy: &RolloutStrategy) -> bool {
    let attempt = last_attempt(view).filter(|_| !is_outdated(view));
    (of(view).zip(attempt))
        .is_some_and(|(it, attempt)| urgency(it, strategy, attempt) > Urgency::None)
}

/// The urgency of a restart now. One that has renewed nothing is repeated after a delay.
pub(crate) fn need(view: &MachineView<'_>, strategy: &RolloutStrategy, now: Timestamp) -> Urgency {
    let Some(certificate) = of(view).filter(|_| is_renewal_on(strategy) && !is_outdated(view))
    else {
        return Urgency::None;
    };
    let delay = lead(certificate, strategy) / 8;
    let is_too_soon = last_attempt(view).is_some_and(|it| now.duration_since(it) < delay);
    match is_too_soon || now.duration_since(certificate.not_after.0) > GIVE_UP {
        true => Urgency::None,
        false => urgency(certificate, strategy, now),
    }
}

#[cfg(test)]
mod tests {
    use nico_api::{Machine, MachineOperation};
    use serde_json::json;

    use super::Urgency::Due;
    use super::Urgency::None as Later;
    use super::Urgency::Urgent;
    use super::*;
    use crate::fixtures::at;

    const DAY: i64 = 86_400;
    const EXPIRY: i64 = 400 * DAY;

    /// `renewed` and `read` are seconds before now.
    fn need_at(
        left: i64,
        lifetime: i64,
        days: Option<u16>,
        renewed: Option<i64>,
        read: i64,
    ) -> Urgency {
        let now = EXPIRY - left;
        let certificate =
            json!({"file": "a.crt", "notBefore": at(EXPIRY - lifetime), "notAfter": at(EXPIRY)});
        let status = json!({"certificate": certificate, "lastHardwareScanTime": at(now - read)});
        let machine: Machine =
            serde_json::from_value(json!({"metadata": {}, "spec": {}, "status": status})).unwrap();
        let operation: Option<MachineOperation> = renewed.map(|ago| {
            let spec = json!({"machineRef": {"name": "a"}, "type": "RestartKubernetes", "renewCertificates": true});
            serde_json::from_value(json!({"metadata": {}, "spec": spec, "status": {"finishedAt": at(now - ago)}})).unwrap()
        });
        let view = MachineView {
            machine: Some(&machine),
            operations: Vec::from_iter(&operation),
            ..MachineView::default()
        };
        let before = days.map(|certificates_expiry_days| Before {
            certificates_expiry_days,
        });
        need(
            &view,
            &RolloutStrategy {
                before,
                ..RolloutStrategy::default()
            },
            at(now),
        )
    }

    #[test]
    fn a_certificate_is_due_by_the_setting_or_in_its_last_third() {
        for (left, lifetime, days, expected) in [
            (31 * DAY, 365 * DAY, None, Later),
            (30 * DAY, 365 * DAY, None, Due),
            (7 * DAY, 365 * DAY, None, Urgent),
            (-DAY, 365 * DAY, None, Urgent),
            (-8 * DAY, 365 * DAY, None, Later),
            (59 * DAY, 365 * DAY, Some(60), Due),
            (DAY, 365 * DAY, Some(0), Later),
            (301, 900, None, Later),
            (300, 900, None, Due),
            (75, 900, None, Urgent),
        ] {
            assert_eq!(
                need_at(left, lifetime, days, None, 0),
                expected,
                "{left} {lifetime} {days:?}"
            );
        }
    }

    #[test]
    fn a_restart_is_repeated_only_after_a_new_reading_and_a_delay() {
        for (renewed, read, expected) in
            [(5 * DAY, 6 * DAY, Later), (60, 0, Later), (5 * DAY, 0, Due)]
        {
            assert_eq!(
                need_at(20 * DAY, 365 * DAY, None, Some(renewed), read),
                expected
            );
        }
    }
}
