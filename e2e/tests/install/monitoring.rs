//! Alerts and dashboards of the chart, in a real Prometheus.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use nico_e2e::{Helm, Lab, Process, eventually, output, skipped_without};
use nico_sandbox::stack;
use nico_testbed::manual::ROOT;
use serde_json::json;

pub(crate) struct Prometheus {
    _process: Process,
    url: String,
    dashboards: Vec<PathBuf>,
}

impl Prometheus {
    /// Scrapes what the ServiceMonitor leads to, with the rules of the PrometheusRule.
    pub(crate) async fn start(lab: &Lab, helm: &Helm, folder: &Path) -> Result<Self> {
        let objects = helm.template("charts/nico --set serviceMonitor.enabled=true,prometheusRule.enabled=true,dashboards.enabled=true")?;
        let object = |kind: &'static str| {
            let mut named = objects
                .iter()
                .filter(|it| it["metadata"]["name"] == "nico-operator");
            named.find(|it| it["kind"] == kind).context(kind)
        };
        let (monitor, service) = (&object("ServiceMonitor")?["spec"], object("Service")?);
        let selector = monitor["selector"]["matchLabels"]
            .as_object()
            .context("no selector")?;
        ensure!(
            selector
                .iter()
                .all(|(name, value)| service["metadata"]["labels"][name] == *value)
        );
        let (endpoint, port) = (&monitor["endpoints"][0], &service["spec"]["ports"][0]);
        ensure!(endpoint["port"] == port["name"]);

        let address = lab.stack.sandbox().network().management();
        let configuration = json!({
            "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
            "rule_files": ["rules.yml"],
            "scrape_configs": [{"job_name": "nico", "honor_labels": endpoint["honorLabels"], "static_configs": [
                {"targets": [format!("{address}:{}", port["port"])], "labels": {"namespace": "nico-system"}},
            ]}],
        });
        fs::write(folder.join("prometheus.yml"), configuration.to_string())?;
        fs::write(
            folder.join("rules.yml"),
            object("PrometheusRule")?["spec"].to_string(),
        )?;
        output(
            Command::new("promtool")
                .args(["check", "config", "prometheus.yml"])
                .current_dir(folder),
        )?;
        let mut dashboards = Vec::new();
        for (name, text) in object("ConfigMap")?["data"]
            .as_object()
            .context("no dashboards")?
        {
            fs::write(folder.join(name), text.as_str().unwrap_or_default())?;
            dashboards.push(folder.join(name));
        }

        let mut command = stack::in_network(lab.stack.sandbox());
        command
            .args([
                "prometheus",
                "--config.file=prometheus.yml",
                "--storage.tsdb.path=data",
            ])
            .current_dir(folder);
        let process = Process::start(command, folder.join("prometheus.log"))?;
        process.says("Server is ready").await?;
        Ok(Self {
            _process: process,
            url: format!("http://{address}:9090"),
            dashboards,
        })
    }

    /// Also draws the pictures of the manual.
    pub(crate) async fn answers_every_query(&self) -> Result<()> {
        let mut draw = Command::new(format!("{ROOT}/tools/dashboard-pictures.py"));
        draw.arg(&self.url)
            .args(&self.dashboards)
            .current_dir(env!("CARGO_TARGET_TMPDIR"))
            .env("no_proxy", "*");
        eventually("every query answers", async || {
            output(&mut draw).map(|_| Some(()))
        })
        .await
    }
}

#[test]
fn each_alert_fires_for_its_trouble_alone() -> Result<()> {
    if skipped_without(&[("promtool", "prometheus")]) {
        return Ok(());
    }
    output(Command::new("promtool").args(["test", "rules", "tests/install/alerts.yaml"])).map(drop)
}
