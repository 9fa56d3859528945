//! Applies events to the world.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt;
use kube::core::{Selector, SelectorExt};
use nico_api::machine_operation::OperationPhase;
use nico_api::names::MachineName;

use super::{World, at, parity};
use crate::cluster::{Cluster, NodeObject};
use crate::commits::{Commit, Part};
use crate::events::{Event, Plane, Quality};
use crate::host::Cause;
use crate::operator::Operator;

impl World {
    /// Applies one event, and checks the invariants.
    pub(crate) fn apply_event(&mut self, event: &Event) -> Result<(), String> {
        match *event {
            Event::Operate(number) => {
                let cluster = number % self.clusters.len();
                self.operate(cluster)?;
            }
            Event::OperateAll => {
                for cluster in 0..self.clusters.len() {
                    self.operate_until_idle(cluster)?;
                }
            }
            Event::Apply(number) => {
                let all = self.configurations();
                if !all.is_empty() {
                    let (cluster, name) = &all[number % all.len()];
                    self.apply(*cluster, name)?;
                }
            }
            Event::ApplyAll => {
                for (cluster, name) in self.configurations() {
                    self.apply(cluster, &name)?;
                }
                for index in 0..self.operations.len() {
                    self.run_operation(index)?;
                }
            }
            Event::RunOperation(number) => {
                let open = 0..self.operations.len();
                let open: Vec<usize> = open
                    .filter(|it| !self.operations[*it].is_finished())
                    .collect();
                if !open.is_empty() {
                    self.run_operation(open[number % open.len()])?;
                }
            }
            Event::Request(number, type_) => self.request(&self.host_name(number), type_),
            Event::Upkeep(number, event) => self.upkeep(number, event),
            Event::UseRemediation => self.use_remediation(),
            Event::ApproveLosses => self.approve_losses(),
            Event::UseRacks => self.use_racks(),
            Event::UseDefaults => self.use_defaults(),
            Event::UseCanaries(has_budget) => self.use_canaries(has_budget),
            Event::TaintAll => self.taint_all(),
            Event::ToggleNodeLabel(number) => self.toggle_node_label(number),
            Event::EditNode(number) => self.node(number, super::placement::edit_by_hand),
            Event::ToggleTaint(number) => self.toggle_taint(number),
            Event::FailOperation => self.fails_next_operation = true,
            Event::Probe => {
                self.run_shutdown_timers();
                self.agree_on_etcd_versions();
                self.probe_machines();
                self.drive_power()?;
            }
            Event::Run { rounds, seconds } => {
                for _ in 0..rounds {
                    self.round(seconds)?;
                }
            }
            Event::Recover => self.recover(),
            Event::Pass(seconds) => self.pass(seconds),
            Event::Crash(number) => self.cluster(number).operator = Operator::default(),
            Event::Conflict(number) => self.cluster(number).operator.fails_next_action = true,
            Event::PowerOff(number) => self.power(number, false),
            Event::PowerOn(number) => self.power(number, true),
            Event::ToggleSsh(number) => {
                let name = self.host_name(number);
                let host = self.hosts.get_mut(&name).unwrap();
                host.is_ssh_up = !host.is_ssh_up;
            }
            Event::ToggleApiServer(number) => {
                let name = self.host_name(number);
                self.hosts.get_mut(&name).unwrap().has_api_server_fault ^= true;
            }
            Event::ToggleMaintenance(number) => self.toggle_maintenance(&self.host_name(number)),
            Event::Plug(number, event) => self.affect_plug(&self.host_name(number), event),
            Event::DropRemediation(number) => self.cluster(number).object.spec.remediation = None,
            Event::RunNicoOn(number) => self.own_host = Some(number),
            Event::Tang(is_up) => self.is_tang_up = Some(is_up),
            Event::Stop(number) => self.stop(number),
            Event::CancelStop(number) => self.cancel_stop(number),
            Event::Start(number) => self.start_cluster(number),
            Event::Drain(number, type_) => {
                self.request(&self.host_name(number), type_);
                self.operations.last_mut().unwrap().spec.drain = true;
            }
            Event::Freeze(number) => self
                .hosts
                .get_mut(&self.host_name(number))
                .unwrap()
                .power(false, self.now),
            Event::ShutDownForMaintenance(number) => {
                let name = self.host_name(number);
                self.change(&name, |machine| machine.spec.maintenance = true);
                self.power(number, false);
            }
            Event::Elect(number, voter) => self.elect(number % self.clusters.len(), voter),
            Event::ToggleAlarm(number, member) => {
                let etcd = &mut self.cluster(number).etcd;
                let member = etcd.members.values().cycle().nth(member);
                etcd.alarm = member.map(|it| it.id).filter(|_| etcd.alarm.is_none());
            }
            Event::FlipNodeReady(number) => {
                self.node(number, |node| node.reports_ready = !node.reports_ready);
            }
            Event::Push(number, quality) => self.push(number, Part::Units, quality),
            Event::Change(number, part, quality) => self.push(number, part, quality),
            Event::PushUnrelated(number, files) => {
                self.cluster(number).unrelated += 1;
                self.unrelated_files = files;
            }
            Event::ToggleSlowEvaluation => self.is_evaluation_slow ^= true,
            Event::Revert(number) => self.cluster(number).head = 0,
            Event::RollBack(number, allows) => self.cluster(number).roll_back(allows),
            Event::Retry(number) => {
                let request = (
                    nico_api::labels::RECONCILE_AT.to_owned(),
                    self.now.to_string(),
                );
                self.cluster(number)
                    .object
                    .annotations_mut()
                    .extend([request]);
            }
            Event::TogglePause(number) => {
                let spec = &mut self.cluster(number).object.spec;
                spec.paused = !spec.paused;
            }
            Event::ToggleGit => self.is_git_reachable = !self.is_git_reachable,
            Event::Scale(number, workers) => {
                let plane = self.cluster(number).object.spec.data_plane.as_mut();
                plane.unwrap().count = i32::try_from(workers).ok();
            }
            Event::Select(number, plane, choice) => {
                let spec = &mut self.cluster(number).object.spec;
                let plane = match plane {
                    Plane::Control => &mut spec.control_plane,
                    Plane::Data => spec.data_plane.as_mut().unwrap(),
                };
                plane.machine_selector = Some(choice.selector());
            }
            Event::ToggleLabel(number) => {
                let name = self.host_name(number);
                self.change(&name, |machine| {
                    let number = machine.labels_mut().get_mut("number").unwrap();
                    *number = parity(number.as_str() != "even").to_owned();
                });
            }
            Event::ToggleMachine(number) if self.is_last_record(&self.host_name(number)) => {}
            Event::ToggleMachine(number) => {
                let name = self.host_name(number);
                if self.machines.remove(&name).is_none() {
                    self.create_machine(&name);
                }
                for cluster in &mut self.clusters {
                    if let Some(node) = cluster.nodes.get_mut(&name) {
                        node.lost_its_machine = true;
                    }
                    if let Some(member) = cluster.etcd.members.get_mut(&name) {
                        member.lost_its_machine = true;
                    }
                }
                self.recreated.insert(name);
            }
            Event::Reinstall(number) => {
                let name = self.host_name(number);
                if self.can_lose_disk(&name) {
                    self.hosts.get_mut(&name).unwrap().reinstall();
                }
            }
            Event::Drift(number) => self.switch_by_hand(number),
            Event::RenewMachineId(number) => self.renew_machine_id(number),
            Event::Rename(number) => self.rename(number),
            Event::Strand(number) => self.strand(&self.host_name(number)),
            Event::StrandControlPlane(number) => {
                for name in Vec::from_iter(self.cluster(number).etcd.voters().cloned()) {
                    self.strand(&name);
                }
            }
            Event::TogglePartition(number) => self.cluster(number).is_partitioned ^= true,
            Event::ToggleCordon(number) => self.node(number, |node| {
                node.is_cordoned_by_user = !node.is_cordoned_by_user;
                node.unschedulable = node.is_cordoned_by_user;
            }),
            Event::ToggleBudget(number) => self.node(number, |node| {
                node.is_blocked_by_budget = !node.is_blocked_by_budget;
            }),
            Event::ChangeToken(number) => self.cluster(number).token.change(),
            Event::LoseToken(number) => self.cluster(number).token.lose(),
            Event::LoseCopies(number) => self.cluster(number).token.lose_copies(),
            Event::DeleteConfigurations(which) => self.delete_configurations(which),
            Event::DeleteDefinition => self.delete_definition()?,
            Event::DeleteKubeconfig(number) => self.cluster(number).is_kubeconfig_deleted = true,
            Event::DeleteNode(number) => self.delete_node(&self.host_name(number)),
            Event::DeleteOperations => self.delete_operations(),
            Event::RequestRemoval(number, member) => {
                self.request_removal(&self.host_name(number), member);
            }
            Event::Restore { with_owners } => self.restore(with_owners),
            Event::DeleteCluster(number) => {
                let now = at(self.now);
                let cluster = self.cluster(number);
                let metadata = &mut cluster.object.metadata;
                metadata.deletion_timestamp.get_or_insert(Time(now));
                cluster.is_gone |= metadata.finalizers.is_none();
            }
        }
        self.confirm_deletions();
        if !event.is_routine() {
            self.log(&format!("{event:?}"));
        }
        self.step()
    }

