//! Renovate proposes an update, the preview checks it, and production follows staging. Each step is a function of `updates.sh`.

use anyhow::Result;
use nico_e2e::skipped_without;
use nico_sandbox::tutorial::HOSTS;

use super::steps::Steps;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn a_bots_update_is_previewed_and_reaches_production_only_after_staging() -> Result<()> {
    if skipped_without(&[
        ("gitea", "gitea"),
        ("renovate", "renovate"),
        ("curl", "curl"),
    ]) {
        return Ok(());
    }
    let Some(mut steps) = Steps::create(&HOSTS[..2], include_str!("updates.sh"))? else {
        return Ok(());
    };
    for step in ["form", "propose", "merge", "propose_mistake", "fail_late"] {
        steps.run(step).await?;
    }
    Ok(())
}
