//! Tests the checks that keep a host bootable and its disks usable, on small real file systems.

use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use nico_api::labels::{RECONCILE_AT, SKIP_BOOT_CHECK};
use nico_api::nixos_configuration::conditions::{READY, STALLED};
use nico_api::{NixosConfiguration, condition};
use nico_sandbox::tools;
use serde_json::json;

use crate::support::lab::Lab;
use crate::support::{self, Cluster, eventually, message};

/// A flake whose system is described by `settings.json`. Each kernel has 300 kB.
const FLAKE: &str = r#"{
  outputs = { self }:
    let
      settings = builtins.fromJSON (builtins.readFile ./settings.json);
      derive = name: script: derivation {
        inherit name;
        system = "x86_64-linux";
        builder = "/bin/sh";
        PATH = "/usr/bin:/bin";
        args = [ "-euc" script ];
      };
      kernel = derive "linux-${settings.kernel}-bzImage" "head -c 300000 /dev/zero >$out";
      toplevel = derive "nixos-system-web" ''
        mkdir -p $out/bin
        install -m 555 ${../switch} $out/bin/switch-to-configuration
        ln -s ${kernel} $out/kernel
        echo ${settings.kernel} >$out/content
        echo ${settings.loader} ${toString settings.limit} >$out/loader
        head -c ${toString (settings.padding or 0)} /dev/zero >$out/padding
      '';
    in {
      nixosConfigurations.web.config = {
        system.build = { inherit toplevel; };
        boot.loader.${settings.loader} = { enable = true; configurationLimit = settings.limit; };
        boot.loader.efi.efiSysMountPoint = settings.esp or "/boot";
        fileSystems = { };
      };
    };
}
"#;

/// Starts a host whose `/boot` has space for two kernels.
async fn start() -> Option<Lab> {
    let lab = Lab::start().await?;
    lab.on_host("mkdir /boot && mount -t tmpfs -o size=800k boot /boot");
    let repository = &lab.cluster.repository;
    repository.write("hosts/flake.nix", FLAKE);
    repository.write("switch", include_str!("support/boot-loader.sh"));
    Some(lab)
}

fn push(lab: &Lab, settings: &serde_json::Value) -> String {
    let repository = &lab.cluster.repository;
    repository.write("hosts/settings.json", &settings.to_string());
    repository.commit()
}

fn push_kernel(lab: &Lab, loader: &str, limit: u32, kernel: &str) -> String {
    push(
        lab,
        &json!({"loader": loader, "limit": limit, "kernel": kernel}),
    )
}

fn fast_operator(lab: &Lab) -> support::Operator {
    lab.cluster.operator_with(|settings| {
        settings.configurations.reconcile_interval = Duration::from_millis(300);
        settings.configurations.backoff.max = settings.configurations.backoff.base;
    })
}

/// Waits until the attempt for `commit` has failed for `reason`.
async fn failure(lab: &Lab, commit: &str, reason: &str) -> NixosConfiguration {
    eventually(&lab.cluster.configurations(), "web", |it| {
        it.status.as_ref().is_some_and(|status| {
            let attempted = status
                .last_attempt
                .as_ref()
                .and_then(|it| it.commit.as_deref());
            let ready = condition::find(&status.conditions, READY);
            attempted == Some(commit)
                && status.observed_generation == it.metadata.generation
                && ready.is_some_and(|ready| ready.reason == reason)
        })
    })
    .await
}

/// Asserts that the operator measures the host several times without starting another attempt.
async fn assert_waits(lab: &Lab, failed: &NixosConfiguration) {
    let status = failed.status.as_ref().unwrap();
    assert!(!condition::is_true(&status.conditions, STALLED));
    lab.on_host(": >/var/log/measurements");
    lab.until("[ $(wc -l </var/log/measurements) -ge 3 ]");
    let now = lab.cluster.configurations().get("web").await.unwrap();
    assert_eq!(now.status.unwrap().last_attempt, status.last_attempt);
}

