//! The rules of the state machine.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use nico_talos_api::messages::{ApplyMode, ErrorCode, RebootMode, SequenceAction};
use tonic::Code;

use super::*;

const SCHEMATIC: &str = "plain";

fn installer(version: &str) -> String {
    format!("factory.talos.dev/metal-installer/{SCHEMATIC}:v{version}")
}

/// `machine` are further keys of that section.
fn text(name: &str, machine: &str) -> String {
    let (kind, key, etcd) = match name.starts_with("cp") {
        true => ("controlplane", "a2V5", "  etcd: {ca: {crt: ZXRjZA==}}\n"),
        false => ("worker", "''", ""),
    };
    format!(
        "version: v1alpha1\nmachine:\n  type: {kind}\n  token: a.b\n  ca: {{crt: Y2E=, key: {key}}}\n  \
         network: {{hostname: {name}}}\n  install: {{disk: /dev/sda}}\n  {machine}\n\
         cluster:\n  token: c.d\n  controlPlane: {{endpoint: 'https://192.0.2.10:6443'}}\n{etcd}"
    )
}

fn parsed(text: &str) -> Arc<Configuration> {
    Arc::new(Configuration::parse(text.as_bytes()).unwrap())
}

/// Machines in maintenance mode.
fn empty(version: &str, names: &[&str]) -> World {
    let mut registry = Registry::default();
    registry.schematics.insert(SCHEMATIC.into(), Vec::new());
    let media = registry.installer(&installer(version)).unwrap();
    let machine = |(name, last): (&&str, u8)| {
        Machine::new(
            (*name).into(),
            Ipv4Addr::new(192, 0, 2, last),
            media.clone(),
        )
    };
    let machines = names.iter().zip(11..).map(machine).collect();
    let mut world = World::new(machines, registry, Duration::ZERO, 1);
    world.run_until_still();
    world
}

/// Three control planes and the worker 3.
fn formed(version: &str) -> World {
    let names = ["cp-1", "cp-2", "cp-3", "worker-1"];
    let mut world = empty(version, &names);
    world.form(&names.map(|name| parsed(&text(name, ""))));
    assert_eq!(world.etcd_state().voters, names[..3]);
    world
}

impl World {
    fn run(&mut self) {
        self.settle();
        self.run_until_still();
    }

    fn put(&mut self, index: usize, text: &str, mode: ApplyMode) -> Result<ApplyMode, Refusal> {
        let answer = self.apply(index, text.as_bytes(), mode, false, None)?;
        self.run();
        Ok(answer.mode())
    }

    /// Returns the last line and the exit code.
    fn lifecycle(&mut self, index: usize, version: &str) -> (String, Option<i32>) {
        let image = installer(version);
        self.pull(index, Store::CriSystem, &image).unwrap();
        let run = self
            .start_installer(index, Store::CriSystem, &image)
            .unwrap();
        self.run();
        let run = &self.boot(index).unwrap().installers[run];
        (run.output.last().unwrap().clone(), run.exit_code)
    }

    fn restart(&mut self, index: usize, mode: RebootMode) -> NodeState {
        self.reboot(index, mode);
        self.run();
        self.node_state(index)
    }

    fn afflict(&mut self, index: usize, defect: Defect) {
        self.machines[index].defects.push((defect, false));
        self.run();
    }

    fn active_has(&self, index: usize, part: &str) -> bool {
        self.node_state(index).configuration.unwrap().contains(part)
    }
}

#[test]
fn an_installation_takes_effect_at_the_reboot_and_a_rollback_takes_it_back() {
    let mut world = formed("1.13.9");
    assert!(world.rollback(3).is_err());
    assert_eq!(world.lifecycle(3, "1.14.1").1, Some(0));
    let before = world.node_state(3);
    assert_eq!(before.version, "v1.13.9");
    let after = world.restart(3, RebootMode::Default);
    assert_eq!((&*after.version, after.has_way_back), ("v1.14.1", true));
    assert_ne!(after.boot_id, before.boot_id);
    world.rollback(3).unwrap();
    world.run();
    assert_eq!(world.node_state(3).version, "v1.13.9");
    assert_eq!(world.violations, []);
}

