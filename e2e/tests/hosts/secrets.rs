//! A cluster that has exposed its token is migrated, and its join token and SSH key are rotated, as described in
//! docs/guide/files.md and docs/guide/credentials.md.

mod key_rotation;

use std::process::Command;

use anyhow::{Context, Result, ensure};
use nico_api::kubernetes_cluster::conditions::{READY, ROLLING_OUT, SECRETS_PROTECTED};
use nico_e2e::needles::{self, JOIN_TOKEN, Needle, SSH_KEY};
use nico_e2e::{Lab, condition, eventually, nico_binary, output, reason, skipped};
use nico_sandbox::manifests::{self, KEY_SECRET};
use nico_sandbox::stack;
use nico_testbed::manual::{self, Code};
use tokio::task::block_in_place;

const NODES: [&str; 2] = ["cp-01", "w-01"];

/// A machine that belongs to no cluster.
const SPARE: &str = "cp-02";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn exposed_secrets_are_migrated_and_rotated_on_a_running_cluster() -> Result<()> {
    if skipped() {
        return Ok(());
    }
    let hosts = [("cp-01", 11), ("cp-02", 12), ("w-01", 21)];
    let mut lab = Lab::start(&hosts, &[("RUST_LOG", "debug")]).await?;
    lab.run(async |lab| {
        key_rotation::prepare(lab).await?;
        let machines = manifests::machines(lab.stack.sandbox());
        for machine in machines.split("---\n") {
            if hosts
                .iter()
                .any(|(name, _)| machine.contains(&format!("name: {name}\n")))
            {
                lab.apply(machine).await?;
            }
        }
        the_token_is_exposed_only_on_request(lab).await?;
        the_token_is_rotated(lab).await?;
        condition(&lab.clusters(), "home", SECRETS_PROTECTED, "True").await?;
        let worker = lab
            .stack
            .sandbox_mut()
            .host_mut(NODES[1])
            .context("no worker")?;
        worker.power_off();
        block_in_place(|| worker.power_on())?;
        eventually("k3s finds its token after a reboot", async || {
            let started = "systemctl is-active k3s && test -s /var/lib/nio/files/join-token";
            on_host(lab, NODES[1], started).map(Some)
        })
        .await?;
        key_rotation::survives_interruptions_and_rollbacks(lab).await?;

        let sandbox = lab.stack.sandbox();
        needles::assert_secrets_are_confined(sandbox, &lab.client, "home", KEY_SECRET, 2).await?;
        let needles = needles::of_cluster(&lab.client, "home", KEY_SECRET).await?;
        let objects = "machines,nixosconfigurations,kubernetesclusters,events,leases,configmaps";
        let shown = lab.kubectl(&["get", objects, "--output", "yaml"]).await?;
        ensure!(
            !needles.iter().any(|it| it.is_in(shown.as_bytes())),
            "a secret is in an object"
        );
        for event in ["SecretsExposed", "SecretsNeedRotation", "KeyRotated"] {
            ensure!(
                shown.contains(&format!("reason: {event}\n")),
                "no Event {event}"
            );
        }
        the_support_bundle_has_no_secret(lab, &needles)?;
        planted_secrets_are_found(lab, &needles)?;

        lab.delete("home").await?;
        let found = needles::search_sandbox(sandbox, &needles);
        ensure!(found.is_empty(), "left after the deletion: {found:#?}");
        Ok(())
    })
    .await
}

/// The cluster of the examples, with two nodes.
fn cluster(lab: &Lab) -> String {
    let cluster = lab.cluster("home").replace("count: 2", "count: 1");
    cluster.replace("cp-01, cp-02, cp-03", "cp-01")
}

/// Returns a shell with `nico` and `kubectl` on the operator's host.
fn shell(lab: &Lab, script: &str) -> Result<Command> {
    let binaries = nico_binary()?.with_file_name("");
    let mut command = stack::on_management_host(lab.stack.sandbox())?;
    command
        .env(
            "PATH",
            format!("{}:{}", binaries.display(), std::env::var("PATH")?),
        )
        .env("KUBECONFIG", lab.stack.kubeconfig())
        .args(["bash", "-ec", &format!("set -o pipefail; cd\n{script}")]);
    Ok(command)
}

fn run(lab: &Lab, script: &str) -> Result<String> {
    block_in_place(|| output(&mut shell(lab, script)?))
}

fn on_host(lab: &Lab, name: &str, script: &str) -> Result<String> {
    let host = lab.stack.sandbox().host(name).context("no such host")?;
    let ended = block_in_place(|| host.run(script))?;
    ensure!(ended.status.success(), "{name}: {script}: {ended:?}");
    Ok(String::from_utf8(ended.stdout)?)
}

/// Runs `nico apply`, and returns its output and warnings.
fn apply(lab: &Lab, manifest: &str) -> Result<String> {
    run(
        lab,
        &format!("nico apply --yes - 2>&1 <<'END'\n{manifest}END"),
    )
}

