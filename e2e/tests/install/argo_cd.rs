//! The health check for Argo CD, in the version of Lua that it embeds.

use std::process::Command;

use anyhow::{Context, Result, ensure};
use nico_api::kubernetes_cluster::conditions::{PAUSED, READY, RECONCILING, STALLED};
use nico_e2e::output;
use serde_json::Value;

const PATCH: &str = include_str!("../../../deploy/argocd-health.yaml");
const KEY: &str = "resource.customizations.health.nico.homystack.com_KubernetesCluster";

#[test]
fn argo_cd_waits_for_the_operator_and_reports_a_failed_rollout() -> Result<()> {
    if nico_requirements::find("lua5.1").is_none() {
        nico_requirements::skip("there is no lua5.1 on the PATH");
        return Ok(());
    }
    let patch: Value = serde_saphyr::from_str(PATCH)?;
    let check = patch["data"][KEY].as_str().context(KEY)?;
    for (observed, true_conditions, expected) in [
        (-1, &[][..], "Progressing"),
        (1, &[READY], "Progressing"),
        (1, &[STALLED], "Progressing"),
        (2, &[], "Progressing"),
        (2, &[READY, RECONCILING], "Progressing"),
        (2, &[READY], "Healthy"),
        (2, &[PAUSED], "Suspended"),
        (2, &[READY, PAUSED, STALLED], "Degraded"),
    ] {
        let conditions = [READY, PAUSED, RECONCILING, STALLED].map(|kind| {
            let status = ["False", "True"][usize::from(true_conditions.contains(&kind))];
            format!("{{type = '{kind}', status = '{status}'}}")
        });
        let program = format!(
            "obj = {{metadata = {{generation = 2}}, status = {{observedGeneration = {observed}, conditions = {{{}}}}}}}
            print((function() {check} end)().status)",
            conditions.join(", ")
        );
        let health = output(Command::new("lua5.1").args(["-e", &program]))?;
        ensure!(health.trim() == expected, "{true_conditions:?}: {health}");
    }
    Ok(())
}
