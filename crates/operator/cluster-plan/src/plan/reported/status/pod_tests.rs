//! The part of the status that says whether Pods can run.

use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use nico_api::duration::has_elapsed;
use nico_api::kubernetes_cluster::{PodTest, PodTests};
use nico_api::reason::ClusterReason as Reason;

use super::{ConditionState, Report};
use crate::observed::components::{Component, Examination, Kind, POD_START, State};
use crate::plan::known::baseline::is_exempt;
use crate::plan::known::readiness::NodeState;

/// The time that the Pod network and the system Pods of a new node have to start.
const GRACE: Duration = Duration::from_secs(30);

impl Report<'_> {
    /// The value of `status.podTests`.
    pub(super) fn pod_tests(&self) -> Option<Box<PodTests>> {
        let cluster = &self.observed.cluster;
        let last = cluster
            .status
            .as_ref()
            .and_then(|it| it.pod_tests.clone())
            .unwrap_or_default();
        let mut tests = PodTests::default();
        for member in self
            .assessment
            .members
            .iter()
            .filter(|it| !matches!(it.node, NodeState::Missing(_)))
        {
            let machine = member.machine.to_string();
            let pending = last.pending.iter().find(|it| it.machine == machine);
            match self.observed.pod_tests.get(&member.machine) {
                Some(found) => match self.unfinished(
                    &machine,
                    found,
                    pending.map_or(Time(self.now), |it| it.since.clone()),
                ) {
                    Some(test) => tests.pending.push(test),
                    None => tests.passed.push(machine),
                },
                None if last.passed.binary_search(&machine).is_ok() => tests.passed.push(machine),
                None if matches!(member.node, NodeState::NotReady(_)) => {}
                None => tests.pending.extend(pending.cloned()),
            }
        }
        tests.passed.sort();
        (tests != PodTests::default() && !is_exempt(POD_START, &cluster.spec.rollout()))
            .then(|| tests.into())
    }

    fn unfinished(&self, machine: &str, found: &Examination, since: Time) -> Option<PodTest> {
        let strategy = self.observed.cluster.spec.rollout();
        let problem = |it: &Component| match &it.state {
            State::Down(cause)
                if (it.kind == Kind::Test || it.name.starts_with("kube-system/"))
                    && !is_exempt(&it.name, &strategy) =>
            {
                Some(it.describe(cause))
            }
            _ => None,
        };
        let (problems, starts_pods) = match found {
            Ok(all) => (
                Vec::from_iter(all.iter().filter_map(problem)),
                all.iter()
                    .find(|it| it.name == POD_START)
                    .map(|it| matches!(it.state, State::Up(_))),
            ),
            Err(cause) => (vec![cause.clone()], Some(false)),
        };
        (!problems.is_empty()).then(|| PodTest {
            machine: machine.to_owned(),
            problems: if has_elapsed(since.0, GRACE, self.now) {
                problems
            } else {
                vec![]
            },
            since,
            starts_pods,
        })
    }

    fn is_new(&self) -> bool {
        self.observed
            .cluster
            .status
            .iter()
            .all(|it| it.revision.is_none())
    }

    /// Keeps a cluster from becoming Ready for the first time while no Pod can run. A policy against the test Pod does not.
    pub(super) fn without_pods(&self) -> Option<ConditionState> {
        let tests = self.pod_tests().filter(|_| self.is_new())?;
        let may_run = |it: &PodTest| it.starts_pods.unwrap_or(!it.problems.is_empty());
        (tests.passed.is_empty() && !tests.pending.iter().any(may_run)).then(|| {
            ConditionState::new(
                false,
                Reason::WaitingForPods,
                "waiting for a node to start a test Pod",
            )
        })
    }

    /// The condition `NodesHealthy` while all Nodes of a new cluster lack a CNI plugin, for longer than a built-in one needs to start.
    pub(super) fn without_cni(&self) -> Option<ConditionState> {
        let nodes = self.inventory.nodes.filter(|_| self.is_new())?;
        let is_missing = nodes
            .iter()
            .all(|it| !it.ready && it.message.contains("NetworkPluginNotReady"))
            && nodes
                .iter()
                .filter_map(|it| it.ready_changed)
                .any(|it| has_elapsed(it, GRACE, self.now));
        is_missing.then(|| {
            ConditionState::new(
                false,
                Reason::WaitingForCni,
                "no Node is Ready until a CNI plugin runs",
            )
        })
    }
}
