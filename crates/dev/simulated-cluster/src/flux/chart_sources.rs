//! OCIRepositories, HelmRepositories and HelmCharts. The artifact of a chart is its folder.

use std::fs;

use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::context::{BACKOFF, Context, SOURCES, documents, duration, or, sha256};
use super::programs::run;
use super::report::{Report, digest};
use crate::api::{namespace, text};

pub(super) async fn reconcile(context: &mut Context, source: &Value) -> Option<Report> {
    // A HelmRepository of this type is only an address, and has no status.
    if source["spec"]["type"] == "oci" || !context.is_due(source, "") {
        return None;
    }
    let (result, reason) = match text(&source["kind"]) {
        "OCIRepository" => (artifact(context, source).await, "OCIArtifactPullFailed"),
        "HelmRepository" => (index(context, source).await, "Failed"),
        _ => (chart(context, source).await, "ChartPullError"),
    };
    let report = result.unwrap_or_else(|why| Report::not_fetched(reason, why));
    let interval = duration(&[&source["spec"]["interval"]]);
    context.rest(
        source,
        "",
        if report.is_ready() { interval } else { BACKOFF },
    );
    Some(report)
}

/// The path of a URL in the registry.
fn reach<'a>(context: &Context, url: &'a str) -> Result<&'a str, String> {
    let rest = url.strip_prefix("oci://").or(url.strip_prefix("http://"));
    let path = rest.and_then(|it| it.strip_prefix(&context.registry));
    let path = path.filter(|it| it.is_empty() || it.starts_with('/'));
    path.ok_or_else(|| {
        format!(
            "cannot get {url}: the sandbox reaches only {}",
            context.registry
        )
    })
}

/// A chart that was pulled.
struct Pulled {
    scratch: tempfile::TempDir,
    metadata: Value,
    /// All that helm has said.
    said: String,
}

impl Pulled {
    async fn new(context: &Context, arguments: &[&str]) -> Result<Self, String> {
        let scratch = context.scratch()?;
        let mut helm = context
            .home
            .command("helm", &["pull", "--untar", "--plain-http"]);
        helm.arg("--untardir")
            .arg(scratch.path().join("out"))
            .args(arguments);
        let (out, error) = run(helm, "").await?;
        let read = || {
            for entry in fs::read_dir(scratch.path().join("out"))?.flatten() {
                if entry.path().join("Chart.yaml").exists() {
                    fs::rename(entry.path(), scratch.path().join("chart"))?;
                }
            }
            fs::read_to_string(scratch.path().join("chart/Chart.yaml"))
        };
        let metadata = documents(&read().map_err(|it| it.to_string())?)?.pop();
        Ok(Self {
            scratch,
            metadata: metadata.unwrap_or_default(),
            said: out + &error,
        })
    }

    fn said(&self, label: &str) -> &str {
        let mut lines = self.said.lines();
        lines
            .find_map(|line| line.strip_prefix(label))
            .unwrap_or_default()
    }

    fn store(&self, context: &Context, source: &Value, revision: &str) -> Result<(), String> {
        let folder = self.scratch.path().join("chart");
        fs::write(folder.join("Chart.yaml"), self.metadata.to_string())
            .map_err(|it| it.to_string())?;
        context.store(&folder, &digest(source, revision))
    }
}

