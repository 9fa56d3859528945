use k8s_openapi::jiff::SignedDuration;
use nico_api::references::LocalReference;
use nico_api::{MachineOperationSpec, MachineSpec, machine_operation};

use super::*;
use OperationType::{Join, Reboot, RemoveEtcdMember, RestartKubernetes};

fn at(seconds: i64) -> Timestamp {
    Timestamp::UNIX_EPOCH + SignedDuration::from_secs(seconds)
}

fn claimed(name: &str, cluster: &str, uid: &str, role: &str) -> Machine {
    let mut machine = Machine::new(name, MachineSpec::default());
    let owned = |(key, value): (&str, &str)| (key.to_owned(), value.to_owned());
    let claim = [(labels::CLUSTER, cluster), (labels::ROLE, role)];
    machine.labels_mut().extend(claim.map(owned));
    let annotation = owned((labels::CLUSTER_UID, uid));
    machine.annotations_mut().extend([annotation]);
    machine
}

/// An operation created at second 0, with its Machine and host.
struct Case {
    observed: Observed,
    host: Result<Host, &'static str>,
}

impl Case {
    /// Creates a new operation on an idle, reachable machine, modified by the keywords in `facts`.
    fn new(type_: OperationType, facts: &str) -> Self {
        let spec = MachineOperationSpec {
            renew_certificates: false,
            type_,
            etcd_member: (type_ == RemoveEtcdMember).then(|| "a1".to_owned()),
            ..MachineOperationSpec::default()
        };
        let mut operation = MachineOperation::new("op", spec);
        operation.spec.machine_ref.name = "m".to_owned();
        operation.metadata.uid = Some("uid".to_owned());
        operation.metadata.creation_timestamp = Some(Time(at(0)));
        let mut case = Self {
            observed: Observed {
                operation,
                machine: Some(Machine::new("m", MachineSpec::default())),
                through: None,
                conflict: None,
            },
            host: Ok(Host {
                has_fallen_back: false,
                is_own: false,
                boot_id: "first".to_owned(),
                is_activating: false,
            }),
        };
        case.annotate(labels::ORIGINAL_UID, "uid");
        if type_ == Join {
            case.observed.operation.spec.join = Some(machine_operation::Join {
                through: LocalReference {
                    name: "cp".to_owned(),
                },
                role: machine_operation::JoinRole::Worker,
            });
            case.observed.machine = Some(claimed("m", "home", "1", "worker"));
            case.observed.through = Some(claimed("cp", "home", "1", "control-plane"));
        }
        facts.split_whitespace().for_each(|fact| case.add(fact));
        case
    }

    fn annotate(&mut self, key: &str, value: &str) {
        let annotations = self.observed.operation.annotations_mut();
        annotations.insert(key.to_owned(), value.to_owned());
    }

    fn add(&mut self, fact: &str) {
        let observed = &mut self.observed;
        match fact {
            "unseen" => observed.operation.annotations_mut().clear(),
            "restored" => self.annotate(labels::ORIGINAL_UID, "another"),
            "approved" => self.annotate(labels::APPROVED, "true"),
            "until-100" => self.annotate(labels::PERMIT_EXPIRES, &at(100).to_string()),
            "was-claimed" => self.annotate(labels::CLUSTER_UID, "1"),
            "no-member" => observed.operation.spec.etcd_member = None,
            "running" => {
                observed.operation.status = Some(MachineOperationStatus {
                    phase: Some(OperationPhase::Running),
                    started_at: Some(Time(at(0))),
                    boot_id: Some("first".to_owned()),
                    ..MachineOperationStatus::default()
                });
            }
            "finished" => {
                let phase = OperationPhase::Succeeded;
                observed.operation.status = Some(finished(&observed.operation, phase, "", at(400)));
            }
            "no-machine" => observed.machine = None,
            "maintenance" => observed.machine.as_mut().unwrap().spec.maintenance = true,
            "cluster" => {
                let machine_labels = observed.machine.as_mut().unwrap().labels_mut();
                machine_labels.insert(labels::CLUSTER.to_owned(), "home".to_owned());
            }
            "unclaimed" => observed.machine = Some(Machine::new("m", MachineSpec::default())),
            "foreign" => observed.machine = Some(claimed("m", "lab", "2", "worker")),
            "recreated" => observed.machine = Some(claimed("m", "home", "2", "worker")),
            "as-control-plane" => {
                let join = observed.operation.spec.join.as_mut().unwrap();
                join.role = machine_operation::JoinRole::ControlPlane;
            }
            "no-join" => observed.operation.spec.join = None,
            "no-source" => observed.through = None,
            "unclaimed-source" => {
                observed.through = Some(Machine::new("cp", MachineSpec::default()));
            }
            "worker-source" => observed.through = Some(claimed("cp", "home", "1", "worker")),
            "source-maintenance" => observed.through.as_mut().unwrap().spec.maintenance = true,
            "applying" => observed.conflict = Some(Conflict::Activation),
            "other" => observed.conflict = Some(Conflict::Operation("other".to_owned())),
            "contended" => observed.conflict = Some(Conflict::Starting),
            "guard" => self.host.as_mut().unwrap().is_activating = true,
            "rebooted" => self.host.as_mut().unwrap().boot_id = "second".to_owned(),
            "down" => self.host = Err("refused"),
            _ => panic!("unknown fact {fact}"),
        }
    }

