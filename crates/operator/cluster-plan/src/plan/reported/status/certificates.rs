//! The part of the status about the certificates of the nodes.

use nico_api::kubernetes_cluster::CertificateStatus;
use nico_api::reason::ClusterReason as Reason;

use super::{ConditionState, Report};
use crate::plan::known::certificates;
use crate::plan::known::certificates::Urgency;

impl Report<'_> {
    /// The certificate that expires first, and the condition `CertificatesValid`. `None` if no certificate is known.
    pub(super) fn certificates(&self) -> Option<(CertificateStatus, ConditionState)> {
        let members = self.assessment.members.iter();
        let views = members.map(|it| (&it.machine, self.inventory.get(&it.machine)));
        let known = views.filter_map(|(name, view)| Some((name, view, certificates::of(view)?)));
        let (machine, view, certificate) = known.min_by_key(|it| it.2.not_after.0)?;
        let (strategy, expiry) = (
            self.observed.cluster.spec.rollout(),
            certificate.not_after.0,
        );
        let verb = if expiry > self.now {
            "expires"
        } else {
            "expired"
        };
        let fact = format!("{} on {machine} {verb} at {expiry:.0}", certificate.file);
        let at_risk = |why: &str| {
            ConditionState::new(
                false,
                Reason::CertificatesExpiring,
                format!("{fact}, and {why}"),
            )
        };
        let state = match certificates::urgency(certificate, &strategy, self.now) {
            Urgency::None => ConditionState::new(true, Reason::CertificatesCurrent, &*fact),
            _ if !certificates::is_renewal_on(&strategy) => at_risk("renewal is turned off"),
            _ if self.observed.cluster.is_paused() => at_risk("the cluster is paused"),
            _ if certificates::was_not_renewed(view, &strategy) => {
                at_risk("a restart has not renewed it")
            }
            Urgency::Urgent if !certificates::is_outdated(view) => {
                at_risk("its renewal is overdue")
            }
            Urgency::Due | Urgency::Urgent => {
                ConditionState::new(true, Reason::CertificatesRenewing, &*fact)
            }
        };
        let status = CertificateStatus {
            machine: machine.to_string(),
            file: certificate.file.clone(),
            not_after: certificate.not_after.clone(),
        };
        Some((status, state))
    }
}