    /// Restores the management cluster from a backup. Skipped while a cluster is still forming, because
    /// NICO could not tell which machines have joined. With `with_owners` the configurations are lost, so the
    /// restore is also skipped unless NICO can recognize each cluster by its kubeconfig and its machines by
    /// their claims.
    fn restore(&mut self, with_owners: bool) {
        let is_known = |cluster: &Cluster| {
            let are_claimed = cluster.nodes.values().all(|node| !node.lost_its_machine);
            // A majority of the voters must match the selector, because no record would remain of the control
            // plane nodes that are being replaced.
            let selector = cluster.object.spec.control_plane.machine_selector.clone();
            let selector: Selector = selector.unwrap().try_into().unwrap();
            let stays = |name: &MachineName| {
                let machine = self.machines.get(name);
                machine.is_some_and(|machine| selector.matches(machine.labels()))
            };
            let are_claimed = are_claimed && cluster.etcd.is_majority(stays);
            cluster.has_formed() && (cluster.has_responded() && are_claimed || !with_owners)
        };
        let mut clusters = self.clusters.iter().filter(|cluster| !cluster.is_gone);
        if !clusters.all(is_known) {
            return;
        }
        for cluster in self.clusters.iter_mut().filter(|cluster| !cluster.is_gone) {
            cluster.restore(with_owners);
            cluster.object.metadata.creation_timestamp = Some(Time(at(self.now + 1)));
        }
        for host in self.hosts.values_mut().filter(|_| with_owners) {
            // The record of an update in progress is lost with the configurations.
            host.was_broken_by_update = false;
            host.cause = Cause::Environment;
        }
        // The machine controllers do not run the restored copy of an operation.
        for index in 0..self.operations.len() {
            self.set_phase(index, OperationPhase::Failed);
        }
        // A duplicate is not discoverable until a probe has marked it again, which is not simulated.
        self.machines.retain(|_, it| it.duplicate().is_none());
        for name in self.machines.keys().cloned().collect::<Vec<_>>() {
            self.change(&name, |machine| machine.status = None);
        }
    }