async fn the_token_is_exposed_only_on_request(lab: &Lab) -> Result<()> {
    apply(lab, &cluster(lab))?;
    condition(&lab.clusters(), "home", READY, "True").await?;
    let sandbox = lab.stack.sandbox();
    needles::assert_secrets_are_confined(sandbox, &lab.client, "home", KEY_SECRET, 2).await?;
    let own_key = "cd /var/lib/nio/files && ssh-keygen -yf machine-ssh-key | cmp - machine-ssh-key.pub && \
                   cat machine-ssh-key.pub";
    ensure!(on_host(lab, NODES[0], own_key)? != on_host(lab, NODES[1], own_key)?);

    let systems = || NODES.map(|node| on_host(lab, node, "readlink /run/current-system").ok());
    for field in ["  unsafeSecretsInNixStore: [join-token]\n", ""] {
        let before = systems();
        apply(
            lab,
            &cluster(lab).replace("spec:\n", &format!("spec:\n{field}")),
        )?;
        eventually("both nodes have another system", async || {
            let mut pairs = systems().into_iter().zip(&before);
            Ok(pairs.all(|(now, before)| now != *before).then_some(()))
        })
        .await?;
        condition(&lab.clusters(), "home", ROLLING_OUT, "False").await?;
    }
    reason(
        &lab.clusters(),
        "home",
        SECRETS_PROTECTED,
        "SecretsInNixStore",
    )
    .await?;
    let status = run(lab, "nico status")?;
    ensure!(status.contains("rotate-token"), "{status}");

    let needles = needles::of_cluster(&lab.client, "home", KEY_SECRET).await?;
    let leaks = needles::leaks(&needles::search_sandbox(sandbox, &needles));
    ensure!(leaks.iter().all(|(name, _)| *name != SSH_KEY), "{leaks:#?}");
    for place in ["/operator/nix/store/", "/w-01/disk/nix/store/"] {
        let mut leaks = leaks.iter();
        let is_found =
            leaks.any(|(name, path)| *name == JOIN_TOKEN && path.to_string_lossy().contains(place));
        ensure!(is_found, "the search misses the token in {place}");
    }
    Ok(())
}

/// k3s is restarted for a new token, although its unit does not change.
async fn the_token_is_rotated(lab: &Lab) -> Result<()> {
    let invocation = |node| on_host(lab, node, "systemctl show --property=InvocationID k3s");
    condition(&lab.clusters(), "home", ROLLING_OUT, "False").await?;
    let before = [invocation(NODES[0])?, invocation(NODES[1])?];
    let token = |key| {
        run(
            lab,
            &format!("kubectl get secret home-join-token -o 'jsonpath={{.data.{key}}}'"),
        )
    };
    let old = token("token")?;
    let steps = Vec::from_iter(
        manual::marked("rotate the join token")
            .iter()
            .flat_map(Code::typed),
    );
    run(lab, &format!("{} --yes", steps.concat()))?;
    ensure!(token("token")? != old && token("previous-token")? == old);
    for (node, before) in NODES.into_iter().zip(before) {
        eventually(&format!("k3s restarts on {node}"), async || {
            Ok((invocation(node)? != before).then_some(()))
        })
        .await?;
    }
    condition(&lab.clusters(), "home", ROLLING_OUT, "False").await?;
    condition(&lab.clusters(), "home", READY, "True")
        .await
        .map(drop)
}

fn planted_secrets_are_found(lab: &Lab, needles: &[Needle]) -> Result<()> {
    let (key, token) = (
        str::from_utf8(&needles[0].bytes)?,
        str::from_utf8(&needles[1].bytes)?,
    );
    let files = "/run/planted /var/lib/nio/files/planted /nix/store/planted";
    on_host(lab, SPARE, &format!("echo '{token}' >/etc/planted"))?;
    on_host(
        lab,
        NODES[1],
        &format!("echo '{key}' | tee {files}; chmod 444 /var/lib/nio/files/join-token"),
    )?;
    let leaks = needles::leaks(&needles::search_sandbox(lab.stack.sandbox(), needles));
    ensure!(leaks.len() == 5, "{leaks:#?}");
    on_host(lab, SPARE, "rm /etc/planted")?;
    on_host(lab, NODES[1], &format!("rm {files}")).map(drop)
}

/// The secret in the journal is one of its own, because the later searches would find any other there.
fn the_support_bundle_has_no_secret(lab: &Lab, needles: &[Needle]) -> Result<()> {
    run(
        lab,
        "kubectl create secret generic app --from-literal=password=correct-horse",
    )?;
    on_host(
        lab,
        NODES[1],
        "echo 'login with correct-horse' | systemd-cat; journalctl --sync",
    )?;
    let bundle = run(
        lab,
        "nico support-bundle --file bundle.tar.gz && tar -xzOf bundle.tar.gz",
    )?;
    for part in ["login with [redacted]", "KeyRotated", "Next steps"] {
        ensure!(bundle.contains(part), "the bundle lacks {part}");
    }
    ensure!(
        !needles.iter().any(|it| it.is_in(bundle.as_bytes())),
        "a secret is in the bundle"
    );
    Ok(())
}
