//! Tests a full installation with the real `nixos-anywhere` from the `PATH`, on a host that
//! identifies itself as the NixOS installer. The parts that a sandbox host lacks are simulated: the
//! flake's disko script mounts a directory, `nixos-install` creates no boot entry, and the test itself
//! boots the host from the new disk.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use nico_api::Machine;
use nico_api::labels::FULL_INSTALLATION_APPLIED;
use nico_api::nixos_configuration::conditions::READY;
use serde_json::json;
use tokio::task::block_in_place;

use crate::support::lab::{Lab, PASSWORD, give_password};
use crate::support::{self, Operator, eventually};

const FLAKE: &str = r#"{
  outputs = { self }:
    let
      derive = name: script: derivation {
        inherit name;
        system = "x86_64-linux";
        builder = "/bin/sh";
        PATH = "/usr/bin:/bin";
        args = [ "-euc" script ];
      };
    in {
      nixosConfigurations.web.config = {
        nix.settings.substituters = [ "file:///var/cache/binaries" ];
        nix.settings.trusted-public-keys = [ "cache-1:+/AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=" ];
        system.build.diskoScript = derive "disko" ''
          cat ${./disko} > $out
          chmod 555 $out
        '';
        system.build.toplevel = derive "nixos-system-web" ''
          mkdir -p $out/bin
          cat ${../switch} > $out/bin/switch-to-configuration
          chmod 555 $out/bin/switch-to-configuration
          cat ${./content} > $out/content
        '';
      };
    };
}
"#;

const DISKO: &str = "#!/bin/sh\nmkdir -p /var/new-disk /mnt && mount --bind /var/new-disk /mnt\n";

const NIXOS_INSTALL: &str = r#"#!/bin/sh
echo "$@" >>/var/log/installations
while [ "$1" != --system ]; do shift; done
nix-env --store /mnt --profile /mnt/nix/var/nix/profiles/system --set "$2"
"#;

const REBOOT: &str = "#!/bin/sh\ntouch /var/reboot\n";

/// Makes a host identify itself as the NixOS installer and use `authorized_keys` in root's home directory.
fn become_installer(disk: &Path) {
    let edit = |path: &str, change: &dyn Fn(String) -> String| {
        let path = disk.join(path);
        let text = std::fs::read_to_string(&path).unwrap();
        std::fs::write(&path, change(text)).unwrap();
    };
    edit("etc/os-release", &|text| {
        text + "VARIANT_ID=\"installer\"\n"
    });
    edit("etc/ssh/sshd_config", &|text| {
        text.replace("/etc/ssh/authorized_keys", ".ssh/authorized_keys")
            .replace("SetEnv PATH=", "SetEnv PATH=/var/programs:")
    });
    std::fs::create_dir_all(disk.join("root/.ssh")).unwrap();
    authorize_operator(disk);
    let bin_directory = disk.join("var/programs");
    std::fs::create_dir_all(&bin_directory).unwrap();
    for (name, script) in [
        ("nixos-install", NIXOS_INSTALL),
        ("reboot", REBOOT),
        // nixos-anywhere requires cpio, but uses it only for kexec.
        ("cpio", "#!/bin/sh\nexit 1\n"),
    ] {
        let path = bin_directory.join(name);
        std::fs::write(&path, script).unwrap();
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();
    }
}

/// Resets root's `authorized_keys` to the operator's key only.
fn authorize_operator(disk: &Path) {
    let keys = disk.join("etc/ssh/authorized_keys");
    std::fs::copy(keys, disk.join("root/.ssh/authorized_keys")).unwrap();
}

