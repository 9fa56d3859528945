//! The steps of docs/getting-started/first-cluster.md, and what goes wrong on the way.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use kube::Api;
use nico_api::KubernetesCluster;
use nico_e2e::{condition, eventually, output, skipped, skipped_without};
use nico_sandbox::FIVE_HOSTS;
use nico_testbed::manual::{self, Code};
use serde_json::json;

use crate::browser::{self, Browser, ENTER};
use crate::laptop::Laptop;

/// What an installation of NixOS leaves on a machine.
const NIXOS: &str = r#"mkdir -p /etc/nixos /boot/EFI/systemd && cd /etc/nixos
echo '{ fileSystems."/".device = "/dev/sda1"; }' >hardware-configuration.nix
printf '{\n  boot.loader.systemd-boot.enable = true;\n  system.stateVersion = "25.05"; # Keep.\n}\n' >configuration.nix"#;

/// Makes the repository that stands in for nixpkgs, and the one that the person pushes to.
const REPOSITORIES: &str = "git init -q --bare -b main origin && git clone -q $SANDBOX sandbox
git init -q -b main inputs && cd inputs
cp -r $TESTS/example_flake/nixpkgs $TESTS/example_flake/disko.nix . && cp $TESTS/server/inputs.nix flake.nix
cp -r ../sandbox/clusters/home sandbox && git add . && git commit -qm inputs";

fn shell(laptop: &Laptop, script: &str) -> Result<String> {
    output(
        Command::new("sh")
            .args(["-ec", script])
            .current_dir(laptop.path(""))
            .env("HOME", laptop.path(""))
            .env_remove("KUBECONFIG")
            .envs([
                ("GIT_AUTHOR_NAME", "test"),
                ("GIT_COMMITTER_NAME", "test"),
                ("EMAIL", "test@example.com"),
            ])
            .env("TESTS", concat!(env!("CARGO_MANIFEST_DIR"), "/tests"))
            .env("SANDBOX", laptop.sandbox()?.repository().url()),
    )
}

/// What the person's `~/.ssh` would say.
const OWN_SSH: &str = "--ssh-option IdentityFile=key --ssh-option UserKnownHostsFile=known";

/// Gives all hosts NixOS, and the person their keys.
fn prepare_hosts(laptop: &Laptop) -> Result<()> {
    let sandbox = laptop.sandbox()?;
    fs::write(laptop.path("key"), sandbox.private_key()?)?;
    fs::set_permissions(laptop.path("key"), fs::Permissions::from_mode(0o600))?;
    let mut known = String::new();
    for host in sandbox.hosts() {
        ensure!(host.run(NIXOS)?.status.success());
        known += &format!("{} {}\n", host.address(), host.public_key());
    }
    Ok(fs::write(laptop.path("known"), known)?)
}

/// The repository for `nico init`, with options for the stand-ins of its inputs.
fn repositories(laptop: &Laptop) -> String {
    let home = format!("file://{}", laptop.path("").display());
    format!("{home}origin --nixpkgs git+{home}inputs?ref=main --disko git+{home}inputs?ref=main")
}

/// The blocks of the manual that have this mark, with this sandbox's addresses, keys and repositories.
fn printed(laptop: &Laptop, mark: &str) -> Result<String> {
    let lines = Vec::from_iter(manual::marked(mark).iter().flat_map(Code::typed));
    let [a, b, c, _] = laptop.sandbox()?.hosts()[0].address().octets();
    Ok(lines
        .join("\n")
        .replace("10.0.0.", &format!("{a}.{b}.{c}."))
        .replace("machines add", &format!("machines add {OWN_SSH}"))
        .replace("https://git.example/clusters.git", &repositories(laptop)))
}

/// Adds all hosts, which know only the person's key.
pub(crate) fn add_machines(laptop: &Laptop) -> Result<()> {
    prepare_hosts(laptop)?;
    for host in laptop.sandbox()?.hosts() {
        let add = format!("machines add {} {OWN_SSH}", host.address());
        laptop.expect(&add, 0, &format!("name: {}", host.name()))?;
    }
    Ok(())
}

async fn init(laptop: &Laptop) -> Result<String> {
    laptop
        .until("machines --not-ready", 0, "No machines")
        .await?;
    shell(laptop, REPOSITORIES)?;
    let init = format!("init clusters --repository {}", repositories(laptop));
    laptop.expect(&init, 0, "first commit")?;
    Ok(init)
}