#[test]
fn a_second_installation_before_the_reboot_overwrites_the_running_system() {
    let mut world = formed("1.13.9");
    world.lifecycle(3, "1.14.1");
    world.lifecycle(3, "1.14.1");
    let node = world.restart(3, RebootMode::Default);
    assert_eq!(
        (node.fallback.as_deref(), node.has_way_back),
        (Some("v1.14.1"), false)
    );
    let node = "worker-1".to_owned();
    assert_eq!(
        world.violations,
        [Violation::RunningSystemOverwritten { node }]
    );
}

#[test]
fn the_installer_needs_its_image_in_the_same_store_and_a_host_near_its_version() {
    let mut world = formed("1.14.1");
    let image = installer("1.14.0");
    world.pull(3, Store::CriKubernetes, &image).unwrap();
    let refusal = world
        .start_installer(3, Store::CriSystem, &image)
        .unwrap_err();
    assert!(refusal.message.contains("not found in containerd store"));
    let (line, code) = world.lifecycle(3, "1.12.7");
    assert!(
        line.contains("too new to downgrade") && code == Some(1),
        "{line}"
    );
    for image in [
        "ghcr.io/siderolabs/installer:v1.14.0",
        "factory.talos.dev/installer/x:v1.14.0",
    ] {
        assert_eq!(
            world.pull(3, Store::CriSystem, image).unwrap_err().code,
            Code::NotFound
        );
    }
    assert!(world.node_state(3).installations.is_empty());
}

#[test]
fn an_old_upgrade_that_the_installer_refuses_reboots_all_the_same() {
    let mut world = formed("1.10.9");
    world
        .upgrade(3, &installer("1.13.9"), false, true, RebootMode::Default)
        .unwrap();
    world.run();
    let node = world.node_state(3);
    assert_eq!((&*node.version, node.reboots), ("v1.10.9", 2));
}

#[test]
fn each_defect_of_an_upgrade_shows_in_its_own_way() {
    let upgraded = |defect, mode| {
        let mut world = formed("1.13.9");
        world.afflict(3, defect);
        let code = world.lifecycle(3, "1.14.1").1;
        let node = world.restart(3, mode);
        format!("{code:?} {} {}", node.version, node.stage)
    };
    let (warm, cold) = (RebootMode::Default, RebootMode::Powercycle);
    assert_eq!(upgraded(Defect::DiskFull, warm), "Some(1) v1.13.9 running");
    assert_eq!(upgraded(Defect::FallsBack, warm), "Some(0) v1.13.9 running");
    assert_eq!(
        upgraded(Defect::IllAfterUpgrade, warm),
        "Some(0) v1.14.1 booting"
    );
    assert_eq!(upgraded(Defect::NeverReturns, warm), "Some(0) v1.13.9 off");
    assert_eq!(
        upgraded(Defect::NoColdBoot, warm),
        "Some(0) v1.14.1 running"
    );
    assert_eq!(upgraded(Defect::NoColdBoot, cold), "Some(0) v1.13.9 off");
}

#[test]
fn only_the_old_upgrade_asks_etcd() {
    let mut world = formed("1.13.9");
    world.afflict(2, Defect::EtcdDown);
    let refusal = world.upgrade(1, &installer("1.14.1"), false, true, RebootMode::Default);
    assert!(refusal.unwrap_err().message.contains("is not healthy"));
    assert_eq!(world.lifecycle(1, "1.14.1").1, Some(0));
    world.restart(1, RebootMode::Default);
    let node = "cp-2".to_owned();
    assert_eq!(world.violations, [Violation::QuorumLost { node }]);
}

