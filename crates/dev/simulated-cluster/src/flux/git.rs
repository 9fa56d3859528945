//! GitRepositories, after source-controller's `gitrepository_controller.go` and fluxcd/pkg/git.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::Value;
use tokio::sync::Notify;

use super::context::{BACKOFF, Context, duration, or};
use super::programs::{Home, run};
use super::report::{Report, digest};
use crate::api::{namespace, text};

/// The bare repository, in the home.
pub(super) const REMOTE: &str = "remotes/cluster.git";

/// The key `sops` of encrypted files is renamed to this, since `flux build` would blank their values.
pub(super) const SEALED: &str = "sealed-by-sops-metadata";

/// How often the references of the remote are read.
const LOOK: Duration = Duration::from_millis(100);

/// Visits the files below a folder.
fn walk(folder: &Path, visit: &mut dyn FnMut(&Path)) {
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        match entry.file_type() {
            Ok(kind) if kind.is_dir() => walk(&entry.path(), visit),
            Ok(kind) if kind.is_file() => visit(&entry.path()),
            _ => {}
        }
    }
}

/// A text that changes with each push.
fn references(home: &Home) -> String {
    let mut all = String::new();
    walk(&home.0.join(REMOTE).join("refs"), &mut |file| {
        all += &format!(
            "{} {}",
            file.display(),
            fs::read_to_string(file).unwrap_or_default()
        );
    });
    all
}

/// Notifies of each push, for ever.
pub(super) async fn watch(home: Home, wake: Arc<Notify>) {
    let mut known = String::new();
    loop {
        tokio::time::sleep(LOOK).await;
        let found = references(&home);
        if found != known {
            known = found;
            wake.notify_one();
        }
    }
}

pub(super) async fn reconcile(context: &mut Context, source: &Value) -> Option<Report> {
    let inputs = references(&context.home);
    if !context.is_due(source, &inputs) {
        return None;
    }
    let report = match authorization(context, source).await {
        Err(why) => Report::not_fetched("AuthenticationFailed", why),
        Ok(header) => match check_out(context, source, &header).await {
            Ok(revision) => {
                let message = format!("stored artifact for revision '{revision}'");
                Report::stored(source, &revision, "Succeeded", message)
            }
            Err(why) => {
                let message = format!("failed to checkout and determine revision: {why}");
                Report::not_fetched("GitOperationFailed", message)
            }
        },
    };
    let interval = duration(&[&source["spec"]["interval"]]);
    context.rest(
        source,
        &inputs,
        if report.is_ready() { interval } else { BACKOFF },
    );
    Some(report)
}

/// The header with the credentials; empty without any.
async fn authorization(context: &mut Context, source: &Value) -> Result<String, String> {
    let (spec, namespace) = (&source["spec"], namespace(source));
    let data = match spec["secretRef"]["name"].as_str() {
        None => BTreeMap::new(),
        Some(name) => (context.data("Secret", (namespace, name)).await)
            .map_err(|why| format!("failed to get secret '{namespace}/{name}': {why}"))?,
    };
    let value = |key: &str| data.get(key).map_or("", String::as_str);
    let scheme = text(&spec["url"]).split(':').next().unwrap_or_default();
    let (username, password) = (value("username"), value("password"));
    let why = match scheme {
        "ssh" if value("identity").is_empty() => "'identity' is required",
        "ssh" if value("known_hosts").is_empty() => "'known_hosts' is required",
        "ssh" => return Ok(String::new()),
        _ if username.is_empty() && !password.is_empty() => {
            "'password' requires 'username' to be set"
        }
        _ if !username.is_empty() => {
            let login = BASE64_STANDARD.encode(format!("{username}:{password}"));
            return Ok(format!("Authorization: Basic {login}"));
        }
        _ if value("bearerToken").is_empty() => return Ok(String::new()),
        _ => return Ok(format!("Authorization: Bearer {}", value("bearerToken"))),
    };
    Err(format!(
        "failed to configure authentication options: invalid '{scheme}' auth option: {why}"
    ))
}

/// Stores the artifact, and gives its revision.
async fn check_out(context: &Context, source: &Value, header: &str) -> Result<String, String> {
    let (url, reference) = (text(&source["spec"]["url"]), &source["spec"]["ref"]);
    if url != context.git_url {
        return Err(format!(
            "unable to clone '{url}': the sandbox reaches only {}",
            context.git_url
        ));
    }
    if !reference["commit"].is_null() || !reference["semver"].is_null() {
        return Err("the sandbox follows only a name, a tag or a branch".to_owned());
    }
    let (branch, tag) = (or(&reference["branch"], "master"), text(&reference["tag"]));
    let (shown, full) = match text(&reference["name"]) {
        "" if tag.is_empty() => (branch, format!("refs/heads/{branch}")),
        "" => (tag, format!("refs/tags/{tag}")),
        name => (name, name.to_owned()),
    };
    let git = |arguments: &[&str]| {
        let mut command = context.home.command("git", arguments);
        command
            .env("GIT_CONFIG_COUNT", "1")
            .env("GIT_CONFIG_KEY_0", "http.extraHeader");
        command.env("GIT_CONFIG_VALUE_0", header);
        run(command, "")
    };
    let (listed, _) = git(&["ls-remote", url]).await.map_err(|why| {
        let why = if why.contains("could not read Username") {
            "authentication required"
        } else {
            &why
        };
        format!("unable to list remote for '{url}': {why}")
    })?;
    // An annotated tag is followed by its commit.
    let mut lines = listed
        .lines()
        .rev()
        .filter_map(|line| line.split_once('\t'));
    let Some((commit, _)) = lines.find(|(_, name)| name.trim_end_matches("^{}") == full) else {
        return Err(match shown == full {
            _ if listed.is_empty() => {
                format!("unable to list remote for '{url}': remote repository is empty")
            }
            true => format!("unable to resolve ref '{full}' to a specific commit"),
            false => format!("unable to clone '{url}': couldn't find remote ref {full:?}"),
        });
    };
    let revision = format!("{shown}@sha1:{commit}");
    let digest = digest(source, &revision);
    if !context.artifact(&digest).exists() {
        let scratch = context.scratch()?;
        let tree = scratch.path().join("tree");
        let path = tree.to_string_lossy();
        git(&[
            "clone",
            "--quiet",
            "--no-checkout",
            "--template=",
            url,
            &path,
        ])
        .await?;
        git(&[
            "-C",
            &path,
            "-c",
            "core.symlinks=false",
            "checkout",
            "--quiet",
            commit,
        ])
        .await?;
        prepare(&tree).map_err(|error| error.to_string())?;
        context.store(&tree, &digest)?;
    }
    Ok(revision)
}

/// Takes out what source-controller leaves out and a build could trip over, and hides `sops`.
fn prepare(tree: &Path) -> std::io::Result<()> {
    for folder in [".git", ".github"].map(|it| tree.join(it)) {
        if folder.is_dir() {
            fs::remove_dir_all(folder)?;
        }
    }
    let mut files = Vec::new();
    walk(tree, &mut |file| files.push(file.to_owned()));
    for file in files {
        let content = fs::read_to_string(&file).unwrap_or_default();
        if file.ends_with(".sops.yaml") {
            fs::remove_file(file)?;
        } else if content.contains("\nsops:") {
            fs::write(file, content.replace("\nsops:", &format!("\n{SEALED}:")))?;
        }
    }
    Ok(())
}
