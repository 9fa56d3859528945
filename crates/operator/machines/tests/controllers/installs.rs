//! Tests full installations on a sandbox host, with a script that simulates `nixos-anywhere`.
//!
//! The script accepts the documented options of the real tool. Like the real tool, it connects with
//! the `ssh` in `PATH` and passes options that disable host key checking. Its effects are real: a
//! new system, a new host key and a reboot.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use k8s_openapi::api::core::v1::Secret;
use kube::api::ListParams;
use nico_api::NixosConfiguration;
use nico_api::condition;
use nico_api::labels::{FULL_INSTALLATION_APPLIED, REPEAT_FULL_INSTALL};
use nico_api::nixos_configuration::conditions::{COPIED, READY, STALLED};
use nico_sandbox::{Sandbox, tools};
use serde_json::json;
use tempfile::TempDir;
use tokio::task::block_in_place;

use crate::support::{self, Cluster, Operator, eventually, message};

const FAKE_INSTALLER: &str = include_str!("support/nixos-anywhere.sh");

/// A flake that packages the file `script` as `nixos-anywhere`.
const INSTALLER_FLAKE: &str = r#"{
  outputs = { self }: {
    installer = derivation {
      name = "nixos-anywhere";
      system = "x86_64-linux";
      builder = "/bin/sh";
      args = [ "-c" "/usr/bin/install -D ${./script} $out/bin/nixos-anywhere" ];
    };
  };
}"#;

/// A management cluster with one host, whose Machine is `m`, and the fake installer.
struct Lab {
    cluster: Cluster,
    sandbox: Sandbox,
    installer_directory: TempDir,
}

impl Lab {
    /// Returns `None` and reports the test as skipped if sandbox hosts are unavailable.
    async fn start() -> Option<Self> {
        if let Err(missing) = tools::check(&[]) {
            nico_requirements::skip(&missing.to_string());
            return None;
        }
        let sandbox = block_in_place(|| {
            // The hosts never run the `nico` binary, so any path works.
            let mut sandbox = Sandbox::create(Path::new("/bin/true")).unwrap();
            sandbox.add_hosts(&[("m", 11)]).unwrap();
            sandbox
        });
        let installer_directory = TempDir::new().unwrap();
        let script = installer_directory.path().join("nixos-anywhere");
        std::fs::write(&script, FAKE_INSTALLER).unwrap();
        std::fs::set_permissions(&script, std::fs::Permissions::from_mode(0o755)).unwrap();
        Some(Self {
            cluster: cluster_of(&sandbox).await,
            sandbox,
            installer_directory,
        })
    }

    /// Replaces the management cluster with a new one that has no status for the machine.
    async fn replace_cluster(&mut self) {
        let known = std::mem::replace(&mut self.cluster, cluster_of(&self.sandbox).await);
        known.stop().await;
    }

    fn operator(&self) -> Operator {
        let installer = self.file("nixos-anywhere");
        self.cluster
            .operator_with(|settings| settings.configurations.installer = installer)
    }

    async fn request_installation(&self) {
        let spec = json!({"fullInstall": true});
        self.cluster.configuration("web", "m", spec).await;
    }

    /// Returns the path of a control file, through which the test and the fake installer
    /// communicate.
    fn file(&self, name: &str) -> PathBuf {
        self.installer_directory.path().join(name)
    }

    /// Pauses the fake installer at `before-login`, `before-disk`, `after-disk` or `after-reboot`.
    fn pause_at(&self, point: &str) {
        std::fs::write(self.file("hold"), point).unwrap();
    }

    /// Returns the number of times that the fake installer was started.
    fn runs(&self) -> usize {
        std::fs::read_to_string(self.file("runs")).map_or(0, |runs| runs.lines().count())
    }

    async fn reached(&self, point: &str) {
        let file = self.file(point);
        assert!(support::eventually_true(|| file.exists()).await, "{point}");
    }

    /// Waits until the fake installer requests a reboot, then power-cycles the host.
    async fn reboot_when_asked(&mut self) {
        let reboot_request = self.sandbox.hosts()[0].disk().join("var/reboot");
        if !support::eventually_true(|| reboot_request.exists()).await {
            let stuck = self.cluster.configurations().get("web").await.unwrap();
            panic!("the machine was not asked to reboot: {:#?}", stuck.status);
        }
        block_in_place(|| {
            let host = self.sandbox.host_mut("m").unwrap();
            host.power_off();
            std::fs::remove_file(&reboot_request).unwrap();
            host.power_on().unwrap();
        });
    }