#[test]
fn a_locked_sequence_is_refused_by_an_event_alone() {
    let mut world = formed("1.12.7");
    world.machines[3].holds.push((Point::Stopping, false));
    world
        .upgrade(3, &installer("1.13.9"), false, true, RebootMode::Default)
        .unwrap();
    let actor = world.reboot(3, RebootMode::Default);
    let event = world.boot(3).unwrap().events.last().unwrap();
    assert_eq!(event.actor, actor);
    assert!(matches!(
        event.happening,
        Happening::Sequence("reboot", SequenceAction::Noop, Some((ErrorCode::Locked, _)))
    ));
    assert_eq!(world.node_state(3).stage, "upgrading");
}

#[test]
fn a_change_that_needs_a_reboot_is_treated_by_version_and_mode() {
    let changed = text("worker-1", "env: {A: b}");
    let outcome = |version, mode| {
        let mut world = formed(version);
        let before = world.node_state(3).reboots;
        let mode = world.put(3, &changed, mode).map_err(|refusal| refusal.code);
        (
            mode,
            world.node_state(3).reboots - before,
            world.active_has(3, "env"),
        )
    };
    use ApplyMode::{Auto, NoReboot, Reboot, Staged, Try};
    assert_eq!(outcome("1.13.9", Auto), (Ok(Reboot), 1, true));
    assert_eq!(
        outcome("1.13.9", NoReboot),
        (Err(Code::InvalidArgument), 0, false)
    );
    assert_eq!(
        outcome("1.13.9", Try),
        (Err(Code::InvalidArgument), 0, false)
    );
    assert_eq!(outcome("1.13.9", Staged), (Ok(Staged), 0, false));
    assert_eq!(outcome("1.14.1", Auto), (Ok(NoReboot), 0, true));
    assert_eq!(
        outcome("1.14.1", Reboot),
        (Err(Code::Unimplemented), 0, false)
    );
}

#[test]
fn the_persistent_configuration_is_shown_from_an_apply_until_the_next_boot() {
    let mut world = formed("1.13.9");
    assert!(world.boot(3).unwrap().persistent.is_none());
    world
        .put(3, &text("worker-1", "env: {A: b}"), ApplyMode::Staged)
        .unwrap();
    assert!(world.boot(3).unwrap().persistent.is_some());
    world.restart(3, RebootMode::Default);
    assert!(world.active_has(3, "env") && world.boot(3).unwrap().persistent.is_none());
}

#[test]
fn a_second_try_goes_back_to_the_first_and_a_dry_run_stops_the_clock() {
    let [first, second] =
        ["first", "second"].map(|it| text("worker-1", &format!("sysctls: {{a: {it}}}")));
    let later = |world: &mut World| {
        world.now += Duration::from_secs(61);
        world.run();
    };
    let mut world = formed("1.13.9");
    world.put(3, &first, ApplyMode::Try).unwrap();
    later(&mut world);
    assert!(!world.active_has(3, "first"));
    world.put(3, &first, ApplyMode::Try).unwrap();
    world.put(3, &second, ApplyMode::Try).unwrap();
    later(&mut world);
    assert!(world.active_has(3, "first"));
    world.put(3, &second, ApplyMode::Try).unwrap();
    world
        .apply(3, second.as_bytes(), ApplyMode::NoReboot, true, None)
        .unwrap();
    later(&mut world);
    assert!(world.active_has(3, "second"));
    world.restart(3, RebootMode::Default);
    assert!(!world.active_has(3, "sysctls"));
}