    fn step(&self, now: Timestamp) -> Step {
        match plan(&self.observed, now) {
            Plan::Step(step) => step,
            Plan::ReadPower(_) | Plan::Switch(..) => unreachable!("`power` has its own tests"),
            Plan::AwaitPowerOff(_) => unreachable!("`halt` has its own tests"),
            Plan::InspectHost(machine) => {
                let host = self.host.as_ref().map_err(|cause| *cause);
                plan_for_host(&self.observed.operation, machine, host, now)
            }
        }
    }
}

fn summary(status: MachineOperationStatus) -> String {
    format!("{:?}: {}", status.phase.unwrap(), status.message.unwrap())
}

/// Checks the planned step for each row. A row has the operation type, the keywords for `Case::new`, the
/// current time in seconds, and a prefix of the expected step's description.
fn check(table: &[(OperationType, &str, i64, &str)]) {
    for (type_, facts, now, expected) in table {
        let step = match Case::new(*type_, facts).step(at(*now)) {
            Step::Report(status) => summary(status),
            step => format!("{step:?}"),
        };
        assert!(step.starts_with(expected), "{type_:?} {facts}: {step}");
    }
}

#[test]
#[rustfmt::skip]
fn a_disruption_starts_only_when_nothing_blocks_it() {
    for type_ in [Reboot, RestartKubernetes] {
        check(&[
            (type_, "", 0, "Running: "),
            (type_, "cluster", 9000, "Pending: Waiting for cluster home to approve"),
            (type_, "cluster approved", 9000, "Running: "),
            (type_, "cluster approved maintenance", 9000, "Pending: Machine m is in maintenance"),
            (type_, "applying", 9000, "Pending: Waiting for the activation"),
            (type_, "guard", 9000, "Pending: Waiting for the activation"),
            (type_, "other", 9000, "Pending: Waiting for operation other"),
            (type_, "contended", 0, "Wait("),
        ]);
    }
}

#[test]
#[rustfmt::skip]
fn an_etcd_member_removal_waits_for_approval_but_not_for_an_idle_host() {
    check(&[
        (RemoveEtcdMember, "cluster", 0, "Pending: Waiting for cluster home to approve"),
        (RemoveEtcdMember, "was-claimed", 0, "Failed: Not run: the Machine was released"),
        (RemoveEtcdMember, "cluster approved guard", 0, "Running: Removing the etcd member a1"),
        (RemoveEtcdMember, "running guard rebooted", 1, "Run(RemoveEtcdMember("),
        (RemoveEtcdMember, "maintenance", 0, "Pending: Machine m is in maintenance"),
        (RemoveEtcdMember, "no-member", 0, "Failed: spec.etcdMember"),
    ]);
}

#[test]
#[rustfmt::skip]
fn an_operation_that_cannot_reach_its_host_fails_after_a_minute() {
    check(&[
        (Reboot, "down", 59, "Pending: The host is unreachable: refused"),
        (Reboot, "down", 60, "Failed: The host is unreachable: refused"),
        (Reboot, "no-machine", 59, "Pending: Machine m does not exist"),
        (Reboot, "no-machine", 60, "Failed: Machine m does not exist"),
        (RemoveEtcdMember, "running down", 60, "Failed: The host is unreachable"),
    ]);
}

#[test]
#[rustfmt::skip]
fn a_reboot_is_retried_only_while_the_boot_id_is_unchanged() {
    let started = Case::new(Reboot, "").step(at(5));
    let Step::Report(status) = started else { panic!("{started:?}") };
    assert_eq!(status.boot_id.as_deref(), Some("first"));
    assert_eq!(status.started_at, Some(Time(at(5))));
    check(&[
        (Reboot, "running", 899, "Run(Reboot { boot_id: \"first\" })"),
        (Reboot, "running cluster", 1, "Run(Reboot"),
        (Reboot, "running guard", 1, "Running: Waiting for the activation"),
        (Reboot, "running maintenance", 1, "Running: Machine m is in maintenance"),
        (Reboot, "running down", 899, "Running: The host is unreachable"),
        (Reboot, "running rebooted", 1, "Succeeded"),
        (Reboot, "running rebooted maintenance guard", 9000, "Succeeded"),
        (Reboot, "running down", 900, "Failed: Timed out after 15 minutes. The host is unreachable"),
        (Reboot, "running", 900, "Failed: Timed out"),
        (Reboot, "running no-machine", 900, "Failed: Timed out"),
        (RestartKubernetes, "running", 1, "Run(RestartKubernetes)"),
        (RestartKubernetes, "running rebooted", 1, "Succeeded"),
    ]);
}

