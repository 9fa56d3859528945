//! Follows docs/getting-started/first-cluster.md word for word, in the sandbox of `nico sandbox tutorial`.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use kube::api::ListParams;
use kube::{Api, ResourceExt};
use nico_api::{KubernetesCluster, Machine};
use nico_e2e::needles::assert_secrets_are_confined;
use nico_e2e::{Process, eventually, skipped_without};
use nico_sandbox::host::Host;
use nico_sandbox::tutorial::{HOSTS, PROGRAMS};
use nico_testbed::manual::{self, Code};

use crate::server::browser::{self, Browser, ENTER};
use crate::server::first_cluster::{rolled_out, shell, shorten_git_poll};
use crate::server::laptop::Laptop;
use crate::server::patching;
use crate::server::virtual_ip::PROMPT;

const PAGE: &str = "docs/getting-started/first-cluster.md";

/// The line of `nico init` that precedes the disks of machines that run an installer.
pub(super) const ERASURE: &str =
    "Deploying this installs NixOS and ERASES ALL DATA on these disks:";

/// Adds the machine w-04 to the repository with nothing but an editor, as the end of step 9 describes.
const ADD_BY_HAND: &str = "cd clusters
sed s/w-02/w-04/ hosts/w-02.nix >hosts/w-04.nix
cp hosts/hardware/w-02.nix hosts/hardware/w-04.nix
sed -i 's/^\\( *- \\)w-03$/&\\n\\1w-04/' manifests/cluster.yaml
cat >>manifests/machines.yaml <<END
---
apiVersion: nio.homystack.com/v1alpha1
kind: Machine
metadata: {name: w-04}
spec: {ipAddress: 10.0.0.24, sshUser: root, sshKeySecretRef: {name: nico-machines}}
END
git add . && git commit -qm 'Add w-04'";

/// A command of the tutorial, with the output that the page shows for it.
#[derive(Debug)]
struct Step {
    command: String,
    output: Vec<String>,
}

/// Returns the code blocks from the heading that starts with `first` up to the one that starts with `end`.
fn blocks(first: &str, end: &str) -> Result<Vec<Code>> {
    let page = fs::read_to_string(format!("{}/{PAGE}", manual::ROOT))?;
    let find = |heading: &str| {
        page.find(&format!("\n## {heading}"))
            .context(heading.to_owned())
    };
    let mut blocks = manual::parse(PAGE, &page[find(first)?..find(end)?]);
    blocks.retain(|it| it.language.is_some());
    Ok(blocks)
}

/// Returns the `N` commands in those blocks. Fails if there are more, or if a line hides several.
fn steps<const N: usize>(first: &str, end: &str) -> Result<[Step; N]> {
    let mut steps: Vec<Step> = Vec::new();
    for block in blocks(first, end)? {
        if matches!(block.language.as_deref(), Some("nix" | "yaml")) {
            continue;
        }
        ensure!(block.text.starts_with("$ "), "no prompt: {}", block.text);
        for line in block.text.lines() {
            match (line.strip_prefix("$ "), steps.last_mut()) {
                (None, Some(step)) => step.output.push(line.to_owned()),
                (command, _) => steps.push(Step {
                    command: command.unwrap_or(line).to_owned(),
                    output: Vec::new(),
                }),
            }
        }
    }
    let is_single = |it: &Step| !it.command.contains([';', '&', '|', '`', '$']);
    ensure!(steps.iter().all(is_single), "{steps:#?}");
    (steps.try_into()).map_err(|steps| anyhow::anyhow!("expected {N} commands: {steps:#?}"))
}

impl Step {
    fn run(&self, laptop: &Laptop) -> Result<String> {
        let output = shell(laptop, &format!("{} 2>&1", self.command))?;
        self.check(&output)?;
        Ok(output)
    }