/// Waits until all nodes run the last commit.
async fn rolled_out(laptop: &Laptop) -> Result<()> {
    let commit = shell(laptop, "git -C origin rev-parse main")?;
    let clusters: Api<KubernetesCluster> = Api::default_namespaced(laptop.client().await?);
    let ready = async {
        eventually("the commit runs", async || {
            let revision = clusters
                .get("home")
                .await?
                .status
                .and_then(|it| it.revision);
            Ok(revision.filter(|it| it.commit == commit.trim()))
        })
        .await?;
        condition(&clusters, "home", "Ready", "True").await
    };
    ready
        .await
        .map(drop)
        .with_context(|| format!("{:?}", laptop.nico("status")))
}

fn reconcile(laptop: &Laptop) -> Result<()> {
    let annotate = "annotate --overwrite kcluster home nio.homystack.com/reconcile-at=$(date +%N)";
    shell(
        laptop,
        &format!("kubectl --kubeconfig data/admin.kubeconfig {annotate}"),
    )
    .map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn five_hosts_are_added_and_accepted_on_the_page_and_become_a_cluster() -> Result<()> {
    if skipped_without(browser::PROGRAMS) {
        return Ok(());
    }
    let laptop = Laptop::with_hosts(FIVE_HOSTS)?;
    prepare_hosts(&laptop)?;
    shell(&laptop, REPOSITORIES)?;
    let run = |mark| output(&mut laptop.shell(&printed(&laptop, mark)?)?);
    let start = |mark, more: &str| {
        let line = format!("{} {more}", printed(&laptop, mark)?);
        laptop.spawn(line.strip_prefix("nico ").context(mark)?)
    };
    // The sandbox has no default route that would tell the address.
    let address = laptop.sandbox()?.network().management();
    let server = start("server", &format!("--advertise-name {address}"))?;
    let link = server.says("/ui/login/").await?;
    run("add")?;
    laptop.expect("init clusters", 1, "has not been accepted yet")?;

    // Without script, and by the keyboard alone.
    let browser = Browser::log_in(laptop.sandbox()?, &link, false).await?;
    browser.photograph("home")?;
    for (name, _) in FIVE_HOSTS {
        browser
            .tab_to(&format!("[name=name][value={name}]"))
            .await?;
        browser.press(ENTER)?;
        browser
            .holds(&format!("!document.querySelector('[value={name}]')"))
            .await?;
    }

    laptop
        .until("machines --not-ready", 0, "No machines")
        .await?;
    let said = run("create")?;
    ensure!(
        said.contains("w-02: #minimal-w-02 evaluates and accepts NICO's SSH key"),
        "{said}"
    );
    let watch = start("watch", "")?;
    rolled_out(&laptop).await?;
    watch.says("Ready").await?;
    laptop.expect("status", 0, "3/3 ready")?;
    ensure!(run("nodes")?.matches(" Ready").count() == 5);
    ensure!(laptop.path(".kube/config").metadata()?.permissions().mode() & 0o777 == 0o600);

    for (path, words) in [
        ("log", "claimed Machine w-02"),
        ("machines/default/cp-01", "Configuration home-cp-01"),
        ("clusters/default/home/plan", "Desired revision:"),
        ("clusters/default/home", "Control plane"),
    ] {
        browser.open(path)?;
        browser.shows(words).await?;
    }
    browser.photograph("cluster")?;
    browser.tab_to("[value=pause]").await?;
    browser.press(ENTER)?;
    browser.shows("paused: true").await?;
    let clusters: Api<KubernetesCluster> = Api::default_namespaced(laptop.client().await?);
    ensure!(
        !clusters.get("home").await?.spec.paused,
        "the page changed what Git owns"
    );
    run("on a cluster")?;
    run("delete")?;
    server.stop().await
}

/// Makes a host look as if it had started its own kernel, with the ESP at /boot/efi.
const BOOTED: &str = r#"set -e; mkdir -p /booted /boot/efi; : >/booted/kernel; echo init=/booted/init >/booted/cmdline
mount --bind /booted/cmdline /proc/cmdline; mount -t tmpfs empty /sys/class/block; mv /run/systemd/container /booted
mount -t tmpfs esp /boot/efi; mv /boot/EFI /boot/efi
echo '{ boot.initrd.network.enable = true; users.users.a.password = "hunter2"; }' >/etc/nixos/more.nix"#;

fn boot_settings_are_kept_and_checked(laptop: &Laptop) -> Result<()> {
    let host = &laptop.sandbox()?.hosts()[1];
    let prepared = host.run(BOOTED)?;
    ensure!(prepared.status.success(), "{prepared:?}");
    let fix = r#"boot.loader.efi.efiSysMountPoint = "/boot/efi";"#;
    laptop.expect("preflight clusters", 3, "w: #w would not boot")?;
    let skip = "kubectl --kubeconfig data/admin.kubeconfig annotate machine w nio.homystack.com/skip-boot-check";
    shell(laptop, &format!("{skip}=true"))?;
    laptop.expect("preflight clusters", 0, "efiSysMountPoint")?;
    shell(laptop, &format!("{skip}-"))?;

    let init = format!("init second --repository {}", repositories(laptop));
    laptop.expect(&init, 0, "boot.initrd.network.enable")?;
    ensure!(fs::read_to_string(laptop.path("second/hosts/w.nix"))?.contains(fix));
    let copies = shell(laptop, "grep -rl hunter2 second")?;
    ensure!(
        copies.trim() == "second/.git/nico/etc-nixos/w/more.nix",
        "{copies}"
    );
    laptop.expect("preflight second", 3, "TO DO in hosts/w.nix")?;
    shell(
        laptop,
        "cd second && sed -i '/assertion = false/d' hosts/w.nix && git commit -qam done",
    )?;
    // The fake ESP is no FAT file system, which is only a warning.
    laptop.expect("preflight second", 0, "w: #w evaluates")?;
    ensure!(
        host.run("umount /proc/cmdline /sys/class/block && mv /booted/container /run/systemd")?
            .status
            .success()
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_bring_up_goes_on_after_one_annotation_and_an_old_backup_changes_no_machine()
-> Result<()> {
    if skipped() {
        return Ok(());
    }
    let mut laptop = Laptop::with_hosts(&[("cp", 11), ("w", 21)])?;
    laptop.environment.push((
        "NIX_CONFIG",
        "build-users-group = missing\nsandbox = false\nsubstitute = false".to_owned(),
    ));
    let (server, _) = laptop.serve().await?;
    add_machines(&laptop)?;
    laptop.nico("machines accept cp w")?;
    let init = init(&laptop).await?;
    boot_settings_are_kept_and_checked(&laptop)?;
    for (mistake, words) in [
        (
            "echo ssh-ed25519 AAAA >authorized_keys",
            "w: #w does not accept NICO's SSH key",
        ),
        ("git rm -q flake.lock", "inputs are not locked"),
        (
            "sed -i s/minimal/empty/ flake.nix",
            "has no minimal-w or minimal",
        ),
        (
            "sed -i 's/ cluster.workers/ [ ]/' flake.nix",
            "nixosConfigurations has no w",
        ),
        (
            "echo '{ wrong = 1; }' >modules/base.nix",
            "cp: cannot evaluate #cp",
        ),
    ] {
        let from_the_first =
            "cd clusters && git reset -q --hard $(git rev-list --max-parents=0 HEAD)";
        shell(
            &laptop,
            &format!("{from_the_first} && {mistake} && git commit -qam mistake"),
        )?;
        laptop.expect("preflight clusters", 3, words)?;
    }
    laptop.expect(
        &init,
        0,
        "kept modules/base.nix, which already exists with different content",
    )?;
    shell(&laptop, "git -C clusters push -q -u origin main")?;
    laptop.nico("apply clusters/manifests")?;
    laptop.until("status", 3, "EvaluationFailed").await?;

    shell(
        &laptop,
        "cd clusters && git revert --no-edit HEAD && git push -q",
    )?;
    reconcile(&laptop)?;
    laptop.until("status", 3, "Nix has no build users").await?;
    server.stop().await?;
    laptop.environment.clear();
    let (server, _) = laptop.serve().await?;
    reconcile(&laptop)?;
    rolled_out(&laptop).await?;

    laptop.nico("backup backup.jsonl")?;
    shell(
        &laptop,
        "cd clusters && echo '# new' >>authorized_keys && git commit -qam new && git push -q",
    )?;
    reconcile(&laptop)?;
    rolled_out(&laptop).await?;
    let hosts = laptop.sandbox()?.hosts();
    let activations = || {
        Vec::from_iter(
            hosts
                .iter()
                .map(|it| fs::read_to_string(it.disk().join("var/log/activations")).ok()),
        )
    };
    let before = activations();
    drop(server);
    fs::remove_dir_all(laptop.path("data"))?;
    laptop.nico("restore backup.jsonl")?;
    let (server, _) = laptop.serve().await?;
    laptop.expect("machines --cluster home", 0, "w     Ready")?;
    laptop.expect("status", 0, "is paused after restoring the backup")?;
    ensure!(!server.log().contains("leading"));
    laptop.nico("server resume")?;
    rolled_out(&laptop).await?;
    ensure!(
        before.iter().all(Option::is_some) && activations() == before,
        "{:#?}",
        activations()
    );
    Ok(())
}

/// Makes a host look like an installer that was booted from a stick, with a file for its disk.
const INSTALLER: &str = "set -e; echo VARIANT_ID=installer >>/etc/os-release; hostname nixos
mount -t tmpfs disks /sys/block && cd /sys/block && mkdir -p sda/device sdb/device /dev/disk/by-id
for disk in sda sdb; do echo 0 >$disk/ro; echo 1000000000 >$disk/size; done
echo 1 >sda/removable; echo 0 >sdb/removable
head -c 1M /dev/zero >/var/disk; : >/dev/sdb; mount --bind /var/disk /dev/sdb; ln -s ../../sdb /dev/disk/by-id/ata-SSD";

#[tokio::test(flavor = "multi_thread")]
async fn an_installer_blinks_gets_a_name_and_a_new_host_key_and_its_stick_is_not_chosen()
-> Result<()> {
    if skipped_without(browser::PROGRAMS) {
        return Ok(());
    }
    let laptop = Laptop::with_hosts(&[("m", 11)])?;
    let host = &laptop.sandbox()?.hosts()[0];
    let prepared = host.run(INSTALLER)?;
    ensure!(prepared.status.success(), "{prepared:?}");
    let (_server, link) = laptop.serve().await?;
    add_machines(&laptop)?;
    let pending = format!("m-{}", host.address()).replace('.', "-");
    laptop.nico(&format!("machines blink {pending}"))?;
    let accept = format!("machines accept {pending} --name cp --label rack=2");
    laptop.expect(&format!("{accept} --dry-run -o yaml"), 0, "name: cp")?;
    laptop.expect("machines --pending", 3, &pending)?;
    laptop.nico(&accept)?;
    laptop.expect(
        &format!("machines add {}", host.address()),
        0,
        "is already enrolled as Machine cp",
    )?;

    let another = json!({"spec": {"sshHostKeys": [laptop.nico("machines key")?.trim()]}});
    shell(
        &laptop,
        &format!(
            "kubectl --kubeconfig data/admin.kubeconfig patch machine cp --type=merge -p '{another}'"
        ),
    )?;
    let browser = Browser::log_in(laptop.sandbox()?, &link, true).await?;
    let fingerprint = shell(&laptop, "ssh-keygen -lf known | cut -d ' ' -f 2")?;
    for (typed, answer) in [
        ("SHA256:wrong", "a different fingerprint"),
        (fingerprint.trim(), "HostKeyTrusted"),
    ] {
        browser.open("machines/default/cp")?;
        browser.shows("Trust this host key").await?;
        browser.tab_to("[name=fingerprint]").await?;
        browser.press(&format!("{typed}{ENTER}"))?;
        browser.shows(answer).await?;
    }
    browser.shows("Available at").await?;

    init(&laptop).await?;
    let module = fs::read_to_string(laptop.path("clusters/hosts/cp.nix"))?;
    ensure!(
        module.contains(r#"device = "/dev/disk/by-id/ata-SSD";"#),
        "{module}"
    );
    ensure!(laptop.path("clusters/hosts/hardware/cp.nix").exists());
    laptop.expect(
        "preflight clusters",
        0,
        "cp: the disk layout of #cp evaluates",
    )?;
    let without_layout =
        r#"{ fileSystems."/".device = "/dev/sda1"; boot.loader.systemd-boot.enable = true; }"#;
    shell(
        &laptop,
        &format!("cd clusters && echo '{without_layout}' >hosts/cp.nix && git commit -qam mistake"),
    )?;
    laptop.expect("preflight clusters", 3, "#cp has no disk layout")
}