/// Makes the host log each measurement of `/boot` or the store in `/var/log/measurements`.
fn log_measurements(lab: &Lab) {
    lab.on_host(
        r#"cp /usr/bin/stat /var/real-stat && cat >/var/stat <<'END'
#!/bin/sh
case $* in -f*" /boot" | -f*" /nix/store") echo >>/var/log/measurements ;; esac
exec /var/real-stat "$@"
END
chmod 755 /var/stat && mount --bind /var/stat /usr/bin/stat"#,
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_disk_is_named_and_nothing_is_retried_until_there_is_room() {
    let Some(lab) = start().await else { return };
    let cluster = &lab.cluster;
    log_measurements(&lab);
    let operator = fast_operator(&lab);

    // A closure that does not fit is not copied at all.
    lab.on_host("mount -t tmpfs -o size=2m store /nix/store");
    let settings = json!({"loader": "grub", "limit": 9, "kernel": "a", "padding": 3_000_000});
    let commit = push(&lab, &settings);
    cluster.configuration("web", "m", json!({})).await;
    let full = failure(&lab, &commit, "HostDiskFull").await;
    let text = message(&full, READY);
    assert!(
        text.contains("/nix/store on the host has space for"),
        "{text}"
    );
    assert!(text.contains("nix-collect-garbage"), "{text}");
    assert_waits(&lab, &full).await;
    assert_eq!(lab.on_host("ls /nix/store"), "");

    lab.on_host("mount -o remount,size=20m /nix/store");
    cluster.wait_for_commit("web", &commit).await;

    // Without /boot/kernels, nothing shows that GRUB will copy kernels. The activation therefore
    // finds the full partition, and even a restarted operator does not repeat it.
    lab.on_host("rm -r /boot/kernels && head -c 700000 /dev/zero >/boot/filler");
    let commit = push_kernel(&lab, "grub", 9, "b");
    let full = failure(&lab, &commit, "BootPartitionFull").await;
    let text = message(&full, READY);
    assert!(text.contains("the host rolled back"), "{text}");
    assert!(text.contains("configurationLimit"), "{text}");
    operator.kill().await;
    let _operator = fast_operator(&lab);
    assert_waits(&lab, &full).await;
    assert_eq!(lab.activations(), ["a", "b", "a"]);
    lab.on_host("rm /boot/filler");
    cluster.wait_for_commit("web", &commit).await;

    // A third kernel is refused before its activation, and a lower limit makes room for it.
    let before = lab.activations();
    let full = failure(
        &lab,
        &push_kernel(&lab, "grub", 9, "c"),
        "BootPartitionFull",
    )
    .await;
    let text = message(&full, READY);
    assert!(text.contains("/boot on the host has space for"), "{text}");
    assert_eq!(lab.activations(), before);
    cluster
        .wait_for_commit("web", &push_kernel(&lab, "grub", 2, "c"))
        .await;
    assert_eq!(
        lab.on_host("ls /boot/kernels | cut -d - -f 3 | sort | xargs"),
        "b c"
    );

    // With systemd-boot, staging finds the problem, and deleting generations solves it.
    lab.on_host("rm -r /boot/kernels");
    cluster
        .wait_for_commit("web", &push_kernel(&lab, "systemd-boot", 2, "d"))
        .await;
    cluster
        .configuration("web", "m", json!({"hold": true}))
        .await;
    let commit = push_kernel(&lab, "systemd-boot", 9, "e");
    assert_waits(&lab, &failure(&lab, &commit, "BootPartitionFull").await).await;
    lab.on_host("nix-env -p /nix/var/nix/profiles/system --delete-generations old");
    cluster.wait_for_reason("web", "Staged").await;
    lab.on_host("nix-collect-garbage");
    assert_eq!(
        lab.on_host("cat /nix/var/nix/gcroots/nio-built/content"),
        "e"
    );
    cluster
        .configuration("web", "m", json!({"hold": false}))
        .await;
    cluster.wait_for_commit("web", &commit).await;
    assert_eq!(lab.on_host("ls /nix/var/nix/gcroots | grep nio-built"), "");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_system_that_could_not_boot_is_refused_unless_it_is_applied_or_allowed() {
    let Some(lab) = start().await else { return };
    let cluster = &lab.cluster;
    let _operator = fast_operator(&lab);
    let without_esp = |kernel: &str| {
        let settings =
            json!({"loader": "systemd-boot", "limit": 2, "kernel": kernel, "esp": "/nowhere"});
        push(&lab, &settings)
    };
    // A host that was not started by a boot loader is not checked.
    let mut commit = without_esp("a");
    cluster.configuration("web", "m", json!({})).await;
    cluster.wait_for_commit("web", &commit).await;
    lab.on_host(
        "mkdir /booted && : >/booted/kernel && echo init=/booted/init >/cmdline && \
         mount --bind /cmdline /proc/cmdline && rm /run/systemd/container",
    );

    // The applied system is not questioned.
    cluster
        .configuration("web", "m", json!({"hold": true}))
        .await;
    cluster.wait_for_reason("web", "Staged").await;

    for (hold, kernel) in [(true, "b"), (false, "c")] {
        cluster
            .configuration("web", "m", json!({"hold": hold}))
            .await;
        commit = without_esp(kernel);
        let refused = failure(&lab, &commit, "Unbootable").await;
        let text = message(&refused, READY);
        assert!(text.contains("/nowhere"), "{text}");
        assert!(text.contains(SKIP_BOOT_CHECK), "{text}");
        assert!(condition::is_true(
            &refused.status.unwrap().conditions,
            STALLED
        ));
    }
    assert_eq!(lab.on_host("ls /nix/store | grep linux-[bc]"), "");
    assert_eq!(lab.activations(), ["a"]);

    // /boot is a mount point but no FAT file system, which is suspicious but proves nothing.
    commit = push_kernel(&lab, "systemd-boot", 2, "d");
    cluster.wait_for_commit("web", &commit).await;
    let warning = "check Machine m before its next reboot: the boot loader is installed in /boot";
    cluster.wait_for_warning("BootCheckWarning", warning).await;

    commit = without_esp("e");
    failure(&lab, &commit, "Unbootable").await;
    let patch = json!({"metadata": {"annotations": {SKIP_BOOT_CHECK: "true"}}});
    let (parameters, patch) = (
        kube::api::PatchParams::default(),
        kube::api::Patch::Merge(patch),
    );
    cluster
        .machines()
        .patch("m", &parameters, &patch)
        .await
        .unwrap();
    cluster.annotate("web", RECONCILE_AT, "now").await;
    cluster.wait_for_commit("web", &commit).await;
}

/// A small file system that is unmounted on drop.
struct SmallDisk(PathBuf);

impl SmallDisk {
    fn mount(directory: PathBuf) -> Self {
        std::fs::create_dir_all(&directory).unwrap();
        let options = ["-t", "tmpfs", "-o", "size=1m", "small"];
        let mounted = Command::new("mount").args(options).arg(&directory).status();
        assert!(mounted.unwrap().success());
        Self(directory)
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("--lazy").arg(&self.0).status();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_disk_of_the_operator_is_named_and_waited_for() {
    if let Err(missing) = tools::check(&[]) {
        return nico_requirements::skip(&missing.to_string());
    }
    let cluster = Cluster::start().await;
    let disk = SmallDisk::mount(cluster.base_path().join("work"));
    let home = cluster.base_path().join("home");
    std::os::unix::fs::symlink(home, disk.0.join("home")).unwrap();
    std::fs::write(disk.0.join("filler"), vec![0; 600_000]).unwrap();
    let operator = cluster.operator_with(|settings| {
        settings.configurations.base_path.clone_from(&disk.0);
        settings.configurations.reconcile_interval = Duration::from_millis(300);
        settings.configurations.backoff.max = settings.configurations.backoff.base;
    });
    cluster.repository.write("large", &"x".repeat(500_000));
    cluster.repository.commit();
    // The Machine has no credentials, so an attempt that gets as far as the host fails there.
    cluster.machine("m", "127.0.0.1").await;
    cluster.configuration("web", "m", json!({})).await;
    let full = cluster.wait_for_reason("web", "OperatorDiskFull").await;
    let text = message(&full, READY);
    assert!(text.contains("the operator's work directory"), "{text}");

    let reconciles = || {
        let mut text = String::new();
        prometheus_client::encoding::text::encode(&mut text, &operator.registry).unwrap();
        let is_count = |line: &&str| {
            line.starts_with("nio_reconcile_duration_seconds_count") && line.contains("NixosConf")
        };
        let line = text.lines().find(is_count).unwrap_or(" 0");
        line.rsplit_once(' ').unwrap().1.parse::<u32>().unwrap()
    };
    let before = reconciles();
    assert!(support::eventually_true(|| reconciles() >= before + 6).await);
    let now = cluster.configurations().get("web").await.unwrap();
    assert_eq!(
        now.status.unwrap().last_attempt,
        full.status.unwrap().last_attempt
    );

    std::fs::remove_file(disk.0.join("filler")).unwrap();
    cluster.wait_for_reason("web", "MachineNotReachable").await;
}