    fn on_host(&self, command: &str) -> String {
        let output = self.sandbox.hosts()[0].run(command).unwrap();
        String::from_utf8_lossy(&output.stdout).trim().to_owned()
    }

    fn host_key(&self) -> String {
        self.on_host("ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key | cut -d' ' -f2")
    }

    async fn stalled(&self, reason: &str) -> NixosConfiguration {
        eventually(&self.cluster.configurations(), "web", |it| {
            it.status.as_ref().is_some_and(|status| {
                condition::find(&status.conditions, COPIED)
                    .is_some_and(|copied| copied.reason == reason)
                    && condition::is_true(&status.conditions, STALLED)
            })
        })
        .await
    }
}

/// Starts a management cluster whose Machine `m` is the sandbox host.
async fn cluster_of(sandbox: &Sandbox) -> Cluster {
    let cluster = Cluster::start().await;
    let key = sandbox.private_key().unwrap();
    cluster.secret("machine-key", "ssh-privatekey", &key).await;
    let address = sandbox.network().address(11).to_string();
    cluster.machine("m", &address).await;
    cluster
}

fn start_time(configuration: &NixosConfiguration) -> String {
    let status = configuration.status.as_ref().unwrap();
    let time = status.full_install_started_time.as_ref().unwrap();
    serde_json::to_value(time)
        .unwrap()
        .as_str()
        .unwrap()
        .to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_machine_is_installed_once_and_its_new_host_key_is_pinned() {
    let Some(mut lab) = Lab::start().await else {
        return;
    };
    let operator = lab.operator();
    let machines = lab.cluster.machines();
    let old_key = lab.host_key();
    eventually(&machines, "m", nico_api::Machine::is_discoverable).await;
    lab.request_installation().await;
    lab.reboot_when_asked().await;
    let ready = lab.cluster.wait_for_reason("web", "Applied").await;
    let status = ready.status.unwrap();
    assert_eq!(status.full_disk_install_completed, Some(true));
    assert_eq!(
        lab.on_host("readlink -f /run/current-system"),
        status.system_path.unwrap()
    );

    // The probe trusts the new host key without manual intervention.
    let new_key = lab.host_key();
    assert_ne!(
        new_key, old_key,
        "the fake installer did not change the host key"
    );
    let machine = eventually(&machines, "m", |machine| {
        let status = machine.status.as_ref().unwrap();
        machine.is_discoverable() && status.ssh_host_key_fingerprints == [new_key.clone()]
    })
    .await;
    assert_eq!(
        machine.metadata.annotations.unwrap()[FULL_INSTALLATION_APPLIED],
        "web"
    );

    // After an operator restart, a later commit is an ordinary activation.
    operator.shut_down().await;
    let _operator = lab.operator();
    lab.cluster.repository.write("hosts/content", "two ");
    let second = lab.cluster.repository.commit();
    lab.cluster.wait_for_commit("web", &second).await;
    assert_eq!(lab.runs(), 1);
    let log = std::fs::read_to_string(lab.file("ssh")).unwrap();
    assert!(log.contains("StrictHostKeyChecking=yes"), "{log}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_machine_of_another_architecture_builds_the_system_that_it_installs() {
    let Some(mut lab) = Lab::start().await else {
        return;
    };
    lab.on_host("echo 'extra-platforms = riscv64-linux' >>/etc/nix/nix.conf");
    let repository = &lab.cluster.repository;
    let flake = std::fs::read_to_string(repository.path().join("hosts/flake.nix")).unwrap();
    repository.write(
        "hosts/flake.nix",
        &flake.replace("x86_64-linux", "riscv64-linux"),
    );
    repository.commit();
    let installer = lab.cluster.with_store_at_nix(&lab.file("nixos-anywhere"));
    let operator = lab
        .cluster
        .operator_with(|settings| settings.configurations.installer = installer);
    lab.pause_at("after-reboot");
    lab.request_installation().await;
    lab.reboot_when_asked().await;
    lab.reached("after-reboot").await;
    let installed = lab.on_host("readlink -f /run/current-system");
    assert!(installed.ends_with("-nixos-system-web"), "{installed}");
    assert!(
        !lab.cluster
            .base_path()
            .join("store")
            .join(&installed[1..])
            .exists()
    );

    // The next operator finds the installation unconfirmed, and a newer commit.
    operator.kill().await;
    lab.cluster.repository.write("hosts/content", "two ");
    let second = lab.cluster.repository.commit();
    let _operator = lab.operator();
    let status = lab
        .cluster
        .wait_for_commit("web", &second)
        .await
        .status
        .unwrap();
    assert_eq!(
        lab.on_host("readlink -f /run/current-system"),
        status.system_path.unwrap()
    );
    assert_eq!(
        (lab.runs(), status.full_disk_install_completed),
        (1, Some(true))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_configuration_that_lost_its_status_reinstalls_the_machine_only_on_request() {
    let Some(mut lab) = Lab::start().await else {
        return;
    };
    let operator = lab.operator();
    lab.request_installation().await;
    lab.reboot_when_asked().await;
    let time = start_time(&lab.cluster.wait_for_reason("web", "Applied").await);
    operator.shut_down().await;

    lab.replace_cluster().await;
    let _operator = lab.operator();
    lab.request_installation().await;
    let refused = lab.stalled("InstallRefused").await;
    let text = message(&refused, READY);
    let who = format!("an earlier NixosConfiguration default/web installed at {time}");
    assert!(text.contains(&who), "{text}");
    assert!(
        text.contains(&format!("repeat-full-install={time}")),
        "{text}"
    );
    assert_eq!(refused.status.unwrap().full_install_started_time, None);
    assert_eq!(lab.runs(), 1);

    lab.cluster
        .annotate("web", REPEAT_FULL_INSTALL, &time)
        .await;
    lab.reboot_when_asked().await;
    lab.cluster.wait_for_reason("web", "Applied").await;
    lab.cluster.repository.write("hosts/content", "two ");
    let second = lab.cluster.repository.commit();
    lab.cluster.wait_for_commit("web", &second).await;
    assert_eq!(lab.runs(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_installation_record_blocks_reinstalling_and_the_refusal_says_who_installed() {
    let Some(lab) = Lab::start().await else {
        return;
    };
    let _operator = lab.operator();
    lab.on_host(
        "mkdir -p /var/lib/nio && echo u 2026-01-31T12:00:00Z lab/db >/var/lib/nio/installation",
    );
    lab.request_installation().await;
    let text = message(&lab.stalled("InstallRefused").await, READY);
    let who = "which NixosConfiguration lab/db installed at 2026-01-31T12:00:00Z";
    assert!(text.contains(who), "{text}");
    assert_eq!(lab.runs(), 0);

    lab.on_host("rm /var/lib/nio/installation");
    lab.pause_at("before-disk");
    let annotation = nico_api::labels::RECONCILE_AT;
    lab.cluster.annotate("web", annotation, "now").await;
    lab.reached("before-disk").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_installation_is_not_restarted_automatically() {
    let Some(mut lab) = Lab::start().await else {
        return;
    };
    let operator = lab.operator();
    lab.pause_at("after-disk");
    lab.request_installation().await;
    lab.reached("after-disk").await;
    eventually(&lab.cluster.configurations(), "web", |it| {
        let attempt = it.status.clone().and_then(|status| status.last_attempt);
        attempt.and_then(|it| it.progress).as_deref() == Some("Formatting hard drive with disko")
    })
    .await;
    operator.kill().await;
    std::fs::remove_file(lab.file("hold")).unwrap();

    let operator = lab.operator();
    let stalled = lab.stalled("InstallInterrupted").await;
    let text = message(&stalled, READY);
    assert!(text.contains("repeat-full-install"), "{text}");
    // Neither a restart nor the `reconcile-at` annotation repeats the installation.
    operator.shut_down().await;
    let _operator = lab.operator();
    let first = stalled.status.clone().unwrap().last_attempt.unwrap();
    let again = (nico_api::labels::RECONCILE_AT, "now");
    lab.cluster.annotate("web", again.0, again.1).await;
    eventually(&lab.cluster.configurations(), "web", |it| {
        let attempt = it.status.as_ref().unwrap().last_attempt.as_ref().unwrap();
        attempt.input_hash != first.input_hash && attempt.finished_at.is_some()
    })
    .await;
    assert_eq!(lab.runs(), 1);

    let time = start_time(&stalled);
    lab.cluster
        .annotate("web", REPEAT_FULL_INSTALL, &time)
        .await;
    lab.reboot_when_asked().await;
    let ready = lab.cluster.wait_for_reason("web", "Applied").await;
    assert_eq!(lab.runs(), 2);
    assert_ne!(start_time(&ready), time);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_installation_that_completed_while_the_operator_was_down_is_detected() {
    let Some(mut lab) = Lab::start().await else {
        return;
    };
    let operator = lab.operator();
    lab.pause_at("after-reboot");
    lab.request_installation().await;
    lab.reboot_when_asked().await;
    lab.reached("after-reboot").await;
    operator.kill().await;

    // The branch advances while the operator is down.
    lab.cluster.repository.write("hosts/content", "two ");
    let second = lab.cluster.repository.commit();
    let _operator = lab.operator();
    let ready = lab.cluster.wait_for_commit("web", &second).await;
    assert_eq!(
        ready.status.unwrap().full_disk_install_completed,
        Some(true)
    );
    assert_eq!(lab.runs(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_installation_is_reported_and_not_repeated() {
    let Some(lab) = Lab::start().await else {
        return;
    };
    let _operator = lab.operator();
    std::fs::write(lab.file("fail"), "").unwrap();
    lab.request_installation().await;
    let stalled = lab.stalled("InstallFailed").await;
    let text = message(&stalled, READY);
    assert!(text.contains("no space left on /dev/vda"), "{text}");
    let time = start_time(&stalled);
    assert!(
        text.contains(&format!("repeat-full-install={time}")),
        "{text}"
    );
    assert_eq!(lab.runs(), 1);
    assert_eq!(
        stalled.status.unwrap().full_disk_install_completed,
        Some(false)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_installer_rejects_a_host_key_other_than_the_pinned_one() {
    let Some(lab) = Lab::start().await else {
        return;
    };
    let _operator = lab.operator();
    // The fake installer replaces the host key partway through, as in a man-in-the-middle attack.
    std::fs::write(lab.file("impostor"), "").unwrap();
    lab.request_installation().await;
    let stalled = lab.stalled("InstallFailed").await;
    let text = message(&stalled, READY);
    assert!(text.contains("Host key verification failed"), "{text}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_installer_that_keeps_failing_to_log_in_is_killed() {
    let Some(lab) = Lab::start().await else {
        return;
    };
    let _operator = lab.operator();
    lab.pause_at("before-login");
    lab.request_installation().await;
    lab.reached("before-login").await;
    // The host stops accepting the key after the preflight checks.
    lab.on_host("rm /etc/ssh/authorized_keys");
    std::fs::remove_file(lab.file("hold")).unwrap();
    let stalled = lab.stalled("InstallFailed").await;
    let text = message(&stalled, READY);
    assert!(text.contains("kept retrying without progress"), "{text}");
    assert!(text.contains("Permission denied (publickey)"), "{text}");
    assert_eq!(lab.runs(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_installer_is_got_through_nix_and_nothing_changes_until_it_runs() {
    let Some(mut lab) = Lab::start().await else {
        return;
    };
    let flake = TempDir::new().unwrap();
    let provide = |script: &str| std::fs::write(flake.path().join("script"), script).unwrap();
    std::fs::write(flake.path().join("flake.nix"), INSTALLER_FLAKE).unwrap();
    provide("#!/bin/sh\necho it is broken >&2; exit 1");
    let _operator = lab.cluster.operator_with(|settings| {
        settings.configurations.installer = "/nonexistent".into();
        settings.configurations.installer_package =
            format!("path:{}#installer", flake.path().display());
    });
    lab.request_installation().await;
    let waiting = lab.cluster.wait_for_reason("web", "InstallerMissing").await;
    let text = message(&waiting, READY);
    assert!(
        text.contains("NIO_INSTALLER_PACKAGE") && text.contains("it is broken"),
        "{text}"
    );
    let status = waiting.status.unwrap();
    assert_eq!(status.full_install_started_time, None);
    assert!(!condition::is_true(&status.conditions, STALLED));

    provide(&format!(
        "#!/bin/sh\n[ $1 = --help ] || exec {} \"$@\"",
        lab.file("nixos-anywhere").display()
    ));
    lab.reboot_when_asked().await;
    lab.cluster.wait_for_reason("web", "Applied").await;
    assert_eq!(lab.runs(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mistake_in_the_flake_is_found_before_the_installation_starts() {
    let Some(lab) = Lab::start().await else {
        return;
    };
    let _operator = lab.operator();
    let repository = &lab.cluster.repository;
    let good = std::fs::read_to_string(repository.path().join("hosts/flake.nix")).unwrap();
    let script = "config.system.build.diskoScript =";
    let platform = format!("pkgs.stdenv.hostPlatform.system = \"aarch64-linux\"; {script}");
    let (invalid, throw) = (
        "DiskLayoutInvalid",
        format!("{script} throw \"which disk\"; x ="),
    );
    let luks = |key| {
        format!("config.disko.devices.disk.main.content = {{ type = \"luks\"; {key}; }}; {script}")
    };
    let (prompt, key_file) = (
        luks("askPassword = true"),
        luks("passwordFile = \"/tmp/disk.key\""),
    );
    let encrypted = luks("passwordFile = \"/run/nico-disk-key\"");
    let bound = |tang| format!("config.system.build.diskEncryption.tang = [ {tang} ]; {encrypted}");
    let tang = bound(r#"{ url = "http://127.0.0.1:9"; thp = "a"; }"#);
    for (from, to, reason, expected) in [
        (script, "unused =", invalid, "disko"),
        (script, &throw, invalid, "which disk"),
        (
            "printf '#!",
            "echo too large >&2; exit 1; printf '#!",
            invalid,
            "too large",
        ),
        (
            script,
            &platform,
            "InstallRefused",
            "set nixpkgs.hostPlatform",
        ),
        (script, &prompt, "InstallRefused", "asks for a passphrase"),
        (
            script,
            &tang,
            "InstallRefused",
            "cannot reach Tang at http://127.0.0.1:9",
        ),
        (
            script,
            &key_file,
            "InstallRefused",
            "reads a key from /tmp/disk.key",
        ),
    ] {
        repository.write("hosts/flake.nix", &good.replace(from, to));
        let commit = repository.commit();
        lab.request_installation().await;
        let failed = eventually(&lab.cluster.configurations(), "web", |it| {
            let attempt = it.status.as_ref().and_then(|it| it.last_attempt.as_ref());
            attempt.is_some_and(|it| it.commit.as_ref() == Some(&commit) && it.outcome.is_some())
        })
        .await;
        let text = lab.cluster.message_with_log(&failed, READY).await;
        let status = failed.status.unwrap();
        let ready = condition::find(&status.conditions, READY).unwrap();
        assert_eq!(ready.reason, reason, "{ready:?}");
        assert!(text.contains(expected), "{text}");
        assert_eq!(status.full_install_started_time, None);
    }
    assert_eq!(lab.runs(), 0);

    // A fix needs no annotation.
    lab.pause_at("before-disk");
    repository.write("hosts/flake.nix", &good.replace(script, &encrypted));
    repository.commit();
    lab.reached("before-disk").await;

    let secrets = kube::Api::<Secret>::all(lab.cluster.machines().into_client());
    let mut secrets = secrets
        .list(&ListParams::default())
        .await
        .unwrap()
        .into_iter();
    let secret = secrets
        .find(|it| it.metadata.name.as_deref() == Some("m-disk-key"))
        .unwrap();
    let passphrase = lab.on_host("cat /run/nico-disk-key");
    assert_eq!(secret.data.unwrap()["passphrase"].0, passphrase.as_bytes());
    assert_eq!(
        (passphrase.len(), secret.metadata.owner_references),
        (39, None)
    );
    let processes = std::process::Command::new("ps")
        .args(["axww", "e"])
        .output()
        .unwrap();
    let processes = String::from_utf8_lossy(&processes.stdout);
    assert!(processes.contains("--disk-encryption-keys") && !processes.contains(&passphrase));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_installation_beyond_the_limit_waits_and_can_still_be_paused() {
    let Some(mut lab) = Lab::start().await else {
        return;
    };
    block_in_place(|| lab.sandbox.add_hosts(&[("n", 12)]).unwrap());
    let address = lab.sandbox.network().address(12).to_string();
    lab.cluster.machine("n", &address).await;
    let _operator = lab.cluster.operator_with(|settings| {
        settings.configurations.installer = lab.file("nixos-anywhere");
        settings.configurations.installations = 1;
    });
    lab.pause_at("before-disk");
    lab.request_installation().await;
    lab.reached("before-disk").await;
    let spec = json!({"fullInstall": true});
    lab.cluster.configuration("second", "n", spec).await;
    let configurations = lab.cluster.configurations();
    let waiting = eventually(&configurations, "second", |it| {
        it.status.is_some() && message(it, READY).contains("waiting for another full installation")
    })
    .await;
    assert_eq!(waiting.status.unwrap().full_install_started_time, None);
    assert_eq!(lab.runs(), 1);

    let set_paused = async |paused: Option<&str>| {
        let metadata = json!({"annotations": {nico_api::labels::PAUSED: paused}});
        let patch = kube::api::Patch::Merge(json!({"metadata": metadata}));
        let parameters = kube::api::PatchParams::default();
        configurations
            .patch("second", &parameters, &patch)
            .await
            .unwrap();
    };
    set_paused(Some("true")).await;
    eventually(&configurations, "second", |it| {
        message(it, READY).contains("the cluster is paused")
    })
    .await;
    std::fs::remove_file(lab.file("hold")).unwrap();
    lab.reboot_when_asked().await;
    assert_eq!(lab.runs(), 1);

    set_paused(None).await;
    assert!(support::eventually_true(|| lab.runs() == 2).await);
}
