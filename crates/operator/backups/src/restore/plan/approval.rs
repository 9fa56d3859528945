//! The steps of a restore until its plan is approved. They change no host.

use jiff::SignedDuration;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use nico_api::etcd_restore::RestoreStep;
use nico_api::machine_operation::OperationPhase;

use super::{Action, Observed, Planner};
use crate::restore::description::{REVERTED_TOKEN, describe};
use crate::restore::proposal::{self, Choice, Host, Refusal};

/// How long a restore waits until it can make a plan, and until the plan is approved.
const PLAN_TIMEOUT: SignedDuration = SignedDuration::from_mins(3);
const APPROVAL_TIMEOUT: SignedDuration = SignedDuration::from_hours(1);

impl Planner<'_> {
    fn is_older_than(&self, limit: SignedDuration) -> bool {
        self.now.duration_since(self.observed.created) > limit
    }

    fn blocker(&self) -> Option<String> {
        let rival = self.observed.rival.as_ref();
        (self.observed.canceled.clone()).or(rival.map(|it| format!("EtcdRestore {it} is running")))
    }

    pub(super) fn propose(&self) -> Vec<Action> {
        let Observed {
            hosts,
            backup,
            members,
            ..
        } = self.observed;
        let (named, manifest) = (
            self.observed.machine.as_deref(),
            self.observed.manifest.as_ref(),
        );
        let choice = match (self.blocker(), manifest) {
            (Some(cause), _) => Err(Refusal::Final(cause)),
            (None, Some(Err(cause))) => Err(Refusal::Final(cause.clone())),
            (None, Some(Ok(manifest))) => match (
                proposal::target(hosts, named, manifest),
                &self.observed.awaited_approval,
            ) {
                // The new machines are claimed only after that.
                (Err(_), Some(command)) => Err(Refusal::NotYet(format!(
                    "the change of the cluster's machines needs {command}"
                ))),
                (choice, _) => choice,
            },
            (None, None) => proposal::survivor(hosts, named, self.observed.is_down),
        };
        let manifest = manifest.and_then(|it| it.as_ref().ok());
        match choice {
            Err(Refusal::NotYet(cause)) if !self.is_older_than(PLAN_TIMEOUT) => {
                self.say(format!("waiting: {cause}"))
            }
            Err(Refusal::NotYet(cause) | Refusal::Final(cause)) => self.refuse(&cause),
            Ok(choice) => self.report(|it| {
                (it.phase, it.step) = (Some(OperationPhase::Pending), Some(RestoreStep::Planned));
                it.message = Some("waiting for approval".to_owned());
                let has_quorum = hosts.iter().any(Host::has_leader);
                it.undo_backup = self.observed.undo_name.clone().filter(|_| has_quorum);
                it.plan = describe(
                    hosts,
                    &choice,
                    backup.as_deref().zip(manifest),
                    it.undo_backup.as_deref(),
                );
                it.reverts_token = manifest.is_some_and(|it| {
                    proposal::reverts_token(hosts, it, self.observed.token.as_ref())
                });
                it.plan
                    .extend(it.reverts_token.then(|| REVERTED_TOKEN.to_owned()));
                it.plan.extend(self.observed.warning.clone());
                it.distribution = Some(choice.distribution.to_string());
                it.machine = Some(choice.machine);
                it.kubernetes_version = manifest.and_then(|it| it.kubernetes_version.clone());
                let before = manifest.iter().flat_map(|it| &it.machines);
                it.departed_machines = before.filter(|it| !members.contains(it)).cloned().collect();
            }),
        }
    }

    pub(super) fn begin(&self) -> Vec<Action> {
        let observed = self.observed;
        let expired = self
            .is_older_than(APPROVAL_TIMEOUT)
            .then(|| "the plan was not approved within an hour".to_owned());
        if let Some(cause) = self.blocker().or(expired) {
            return self.refuse(&cause);
        } else if !observed.is_approved {
            return vec![];
        }
        // Lost members may have returned while the user read the plan.
        if observed.backup.is_none() {
            match proposal::survivor(
                &observed.hosts,
                observed.machine.as_deref(),
                observed.is_down,
            ) {
                Ok(Choice { machine, .. }) if machine == self.name() => {}
                Ok(Choice { machine, .. }) => {
                    return self.refuse(&format!("{machine} has the newest data by now"));
                }
                Err(Refusal::NotYet(cause) | Refusal::Final(cause)) => return self.refuse(&cause),
            }
        }
        let started = self.report(|it| {
            (it.phase, it.step) = (Some(OperationPhase::Running), Some(RestoreStep::Restoring));
            it.message = Some("suspending rollouts".to_owned());
            it.started_at = Some(Time(self.now));
        });
        [vec![Action::SetFinalizer(true)], started].concat()
    }
}
