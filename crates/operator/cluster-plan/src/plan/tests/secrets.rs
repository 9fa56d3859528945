//! Clusters whose Secrets change while machines use them.

use std::collections::BTreeSet;

use nico_api::kubernetes_cluster::{SecretFile, conditions as kind};
use nico_api::nixos_configuration::Delivery;
use nico_distribution::{Inspection, TokenId};
use serde_json::json;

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

/// A converged cluster whose machines NICO logs in to with the key `one` in the Secret `login`.
fn with_login() -> World {
    let mut world = converged();
    for machine in world.observed.machines.values_mut() {
        std::sync::Arc::make_mut(machine).spec.ssh_key_secret_ref =
            serde_json::from_value(json!({"name": "login"})).unwrap();
    }
    world.fill_secret("login", "one");
    run(&mut world);
    world
}

/// The names of the Secrets that the configurations deliver as `path`.
fn delivered(world: &World, path: &str) -> BTreeSet<String> {
    let configurations = world.observed.configurations.values();
    let files = configurations.flat_map(|it| &it.spec.additional_files);
    let files = files.filter(|file| file.path == path);
    files
        .map(|it| it.secret_ref.clone().unwrap().name)
        .collect()
}

#[test]
fn each_machine_gets_its_own_key_which_changes_with_the_login() {
    let mut world = with_login();
    let keys = delivered(&world, "machine-ssh-key");
    assert_eq!(keys.len(), 5);
    assert_eq!(keys, delivered(&world, "machine-ssh-key.pub"));
    let copies = &world.observed.secrets.copies;
    assert!(keys.iter().all(|it| copies.contains_key(it)));
    assert!(copies.values().all(|it| it.of != "login"));
    world.observed.secrets.current.remove("login");
    assert_eq!(action_names(&world), [""; 0]);
    world.fill_secret("login", "two");
    run(&mut world);
    assert!(keys.is_disjoint(&delivered(&world, "machine-ssh-key")));
    assert_eq!(world.observed.secrets.copies.len(), 6);
}

#[test]
fn secrets_that_an_earlier_version_has_exposed_count_as_protected_once_they_are_replaced() {
    for (deliver, reasons) in [
        (Delivery::Flake, ["SecretsInNixStore", "SecretsInNixStore"]),
        (Delivery::Host, ["SshKeyOnMachines", "DeliveredToHosts"]),
    ] {
        let mut world = with_login();
        let reason = |world: &World| condition(world, kind::SECRETS_PROTECTED).1;
        assert_eq!(reason(&world), "DeliveredToHosts");
        for configuration in world.observed.configurations.values_mut() {
            let files = &mut configuration.spec.additional_files;
            files.retain(|it| it.path != "machine-ssh-key.pub");
            for file in files.iter_mut().filter(|it| it.secret_ref.is_some()) {
                file.deliver = deliver;
            }
            files.last_mut().unwrap().secret_ref.as_mut().unwrap().name =
                "login.home.one".to_owned();
        }
        world.observed.cluster.spec.paused = true;
        let paused = run(&mut world);
        assert!(
            !paused.iter().any(|it| it.starts_with("update")),
            "{paused:?}"
        );
        assert_eq!(reason(&world), "MigrationPending");
        world.observed.cluster.spec.paused = false;
        run(&mut world);
        assert_eq!(reason(&world), reasons[0]);
        assert_eq!(condition(&world, kind::READY).0, "True");

        // The same key in a recreated Secret is no replacement.
        world.observed.secrets.current.remove("login");
        world.step();
        world.fill_secret("login", "one");
        run(&mut world);
        assert_eq!(reason(&world), reasons[0]);
        world.fill_secret("login", "two");
        run(&mut world);
        assert_eq!(reason(&world), reasons[1]);
        world.fill_secret(TOKEN, "two");
        assert_eq!(
            reason(&world),
            reasons[1],
            "the machines have the old token"
        );
        run(&mut world);
        assert_eq!(reason(&world), "DeliveredToHosts");
    }
}

#[test]
fn only_the_unsafe_field_puts_a_secret_into_the_store() {
    let mut world = with_login();
    world.observed.cluster.spec.secret_delivery = Some("Flake".to_owned());
    assert_eq!(action_names(&world), [""; 0]);
    world.observed.cluster.spec.unsafe_secrets_in_nix_store = vec![SecretFile::JoinToken];
    run(&mut world);
    let files = &world.configuration("w-01").spec.additional_files;
    let in_store = files.iter().filter(|it| !it.is_for_host());
    assert_eq!(
        Vec::from_iter(in_store.map(|it| &*it.path)),
        ["cluster.nix", "join-token"]
    );
    world
        .observed
        .cluster
        .spec
        .unsafe_secrets_in_nix_store
        .clear();
    run(&mut world);
    let (_, reason, message) = condition(&world, kind::SECRETS_PROTECTED);
    assert_eq!(reason, "SecretsInNixStore");
    assert!(message.ends_with("`nico rotate-token home`"), "{message}");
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
