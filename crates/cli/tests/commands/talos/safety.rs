//! Changes that would do more than their values show: they are explained, tried first, or refused.

use std::fs;
use std::time::Duration;

use nico_simulated_cluster::talos::{Options, Point};

use super::lab::Lab;

const TALCONFIG: &str = "talos/talconfig.yaml";

/// The settings of a cluster with its own CNI, for Talos 1.13 and for 1.14.
const OLD_FORM: &str = "machine: {install: {disk: /dev/sda}, sysctls: {vm.nr_hugepages: '1024'}}
cluster:
  network: {podSubnets: [10.42.0.0/16], serviceSubnets: [10.43.0.0/16]}
  apiServer: {admissionControl: {$patch: delete}}";
const NEW_FORM: &str = "{apiVersion: v1alpha1, kind: SysctlConfig, params: {vm.nr_hugepages: '1024'}}
---
{apiVersion: v1alpha1, kind: KubeNetworkConfig, podSubnets: [10.42.0.0/16], serviceSubnets: [10.43.0.0/16]}
---
{apiVersion: v1alpha1, kind: KubeAdmissionControlConfig, name: PodSecurity, $patch: delete}";

/// t#12654: the first link document ends the default DHCP of all other cards.
#[tokio::test]
async fn a_move_to_link_documents_is_explained_and_tried_first() {
    let lab = Lab::new("1.11", 1, 1).await;
    let text = fs::read_to_string(lab.path(TALCONFIG)).unwrap();
    let own = &text
        [text.rfind("      - deviceSelector").unwrap()..text.rfind("controlPlane:\n").unwrap()];
    lab.edit(
        TALCONFIG,
        own,
        "      - {interface: enp2s0, addresses: [198.51.100.21/24]}\n",
    );
    lab.nico("apply --yes").await.has(0, &[]);
    lab.want_talos("v1.12.7");
    lab.nico("upgrade --yes").await.has(0, &[]).lacks("docs.rs");
    lab.nico("plan --node worker-1").await.has(
        3,
        &[
            "LinkConfig/enp2s0: none -> {addresses: [{address: 198.51.100.21/24}]} try mode",
            "machine.install.grubUseUKICmdline: none -> true next upgrade",
            "stops its default DHCP",
            "This leaves enp1s0 (up) without an address",
        ],
    );

    lab.nico("apply --yes --node cp-1")
        .await
        .has(0, &["try mode", "This leaves enp2s0 (down)"]);
    assert!(
        lab.talos
            .node("cp-1")
            .persistent_configuration
            .unwrap()
            .contains("LinkAliasConfig")
    );
    let mut apply = lab.start("apply --yes");
    apply
        .until("worker-1 is unreachable until Talos reverts")
        .await;
    lab.talos.power_off("worker-1").await;
    lab.talos.power_on("worker-1");
    apply
        .end()
        .await
        .has(1, &["the new network configuration failed"]);
    assert!(
        !lab.talos
            .node("worker-1")
            .configuration
            .unwrap()
            .contains("LinkConfig")
    );

    // t#12718
    lab.edit(
        TALCONFIG,
        "interface: enp2s0",
        "deviceSelector: {driver: igc}",
    );
    lab.nico("plan")
        .await
        .has(3, &["The alias ethSel0 matches enp1s0 and enp2s0"]);
}

#[tokio::test]
async fn a_topf_cluster_reaches_talos_1_14_with_its_subnets() {
    let lab = Lab::new("1.13", 1, 0).await;
    lab.use_topf("v1.13.9", OLD_FORM);
    lab.nico("apply --yes")
        .await
        .has(1, &["podSubnets", "--change-cluster-network"]);
    lab.assert_is_untouched();
    lab.nico("apply --yes --change-cluster-network")
        .await
        .has(0, &["Done."]);

    lab.use_topf("v1.14.1", OLD_FORM);
    lab.nico("plan").await.has(
        3,
        &[
            "1.13.9 -> 1.14.1 reboot",
            "must be rewritten after the upgrade to 1.14",
        ],
    );
    lab.use_topf("v1.14.1", NEW_FORM);
    lab.talos.clear_calls();
    lab.nico("plan")
        .await
        .has(3, &["cp-1 is compared and applied only after the upgrade"])
        .lacks("10.244");
    lab.nico("apply --yes --change-cluster-network").await.has(
        1,
        &[
            "does not know SysctlConfig, KubeNetworkConfig, KubeAdmissionControlConfig",
            "run `nico talos upgrade` first",
        ],
    );
    lab.assert_is_untouched();

    lab.use_topf("v1.14.1", OLD_FORM);
    lab.nico("upgrade --yes --no-snapshot")
        .await
        .has(0, &["Done."]);
    lab.nico("apply --yes")
        .await
        .has(1, &["admissionControl does not exist"]);
    lab.use_topf("v1.14.1", NEW_FORM);
    lab.nico("apply --yes").await.has(0, &["Done."]);
    let configuration = lab.talos.node("cp-1").configuration.unwrap();
    assert!(configuration.contains("KubeNetworkConfig") && configuration.contains("10.43.0.0/16"));
    lab.nico("plan").await.has(0, &["Nothing to do."]);
}

