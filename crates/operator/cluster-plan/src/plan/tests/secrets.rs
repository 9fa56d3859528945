//! Clusters whose Secrets change while machines use them.

use nico_api::kubernetes_cluster::conditions as kind;
use nico_api::nixos_configuration::Delivery;
use nico_distribution::{Inspection, TokenId};

use super::{action_names, condition, home, push, run};
use crate::fixtures::{World, name};
use crate::observed::OwnedSecret;
use crate::plan::known::inventory::Inventory;
use crate::plan::known::readiness::{ConfigurationState, StagedRevision, machine_state};
use crate::role::Role;

const TOKEN: &str = "home-join-token";

/// A converged cluster whose machines use copies of the token `one`.
fn converged() -> World {
    let mut world = home().applied().with_secrets();
    world.fill_secret(TOKEN, "one");
    run(&mut world);
    assert_eq!(action_names(&world), [""; 0]);
    world
}

fn names(world: &mut World, machine: &str) -> String {
    let files = &world.configuration(machine).spec.additional_files;
    let reference = files.iter().find_map(|file| file.secret_ref.clone());
    reference.unwrap().name
}

#[test]
fn machines_that_reference_a_secret_switch_to_copies_one_at_a_time() {
    let mut world = home().applied().with_secrets();
    assert_eq!(names(&mut world, "cp-01"), TOKEN);
    world.fill_secret(TOKEN, "one");
    let copy = format!("copy {TOKEN}.home.one");
    assert_eq!(action_names(&world), [&*copy, "retarget cp-01"]);
    let machines = ["cp-01", "cp-02", "cp-03", "w-01", "w-02"];
    let expected = machines.map(|machine| format!("retarget {machine}"));
    assert_eq!(run(&mut world), [&[copy][..], &expected].concat());
    assert_eq!(condition(&world, kind::ROLLING_OUT).1, "NotStarted");
}

#[test]
fn a_new_token_is_rolled_out() {
    let mut world = converged();
    world.fill_secret(TOKEN, "two");
    world.observed.cluster.spec.paused = true;
    assert_eq!(action_names(&world), [format!("copy {TOKEN}.home.two")]);
    world.observed.cluster.spec.paused = false;
    let done = run(&mut world);
    let machines = ["cp-01", "cp-02", "cp-03", "w-01", "w-02"];
    let in_turn: Vec<&String> = done.iter().filter(|it| it.starts_with("update")).collect();
    assert_eq!(
        in_turn,
        machines
            .map(|it| format!("update {it}"))
            .iter()
            .collect::<Vec<_>>()
    );
    assert_eq!(done.last().unwrap(), &format!("delete {TOKEN}.home.one"));
    assert_eq!(names(&mut world, "w-02"), format!("{TOKEN}.home.two"));
}

#[test]
fn a_deleted_token_is_restored_from_its_copy_without_changing_machines() {
    let mut world = converged();
    world.observed.join_token = OwnedSecret::Missing;
    world.observed.secrets.current.clear();
    assert_eq!(
        run(&mut world),
        [format!("join token from {TOKEN}.home.one")]
    );
    // A deleted copy is recreated too.
    world.observed.secrets.copies.clear();
    assert_eq!(run(&mut world), [format!("copy {TOKEN}.home.one")]);
}

#[test]
fn no_new_token_is_generated_if_the_secret_and_its_copies_are_deleted() {
    let mut world = converged();
    world.observed.join_token = OwnedSecret::Missing;
    world.observed.secrets = Default::default();
    assert_eq!(action_names(&world), [""; 0]);
    let (truth, reason, message) = condition(&world, kind::READY);
    assert_eq!((&*truth, &*reason), ("False", "SecretNotFound"));
    assert!(message.contains("recreate the Secret"), "{message}");
    // A user recreates the Secret.
    world.observed.join_token = OwnedSecret::Foreign;
    world.fill_secret(TOKEN, "one");
    assert_eq!(run(&mut world), [format!("copy {TOKEN}.home.one")]);
}

#[test]
fn the_warning_about_exposed_secrets_lasts_until_every_machine_is_migrated() {
    let mut world = converged();
    let reason = |world: &World| condition(world, kind::SECRETS_PROTECTED).1;
    assert_eq!(reason(&world), "SecretsInNixStore");
    assert_eq!(condition(&world, kind::READY).0, "True");
    world.observed.cluster.spec.secret_delivery = Delivery::Host;
    assert_eq!(reason(&world), "SshKeyOnMachines");
    world.observed.cluster.spec.deliver_ssh_key = Some(false);
    assert_eq!(reason(&world), "MigrationPending");
    world.step();
    world.apply_all();
    assert_eq!(
        reason(&world),
        "MigrationPending",
        "staging changes no machine"
    );
    run(&mut world);
    assert_eq!(reason(&world), "DeliveredToHosts");
}

#[test]
fn a_new_token_is_disruptive_even_if_the_system_stays_the_same() {
    let mut world = converged();
    world.fill_secret(TOKEN, "two");
    let inventory = Inventory::of(&world.observed);
    let mut machine = machine_state(&inventory, &name("cp-01"), Role::ControlPlane, None);
    machine.configuration = ConfigurationState::Staged(StagedRevision {
        is_running: true,
        ..StagedRevision::default()
    });
    assert!(!machine.keeps_its_system());
}

#[test]
fn a_rollback_returns_the_old_token_only_if_the_cluster_still_has_it() {
    for in_cluster in ["one", "two"] {
        let mut world = converged();
        world.fill_secret(TOKEN, "two");
        push(&mut world, "b");
        world.step();
        world.apply_all();
        assert_eq!(action_names(&world), ["update cp-01"]);
        world.step();
        world.observed.secrets.token = Some(TokenId::of("two"));
        let host = Inspection {
            token: Some(TokenId::of(in_cluster)),
            ..Inspection::default()
        };
        world.observed.inspections.insert(name("cp-02"), Ok(host));
        world.report_not_ready("cp-01", "ActivationFailed", "exit status 4");
        world.step();
        assert_eq!(world.configuration("cp-01").spec.reference, "a".repeat(40));
        assert_eq!(
            names(&mut world, "cp-01"),
            format!("{TOKEN}.home.{in_cluster}")
        );
    }
}

#[test]
fn a_restored_token_is_reported_with_the_command_that_replaces_it() {
    let mut world = converged();
    world.observed.secrets.is_token_restored = true;
    let (_, reason, message) = condition(&world, kind::SECRETS_PROTECTED);
    assert_eq!(reason, "JoinTokenRestored");
    assert!(message.ends_with("`nico rotate-token home`"), "{message}");
}
