//! The server runs on a node of its own cluster. Each step is a function of `own_host.sh`.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use nico_e2e::boot::add_grub;
use nico_sandbox::tutorial::HOSTS;

use super::steps::Steps;

const RECOVERY_TIMEOUT: Duration = Duration::from_mins(5);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn a_server_on_a_node_survives_whatever_happens_to_that_node() -> Result<()> {
    for nodes in [3, 1] {
        let Some(mut steps) = Steps::create(&HOSTS[..nodes], include_str!("own_host.sh"))? else {
            return Ok(());
        };
        let result = live(&mut steps, nodes).await;
        result.with_context(|| format!("with {nodes} of the nodes"))?;
    }
    Ok(())
}

async fn live(steps: &mut Steps, nodes: usize) -> Result<()> {
    let is_alone = nodes == 1;
    steps.run("form").await?;
    for number in 1..=nodes {
        add_grub(steps.host(&format!("cp-0{number}"))?)?;
        steps.run("settle").await?;
    }
    steps.needs_quorum = !is_alone;
    for step in [
        "move_in",
        "change_unit",
        "change_kernel",
        "bad_flag",
        "power_cut",
        "maintain",
    ] {
        steps.run(step).await?;
    }
    if !is_alone {
        steps.run("lock_out").await?;
    }
    steps.needs_quorum = false;
    steps.run("stop_and_start").await?;
    steps.run("restore").await?;
    if is_alone {
        return steps.run("move_out").await;
    }
    steps.needs_quorum = true;
    steps.run("move_on").await?;
    steps.run("lose_node").await?;
    steps.host("cp-02")?.replace_disk()?;
    let start = Instant::now();
    steps.run("recover").await?;
    ensure!(
        start.elapsed() < RECOVERY_TIMEOUT,
        "the recovery is too slow"
    );
    Ok(())
}
