//! The notices about nodes that cannot run Pods.

use nico_api::explanation::{Level, Notice};
use nico_api::kubernetes_cluster::PodTest;
use nico_api::reason::ClusterReason;

use super::{Subject, listed};

pub(super) fn notices(subject: &Subject<'_>) -> Vec<Notice> {
    let tests = subject
        .cluster
        .status
        .iter()
        .flat_map(|it| &it.pod_tests)
        .flat_map(|it| &it.pending);
    let failed = tests.filter(|it| !it.problems.is_empty() && !subject.report.silent);
    let groups = [Some(false), Some(true), None]
        .map(|starts| Vec::from_iter(failed.clone().filter(|it| it.starts_pods == starts)));
    groups
        .iter()
        .filter_map(|it| of_tests(subject, it))
        .chain(of_cni(subject))
        .collect()
}

fn of_tests(subject: &Subject<'_>, tests: &[&PodTest]) -> Option<Notice> {
    let (first, machines) = (
        tests.first()?,
        Vec::from_iter(tests.iter().map(|it| it.machine.clone())),
    );
    let (cause, details) = first.problems.split_first()?;
    let (what, next_step) = match first.starts_pods {
        Some(false) => ("no Pod can start", format!("Check the CNI plugin and the container runtime with {}.", subject.command("machines logs", &first.machine))),
        Some(true) => ("the Pod tests fail", "Repair the cause, or list the component in `rollout.exemptFromHealthCheck`.".to_owned()),
        None => ("Pods cannot be tested", "Allow that Pod in kube-system, or list `pod-start` in `rollout.exemptFromHealthCheck`.".to_owned()),
    };
    Some(Notice {
        level: Level::Warning,
        reason: ClusterReason::PodTestFailed.to_string(),
        what: format!("{what} on {}", listed(&machines)),
        cause: if tests.len() == 1 {
            cause.clone()
        } else {
            format!("on {}, {cause}", first.machine)
        },
        details: details.to_vec(),
        since: Some(first.since.clone()),
        machines,
        next_step,
        ..Notice::default()
    })
}

fn of_cni(subject: &Subject<'_>) -> Option<Notice> {
    let concern = subject.concern(ClusterReason::WaitingForCni)?;
    let [kubeconfig, bootstrap] = ["kubeconfig", "bootstrap --repository ."]
        .map(|it| subject.command(it, &subject.report.name));
    Some(Notice {
        level: Level::Warning,
        reason: concern.reason.clone(),
        what: "the cluster waits for its CNI plugin".to_owned(),
        cause: concern.message.clone(),
        since: Some(concern.since.clone()),
        next_step: format!(
            "Get access with {kubeconfig} and install the plugin, or let {bootstrap} install it with Flux."
        ),
        ..Notice::default()
    })
}