async fn artifact(context: &mut Context, source: &Value) -> Result<Report, String> {
    let (spec, namespace) = (&source["spec"], namespace(source));
    let (url, reference) = (text(&spec["url"]), &spec["ref"]);
    if let Some(name) = spec["secretRef"]["name"].as_str() {
        let secret = context.data("Secret", (namespace, name)).await;
        secret.map_err(|why| format!("failed to get credential: {why}"))?;
    }
    let failed = |why| format!("failed to determine artifact digest: {why}");
    reach(context, url).map_err(failed)?;
    let version = or(&reference["semver"], or(&reference["tag"], "latest"));
    let pulled = match reference["digest"].as_str() {
        Some(digest) => Pulled::new(context, &[&format!("{url}@{digest}")]).await,
        None => Pulled::new(context, &[url, "--version", version]).await,
    };
    let mut pulled = pulled.map_err(failed)?;
    let manifest = pulled.said("Digest: ").to_owned();
    let revision = match pulled.said("Pulled: ").rsplit_once(':') {
        Some((_, tag)) if reference["digest"].is_null() => format!("{tag}@{manifest}"),
        _ => manifest.clone(),
    };
    // helm-controller puts the digest into the version: `mutateChartWithSourceRevision`.
    let version = text(&pulled.metadata["version"])
        .trim_start_matches('v')
        .split('+')
        .next();
    let build = manifest.get(7..19).ok_or("helm tells no digest")?;
    pulled.metadata["version"] = format!("{}+{build}", version.unwrap_or_default()).into();
    pulled.store(context, source, &revision)?;
    let message = format!("stored artifact for digest '{revision}'");
    Ok(Report::stored(source, &revision, "Succeeded", message))
}

async fn index(context: &Context, source: &Value) -> Result<Report, String> {
    let failed = |why| format!("failed to fetch Helm repository index: {why}");
    let url = text(&source["spec"]["url"]).trim_end_matches('/');
    let (path, host) = (reach(context, url).map_err(failed)?, &context.registry);
    let request = format!("GET {path}/index.yaml HTTP/1.0\r\nHost: {host}\r\n\r\n");
    let mut answer = String::new();
    let exchange = async {
        let mut stream = TcpStream::connect(host).await?;
        stream.write_all(request.as_bytes()).await?;
        stream.read_to_string(&mut answer).await
    };
    let exchange = tokio::time::timeout(duration(&[&source["spec"]["timeout"]]), exchange).await;
    let exchange = exchange.unwrap_or_else(|late| Err(late.into()));
    exchange.map_err(|error| failed(error.to_string()))?;
    let (head, body) = answer.split_once("\r\n\r\n").unwrap_or_default();
    let status = head
        .lines()
        .next()
        .and_then(|it| it.split_once(' '))
        .unwrap_or_default()
        .1;
    if !status.starts_with("200") {
        return Err(failed(format!(
            "failed to fetch {url}/index.yaml : {status}"
        )));
    }
    let revision = format!("sha256:{}", sha256(body));
    let message = format!("stored artifact: revision '{revision}'");
    Ok(Report::stored(source, &revision, "Succeeded", message))
}

async fn chart(context: &mut Context, source: &Value) -> Result<Report, String> {
    let spec = &source["spec"];
    if spec["sourceRef"]["kind"] != "HelmRepository" {
        return Err("the sandbox takes charts only from a HelmRepository".to_owned());
    }
    let key = (namespace(source), text(&spec["sourceRef"]["name"]));
    let repository = context.get(SOURCES, "HelmRepository", key).await;
    let repository = repository.map_err(|why| format!("failed to get source: {why}"))?;
    let url = text(&repository["spec"]["url"]).trim_end_matches('/');
    let (name, version) = (text(&spec["chart"]), or(&spec["version"], "*"));
    let failed = |why| format!("chart pull error: {why}");
    reach(context, url).map_err(failed)?;
    let pulled = match url.starts_with("oci:") {
        true if repository["spec"]["insecure"] != true => {
            Err("http: server gave HTTP response to HTTPS client".to_owned())
        }
        true => Pulled::new(context, &["--version", version, &format!("{url}/{name}")]).await,
        false if name.contains([':', '/']) => Err(format!("invalid chart name {name:?}")),
        false => Pulled::new(context, &["--version", version, "--repo", url, "--", name]).await,
    };
    let pulled = pulled.map_err(failed)?;
    let version = text(&pulled.metadata["version"]);
    pulled.store(context, source, version)?;
    let message = format!("pulled '{name}' chart with version '{version}'");
    let report = Report::stored(source, version, "ChartPullSucceeded", message);
    Ok(report.with("observedChartName", name.into()))
}