/// Powers the host off, applies `change` to the new disk and boots from it.
fn boot_from_new_disk(lab: &mut Lab, change: impl FnOnce(&Path)) {
    let host = lab.sandbox.host_mut("m").unwrap();
    host.power_off();
    let disk = host.disk();
    std::fs::remove_dir_all(disk.join("nix")).unwrap();
    let new: PathBuf = disk.join("var/new-disk/.");
    let copied = Command::new("cp").arg("-a").args([&new, &disk]).status();
    assert!(copied.unwrap().success());
    let release = disk.join("etc/os-release");
    let text = std::fs::read_to_string(&release).unwrap();
    std::fs::write(&release, text.replace("VARIANT_ID=\"installer\"\n", "")).unwrap();
    change(&disk);
    // `nixos-anywhere` detects the reboot by logging in every second until a login fails, so it could miss
    // a fast reboot. Removing its key makes the next login fail.
    authorize_operator(&disk);
    host.power_on().unwrap();
}

/// Starts an operator that uses the given installer.
fn operator(lab: &Lab, installer: &Path) -> Operator {
    nico_process::find(installer).expect("nixos-anywhere is in the PATH");
    lab.cluster.operator_with(|settings| {
        settings.configurations.substitute_on_destination = true;
        settings.configurations.installer = installer.to_owned();
    })
}

/// Requests an installation once the machine is reachable. Returns the Machine as it was before the
/// installation, and the commit to install.
async fn request_installation(lab: &Lab) -> (Machine, String) {
    let cluster = &lab.cluster;
    // A host with an extra platform gets a system that only it can build.
    let platform = lab.on_host(
        "sed -n 's/^extra-platforms = //p' /etc/nix/nix.conf | grep . || echo x86_64-linux",
    );
    cluster
        .repository
        .write("hosts/flake.nix", &FLAKE.replace("x86_64-linux", &platform));
    cluster.repository.write("hosts/disko", DISKO);
    let commit = cluster.repository.commit();
    let machine = eventually(&cluster.machines(), "m", Machine::is_discoverable).await;
    let spec = json!({"fullInstall": true, "onRemoveFlake": null});
    cluster.configuration("web", "m", spec).await;
    (machine, commit)
}

/// Installs the machine, applies `change` to the new disk and boots from that disk. Returns the Machine
/// as it was before the installation.
async fn install(lab: &mut Lab, change: impl FnOnce(&Path)) -> Machine {
    let (machine, commit) = request_installation(lab).await;
    let asked = lab.sandbox.hosts()[0].disk().join("var/reboot");
    if !support::eventually_true(|| asked.exists()).await {
        let stuck = lab.cluster.configurations().get("web").await.unwrap();
        panic!("the machine was not asked to reboot: {:#?}", stuck.status);
    }
    block_in_place(|| boot_from_new_disk(lab, change));

    let installed = lab
        .cluster
        .wait_for_commit("web", &commit)
        .await
        .status
        .unwrap();
    assert_eq!(installed.full_disk_install_completed, Some(true));
    assert_eq!(
        lab.on_host("readlink -f /run/current-system"),
        installed.system_path.unwrap()
    );
    let marker = lab.on_host("stat -c '%a %U' /var/lib/nio/installation");
    assert_eq!(marker, "644 root");
    let settings = lab.on_host("cat /root/.config/nix/nix.conf");
    for setting in [
        "extra-substituters = file:///var/cache/binaries",
        "public-keys = cache-1:+/AA",
    ] {
        assert!(settings.contains(setting), "{settings}");
    }
    machine
}

