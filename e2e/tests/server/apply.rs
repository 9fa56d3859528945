//! `nico apply` asks before disks are erased, and invalid gates and windows are refused.

use std::fs;

use anyhow::{Result, ensure};
use nico_e2e::{output, skipped};
use serde_json::json;

use crate::server::laptop::{Laptop, machine};

const FLAKE: &str = r#"{
  outputs = _: {
    nixosConfigurations.cp-01.config = {
      system.build.toplevel = derivation { name = "system"; system = "x86_64-linux"; builder = "/bin/sh"; };
      disko.devices.disk.main.device = "/dev/disk/by-id/pushed";
    };
  };
}"#;

/// Runs the command `$2` in a terminal, and types `$1` once the question appears.
const ANSWER: &str = r#"answer() {
    rm -f screen
    { timeout 100 sh -c 'until grep -qs y/N screen; do sleep 0.1; done'; echo "$1"; } |
        script --quiet --return --flush --command "$2" screen
}"#;

#[tokio::test(flavor = "multi_thread")]
async fn the_disks_in_the_pushed_layout_are_listed_and_confirmed_before_they_are_erased()
-> Result<()> {
    if skipped() {
        return Ok(());
    }
    let mut laptop = Laptop::new()?;
    let store = format!("store = {}", laptop.path("store").display());
    laptop.environment.push(("NIX_CONFIG", store));
    let run = |script: &str| output(&mut laptop.shell(&format!("{ANSWER}\n{script}"))?);
    run("git init -q -b main flake; mkdir -p manifests/home")?;
    fs::write(laptop.path("flake/flake.nix"), FLAKE)?;
    run(
        "cd flake; git add .; git -c user.name=a -c user.email=a@localhost commit -qm a
         sed -i s/pushed/uncommitted/ flake.nix",
    )?;
    let cluster = json!({
        "apiVersion": "nico.homystack.com/v1alpha1", "kind": "KubernetesCluster", "metadata": {"name": "home"},
        "spec": {
            "gitRepo": format!("file://{}", laptop.path("flake").display()),
            "installMode": "Always",
            "controlPlane": {"machines": ["cp-01"]},
        },
    });
    fs::write(
        laptop.path("manifests/home/cluster.json"),
        cluster.to_string(),
    )?;
    let _server = laptop.serve().await?;
    laptop.apply(&machine("cp-01"))?;
    let exists = || run("kubectl get kcluster -o name").map(|names| !names.is_empty());

    let preview = run("nico apply --dry-run -R manifests")?;
    ensure!(
        preview.contains("  cp-01 (machine.invalid)\n    /dev/disk/by-id/pushed\n")
            && preview.contains("KubernetesCluster home applied (dry run)"),
        "{preview}"
    );
    let declined = run("answer n 'nico apply -R manifests' || echo exit code $?")?;
    ensure!(
        declined.contains("by-id/pushed") && declined.contains("exit code 1"),
        "{declined}"
    );
    let piped = run("answer n 'cat manifests/home/* | nico apply - | cat'")?;
    ensure!(piped.contains("by-id/pushed"), "{piped}");
    ensure!(!exists()?, "the cluster was created without confirmation");
    run("answer y 'nico apply -R manifests >/dev/null'")?;
    ensure!(exists()?);

    // A script has to pass --yes, and its standard output has only the applied objects.
    fs::write(laptop.path("new.json"), machine("cp-02").to_string())?;
    let refused = run(
        "sed 's/\"cp-01\"/&,\"cp-02\"/' manifests/home/cluster.json >larger.json
        ! nico apply new.json larger.json 2>&1 && ! kubectl get machine cp-02",
    )?;
    ensure!(
        refused.contains("cp-02") && refused.contains("--yes"),
        "{refused}"
    );
    let applied = run("nico apply --yes new.json larger.json 2>warning")?;
    let warning = fs::read_to_string(laptop.path("warning"))?;
    ensure!(applied == "Machine cp-02 applied\nKubernetesCluster home applied\n");
    ensure!(
        warning.contains("cp-02") && !warning.contains("cp-01"),
        "{warning}"
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invalid_expression_or_time_zone_is_refused_with_its_position() -> Result<()> {
    if skipped() {
        return Ok(());
    }
    let laptop = Laptop::with_hosts(&[])?;
    let _server = laptop.serve().await?;
    let write = |expression: &str, zone: &str| {
        let objects = json!({"apiVersion": "v1", "kind": "Pod", "expression": expression});
        let rollout = json!({
            "gates": [{"name": "pods", "objects": objects}],
            "maintenance": {"timeZone": zone, "windows": [{"start": "22:00", "end": "04:00"}]},
        });
        let cluster = json!({
            "apiVersion": "nico.homystack.com/v1alpha1", "kind": "KubernetesCluster", "metadata": {"name": "home"},
            "spec": {"gitRepo": "file:///none", "controlPlane": {"machines": ["cp-01"]}, "rollout": rollout},
        });
        fs::write(laptop.path("cluster.json"), cluster.to_string())
    };
    let run = |script: &str| output(&mut laptop.shell(script)?);
    let (valid, invalid) = ("status.phase == 'Running'", "status.phase = 'Running'");
    // The cluster does not exist in the first round, and does in the second.
    for _ in 0..2 {
        for (expression, zone, field, cause) in [
            (invalid, "UTC", "gates[0].objects.expression", "column 14"),
            (valid, "CEST", "maintenance.timeZone", "\"CEST\"; use"),
        ] {
            write(expression, zone)?;
            for command in ["nico apply", "kubectl apply", "kubectl apply --server-side"] {
                let said = run(&format!("! {command} -f cluster.json 2>&1"))?;
                let is_named = said.contains(&format!("spec.rollout.{field}"));
                ensure!(is_named && said.contains(cause), "{command}: {said}");
            }
        }
        write(valid, "Europe/Berlin")?;
        run("kubectl apply --server-side -f cluster.json")?;
    }
    Ok(())
}
