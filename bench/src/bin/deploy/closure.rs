//! Deploys systems that are built beforehand to standalone hosts, with each tool in turn.

use std::time::Instant;

use anyhow::{Result, ensure};
use futures::future::try_join_all;
use nico_api::NixosConfiguration;
use nico_bench::table::{Against, Table};
use nico_sandbox::flake::SUBDIRECTORY;
use nico_sandbox::stack::on_management_host;
use serde_json::json;

use crate::lab::Lab;
use crate::{Arguments, medians};

const FLOOR: &str = r#"for host in $HOSTS; do (
    system=$(readlink "built/$host"); nix copy --to "ssh://$host" "$system"
    ssh -F ssh_config "$host" "nix-env -p /nix/var/nix/profiles/system --set $system && $system/bin/switch-to-configuration switch"
) & done; wait"#;

const BUILD: &str = r#"chmod 600 ssh_key; mkdir -p built
    for host in $HOSTS; do nix build --max-jobs auto --out-link "built/$host" "$FLAKE#systems.$host"; done"#;

/// The stores of the hosts are in memory, which has no room for the closures of all runs.
const COLLECT_GARBAGE: &str = "ln -sfn /run/booted-system /nix/var/nix/gcroots/booted-system
    nix-env -p /nix/var/nix/profiles/system --delete-generations old && nix-store --gc";

pub(crate) async fn measure(lab: &Lab, arguments: &Arguments) -> Result<Table> {
    let (sandbox, mut tools) = (
        lab.stack.sandbox(),
        vec![("NICO", None), ("floor", Some(FLOOR.to_owned()))],
    );
    tools.extend(arguments.colmena.iter().map(|it| {
        (
            "colmena",
            Some(format!("'{}' apply --config \"$FLAKE\"", it.display())),
        )
    }));
    write_ssh_config(lab)?;
    sandbox
        .repository()
        .write("flake.nix", include_str!("flake.nix"))?;
    if !arguments.new_closure {
        deploy(lab, None, "first", "first").await?;
    }
    let mut results = vec![];
    for (tool, script) in &tools {
        let mut runs = vec![];
        for run in 0..arguments.runs {
            let motd = format!("{tool}-{run}");
            runs.push(
                deploy(
                    lab,
                    script.as_deref(),
                    if arguments.new_closure {
                        &motd
                    } else {
                        "first"
                    },
                    &motd,
                )
                .await?,
            );
        }
        results.push((*tool, medians(&runs)));
        // NICO would undo the changes of the other tools.
        lab.stack
            .kubectl()
            .run(&["delete", "nixconf", "--all"])
            .await?;
    }
    let mut table = Table::default();
    for (index, (figure, unit)) in [("time", "s"), ("sent", "kB")].into_iter().enumerate() {
        for (peer, figures) in &results[1..] {
            table.add(
                figure,
                results[0].1[index],
                unit,
                Against::Peer(peer, figures[index]),
            );
        }
    }
    Ok(table)
}

/// Deploys a commit with a script, or else with NICO. Returns the seconds and the kilobytes.
async fn deploy(lab: &Lab, script: Option<&str>, release: &str, motd: &str) -> Result<[f64; 2]> {
    let repository = lab.stack.sandbox().repository();
    repository.write(
        "settings.json",
        &json!({"release": release, "motd": motd, "hosts": lab.hosts}).to_string(),
    )?;
    let commit = repository.commit(motd)?;
    shell(lab, BUILD).await?;
    let with_nico = async |name: &String| {
        let spec = json!({"gitRepo": repository.url(), "ref": commit, "configurationSubdir": SUBDIRECTORY,
            "flake": format!("#{name}"), "machineRef": {"name": name}});
        lab.apply::<NixosConfiguration>(name, json!({"spec": spec}))
            .await?;
        lab.wait_for(name, |it: &NixosConfiguration| {
            Some(*it.status.as_ref()?.applied_commit.as_ref()? == commit)
        })
        .await
    };
    let (started, [sent, _]) = (Instant::now(), lab.ssh.megabytes().await);
    match script {
        Some(script) => shell(lab, script).await?,
        None => drop(try_join_all(lab.hosts.keys().map(with_nico)).await?),
    }
    let figures = [
        started.elapsed().as_secs_f64(),
        (lab.ssh.megabytes().await[0] - sent) * 1000.0,
    ];
    for host in lab.stack.sandbox().hosts() {
        ensure!(
            host.run("cat /etc/motd")?.stdout == motd.as_bytes(),
            "{} does not run {motd}",
            host.name()
        );
        host.run(COLLECT_GARBAGE)?;
    }
    Ok(figures)
}

/// Lets `ssh -F ssh_config` in [`shell`] reach the hosts by their names.
pub(crate) fn write_ssh_config(lab: &Lab) -> Result<()> {
    let sandbox = lab.stack.sandbox();
    let hosts = lab
        .hosts
        .iter()
        .map(|(name, it)| format!("Host {name}\nHostName {}\nPort {}\n", it.ip(), it.port()));
    let common = "User root\nIdentityFile ssh_key\nUserKnownHostsFile ssh_hosts\nStrictHostKeyChecking accept-new\n";
    std::fs::write(
        sandbox.directory().join("ssh_config"),
        common.to_owned() + &String::from_iter(hosts),
    )?;
    std::fs::write(sandbox.directory().join("ssh_key"), sandbox.private_key()?)?;
    Ok(())
}

/// Gives every host the paths of the closure, nearly empty. Whole, they would take 15 GB of memory on 50 hosts.
pub(crate) async fn deploy_small_packages(lab: &Lab) -> Result<()> {
    let flake = include_str!("flake.nix").replace("bs=1200kB", "bs=1kB");
    (lab.stack.sandbox().repository()).write("flake.nix", &flake)?;
    deploy(lab, None, "first", "first").await.map(drop)
}

/// Runs a script with the operator's network and Nix store.
pub(crate) async fn shell(lab: &Lab, script: &str) -> Result<()> {
    let sandbox = lab.stack.sandbox();
    let settings = r#"cd "$0"; export NIX_SSHOPTS='-F ssh_config' SSH_CONFIG_FILE=ssh_config NIX_CONFIG="$NIX_CONFIG
        experimental-features = nix-command flakes""#;
    let mut command = tokio::process::Command::from(on_management_host(sandbox)?);
    command
        .args(["sh", "-ec", &format!("{settings}\n{script}")])
        .arg(sandbox.directory())
        .kill_on_drop(true);
    command.env(
        "FLAKE",
        format!("git+{}?dir={SUBDIRECTORY}", sandbox.repository().url()),
    );
    let output = command
        .env("HOSTS", Vec::from_iter(lab.hosts.keys().cloned()).join(" "))
        .output()
        .await?;
    ensure!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(())
}
