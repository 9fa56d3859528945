//! NICO manages a virtual machine with real firmware, boot loader, kernel, systemd, sshd and Nix. The machine has a link to
//! the operator's network namespace, and no route.

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, ensure};
use kube::api::{DeleteParams, PostParams};
use kube::{Api, ResourceExt};
use nico_api::MachineOperation;
use nico_api::nixos_configuration::{Attempt, Outcome};
use nico_e2e::boot::SCRIPTS;
use nico_e2e::{OneHost, Process, output, say, skipped_without};
use nico_sandbox::stack::in_network;
use nico_testbed::poll;
use serde_json::json;
use tempfile::TempDir;

const TOOLS: &[(&str, &str)] = &[
    ("mformat", "mtools"),
    ("qemu-system-x86_64", "qemu-system-x86"),
    ("sfdisk", "fdisk"),
];

const QEMU: &str = "ip tuntap add tap0 mode tap; ip address add 192.0.2.1/24 dev tap0; ip link set tap0 up
    exec qemu-system-x86_64 -accel tcg -machine q35,smm=off -m 512 -nodefaults -display none -serial stdio -device i6300esb \
    -drive if=virtio,format=raw,cache=unsafe,file=disk.img -netdev tap,id=n,ifname=tap0,script=no,downscript=no \
    -device virtio-net-pci,netdev=n,romfile=";

const SWTPM: &str = "mkfifo keyboard; swtpm socket --tpm2 --tpmstate dir=$PWD --ctrl type=unixio,path=$PWD/tpm --terminate --daemon\n";
const TPM: &str = " -chardev socket,id=c,path=tpm -tpmdev emulator,id=t,chardev=c -device tpm-tis,tpmdev=t <>keyboard";
const PROMPT: &str = "Please enter passphrase";

struct Vm {
    qemu: Process,
    one: OneHost,
    directory: TempDir,
    loader: &'static str,
}

impl Vm {
    /// With a `passphrase`, the machine has an encrypted disk and a TPM.
    async fn start(loader: &'static str, passphrase: Option<&str>) -> Result<Self> {
        let packages = PathBuf::from(
            std::env::var_os("NICO_PACKAGES")
                .context("run this test with ./scripts/test --long")?,
        );
        let (one, directory) = (
            OneHost::start(&[("NIO_MACHINE_DISCOVERY_INTERVAL", "60s")]).await?,
            TempDir::new()?,
        );
        fs::write(
            directory.path().join("key"),
            one.lab.stack.sandbox().private_key()?,
        )?;
        let build = r#"chmod 600 key; cp "$1"/ovmf/usr/share/OVMF/OVMF_????_4M.fd .; "$0/image.sh" "$1/trixie" "$2" "$(ssh-keygen -yf key)" "${3:+passphrase}""#;
        fs::write(
            directory.path().join("passphrase"),
            passphrase.unwrap_or_default(),
        )?;
        output(
            Command::new("sh")
                .args(["-ec", build, SCRIPTS])
                .arg(packages)
                .arg(loader)
                .args(passphrase)
                .current_dir(&directory),
        )?;
        let flash = ["CODE", "VARS"]
            .map(|it| format!(" -drive if=pflash,format=raw,file=OVMF_{it}_4M.fd"))
            .concat();
        let mut qemu = in_network(one.lab.stack.sandbox());
        qemu.args([
            "sh",
            "-ec",
            &[
                passphrase.map_or("", |_| SWTPM),
                QEMU,
                if loader == "grub-bios" { "" } else { &flash },
                passphrase.map_or("", |_| TPM),
            ]
            .concat(),
        ])
        .current_dir(&directory);
        let qemu = Process::start(qemu, directory.path().join("console"))?;
        let vm = Self {
            qemu,
            one,
            directory,
            loader,
        };
        if let Some(passphrase) = passphrase {
            vm.await_prompt(0).await?;
            vm.enter(passphrase)?;
        }
        vm.wait_for(async || vm.run("true")).await?;
        let machine = json!({"apiVersion": "nio.homystack.com/v1alpha1", "kind": "Machine", "metadata": {"name": "vm"},
            "spec": {"ipAddress": "192.0.2.2", "sshKeySecretRef": {"name": "machine-key"}}});
        vm.one.lab.apply(&machine.to_string()).await?;
        fs::copy(
            format!("{SCRIPTS}/system.sh"),
            vm.one.repository().join("system.sh"),
        )?;
        Ok(vm)
    }