    /// Runs the command on a terminal, and gives the answer that the page shows after the prompt.
    fn answer(&self, laptop: &Laptop) -> Result<String> {
        let answers = Vec::from_iter(self.output.iter().filter_map(|it| it.strip_prefix(PROMPT)));
        let (code, output) = laptop.on_terminal(&self.command, PROMPT, &answers)?;
        ensure!(code == Some(0), "{output}");
        self.check(&output)?;
        Ok(output)
    }

    fn start(&self, laptop: &Laptop) -> Result<Process> {
        laptop.spawn(self.command.strip_prefix("nico ").context("not nico")?)
    }

    /// Checks that `output` has the lines of the page, in their order. `…` stands for any text.
    fn check(&self, output: &str) -> Result<()> {
        let mut rest = output;
        for part in self.output.iter().flat_map(|line| line.split('…')) {
            let found = rest.split_once(part);
            let missing = || format!("`{}` does not print {part:?}:\n{output}", self.command);
            rest = found.with_context(missing)?.1;
        }
        Ok(())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn six_commands_create_a_cluster_and_pushes_change_and_extend_it() -> Result<()> {
    let [server, invite, pending, add, accept, mut init, push, watch] = steps("2.", "7.")?;
    // The page shows installers, and these machines run NixOS. `first_cluster` compares the list of disks.
    let start = init.output.iter().position(|line| line == ERASURE);
    let start = start.context("the page does not show the erasure")?;
    let length = init.output[start..]
        .iter()
        .take_while(|line| !line.is_empty());
    let list = start..start + length.count();
    init.output
        .splice(list, ["No disk will be erased.".to_owned()]);
    if skipped_without(&[browser::PROGRAMS, PROGRAMS].concat()) {
        return Ok(());
    }
    let laptop = Laptop::for_tutorial(&[HOSTS, &[("w-04", 24)]].concat())?;
    let (sandbox, git_server) = (laptop.sandbox()?, laptop.tutorial()?.git_server());
    // Unlike the sandbox's users, this test has to add the deploy key.
    fs::write(git_server.disk().join("etc/ssh/deploy-keys"), "#!/bin/sh\n")?;

    let running = server.start(&laptop)?;
    let link = running.says("/ui/login/").await?;
    server.check(&running.log())?;
    // This process is outside the sandbox, like the user's browser.
    let origin = format!("https://{}:6443/", sandbox.network().management());
    ensure!(link.starts_with(&origin), "{link}");
    let client = laptop.client().await?;
    let clusters: Api<KubernetesCluster> = Api::default_namespaced(client.clone());

    laptop.tutorial()?.boot_from_network()?;
    invite.run(&laptop)?;
    let machines: Api<Machine> = Api::default_namespaced(client.clone());
    let booted = eventually("five machines are pending", async || {
        let mut all = machines.list(&ListParams::default()).await?.items;
        all.retain(|it| !it.is_booting() && it.facts().os_id().is_some());
        Ok((all.len() == 5).then_some(all))
    })
    .await?;
    pending.check(&shell(
        &laptop,
        &format!("{} || [ $? = 3 ]", pending.command),
    )?)?;
    // The machines are known by now, so the alternative adds none.
    add.run(&laptop)?;
    laptop.expect("init clusters", 1, "has not been accepted yet")?;
    // The web UI works without scripts, and by the keyboard alone.
    let browser = Browser::log_in(sandbox, &link, false).await?;
    browser.photograph("home")?;
    let last = booted.iter().find(|it| it.address() == Some("10.0.0.22"));
    let row = format!("default/{}", last.context("no fifth machine")?.name_any());
    browser.fill(&format!(r#""name:{row}""#), "w-02").await?;
    let button = format!(r#"[value="accept:{row}"]"#);
    browser.tab_to(&button).await?;
    browser.press(ENTER)?;
    browser
        .holds(&format!("!document.querySelector('{button}')"))
        .await?;
    accept.run(&laptop)?;

    let printed = init.answer(&laptop)?;
    for next in [&push, &watch] {
        ensure!(
            printed.contains(&format!("  {}\n", next.command)),
            "{printed}"
        );
    }
    let key = printed.lines().find(|it| it.starts_with("  ssh-ed25519"));
    let key = key.context("no deploy key")?.trim();
    laptop.expect_all(
        "init clusters --deploy-key",
        0,
        &[key, "cannot authenticate"],
    )?;
    let authorize = format!("mkdir /var/git/.ssh && echo {key} >/var/git/.ssh/authorized_keys");
    ensure!(git_server.run(&authorize)?.status.success());
    ensure!(
        clusters.get_opt("home").await?.is_none(),
        "deployed before the push"
    );
    push.run(&laptop)?;
    let watching = watch.start(&laptop)?;
    rolled_out(&laptop).await?;
    watching.says("Ready").await?;
    drop(watching);
    assert_secrets_are_confined(sandbox, &client, "home", "nico-machines", 5).await?;

    let flags = "grep -e --secrets-encryption /etc/systemd/system/k3s.service";
    ensure!(
        sandbox.hosts()[0].run(flags)?.status.success(),
        "a new cluster does not encrypt its Secrets"
    );

    let [kubeconfig, nodes] = steps("7.", "8.")?;
    kubeconfig.run(&laptop)?;
    nodes.run(&laptop)?;
    let server = "kubectl config view --minify -o jsonpath={..server}";
    let server = shell(&laptop, server)?;
    ensure!(server == "https://10.0.0.10:6443", "{server}");
    ensure!(laptop.path(".kube/config").metadata()?.permissions().mode() & 0o777 == 0o600);
    laptop.expect("status", 0, "3/3 ready")?;
    let [preflight] = steps("Check before", "If something")?;
    let findings = preflight.run(&laptop)?;
    ensure!(
        findings.lines().all(|it| it.starts_with("ok ")),
        "{findings}"
    );

    shorten_git_poll(&laptop)?;
    change_settings(&laptop, &clusters).await?;
    add_machines(&laptop).await?;
    ensure!(nodes.run(&laptop)?.matches(" Ready").count() == 7);
    assert_secrets_are_confined(sandbox, &client, "home", "nico-machines", 7).await?;

    use_the_web_ui(&browser, &clusters).await?;
    patching::preview_branches(&laptop, &browser).await?;
    patching::list_packages(&laptop)?;
    let others = manual::marked("on a cluster");
    let others = Vec::from_iter(others.iter().flat_map(Code::typed)).join("\n");
    shell(
        &laptop,
        &format!("export KUBECONFIG=$NICO_DATA/admin.kubeconfig\n{others}"),
    )?;

    for step in steps::<2>("10.", "Check before")? {
        step.run(&laptop)?;
    }
    laptop.expect("server", 4, "has moved")?;
    drop(running);

    let [bring_back, server, remove, commit, push, mut delete] = steps("Clean up", "Next steps")?;
    bring_back.run(&laptop)?;
    let running = server.start(&laptop)?;
    running.says("/ui/login/").await?;
    // There is no terminal at which to confirm.
    delete.command += " --yes";
    for step in [remove, commit, push, delete] {
        step.run(&laptop)?;
    }
    let is_gone = async || Ok(clusters.get_opt("home").await?.is_none().then_some(()));
    eventually("the cluster is deleted", is_gone).await?;
    eventually("every machine is available", async || {
        let machines = laptop.nico("machines")?;
        Ok((machines.matches(" Available ").count() == 7).then_some(()))
    })
    .await?;
    for host in laptop.sandbox()?.hosts() {
        let left = host
            .run("find /var/lib/rancher /etc/rancher /var/lib/kubelet -type f")?
            .stdout;
        ensure!(
            left.is_empty(),
            "{}: {}",
            host.name(),
            String::from_utf8_lossy(&left)
        );
    }
    // The context of the deleted cluster is gone, so no command tries it first.
    let status = shell(&laptop, "nico status 2>&1")?;
    ensure!(
        !status.contains("cannot check the current context"),
        "{status}"
    );
    // A command of the manual has ended all sessions.
    let link = laptop.nico("server login")?;
    let browser = Browser::log_in(laptop.sandbox()?, link.trim(), true).await?;
    browser.shows("The repository has no cluster now").await?;
    running.stop().await
}

/// Step 8: one push changes the flake and a manifest.
async fn change_settings(laptop: &Laptop, clusters: &Api<KubernetesCluster>) -> Result<()> {
    let blocks = blocks("8.", "9.")?;
    let (module, manifest) = (
        laptop.path("clusters/modules/base.nix"),
        laptop.path("clusters/manifests/cluster.yaml"),
    );
    let mut text = fs::read_to_string(&module)?;
    text.insert_str(text.rfind('}').context("no module")?, &blocks[0].text);
    fs::write(module, text)?;
    let text = fs::read_to_string(&manifest)?;
    // By default, a rollout takes one worker at a time, and watches it for 30 seconds.
    let quicker = "    minHealthyTime: 0s\n    maxUnavailableWorkers: 2\n";
    let settings = format!("{}{quicker}", blocks[1].text);
    fs::write(manifest, format!("# My comment.\n{text}{settings}"))?;
    for step in steps::<2>("8.", "9.")? {
        step.run(laptop)?;
    }
    // Workers are updated first. The next step's rollout updates the rest, which saves time.
    let worker = laptop.sandbox()?.host("w-01").context("no w-01")?;
    eventually("the time zone is set", async || {
        Ok(has_time_zone(worker)?.then_some(()))
    })
    .await?;
    let timeout = clusters
        .get("home")
        .await?
        .spec
        .rollout()
        .node_ready_timeout;
    ensure!(Duration::from(timeout) == Duration::from_mins(15));
    Ok(())
}

fn has_time_zone(host: &Host) -> Result<bool> {
    Ok(host.run("cat /etc/timezone")?.stdout == b"Europe/Berlin\n")
}

/// Step 9: one machine is added with `nico init --add`, and one with Git alone.
async fn add_machines(laptop: &Laptop) -> Result<()> {
    let [init, push] = steps("9.", "10.")?;
    init.run(laptop)?;
    let changed = shell(
        laptop,
        "git -C clusters status --short; git -C clusters show --format= -- manifests",
    )?;
    let is_removal = |line: &str| line.starts_with('-') && !line.starts_with("--- a/");
    ensure!(
        changed.starts_with("diff") && !changed.lines().any(is_removal),
        "{changed}"
    );

    let key = laptop.nico("machines key")?;
    let host = laptop.sandbox()?.host("w-04").context("no w-04")?;
    let authorize = format!("echo {} >>/etc/ssh/authorized_keys", key.trim());
    ensure!(host.run(&authorize)?.status.success());
    shell(laptop, ADD_BY_HAND)?;
    push.run(laptop)?;
    rolled_out(laptop).await?;
    laptop.until("status", 0, "4/4 ready").await?;
    for host in laptop.sandbox()?.hosts() {
        ensure!(has_time_zone(host)?, "{}", host.name());
    }
    Ok(())
}

async fn use_the_web_ui(browser: &Browser, clusters: &Api<KubernetesCluster>) -> Result<()> {
    for (path, words) in [
        ("log", "7 of 7 nodes run the desired revision"),
        ("machines/default/cp-01", "Configuration home-cp-01"),
        ("clusters/default/home/plan", "Desired revision:"),
        ("clusters/default/home", "Control plane"),
    ] {
        browser.open(path)?;
        browser.shows(words).await?;
    }
    browser.photograph("cluster")?;
    for (button, is_paused) in [("pause", true), ("resume", false)] {
        let button = format!("[value={button}]");
        browser
            .holds(&format!("!!document.querySelector('{button}')"))
            .await?;
        browser.tab_to(&button).await?;
        browser.press(ENTER)?;
        let has_changed =
            async || Ok((clusters.get("home").await?.is_paused() == is_paused).then_some(()));
        eventually(
            "the button works although Git owns the cluster",
            has_changed,
        )
        .await?;
        browser.open("clusters/default/home")?;
    }
    Ok(())
}