#[test]
fn a_node_refuses_what_its_version_does_not_know_or_is_said_twice() {
    let plain = text("worker-1", "");
    let with = |document: &str| format!("{plain}---\napiVersion: v1alpha1\n{document}\n");
    for (version, text, cause) in [
        ("1.11.6", with("kind: OOMConfig"), "not registered"),
        ("1.13.9", with("kind: SysctlConfig"), "not registered"),
        (
            "1.12.7",
            with("kind: HostnameConfig\nauto: stable"),
            "static hostname is already set",
        ),
        ("1.12.7", text("worker-1", "sysctl: {}"), "unknown keys"),
        (
            "1.12.7",
            text("worker-1", "kubelet: {image: 'k:v1.36.0'}"),
            "too new",
        ),
        (
            "1.13.9",
            plain.replace("worker\n", "controlplane\n"),
            "key is required",
        ),
        ("1.13.9", text("cp-4", ""), ".machine.type"),
        ("1.13.9", String::new(), "config not found"),
    ] {
        let refusal = formed(version)
            .put(3, &text, ApplyMode::NoReboot)
            .unwrap_err();
        assert!(refusal.message.contains(cause), "{cause}: {refusal}");
    }
}

#[test]
fn talos_own_expected_configurations_are_valid_for_their_version_and_later_ones() {
    let Some(folder) = nico_requirements::shared_or_skip("talos") else {
        return;
    };
    for minor in [10, 12, 14] {
        for file in ["base-worker", "overrides-controlplane"] {
            let path = folder.join(format!("v1.{minor}/{file}.yaml"));
            let configuration = parsed(&std::fs::read_to_string(path).unwrap());
            for talos in 10..=14 {
                let version = Version {
                    minor: talos,
                    patch: 0,
                };
                let verdict = validation::validate(&configuration, version);
                assert_eq!(
                    verdict.is_ok(),
                    talos >= minor,
                    "{file} {minor} {talos}: {verdict:?}"
                );
            }
        }
    }
}

#[test]
fn a_worker_has_no_api_until_a_control_plane_signs_for_it() {
    let mut world = empty("1.12.7", &["cp-1", "worker-1"]);
    world
        .put(1, &text("worker-1", ""), ApplyMode::Auto)
        .unwrap();
    assert!(!world.node_state(1).up);
    world.put(0, &text("cp-1", ""), ApplyMode::Auto).unwrap();
    assert!(world.node_state(1).up);
    assert_eq!(world.node_state(0).stage, "booting");
}

#[test]
fn a_second_bootstrap_before_the_join_makes_a_second_cluster() {
    let names = ["cp-1", "cp-2"];
    let mut world = empty("1.13.9", &names);
    assert_eq!(
        world.bootstrap(0, false, true).unwrap_err().code,
        Code::FailedPrecondition
    );
    for (index, name) in names.iter().enumerate() {
        world.put(index, &text(name, ""), ApplyMode::Auto).unwrap();
    }
    world.bootstrap(0, false, true).unwrap();
    world.bootstrap(1, false, true).unwrap();
    world.run();
    assert_eq!(world.etcd_state().clusters, 2);
    assert_eq!(
        world.bootstrap(0, false, true).unwrap_err().code,
        Code::AlreadyExists
    );
}

#[test]
fn a_learner_that_is_not_promoted_keeps_the_next_one_out() {
    let names = ["cp-1", "cp-2", "cp-3"];
    let mut world = empty("1.13.9", &names);
    world.afflict(1, Defect::LearnerNotPromoted);
    world.form(&names.map(|name| parsed(&text(name, ""))));
    let etcd = world.etcd_state();
    assert_eq!(
        (etcd.voters, etcd.learners),
        (vec!["cp-1".into()], vec!["cp-2".into()])
    );
    world.cure(1, &Defect::LearnerNotPromoted);
    world.run();
    assert_eq!(world.etcd_state().voters, names);
}

#[test]
fn a_node_with_the_name_of_a_member_costs_that_member_for_good() {
    let mut world = formed("1.13.9");
    world.replace_disk(3);
    world.run();
    world.put(3, &text("cp-2", ""), ApplyMode::Auto).unwrap();
    assert_eq!(world.etcd_state().voters, ["cp-1", "cp-3", "cp-2"]);
    assert_eq!(world.restart(1, RebootMode::Default).stage, "booting");
    assert!(world.local_member(1).is_err());
}