#[tokio::test]
async fn an_installation_names_its_disk_needs_a_fresh_answer_and_a_recent_medium() {
    let lab = Lab::with(Options {
        maintenance: true,
        ..Options::new("1.13", 1, 0)
    })
    .await;
    lab.edit(
        TALCONFIG,
        "installDisk: /dev/sda",
        "installDiskSelector: {size: '>= 200GB'}",
    );
    let mut apply = lab.start_after_typing("y", "apply").await;
    apply.until_question().await;
    apply.type_line("n").await;
    apply.end().await.has(
        1,
        &[
            "on /dev/nvme0n1 (",
            "NVME-0011",
            "Talos detects no data",
            "also matches /dev/sda",
            "canceled",
        ],
    );
    lab.edit(TALCONFIG, "200GB", "2TB");
    lab.nico("apply --yes")
        .await
        .has(1, &["has no disk with size >= 2TB"]);
    lab.use_topf("v1.14.1", NEW_FORM);
    lab.nico("apply --yes").await.has(
        1,
        &[
            "Talos 1.13.9 does not know SysctlConfig",
            "a medium with Talos 1.14 first",
        ],
    );
    lab.assert_is_untouched();
}

#[tokio::test]
async fn an_upgrade_keeps_platform_and_secure_boot_and_outlasts_the_removal_of_its_image() {
    let lab = Lab::with(Options {
        platform: "nocloud".to_owned(),
        secure_boot: true,
        ..Options::new("1.13", 1, 1)
    })
    .await;
    lab.want_talos("v1.13.10");
    let mut image = "nocloud-installer-secureboot/";
    for (other, refusal) in [
        (
            "nocloud-installer/",
            "is not for SecureBoot, but the node boots with it",
        ),
        (
            "metal-installer-secureboot/",
            "for the platform metal, but the node runs on nocloud",
        ),
    ] {
        lab.edit(TALCONFIG, std::mem::replace(&mut image, other), other);
        lab.nico("upgrade --yes").await.has(1, &[refusal]);
    }
    lab.assert_is_untouched();
    lab.edit(TALCONFIG, image, "nocloud-installer-secureboot/");
    // QEMU gives this serial number to the first disk of every machine.
    lab.edit(
        TALCONFIG,
        "installDisk: /dev/sda",
        "installDiskSelector: {serial: drive-scsi0}",
    );

    let down = lab.talos.hold("worker-1", Point::Down);
    let upgrade = lab.start("upgrade --yes");
    down.reached().await;
    lab.talos.age_images("cp-1", Duration::from_secs(3600));
    down.release();
    upgrade.end().await.has(0, &["Done."]);
    assert_eq!(
        (
            lab.calls("Lifecycle.Upgrade").len(),
            lab.talos.node("cp-1").pulled.len()
        ),
        (2, 2)
    );
    lab.edit(
        TALCONFIG,
        "installDiskSelector: {serial: drive-scsi0}",
        "installDisk: /dev/sda",
    );
    lab.nico("plan").await.has(0, &["Nothing to do."]);
}

#[tokio::test]
async fn an_upgrade_neither_turns_on_secure_boot_nor_loses_kernel_arguments_unasked() {
    let lab = Lab::with(Options {
        grub: true,
        patches: vec![
            "machine: {install: {grubUseUKICmdline: false, extraKernelArgs: [a=hunter2]}}"
                .to_owned(),
        ],
        ..Options::new("1.13", 1, 0)
    })
    .await;
    assert_eq!(lab.talos.node("cp-1").kernel_arguments, ["a=hunter2"]);
    lab.edit(
        TALCONFIG,
        "talosVersion: \"${talosVersion}\"\nkubernetesVersion: \"${kubernetesVersion}\"\n",
        "",
    );
    lab.nico("plan").await.has(
        0,
        &[
            "Kubernetes 1.35.4 (unchanged)",
            "`kubernetesVersion` is missing",
        ],
    );

    lab.edit(TALCONFIG, "endpoint:", "talosVersion: v1.13.10\nendpoint:");
    lab.edit(TALCONFIG, "metal-installer/", "metal-installer-secureboot/");
    let refusals = [
        "is for SecureBoot, but the node boots without it",
        "extraKernelArgs (a)",
    ];
    lab.nico("upgrade --yes")
        .await
        .has(1, &refusals)
        .lacks("hunter2");
    lab.assert_is_untouched();
    lab.edit(TALCONFIG, "metal-installer-secureboot/", "metal-installer/");
    lab.nico("upgrade --yes --drop-kernel-args")
        .await
        .has(0, &["Done."]);
    assert_eq!(lab.talos.node("cp-1").kernel_arguments, [""; 0]);
}
