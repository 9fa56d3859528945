//! `nico machines rotate-key` against real SSH servers, with a flake that declares the key.

use std::fs;

use anyhow::{Context, Result, ensure};
use nico_e2e::{Lab, Process, eventually};
use nico_sandbox::flake::SUBDIRECTORY;
use nico_sandbox::manifests::KEY_SECRET;
use tokio::task::block_in_place;

use super::{NODES, SPARE, on_host, run, shell};

/// Makes every system replace the declared keys when it is activated, as NixOS does.
const SYSTEM: &str = r#"common: system: import ./plain-system.nix common (system // {
  activation = (system.activation or "") + "\ninstall -D -m 0444 ${./authorized_keys} /etc/ssh/authorized_keys.d/root";
})"#;

/// Moves NICO's key to where `nico machines add` puts it, between lines that must stay.
const ADDED: &str = r#"mkdir -p /root/.ssh && cd /root/.ssh
{ printf '# caf\351\n'; printf 'no-X11-forwarding '; cat /etc/ssh/authorized_keys; printf 'ssh-ed25519 AAAA user'; } >authorized_keys
rm /etc/ssh/authorized_keys"#;

/// Creates the Secret, and authorizes its key in root's home directory and in the flake.
pub(super) async fn prepare(lab: &Lab) -> Result<()> {
    let sandbox = lab.stack.sandbox();
    let repository = sandbox.repository();
    let flake = sandbox.directory().join("repository").join(SUBDIRECTORY);
    repository.write(
        "plain-system.nix",
        &fs::read_to_string(flake.join("system.nix"))?,
    )?;
    repository.write("system.nix", SYSTEM)?;
    repository.write(
        "authorized_keys",
        &on_host(lab, SPARE, "cat /etc/ssh/authorized_keys")?,
    )?;
    repository.commit("Declare NICO's key")?;
    for host in sandbox.hosts() {
        on_host(lab, host.name(), ADDED)?;
    }
    let create = [
        "create",
        "secret",
        "generic",
        KEY_SECRET,
        "--from-file=ssh-privatekey=/dev/stdin",
    ];
    lab.kubectl
        .run_with_input(&create, &sandbox.private_key()?)
        .await?;
    Ok(())
}

/// Runs the command, and checks its exit code and that its output has `words`.
fn rotate(lab: &Lab, options: &str, code: u8, words: &str) -> Result<String> {
    let said = run(
        lab,
        &format!("nico machines rotate-key {options} 2>&1 </dev/null && echo 0 || echo $?"),
    )?;
    ensure!(
        said.trim_end().ends_with(&format!("\n{code}")) && said.contains(words),
        "{said}"
    );
    Ok(said)
}

/// Returns the hosts on which OpenSSH's client can log in with the original key.
fn accepting_old_key(lab: &Lab) -> Result<Vec<&str>> {
    let mut accepting = Vec::new();
    for host in lab.stack.sandbox().hosts() {
        let ssh = format!(
            "ssh -F none -i old-key -o IdentitiesOnly=yes -o BatchMode=yes -o StrictHostKeyChecking=no \
             -o UserKnownHostsFile=/dev/null root@{} echo accepted 2>&1 || true",
            host.address()
        );
        let said = run(lab, &ssh)?;
        match said.contains("accepted") {
            true => accepting.push(host.name()),
            false => ensure!(said.contains("Permission denied"), "{said}"),
        }
    }
    Ok(accepting)
}

fn nico_logs_in_everywhere(lab: &Lab) -> Result<()> {
    for host in lab.stack.sandbox().hosts() {
        run(lab, &format!("nico machines exec {} -- true", host.name()))?;
    }
    Ok(())
}

pub(super) async fn survives_interruptions_and_rollbacks(lab: &mut Lab) -> Result<()> {
    let (url, directory) = (
        lab.stack.sandbox().repository().url(),
        lab.stack.sandbox().directory(),
    );
    let log = directory.join("interrupted.log");
    let old_key = format!(
        "kubectl get secret {KEY_SECRET} -o jsonpath='{{.data.ssh-privatekey}}' | base64 -d"
    );
    run(
        lab,
        &format!("git clone -q {url} clone && umask 077 && {old_key} >old-key"),
    )?;
    rotate(
        lab,
        "--repository clone --dry-run",
        0,
        "commit clusters/home/authorized_keys in",
    )?;
    rotate(lab, "--repository clone", 1, "use --yes")?;
    ensure!(!run(lab, &format!("kubectl get secret {KEY_SECRET} -o yaml"))?.contains("fallback"));

    // The first run is killed while it waits for a host, after it has changed another one.
    let worker = lab.stack.sandbox().host(NODES[1]).context("no worker")?;
    worker.pause_ssh()?;
    let first = Process::start(shell(lab, "exec nico machines rotate-key --yes")?, log)?;
    first.says("cp-01: accepts the new key").await?;
    drop(first);
    worker.resume_ssh()?;
    nico_logs_in_everywhere(lab)?;

    // The second run misses a machine and does not know the repository.
    on_host(lab, SPARE, "sed -i '/ nico$/d' /root/.ssh/authorized_keys")?;
    lab.stack
        .sandbox_mut()
        .host_mut(SPARE)
        .context("no spare")?
        .power_off();
    let said = rotate(
        lab,
        "",
        3,
        "declares it: cp-01, w-01; run this command in a clone",
    )?;
    ensure!(said.contains("cp-02 could not be checked"), "{said}");
    let spare = lab
        .stack
        .sandbox_mut()
        .host_mut(SPARE)
        .context("no spare")?;
    block_in_place(|| spare.power_on())?;
    ensure!(accepting_old_key(lab)?.len() == 3);
    nico_logs_in_everywhere(lab)?;

    rotate(lab, "--repository clone --no-push", 3, "run `git push`")?;
    ensure!(accepting_old_key(lab)? == NODES);
    let said = rotate(lab, "--repository clone", 0, "reject the old one: 3")?;
    ensure!(accepting_old_key(lab)?.is_empty());
    let new_key = said
        .lines()
        .find_map(|line| line.strip_prefix("The new public key is "));
    let expected = format!(
        "# caf\nssh-ed25519 AAAA user\nno-X11-forwarding {} nico\n",
        new_key.context("no key")?
    );
    let lines = on_host(lab, NODES[0], r"tr -d '\351' </root/.ssh/authorized_keys")?;
    ensure!(lines == expected, "{lines}");

    // An older commit declares only the old key again. NICO keeps using the new one.
    let revert =
        "git -c user.name=test -c user.email=test@example.com revert --no-edit HEAD >/dev/null";
    let commit = run(
        lab,
        &format!("cd clone && {revert} && git push -q && git rev-parse HEAD"),
    )?;
    let without_fallback = r#"-p '{"data": {"nico-fallback-key-2": null}}'"#;
    run(
        lab,
        &format!("kubectl patch secret {KEY_SECRET} {without_fallback} && nico reconcile home"),
    )?;
    eventually("the older commit runs", async || {
        let revision = lab
            .clusters()
            .get("home")
            .await?
            .status
            .and_then(|it| it.revision);
        Ok(revision.filter(|it| it.commit == commit.trim()))
    })
    .await?;
    ensure!(accepting_old_key(lab)? == NODES);
    nico_logs_in_everywhere(lab)
}