#[test]
fn a_graceful_reset_leaves_etcd_but_not_as_its_last_member() {
    let mut world = formed("1.13.9");
    let wipe = Wipe {
        state: true,
        ephemeral: true,
        whole_disk: false,
    };
    for index in [2, 1, 0] {
        world.reset(index, true, true, wipe);
        world.run();
    }
    let stages = [0, 1, 2].map(|index| world.node_state(index).stage);
    assert_eq!(stages, ["running", "maintenance", "maintenance"]);
    assert_eq!(world.etcd_state().voters, ["cp-1"]);
    assert_eq!(world.violations, []);
}

#[test]
fn a_snapshot_brings_the_content_of_its_cluster_back() {
    let mut world = formed("1.13.9");
    let (snapshot, content) = (world.snapshot(0).unwrap(), world.clusters[0].content);
    for index in 0..3 {
        world.preinstall(index, parsed(&text(&format!("cp-{index}"), "")));
    }
    world.run();
    world.machines[0].disk.snapshot = Some(snapshot[1..].to_vec());
    world.bootstrap(0, true, true).unwrap();
    world.run();
    assert!(
        world
            .services(0)
            .iter()
            .any(|it| (it.id, it.state) == ("etcd", "Failed"))
    );
    assert_eq!(
        (world.history.clusters, world.history.restored.len()),
        (1, 0)
    );
    world.machines[0].disk.snapshot = Some(snapshot);
    world.bootstrap(0, true, true).unwrap();
    assert_eq!(world.clusters[0].content, content);
    assert_eq!(
        (world.history.clusters, world.history.restored.len()),
        (2, 1)
    );
}

#[test]
fn an_unused_image_is_removed_after_an_hour_even_if_it_was_pulled_again() {
    let (mut world, image) = (formed("1.13.9"), installer("1.13.10"));
    for minutes in [0, 59] {
        world.now = Duration::from_secs(minutes * 60);
        world.pull(3, Store::CriSystem, &image).unwrap();
    }
    world.now = Duration::from_secs(3600);
    let refusal = world
        .start_installer(3, Store::CriSystem, &image)
        .unwrap_err();
    assert!(refusal.message.contains("not found in containerd store"));
    world.pull(3, Store::CriSystem, &image).unwrap();
    assert!(world.start_installer(3, Store::CriSystem, &image).is_ok());
}

#[test]
fn an_unsigned_system_is_installed_but_does_not_boot_with_secure_boot() {
    for (name, boots) in [
        ("nocloud-installer-secureboot", true),
        ("metal-installer", false),
    ] {
        let mut world = formed("1.13.9");
        world.machines[3].has_secure_boot = true;
        world
            .install(
                3,
                &installer("1.13.10").replace("metal-installer", name),
                false,
            )
            .unwrap();
        world.take_over_and_reboot(3);
        world.run_until_still();
        assert_eq!(world.node_state(3).up, boots);
        assert_eq!(world.machines[3].system.platform == "nocloud", boots);
    }
}

#[test]
fn a_control_plane_without_an_address_has_no_vote_until_its_try_ends() {
    let mut world = formed("1.13.9");
    let without_address = |world: &mut World, index: usize| {
        let link = "---\n{apiVersion: v1alpha1, kind: LinkConfig, name: enp2s0, mtu: 9000}";
        let text = text(&format!("cp-{}", index + 1), "") + link;
        world
            .apply(index, text.as_bytes(), ApplyMode::Try, false, None)
            .unwrap();
        world.settle();
    };
    without_address(&mut world, 0);
    assert!(world.serves_kubernetes(2) && !world.serves_kubernetes(0));
    without_address(&mut world, 1);
    assert!(!world.serves_kubernetes(2));
    world.now += Duration::from_secs(3600);
    world.run();
    assert!((0..3).all(|index| world.serves_kubernetes(index)));
}