    fn run(&self, command: &str) -> Result<String> {
        let ssh = "ssh -n -F none -i key -o StrictHostKeyChecking=accept-new -o UserKnownHostsFile=known_hosts -o ConnectTimeout=5 \
            -o ServerAliveInterval=5 root@192.0.2.2";
        output(
            in_network(self.one.lab.stack.sandbox())
                .args(ssh.split(' '))
                .arg(command)
                .current_dir(&self.directory),
        )
    }

    async fn wait_for<T>(&self, look: impl AsyncFn() -> Result<T>) -> Result<T> {
        let found = poll(Duration::from_mins(6), |_| Duration::from_secs(1), look).await;
        found.map_err(|last| anyhow!("{last:?}\n{}", self.qemu.log()))
    }

    fn prompts(&self) -> usize {
        self.qemu.log().matches(PROMPT).count()
    }

    async fn await_prompt(&self, before: usize) -> Result<()> {
        self.wait_for(async || (self.prompts() > before).then_some(()).context("no prompt"))
            .await
    }

    fn enter(&self, line: &str) -> Result<()> {
        Ok(fs::write(
            self.directory.path().join("keyboard"),
            format!("{line}\n"),
        )?)
    }

    fn start_tang(&self) -> Result<Process> {
        let mut tang = in_network(self.one.lab.stack.sandbox());
        let script = "mkdir -p tang; exec systemd-socket-activate --accept --inetd --listen 192.0.2.1:7500 /usr/libexec/tangd tang";
        tang.args(["sh", "-ec", script])
            .current_dir(&self.directory);
        Process::start(tang, self.directory.path().join("tang.log"))
    }

    /// Expects that NICO refuses a reboot for this cause. Then forces it, and waits for the prompt.
    async fn reboot_although(&self, cause: &str) -> Result<()> {
        let (before, operations) = (
            self.prompts(),
            Api::<MachineOperation>::default_namespaced(
                self.one.lab.configurations().into_client(),
            ),
        );
        let request = json!({"metadata": {"generateName": "reboot-"}, "spec": {"machineRef": {"name": "vm"}, "type": "Reboot"}});
        let name = operations
            .create(&PostParams::default(), &serde_json::from_value(request)?)
            .await?
            .name_any();
        self.wait_for(async || {
            let status = json!(operations.get(&name).await?.status).to_string();
            ensure!(status.contains(cause), "{status}");
            Ok(())
        })
        .await?;
        ensure!(self.prompts() == before, "the host has rebooted");
        operations.delete(&name, &DeleteParams::default()).await?;
        self.run("systemctl --no-block reboot").ok();
        self.await_prompt(before).await
    }

