//! `status`, `inventory` and `plan`, with the changes that are refused before they begin.

use std::fs;

use nico_simulated_cluster::talos::{Defect, Options, PLAIN_SCHEMATIC, STORAGE_SCHEMATIC};
use serde_json::Value;

use super::lab::Lab;

#[tokio::test]
async fn a_cluster_that_is_as_its_repository_says_has_nothing_to_do_in_each_version() {
    for version in ["1.10", "1.12", "1.13", "1.14"] {
        let lab = Lab::new(version, 1, 1).await;
        lab.nico("plan")
            .await
            .has(0, &["(unchanged)", "Nothing to do."]);
        lab.nico("status")
            .await
            .has(0, &["cp-1", "leader", "worker-1", version]);
        lab.assert_is_untouched();
    }
}

#[tokio::test]
async fn a_difference_names_its_file_and_line_and_a_secret_only_differs() {
    let lab = Lab::new("1.13", 1, 0).await;
    lab.edit("talos/patches/sysctls.yaml", "1024", "2048");
    let login = "machine:\n  registries:\n    config:\n      r.example:\n        auth: {username: a, password: hunter2}\n";
    lab.patch("login", login);
    let difference = r#"machine.sysctls."vm.nr_hugepages": "#;
    let said = [
        difference,
        "2048",
        "no reboot",
        "talos/patches/sysctls.yaml:3",
        "differs",
    ];
    lab.nico("plan").await.has(3, &said).lacks("hunter2");
    let json = lab.nico("plan -o json").await;
    let plan: Value = serde_json::from_str(&json.has(3, &[]).lacks("hunter2").output).unwrap();
    assert_eq!(plan["nodes"][0]["steps"][0]["kind"], "config");
    lab.assert_is_untouched();
}

#[tokio::test]
async fn rendered_files_take_the_place_of_the_repository() {
    let lab = Lab::new("1.12", 1, 1).await;
    for node in ["cp-1", "worker-1"] {
        lab.write(
            &format!("out/{node}.yaml"),
            &lab.talos.first_configuration(node),
        );
    }
    fs::remove_file(lab.path("talos/talconfig.yaml")).unwrap();
    let plan = "plan --rendered out --talosconfig talos/clusterconfig/talosconfig";
    lab.nico(plan).await.has(0, &["Nothing to do."]);
    lab.edit("out/worker-1.yaml", "\"1024\"", "\"4096\"");
    lab.nico(plan)
        .await
        .has(3, &["worker-1: worker", "4096", "worker-1.yaml:"]);
}

#[tokio::test]
async fn a_reader_sees_all_but_the_configuration_and_cannot_write() {
    let lab = Lab::new("1.13", 1, 1).await;
    lab.write("reader", &lab.talos.talosconfig("os:reader"));
    lab.want_talos("v1.14.1");
    let plan = lab
        .nico("plan --talosconfig reader --kubeconfig kubeconfig")
        .await;
    plan.has(3, &["1.13.9 -> 1.14.1", "Configurations were not compared"]);
    lab.nico("status --talosconfig reader")
        .await
        .has(0, &["worker-1"]);
    lab.nico("upgrade --yes --talosconfig reader")
        .await
        .has(1, &["os:admin"]);
}

#[tokio::test]
async fn the_secrets_of_the_repository_stand_in_for_a_talosconfig() {
    let lab = Lab::new("1.13", 1, 0).await;
    fs::remove_file(lab.talos.talosconfig_path()).unwrap();
    lab.nico("plan").await.has(0, &["Nothing to do."]);
    let address = lab.talos.address("cp-1").to_string();
    lab.nico("status --redact")
        .await
        .has(0, &["cp-1"])
        .lacks(&address);
}

/// c#1398: both are "unknown authority" to talosctl.
#[tokio::test]
async fn maintenance_mode_and_other_secrets_are_told_apart() {
    let lab = Lab::new("1.12", 3, 2).await;
    lab.talos.replace_disk("worker-1").await;
    lab.talos.give_other_secrets("worker-2").await;
    lab.talos.add_defect("cp-3", Defect::EtcdAlarm);
    lab.nico("status --node worker-1")
        .await
        .has(3, &["maintenance"])
        .lacks("other secrets");
    lab.nico("status")
        .await
        .has(3, &["foreign", "other secrets", "alarm NOSPACE"]);
    lab.nico("apply --yes")
        .await
        .has(1, &["worker-2 refused it is not in maintenance mode"]);
    lab.assert_is_untouched();
}

#[tokio::test]
async fn the_inventory_of_a_machine_in_maintenance_mode_needs_no_credentials_and_is_yaml() {
    for version in ["1.10", "1.14"] {
        let lab = Lab::with(Options {
            maintenance: true,
            ..Options::new(version, 1, 0)
        })
        .await;
        let declared = fs::read_to_string(lab.path("talos/talconfig.yaml")).unwrap();
        fs::remove_dir_all(lab.path("talos")).unwrap();
        let inventory = lab
            .nico(&format!("inventory {}", lab.talos.address("cp-1")))
            .await;
        let nodes: Value = serde_saphyr::from_str(&inventory.has(0, &["/dev/sda"]).output).unwrap();
        let mac = &nodes["nodes"][0]["networkInterfaces"][0]["deviceSelector"]["hardwareAddr"];
        assert!(declared.contains(mac.as_str().unwrap()), "{nodes}");
        assert!(nodes["nodes"][0]["installDiskSelector"]["serial"].is_string());
    }
}

