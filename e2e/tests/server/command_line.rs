//! Completion, the plugin of kubectl, output formats, and commands on machines.

use anyhow::{Result, ensure};
use nico_e2e::{eventually, nico_binary, output, skipped};
use nico_testbed::manual::ROOT;
use serde_json::{Value, json};

use crate::server::first_cluster::add_machines;
use crate::server::laptop::{Laptop, machine};

/// Presses Tab behind the words in `$@`.
const TAB: &str = r#". share/bash-completion/completions/nico
COMP_WORDS=(nico "$@") COMP_CWORD=$#; _clap_complete_nico nico "${@: -1}"; echo "${COMPREPLY[@]}""#;

#[tokio::test(flavor = "multi_thread")]
async fn the_habits_of_kubectl_work() -> Result<()> {
    if skipped() {
        return Ok(());
    }
    let laptop = Laptop::new()?;
    std::os::unix::fs::symlink(nico_binary()?, laptop.path("bin/nico"))?;
    let run = |script: &str| output(&mut laptop.shell(&format!("PATH=~/bin:$PATH\n{script}"))?);
    run(&format!("{ROOT}/packaging/install-extras ."))?;
    run("grep -q '^.SH EXAMPLES' share/man/man1/nico-machines-add.1")?;
    ensure!(
        run(&format!("set -- plan h; {TAB}"))?.trim().is_empty(),
        "without an API"
    );
    laptop.expect("version", 1, "Client:")?;

    let (server, _) = laptop.serve().await?;
    server.says("leading").await?;
    run("kubectl create namespace lab")?;
    laptop.apply(&machine("cp-01"))?;
    laptop.apply(&json!({
        "apiVersion": "nico.homystack.com/v1alpha1", "kind": "KubernetesCluster",
        "metadata": {"name": "home", "namespace": "lab"}, "spec": {"controlPlane": {"machines": ["a"]}},
    }))?;
    for (typed, offered) in [
        ("stat", "status"),
        ("status --wa", "--watch"),
        ("machines ssh c", "cp-01"),
        ("status -n l", "lab"),
        ("plan h", ""),
        ("-n lab plan h", "home"),
        ("machines -n lab --cluster h", "home"),
    ] {
        let found = run(&format!("set -- {typed}; {TAB}"))?;
        ensure!(found.trim() == offered, "{typed}: {found}");
    }
    ensure!(run("kubectl_complete-nico status -n lab h")? == "home\n:4\n");
    ensure!(run("kubectl nico status --help")?.contains("Usage: kubectl nico status"));

    for (command, pointer, value) in [
        ("-A status", "/clusters/0/name", "home"),
        ("-A plan", "/0/name", "home"),
        ("machines", "/machines/0/name", "cp-01"),
        ("gitops check explain FLX023", "/id", "FLX023"),
    ] {
        let print = |format| run(&format!("kubectl nico -o {format} {command} || [ $? = 3 ]"));
        let forms: [Value; 2] = [
            serde_json::from_str(&print("json")?)?,
            serde_saphyr::from_str(&print("yaml")?)?,
        ];
        ensure!(
            forms
                .iter()
                .all(|it| it.pointer(pointer) == Some(&json!(value))),
            "{forms:?}"
        );
    }
    eventually("the advice for a machine without credentials", async || {
        Ok(run("nico health -A -o yaml || true")?
            .contains("fix the Secret")
            .then_some(()))
    })
    .await?;
    laptop
        .spawn("operator --namespace missing")?
        .says("create the namespace")
        .await
        .map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_machine_runs_commands_shows_its_journal_and_reboots() -> Result<()> {
    if skipped() {
        return Ok(());
    }
    let laptop = Laptop::with_hosts(&[("m", 11), ("n", 12)])?;
    let _server = laptop.serve().await?;
    add_machines(&laptop)?;
    for (script, answer) in [
        ("nico machines exec m -- echo '$HOME; a  b'", "$HOME; a  b"),
        ("nico machines exec m -- sh -c 'exit 7' || echo $?", "7"),
        (
            "seq 300000 | nico machines exec -i m -- cat | tail -n 1",
            "300000",
        ),
        ("nico machines exec m -- yes | head -n 1", "y"),
        ("echo hostname | nico machines ssh m", "m"),
    ] {
        let said = output(&mut laptop.shell(script)?)?;
        ensure!(said.trim() == answer, "{script}: {said}");
    }
    laptop.nico("machines exec m -- systemd-run --unit=greeter echo hello")?;
    laptop
        .until("machines logs m --unit greeter --tail 5", 0, "hello")
        .await?;

    laptop.nico("machines accept m")?;
    laptop.apply(&json!({
        "apiVersion": "nico.homystack.com/v1alpha1", "kind": "KubernetesCluster", "metadata": {"name": "home"},
        "spec": {"gitRepo": laptop.sandbox()?.repository().url(), "controlPlane": {"machines": ["m"]}},
    }))?;
    let mut selected = laptop.shell(
        "kubectl get kcluster home -o jsonpath={.status.selectedControlPlaneMachines} | grep m",
    )?;
    eventually("the machine is in a cluster without a flake", async || {
        output(&mut selected).map(Some)
    })
    .await?;
    laptop.expect("machines reboot m", 1, "use --yes")?;
    let operations = || output(&mut laptop.shell("kubectl get machop -o name")?);
    let maintenance = |is_on: bool| {
        let patch = json!({"spec": {"maintenance": is_on}});
        output(&mut laptop.shell(&format!("kubectl patch mach m --type=merge -p '{patch}'"))?)
    };
    maintenance(true)?;
    laptop.expect("machines reboot m --yes", 1, "use --force")?;
    laptop.nico("machines reboot n --yes --force")?;
    laptop.until("machines exec n -- true", 1, "").await?;
    ensure!(operations()?.is_empty(), "an operation was left behind");

    // A cluster can spare a machine that has no Node yet.
    maintenance(false)?;
    laptop.nico("machines reboot m --yes")?;
    ensure!(operations()?.contains("/reboot-m-"));
    laptop.until("machines exec m -- true", 1, "").await
}