    /// Whether every cluster keeps its etcd quorum if this host loses its disk.
    fn can_lose_disk(&self, name: &MachineName) -> bool {
        let host = &self.hosts[name];
        let Some(system) = host.system.as_ref().filter(|_| host.is_control_plane()) else {
            return true;
        };
        let etcd = &self.clusters[system.cluster].etcd;
        etcd.is_majority(|voter| {
            voter != name
                && self.machines.contains_key(voter)
                && self.member_works(system.cluster, voter)
        })
    }

    pub(super) fn cluster(&mut self, number: usize) -> &mut Cluster {
        let count = self.clusters.len();
        &mut self.clusters[number % count]
    }

    pub(crate) fn host_name(&self, number: usize) -> MachineName {
        self.hosts
            .keys()
            .nth(number % self.hosts.len())
            .unwrap()
            .clone()
    }

    fn power(&mut self, number: usize, on: bool) {
        let name = self.host_name(number);
        let now = self.now;
        let host = self.hosts.get_mut(&name).unwrap();
        host.plug.is_off = !on;
        host.power(on, now);
    }

    fn node(&mut self, number: usize, change: impl FnOnce(&mut NodeObject)) {
        let mut nodes: Vec<&mut NodeObject> = self
            .clusters
            .iter_mut()
            .flat_map(|cluster| cluster.nodes.values_mut())
            .collect();
        let count = nodes.len();
        if count > 0 {
            change(nodes[number % count]);
        }
    }

    pub(super) fn push(&mut self, number: usize, part: Part, quality: Quality) {
        let head = self.cluster(number).head;
        let (last, next) = (self.commits[head], self.commits.len());
        self.commits.push(Commit {
            quality: quality.among(self.hosts.len()),
            minor: last.minor + u32::from(quality == Quality::Upgrade),
            // Every fifth commit, good or bad, also changes the critical setting.
            setting: last.setting + usize::from(next % 5 == 4 && part != Part::Motd),
            units: if part == Part::Motd { last.units } else { next },
            kernel: if part == Part::Kernel {
                next
            } else {
                last.kernel
            },
        });
        self.cluster(number).head = self.commits.len() - 1;
    }
}
