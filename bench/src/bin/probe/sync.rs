//! The processor time of `nico server` for each poll of a Git sync. Nothing else is due meanwhile.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};
use nico_bench::api_server::ApiServer;
use nico_bench::process::processor_time;
use nico_bench::table::{Against, Table};
use tokio::time::{sleep, timeout};

use crate::world::World;

const MACHINES: usize = 1000;
const POLLS: usize = 10;

#[expect(clippy::print_stdout, reason = "the table is the result")]
pub(crate) async fn measure(nico: &Path) -> Result<()> {
    let settings = [
        "--metrics-port=0",
        "--health-check-port=0",
        "--machine-discovery-interval=24h",
    ];
    let server = ApiServer::start_with_operator(nico, &settings.map(str::to_owned)).await?;
    let pid = server.pid().context("the server has ended")?;
    let world = World::start(server, MACHINES, 0).await?;
    let remote = world
        .sync_machines(MACHINES, Duration::from_secs(1))
        .await?;
    let time_after = async |polls| {
        let wait = async {
            while remote.lookups() < polls {
                sleep(Duration::from_millis(20)).await;
            }
        };
        timeout(Duration::from_mins(10), wait)
            .await
            .context("the sync has stalled")?;
        processor_time(pid)
    };
    // The first probes end during the first polls.
    let (before, after) = (time_after(2 * POLLS).await?, time_after(3 * POLLS).await?);
    let mut table = Table::default();
    table.add(
        "processor time for a poll",
        (after - before).as_secs_f64() / POLLS as f64,
        "s",
        Against::AtMost(0.2),
    );
    println!("{table}");
    Ok(())
}