#[test]
#[rustfmt::skip]
fn credentials_go_only_to_a_machine_of_the_same_cluster_and_for_its_role() {
    let elsewhere = "Failed: Not run: Machine cp is not a control plane of cluster";
    check(&[
        (Join, "", 0, "Running: Joining the cluster through cp"),
        (Join, "running", 1, "Run(Join { through: \"cp\", role: Worker })"),
        (Join, "unclaimed", 0, "Failed: Not run: Machine m belongs to no cluster"),
        (Join, "unclaimed unclaimed-source", 0, "Failed: Not run: Machine m belongs to no cluster"),
        (Join, "foreign", 0, elsewhere),
        (Join, "running foreign", 1, elsewhere),
        (Join, "recreated", 0, elsewhere),
        (Join, "unclaimed-source", 0, elsewhere),
        (Join, "worker-source", 0, elsewhere),
        (Join, "as-control-plane", 0, "Failed: Not run: Machine m does not have the role control-plane"),
        (Join, "running no-join", 1, "Failed: spec.join is missing"),
    ]);
}

#[test]
#[rustfmt::skip]
fn a_join_waits_for_its_host_but_not_long_for_its_control_plane() {
    check(&[
        (Join, "guard", 9000, "Pending: Waiting for the activation"),
        (Join, "running rebooted", 1, "Run(Join"),
        (Join, "no-source", 59, "Pending: Machine cp does not exist"),
        (Join, "running no-source", 60, "Failed: Machine cp does not exist"),
        (Join, "source-maintenance", 59, "Pending: Machine cp is in maintenance"),
        (Join, "source-maintenance", 60, "Failed: Machine cp is in maintenance"),
    ]);
}

#[test]
fn a_restored_operation_is_not_run() {
    check(&[
        (Reboot, "unseen", 0, "RecordUid"),
        (Reboot, "restored approved", 0, "Failed: Not run"),
        (Reboot, "restored running", 0, "Failed: Not run"),
    ]);
}

#[test]
fn a_finished_operation_is_deleted_a_day_after_it_finished() {
    check(&[
        (Reboot, "finished", 86_400, "Wait(400s)"),
        (Reboot, "finished no-machine", 86_800, "Delete"),
    ]);
}

#[test]
#[rustfmt::skip]
fn only_transient_errors_are_retried() {
    let reboot = Command::Reboot { boot_id: "first".to_owned() };
    let (restart, remove) = (Command::RestartKubernetes, Command::RemoveEtcdMember(MemberId(0xa1)));
    let failed = |cause: &str| Err(CommandError::Failed(cause.to_owned()));
    let lost = || Err(CommandError::Interrupted("lost".to_owned()));
    let unhealthy = "etcdserver: unhealthy cluster";
    for (command, result, now, expected) in [
        (&reboot, Ok(()), 1, "Running: Rebooting the host"),
        (&reboot, failed("no bus"), 1, "Running: no bus"),
        (&restart, Ok(()), 1, "Succeeded: Kubernetes has been restarted"),
        (&restart, lost(), 1, "Running: lost"),
        (&restart, lost(), 900, "Failed: Timed out after 15 minutes. lost"),
        (&restart, failed(unhealthy), 1, "Failed: etcdserver: unhealthy cluster"),
        (&remove, Ok(()), 1, "Succeeded: The etcd member a1 has been removed"),
        (&remove, failed(unhealthy), 29, "Running: etcdserver: unhealthy cluster"),
        (&remove, failed(unhealthy), 30, "Failed: etcdserver: unhealthy cluster"),
        (&remove, failed("no leader"), 1, "Failed: no leader"),
    ] {
        let operation = Case::new(Reboot, "running").observed.operation;
        assert_eq!(summary(status_after(&operation, command, result, at(now))), expected);
    }
}

#[test]
#[rustfmt::skip]
fn no_command_runs_with_an_expired_permit() {
    for type_ in [Reboot, RestartKubernetes, RemoveEtcdMember] {
        check(&[
            (type_, "cluster approved until-100", 99, "Running: "),
            (type_, "cluster approved until-100", 100, "Pending: Waiting for cluster home"),
            (type_, "cluster approved until-100 running", 99, "Run("),
            (type_, "cluster approved until-100 running", 100, "Running: Waiting for cluster home"),
        ]);
    }
    check(&[(Reboot, "cluster approved until-100 running rebooted", 500, "Succeeded")]);
}
