//! Tables of single decisions, about a cluster of three control planes and two workers.

use nico_talos_config::{Component, Effect, Role, Schematic, Version};
use nico_talos_plan::bootstrap::{self, Stage};
use nico_talos_plan::cluster::{
    Drift, Etcd, EtcdView, Host, Machine, Member, NextBoot, NodeObject,
};
use nico_talos_plan::gate::{self, Disruption};
use nico_talos_plan::note::{Installation, Work};
use nico_talos_plan::{Cluster, Goal, Note, Plan, Request};

use crate::events::request;
use crate::machine::Image;
use crate::view::difference;
use crate::world::World;

const C1: usize = 0;
const C2: usize = 1;
const C3: usize = 2;
const W1: usize = 3;
const W2: usize = 4;

/// A cluster that is well, with Talos 1.13.0 and Kubernetes 1.33.0, led by `c1`; and a command.
struct Case {
    cluster: Cluster,
    request: Request,
}

/// A change of the case, and a part of the answer; none if that is empty.
type Row = (fn(&mut Case), &'static str);

fn version(text: &str) -> Version {
    text.parse().unwrap()
}

impl Case {
    fn new(control_planes: usize, goal: Goal, nodes: &[&str]) -> Self {
        let world = World::new(0, control_planes, 2, version("1.13.0"));
        Self {
            cluster: world.observe(&world.repository),
            request: request(goal, nodes),
        }
    }

    fn host(&mut self, node: usize) -> &mut Host {
        match &mut self.cluster.nodes[node].machine {
            Machine::Configured(host) => host,
            _ => unreachable!(),
        }
    }

    fn etcd(&mut self, node: usize) -> &mut EtcdView {
        match &mut self.host(node).etcd {
            Etcd::Answers(view) => view,
            _ => unreachable!(),
        }
    }

    fn drift(&mut self, node: usize) -> &mut Drift {
        self.host(node).drift.as_mut().unwrap()
    }

    fn object(&mut self, node: usize) -> &mut NodeObject {
        self.cluster.nodes[node].object.as_mut().unwrap()
    }

    fn off(&mut self, node: usize) -> &mut Self {
        self.cluster.nodes[node].machine = Machine::Off("timed out".to_owned());
        self
    }

    fn wiped(&mut self, node: usize) -> &mut Self {
        self.cluster.nodes[node].machine = Machine::Maintenance {
            disk: Ok("/dev/sda".to_owned()),
        };
        self
    }

    /// Removed from etcd, with their old data.
    fn removed(&mut self, nodes: &[usize]) {
        for node in nodes {
            self.host(*node).etcd = Etcd::Silent("stopped".to_owned());
            self.etcd(C1)
                .members
                .retain(|member| member.id != *node as u64 + 1);
        }
    }

    fn accept(&mut self, name: &str) {
        self.request.accepted.push(name.to_owned());
    }

    fn ask(&mut self, goal: Goal, nodes: &[&str]) -> &mut Self {
        self.request = request(goal, nodes);
        self
    }

    fn want(&mut self, talos: &str, schematic: u8) -> &mut Self {
        let version = version(talos);
        self.cluster.talos = version;
        for node in &mut self.cluster.nodes {
            (node.version, node.installer) = (version, Image { version, schematic }.installer());
        }
        self
    }

    fn want_kubernetes(&mut self, kubernetes: &str) -> &mut Self {
        self.cluster.kubernetes = version(kubernetes);
        self
    }

    fn runs(&mut self, nodes: &[usize], talos: &str) -> &mut Self {
        nodes
            .iter()
            .for_each(|node| self.host(*node).version = version(talos));
        self
    }

    /// The note of an upgrade that has installed an image, in the boot that runs.
    fn installed(&mut self, node: usize, from: &str, to: &str) -> &mut Note {
        let image = Image {
            version: version(to),
            schematic: 0,
        };
        self.object(node).note.insert(Note {
            work: Work::Upgrade,
            boot_id: "1".to_owned(),
            version: from.to_owned(),
            schematic: image.schematic_id(),
            cordoned: false,
            installation: Some(Installation {
                image: image.installer().to_string(),
                confirmed: true,
            }),
            rebooting: false,
            unready_flux: Vec::new(),
        })
    }

    fn doubts(&self, target: usize) -> Vec<String> {
        gate::doubts(
            &self.cluster,
            &self.request,
            &self.cluster.nodes[target],
            Disruption::Node,
        )
    }

    fn refusals(&self) -> Vec<String> {
        let plan = Plan::of(&self.cluster, &self.request);
        plan.refusals.iter().map(ToString::to_string).collect()
    }
}

fn check(case: impl Fn() -> Case, answer: impl Fn(&Case) -> Vec<String>, rows: &[Row]) {
    for (row, (change, expected)) in rows.iter().enumerate() {
        let mut case = case();
        change(&mut case);
        let answer = answer(&case).join("\n");
        let is_right = answer.contains(expected) && answer.is_empty() == expected.is_empty();
        assert!(is_right, "row {row}: {answer:?} instead of {expected:?}");
    }
}

#[test]
#[rustfmt::skip]
fn a_control_plane_goes_down_only_while_all_else_is_well() {
    fn stranger() -> Member {
        Member { id: 9, hostname: "old".to_owned(), is_learner: false }
    }
    check(|| Case::new(3, Goal::Upgrade, &[]), |it| it.doubts(C3), &[
        (|_| {}, ""),
        (|it| _ = it.off(C3), ""),
        (|it| _ = it.off(C2), "c2 is unreachable"),
        (|it| it.off(C2).accept("c2"), "c2 is unreachable"),
        (|it| _ = it.wiped(C2), "c2 is in maintenance mode"),
        (|it| it.host(C2).etcd = Etcd::Silent("down".into()), "c2 has an etcd member that does not respond"),
        (|it| it.host(C2).etcd = Etcd::Preparing, "c2 has not joined etcd"),
        (|it| it.etcd(C2).members[C2].is_learner = true, "c2 is an etcd learner"),
        (|it| [C1, C2].into_iter().for_each(|node| it.etcd(node).members.push(stranger())), "member 9 (old)"),
        (|it| it.etcd(C2).members.push(stranger()), "list different etcd members"),
        (|it| _ = it.etcd(C2).members.remove(C1), "different etcd clusters"),
        (|it| it.etcd(C2).leader = 0, "c2 reports no etcd leader"),
        (|it| it.etcd(C2).leader = 2, "report different etcd leaders"),
        (|it| it.etcd(C2).term += 1, "report different etcd leaders"),
        (|it| it.etcd(C2).alarms.push((2, "NOSPACE".into())), "c2 has the etcd alarm NOSPACE"),
        (|it| it.etcd(C2).applied_index -= 1_000, ""),
        (|it| it.etcd(C2).applied_index -= 1_001, "c2 is 1001 entries behind"),
        (|it| it.host(C2).stage = "rebooting".into(), "c2 is rebooting"),
        (|it| it.host(C2).unmet.push("time".into()), "c2 is not ready: time"),
        (|it| it.object(C2).is_ready = false, "c2 has a Node that is not Ready"),
        (|it| it.object(C2).boot_id = "0".into(), "c2 has a Node that is not Ready"),
        (|it| it.installed(C2, "1.13.0", "1.13.1").rebooting = true, "has not finished on c2"),
        (|it| _ = it.installed(C2, "1.13.0", "1.13.1"), ""),
        (|it| _ = it.off(W1), "w1 is unreachable"),
        (|it| it.off(W1).accept("w1"), ""),
        (|it| it.object(W1).is_unschedulable = true, "w1 was cordoned by someone else"),
        (|it| it.object(C3).is_unschedulable = true, "c3 was cordoned by someone else"),
        (|it| { it.object(C2).is_unschedulable = true; it.accept("c2"); }, ""),
    ]);
}

#[test]
#[rustfmt::skip]
fn one_of_two_control_planes_goes_down_only_with_consent() {
    check(|| Case::new(2, Goal::Upgrade, &[]), |it| it.doubts(C2), &[
        (|_| {}, "--accept-outage"),
        (|it| it.request.accepts_outage = true, ""),
    ]);
    check(|| Case::new(1, Goal::Upgrade, &[]), |it| Plan::of(&it.cluster, &it.request).remarks, &[
        (|_| {}, ""),
        (|it| _ = it.want("1.13.1", 0), "Kubernetes API is down while it reboots"),
    ]);
}

#[test]
#[rustfmt::skip]
fn a_repository_with_a_mistake_is_refused() {
    fn lose_extension(case: &mut Case) {
        case.want("1.13.0", 1).host(W1).extensions = vec!["iscsi-tools".into(), "nut".into()];
        case.cluster.nodes[W1].extensions = Some(vec!["siderolabs/nut".into()]);
    }
    check(|| Case::new(3, Goal::Plan, &[]), Case::refusals, &[
        (|it| _ = it.want("1.14.2", 1).want_kubernetes("1.34.1"), ""),
        (|it| it.drift(W1).edits.push(difference("machine.ca", Effect::ClusterSecrets)), "w1: the repository's secrets differ"),
        (|it| it.cluster.nodes[W1].machine = Machine::Foreign, "w1: it is not in maintenance mode, and is configured with secrets that differ"),
        (|it| _ = it.want("1.12.9", 0), "the repository's Talos 1.12.9 is older than the running 1.13.0"),
        (|it| _ = it.want_kubernetes("1.32.9"), "the repository's Kubernetes 1.32.9 is older than the running 1.33.0"),
        (|it| _ = it.want("1.15.0", 0), "from 1.13.0 to 1.14 first"),
        (|it| _ = it.want_kubernetes("1.35.0"), "from 1.33.0 to 1.34 first"),
        (|it| _ = it.runs(&[W1], "1.15.0").want("1.16.0", 0), "w1: this version of nico supports Talos up to"),
        (|it| _ = it.want_kubernetes("1.37.0"), "Talos 1.13.0 supports Kubernetes 1.31 to 1.36, not 1.37.0"),
        (|it| _ = it.want("1.14.0", 0).host(W1).components.insert(Component::Kubelet, version("1.31.0")), "upgrade Kubernetes before Talos"),
        (lose_extension, "w1: the new image is missing extensions that the node runs: iscsi-tools ("),
        (|it| { lose_extension(it); it.request.dropped_extensions.push("iscsi-tools".into()); }, ""),
        (|it| it.want("1.13.1", 0).host(W1).platform = "nocloud".into(), "w1: the new image is for the platform metal, but the node runs on nocloud"),
        (|it| it.want("1.13.1", 0).host(W1).secure_boot = Some(true), "w1: the new image is not for SecureBoot"),
        (|it| it.host(W1).secure_boot = Some(true), ""),
        (|it| it.want("1.13.1", 0).drift(W1).kernel_arguments.push("nomodeset".into()), ""),
        (|it| { it.want("1.13.1", 0).drift(W1).kernel_arguments.push("nomodeset".into()); it.host(W1).boots_uki = false; }, "extraKernelArgs (nomodeset)"),
        (|it| it.drift(C1).edits.push(difference("cluster.network.podSubnets", Effect::ClusterNetwork)), "--change-cluster-network"),
        (|it| { it.drift(C1).edits.push(difference("cluster.network.podSubnets", Effect::ClusterNetwork)); it.request.changes_cluster_network = true; }, ""),
        (|it| it.drift(W1).postponed.push("SysctlConfig".into()), "raise the Talos version"),
        (|it| it.want("1.14.0", 0).drift(W1).postponed.push("SysctlConfig".into()), ""),
        (|it| it.ask(Goal::Apply, &[]).want("1.14.0", 0).drift(W1).postponed.push("SysctlConfig".into()), "; run `nico talos upgrade` first"),
        (|it| { it.drift(W1).changes_link_form = true; it.drift(W1).edits.push(difference("machine.files", Effect::Reboot)); }, "must be tried first"),
        (|it| it.cluster.nodes[W2].name = "W1".into(), "w1 and W1 have the same name"),
        (|it| it.cluster.nodes[W1..].iter_mut().for_each(|node| node.identifiers.push("address a".into())), "w1 and w2 have the same address a"),
        (|it| it.drift(C2).new_hostname = Some("new".into()), "c2: cannot rename a control plane node"),
        (|it| it.drift(W1).new_hostname = Some("new".into()), ""),
        (|it| it.host(W1).role = Role::ControlPlane, "w1: its role differs"),
        (|it| it.drift(W1).errors.push("no such field".into()), "w1: no such field"),
        (|it| it.drift(W1).removed.push("a flag is gone".into()), "w1: a flag is gone"),
        (|it| it.cluster.nodes[W1].machine = Machine::Maintenance { disk: Err("no such disk".into()) }, "w1: no such disk"),
    ]);
}

#[test]
#[rustfmt::skip]
fn a_command_is_refused_where_another_has_to_come_first() {
    fn without_api(case: &mut Case) {
        case.ask(Goal::Apply, &[]).drift(C1).edits.push(difference("cluster.apiServer", Effect::Immediate));
        case.cluster.api_error = Some("refused".into());
    }
    check(|| Case::new(3, Goal::Upgrade, &[]), Case::refusals, &[
        (|it| _ = it.off(W1), "w1: it is unreachable: timed out; pass --accept w1"),
        (|it| it.off(W1).accept("w1"), ""),
        (|it| it.want("1.13.1", 0).object(W2).is_ready = false, "w2 has a Node that is not Ready"),
        (|it| it.cluster.api_error = Some("refused".into()), "the Kubernetes API is unreachable"),
        (without_api, "the Kubernetes API is unreachable"),
        (|it| { without_api(it); it.accept("c1"); }, ""),
        (|it| it.want("1.13.1", 0).drift(W1).next_boot = Some(NextBoot::Other), "w1: it has a staged configuration"),
        (|it| _ = it.installed(W1, "1.13.0", "1.13.1"), ""),
        (|it| _ = it.ask(Goal::Apply, &[]).installed(W1, "1.13.0", "1.13.1"), "`nico talos upgrade` to resume it"),
        (|it| _ = it.ask(Goal::Apply, &[]).wiped(C2), "c2: another machine is Ready under this name"),
        (|it| _ = it.ask(Goal::Apply, &[]).wiped(C2).want_kubernetes("1.34.0"), "set 1.33.0 in the repository until"),
        (|it| _ = it.ask(Goal::UpgradeKubernetes, &["w1"]).want_kubernetes("1.34.0"), "c1: a Kubernetes upgrade cannot skip a control plane node"),
        (|it| _ = it.ask(Goal::UpgradeKubernetes, &[]).runs(&[W1], "1.10.0").want_kubernetes("1.34.0"), "run `nico talos upgrade` first"),
        (|it| _ = it.ask(Goal::Reset, &["c2"]), ""),
        (|it| _ = it.ask(Goal::Reset, &["c2"]).off(C3), "c3 is unreachable"),
        (|it| _ = it.ask(Goal::Reset, &["c2", "c3"]), "--accept-outage"),
        (|it| { it.ask(Goal::Rejoin, &["c2"]).request.accepts_outage = true; it.removed(&[C2, C3]); }, ""),
        (|it| _ = it.ask(Goal::Reset, &["c1", "c2", "c3"]), "`nico talos reset --cluster`"),
    ]);
}

#[test]
#[rustfmt::skip]
fn there_is_no_rollback_once_every_member_has_the_newer_etcd() {
    const ALL: &[usize] = &[C1, C2, C3];
    check(|| Case::new(3, Goal::Rollback, &["c2"]), Case::refusals, &[
        (|_| {}, ""),
        (|it| _ = it.runs(&[C2, C3], "1.14.0"), ""),
        (|it| _ = it.runs(ALL, "1.14.0"), "every member runs the newer etcd of Talos 1.14.0"),
        (|it| _ = it.runs(ALL, "1.14.0").runs(&[W1], "1.14.0").ask(Goal::Rollback, &["w1"]), ""),
        (|it| it.runs(ALL, "1.14.1").installed(C2, "1.14.0", "1.14.1").boot_id = "0".into(), ""),
        (|it| it.runs(ALL, "1.14.1").installed(C2, "1.13.0", "1.14.1").boot_id = "0".into(), "the etcd of Talos 1.13 cannot"),
    ]);
}

#[test]
#[rustfmt::skip]
fn one_worker_comes_first_and_the_leader_is_the_last_control_plane() {
    let order = |case: &Case| {
        let names = Plan::of(&case.cluster, &case.request).nodes.into_iter().map(|it| it.name);
        vec![format!("<{}>", Vec::from_iter(names).join(" "))]
    };
    check(|| Case::new(3, Goal::Upgrade, &[]), order, &[
        (|_| {}, "<>"),
        (|it| _ = it.want("1.13.1", 0), "<w1 c2 c3 c1 w2>"),
        (|it| _ = it.want("1.13.1", 0).runs(&[W1], "1.13.1"), "<c2 c3 c1 w2>"),
        (|it| _ = it.want("1.13.1", 0).installed(W2, "1.13.0", "1.13.1"), "<w2 c2 c3 c1 w1>"),
        (|it| _ = it.want("1.13.1", 0).ask(Goal::Upgrade, &["c1", "c3"]), "<c3 c1>"),
        (|it| _ = it.want_kubernetes("1.34.0").ask(Goal::UpgradeKubernetes, &[]), "<c2 c3 c1 w1 w2>"),
        (|it| _ = it.ask(Goal::Reset, &["c3", "w2"]), "<w2 c3>"),
    ]);
}

#[test]
fn a_node_without_a_schematic_runs_the_one_without_extensions() {
    let mut case = Case::new(1, Goal::Plan, &[]);
    case.host(C1).schematic = None;
    assert_eq!(case.host(C1).schematic(), Schematic::default().id());
}

#[test]
#[rustfmt::skip]
fn a_new_cluster_waits_for_the_first_stage_that_is_not_reached() {
    let first = |case: &Case| {
        let request = bootstrap::installation(&case.cluster);
        let stages = [Stage::Seen, Stage::Installed, Stage::Started, Stage::Founded, Stage::Joined];
        let missing = |stage| Some(format!("{stage:?}: {}", bootstrap::missing(&case.cluster, &request, stage)?));
        Vec::from_iter(bootstrap::refusal(&case.cluster, true).or_else(|| stages.into_iter().find_map(missing)))
    };
    fn without_data(case: &mut Case) -> &mut Case {
        [C1, C2, C3].into_iter().for_each(|node| case.host(node).etcd = Etcd::Preparing);
        case
    }
    check(|| Case::new(3, Goal::Apply, &[]), first, &[
        (|_| {}, ""),
        (|it| _ = it.off(W1), ""),
        (|it| it.object(W1).is_ready = false, ""),
        (|it| it.cluster.nodes[W2].machine = Machine::Foreign, "w2: configured with secrets that differ"),
        (|it| _ = it.off(C3), "Seen: c3 is unreachable"),
        (|it| _ = it.wiped(W1), "Installed: w1 is in maintenance mode"),
        (|it| it.host(C2).stage = "installing".into(), "Installed: c2 is installing"),
        (|it| without_data(it).host(C3).etcd = Etcd::Silent("no quorum".into()), "Started: c3 has an etcd member that"),
        (|it| _ = without_data(it), "Founded: c1 has not joined etcd"),
        (|it| it.host(C1).etcd = Etcd::Preparing, "Joined: c1 has not joined etcd"),
        (|it| it.cluster.api_error = Some("refused".into()), "Joined: the Kubernetes API is unreachable"),
        (|it| it.cluster.nodes[W2].object = None, "Joined: w2 has no Node"),
    ]);
}
