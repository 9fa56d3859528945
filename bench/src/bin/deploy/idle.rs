//! Traces `nico server` and its child processes beside a cluster in which nothing happens, and scales the counts to a day.

use anyhow::{Result, ensure};
use k8s_openapi::jiff::Timestamp;
use nico_api::{GitSync, Machine};
use nico_bench::table::{Against, Table};
use nico_sandbox::flake::SUBDIRECTORY;
use serde_json::json;
use tokio::process::Command;

use crate::lab::Lab;
use crate::rollout;

pub(crate) async fn measure(lab: &Lab, seconds: u32) -> Result<Table> {
    let sandbox = lab.stack.sandbox();
    sandbox.repository().write("manifests/none.yaml", "")?;
    let spec =
        json!({"gitRepo": sandbox.repository().url(), "path": format!("{SUBDIRECTORY}/manifests")});
    lab.apply::<GitSync>("main", json!({"spec": spec})).await?;
    rollout::roll_out(lab).await?;
    // The first probe after an activation still has news.
    let end = Timestamp::now();
    for name in lab.hosts.keys() {
        lab.wait_for(name, |it: &Machine| {
            Some(it.status.as_ref()?.last_seen_time.as_ref()?.0 > end)
        })
        .await?;
    }
    let script = r#"cd "$(mktemp -d)"; timeout "$0" strace -ff -y -s 0 -o trace -e trace=/write,/sync,connect -p "$1" || cat trace.*; rm -r "$PWD""#;
    let output = Command::new("sh")
        .args(["-ec", script])
        .args([seconds, lab.stack.server_pid()].map(|it| it.to_string()))
        .output()
        .await?;
    let trace = String::from_utf8_lossy(&output.stdout);
    ensure!(
        trace.contains("write"),
        "cannot trace the server: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    let calls = |text: String| trace.lines().filter(move |it| it.contains(&text));
    let written = calls("</".to_owned())
        .filter(|it| !it.contains("</dev/"))
        .filter_map(|it| it.rsplit(' ').next()?.parse::<usize>().ok());
    let logins = lab
        .hosts
        .values()
        .map(|it| calls(format!("htons(22), sin_addr=inet_addr(\"{}\")", it.ip())).count());
    let (mut table, daily) = (Table::default(), |count: usize| {
        count as f64 * 86_400.0 / f64::from(seconds)
    });
    table.add(
        "written to files",
        daily(written.sum()) / 1e6,
        "MB",
        Against::AtMost(50.0),
    );
    table.add(
        "flushed to the disk",
        daily(calls("sync(".to_owned()).count()),
        "times",
        Against::AtMost(1000.0),
    );
    table.add(
        "at most to one node",
        daily(logins.max().unwrap_or_default()),
        "logins",
        Against::AtMost(300.0),
    );
    Ok(table)
}