    /// Deploys a system, given as the arguments of `system.sh`. Without a `failure`, it has to be kept.
    async fn deploy(&self, name: &str, arguments: &str, failure: Option<&str>) -> Result<()> {
        let booted = || self.run("readlink /run/booted-system");
        let resets = || self.qemu.log().matches("reboot: Restarting system").count();
        let (before, resets_before) = (booted()?, resets());
        let system = format!(
            r#"name = "{name}"; system = "x86_64-linux"; PATH = "/usr/bin"; builder = "/bin/sh";
            args = [ "-c" "sh ${{./system.sh}} $out {arguments}" ];"#
        );
        self.one.write("flake.nix", &format!("{{ outputs = _: {{ nixosConfigurations.web.config.system.build.toplevel = derivation {{ {system} }}; }}; }}"))?;
        let commit = self.one.push(name, "")?;
        let activation =
            json!({"reboot": "IfNeeded", "minHealthyTime": "0s", "bootTimeout": "45s"});
        self.one
            .configure(json!({"machineRef": {"name": "vm"}, "activation": activation}))
            .await?;
        let attempt = async || -> Result<Attempt> {
            let status = self.one.lab.configurations().get("web").await?.status;
            status
                .and_then(|it| it.last_attempt)
                .filter(|it| it.commit.as_ref() == Some(&commit))
                .context("no attempt")
        };
        self.wait_for(async || {
            ensure!(resets() > resets_before, "no reboot: {:?}", attempt().await);
            Ok(())
        })
        .await?;
        let reset = Instant::now();
        self.wait_for(async || booted()).await?;
        say(&format!(
            "{}, {name}: SSH responds {:.0?} after the reboot",
            self.loader,
            reset.elapsed()
        ));
        let attempt = self
            .wait_for(async || {
                Some(attempt().await?)
                    .filter(|it| it.outcome.is_some())
                    .context("in progress")
            })
            .await?;
        let message = self
            .one
            .with_log(attempt.message.unwrap_or_default())
            .await?;
        let outcome = failure.map_or(Outcome::Succeeded, |_| Outcome::RolledBack);
        ensure!(
            attempt.outcome == Some(outcome) && message.contains(failure.unwrap_or_default()),
            "{name}: {message}\n{}",
            self.qemu.log()
        );
        let after = booted()?;
        ensure!((after == before) == failure.is_some(), "{after}");
        let default = self.run("test ! -e /nix/var/nico/trial && cat /boot/grub/grub.cfg /boot/loader/entries/nixos-0.conf | grep -m 1 init=")?;
        ensure!(default.contains(after.trim()), "{default}");
        Ok(())
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn grub_on_bios_falls_back_from_each_failure() -> Result<()> {
    if skipped_without(TOOLS) {
        return Ok(());
    }
    let vm = Vm::start("grub-bios", None).await?;
    for (name, arguments, failure) in [
        ("good", "kernel initrd vm.new", None),
        ("unloadable", "truncated initrd", Some("did not boot")),
        ("panic", "kernel truncated", Some("did not boot")),
        (
            "no-disk",
            "kernel initrd module_blacklist=virtio_blk",
            Some("did not boot"),
        ),
        ("hanging", "kernel initrd vm.hang", Some("did not boot")),
        (
            "no-network",
            "kernel initrd module_blacklist=virtio_net",
            Some("without an address"),
        ),
        ("slow", "kernel initrd vm.fsck=55 vm.prompt=20", None),
    ] {
        vm.deploy(name, arguments, failure).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn both_loaders_on_uefi_keep_a_good_system_and_fall_back_from_a_panic() -> Result<()> {
    if skipped_without(TOOLS) {
        return Ok(());
    }
    for loader in ["systemd-boot", "grub-uefi"] {
        let vm = Vm::start(loader, None).await?;
        // An installation makes an entry, and the next one replaces it.
        let script = include_str!("../../../examples/flake/modules/boot-entry.sh");
        vm.run(&format!(
            "NIXOS_INSTALL_BOOTLOADER=1 bash -e <<'END'\n{script}{script}END"
        ))?;
        vm.deploy("good", "kernel initrd vm.new", None).await?;
        ensure!(
            vm.qemu.log().contains("NixOS (NICO)")
                && vm.run("efibootmgr")?.matches("NICO").count() == 1
        );
        vm.deploy("panic", "kernel truncated", Some("did not boot"))
            .await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn an_encrypted_disk_unlocks_with_tang_the_tpm_or_its_passphrase() -> Result<()> {
    const PASSPHRASE: &str = "cbde-fghi";
    if skipped_without(TOOLS)
        || skipped_without(&[("swtpm", "swtpm"), ("cryptsetup", "cryptsetup-bin")])
    {
        return Ok(());
    }
    let vm = Vm::start("grub-bios", Some(PASSPHRASE)).await?;
    let bind = |pin| {
        vm.run(&format!(
            "printf {PASSPHRASE} | clevis luks bind -y -k - -d /dev/vda2 {pin}"
        ))
    };
    let tang = vm.start_tang()?;
    vm.wait_for(async || {
        bind(r#"sss '{"t": 1, "pins": {"tang": [{"url": "http://192.0.2.1:7500"}]}}'"#)
    })
    .await?;
    vm.deploy("tang", "kernel initrd vm.new", None).await?;
    vm.deploy(
        "no-driver",
        "kernel initrd module_blacklist=virtio_net",
        Some("failed to unlock its disk"),
    )
    .await?;

    drop(tang);
    vm.reboot_although("check the Tang servers at http://192.0.2.1:7500")
        .await?;
    let has_tried = || {
        vm.qemu
            .log()
            .rsplit(PROMPT)
            .next()
            .is_some_and(|it| it.contains("Error communicating"))
    };
    vm.wait_for(async || has_tried().then_some(()).context("Clevis has not failed"))
        .await?;
    let tang = vm.start_tang()?;
    vm.wait_for(async || vm.run("true")).await?;

    vm.run("clevis luks unbind -f -d /dev/vda2 -s 1")?;
    drop(tang);
    bind("tpm2 {}")?;
    vm.deploy("tpm", "kernel initrd vm.newer", None).await?;
    vm.run("tpm2_clear")?;
    vm.reboot_although("the TPM may have been cleared").await?;
    vm.enter(PASSPHRASE)?;
    vm.wait_for(async || vm.run("true")).await.map(drop)
}