/// t#12510, t#12457
#[tokio::test]
async fn a_json_patch_is_named_with_its_merge_form_and_an_empty_one_is_harmless() {
    let lab = Lab::new("1.12", 1, 0).await;
    lab.patch("empty", "");
    lab.nico("plan").await.has(0, &["Nothing to do."]);
    lab.patch(
        "old",
        "- op: remove\n  path: /cluster/apiServer/admissionControl\n",
    );
    lab.nico("plan")
        .await
        .has(1, &["talos/patches/old.yaml", "patch: delete"]);
}

/// t#12541, and terraform-provider-talos#296 for the name that is dropped.
#[tokio::test]
async fn a_host_name_is_neither_said_twice_nor_changed_on_a_control_plane() {
    let lab = Lab::new("1.12", 1, 0).await;
    lab.patch("name", "machine:\n  network:\n    hostname: cp-1\n");
    lab.nico("apply --yes")
        .await
        .has(1, &["HostnameConfig", "auto", "off"]);
    lab.write("talos/patches/name.yaml", "");
    lab.edit(
        "talos/talconfig.yaml",
        "hostname: cp-1",
        "hostname: cp-1\n    ignoreHostname: true",
    );
    lab.nico("apply --yes")
        .await
        .has(1, &["cannot rename a control plane node"]);
    lab.assert_is_untouched();
}

/// t#12005
#[tokio::test]
async fn a_list_that_a_patch_appends_to_is_shown_as_it_comes_out() {
    let patch = "machine:\n  certSANs: [api.example]\n";
    let lab = Lab::with(Options {
        patches: vec![patch.to_owned()],
        ..Options::new("1.13", 1, 0)
    })
    .await;
    lab.patch("again", patch);
    lab.nico("plan")
        .await
        .has(3, &["machine.certSANs", "api.example, api.example"]);
}

/// t#8467
#[tokio::test]
async fn an_image_without_the_extensions_that_run_is_refused() {
    let options = Options {
        schematic: STORAGE_SCHEMATIC.to_owned(),
        ..Options::new("1.13", 1, 0)
    };
    let lab = Lab::with(options).await;
    lab.edit("talos/talconfig.yaml", STORAGE_SCHEMATIC, PLAIN_SCHEMATIC);
    let refusal = [
        "the new image is missing extensions that the node runs: iscsi-tools",
        "37656798… instead of 613e1592…",
    ];
    lab.nico("upgrade --yes").await.has(1, &refusal);
    lab.assert_is_untouched();
    lab.nico("upgrade --yes --drop-extension iscsi-tools,util-linux-tools")
        .await
        .has(0, &[]);
    assert_eq!(lab.talos.node("cp-1").schematic.unwrap(), PLAIN_SCHEMATIC);
}

/// cozystack/talm#219 for the silent downgrade, 1Solon/Home-Server-Configuration#2249 for Kubernetes.
#[tokio::test]
async fn versions_that_are_older_too_far_or_no_pair_are_found_in_the_plan() {
    let lab = Lab::new("1.12", 1, 0).await;
    for (talos, kubernetes, refusal) in [
        (
            "v1.12.1",
            "v1.34.4",
            "the repository's Talos 1.12.1 is older than the running 1.12.7",
        ),
        ("v1.14.1", "v1.34.4", "from 1.12.7 to 1.13 first"),
        (
            "v1.12.7",
            "v1.36.0",
            "Talos 1.12.7 supports Kubernetes 1.30 to 1.35, not 1.36.0",
        ),
        (
            "v1.12.7",
            "v1.33.0",
            "the repository's Kubernetes 1.33.0 is older",
        ),
    ] {
        lab.talos.want(Some(talos), Some(kubernetes)).unwrap();
        lab.nico("plan")
            .await
            .has(3, &[refusal, "Nothing will be changed"]);
        lab.nico("upgrade --yes").await.has(1, &[refusal]);
    }
    lab.assert_is_untouched();
}

#[tokio::test]
async fn nothing_is_written_unasked_and_wrong_arguments_end_with_2() {
    let lab = Lab::new("1.13", 1, 0).await;
    lab.want_talos("v1.14.1");
    lab.nico("upgrade")
        .await
        .has(1, &["1.13.9 -> 1.14.1", "use --yes"]);
    lab.nico("reset").await.has(2, &["NODE"]);
    lab.nico("upgrade --yes --node cp-9")
        .await
        .has(1, &["no node cp-9; its nodes are cp-1"]);
    lab.assert_is_untouched();
    lab.talos.power_off("cp-1").await;
    lab.nico("plan")
        .await
        .has(1, &["all nodes are unreachable"]);
}