fn fingerprints(machine: &Machine) -> &[String] {
    &machine.status.as_ref().unwrap().ssh_host_key_fingerprints
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs nixos-anywhere in the PATH"]
async fn the_real_nixos_anywhere_installs_a_machine_once() {
    let Some(mut lab) = Lab::start_with(become_installer).await else {
        return;
    };
    let _operator = operator(&lab, Path::new("nixos-anywhere"));
    let before = install(&mut lab, |_| {}).await;
    let installed = eventually(&lab.cluster.machines(), "m", |now| {
        now.metadata
            .annotations
            .as_ref()
            .is_some_and(|annotations| annotations.contains_key(FULL_INSTALLATION_APPLIED))
    })
    .await;
    assert_eq!(
        fingerprints(&installed),
        fingerprints(&before),
        "the host key was not kept"
    );

    lab.cluster.repository.write("hosts/content", "two ");
    let second = lab.cluster.repository.commit();
    lab.cluster.wait_for_commit("web", &second).await;
    let installations = lab.on_host("cat /var/log/installations");
    assert_eq!(installations.lines().count(), 1, "{installations}");
}

/// `nixos-anywhere` needs a newer Nix than Debian 12's for this.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs nixos-anywhere in the PATH"]
async fn the_real_nixos_anywhere_builds_on_a_machine_of_another_architecture() {
    let Some(mut lab) = Lab::start_with(become_installer).await else {
        return;
    };
    // Nix builds in the store on the new disk only with its sandbox, which needs a /proc without covered parts.
    lab.on_host("mkdir /run/proc && mount -t proc proc /run/proc");
    lab.on_host("printf 'extra-platforms = riscv64-linux\\nsandbox-paths = /bin /usr /lib /lib64\\n' >>/etc/nix/nix.conf");
    let _operator = operator(
        &lab,
        &lab.cluster.with_store_at_nix(Path::new("nixos-anywhere")),
    );
    install(&mut lab, |_| {}).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs nixos-anywhere in the PATH"]
async fn a_system_with_a_new_host_key_is_recognized_by_its_installation_record() {
    let Some(mut lab) = Lab::start_with(become_installer).await else {
        return;
    };
    let _operator = operator(&lab, Path::new("nixos-anywhere"));
    let before = install(&mut lab, |disk| {
        let key = disk.join("etc/ssh/ssh_host_ed25519_key");
        std::fs::remove_file(&key).unwrap();
        let make = ["-q", "-t", "ed25519", "-N", "", "-f"];
        let made = Command::new("ssh-keygen").args(make).arg(&key).status();
        assert!(made.unwrap().success());
    })
    .await;
    let key = lab.on_host("ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key | cut -d' ' -f2");
    assert_ne!(fingerprints(&before), std::slice::from_ref(&key));
    eventually(&lab.cluster.machines(), "m", |now| {
        now.is_discoverable() && fingerprints(now) == [key.clone()]
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs nixos-anywhere in the PATH"]
async fn a_password_rejected_after_the_preflight_aborts_the_installation() {
    let lab = Lab::start_with(|disk| {
        become_installer(disk);
        let options = "PubkeyAuthentication no\nPasswordAuthentication yes\nPermitRootLogin yes";
        give_password(disk, options);
    });
    let Some(lab) = lab.await else {
        return;
    };
    lab.cluster.secret("password", "password", PASSWORD).await;
    let address = lab.sandbox.network().address(11).to_string();
    let credentials = json!({"ipAddress": address, "sshPasswordSecretRef": {"name": "password"}});
    lab.cluster
        .apply(json!({
            "apiVersion": "nio.homystack.com/v1alpha1", "kind": "Machine",
            "metadata": {"name": "m"}, "spec": credentials,
        }))
        .await;

    // The password changes just before the installer starts.
    let bin_directory = tempfile::tempdir().unwrap();
    let shadow = lab.sandbox.hosts()[0].disk().join("etc/shadow");
    let installer = bin_directory.path().join("installer");
    let script = format!(
        "#!/bin/sh\nsed -i 's/^root:[^:]*:/root:*:/' {}\nexec nixos-anywhere \"$@\"\n",
        shadow.display()
    );
    std::fs::write(&installer, script).unwrap();
    std::fs::set_permissions(&installer, std::fs::Permissions::from_mode(0o755)).unwrap();

    let _operator = operator(&lab, &installer);
    request_installation(&lab).await;
    let failed = lab.cluster.wait_for_reason("web", "InstallFailed").await;
    let text = support::message(&failed, READY);
    assert!(text.contains("kept retrying without progress"), "{text}");
    assert!(text.contains("Permission denied"), "{text}");
    assert!(!text.contains(PASSWORD), "{text}");
    assert!(!lab.sandbox.hosts()[0].disk().join("var/new-disk").exists());
}
