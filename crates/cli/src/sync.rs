//! `nico sync`: sets up, triggers and inspects the Git sync of `nico server`.

mod enable;

use std::process::ExitCode;
use std::time::Duration;

use anyhow::ensure;
use clap::{Args, Subcommand};
use kube::api::{Patch, PatchParams};
use kube::{Api, ResourceExt};
use nico_api::GitSync;
use nico_api::git_sync::{DEFAULT_NAME, Severity};
use serde_json::json;

use crate::connection::{Connection, Management};
use crate::duration::duration;
use crate::format::{Format, Output};
use crate::output::Screen;
use crate::{NOT_THERE_YET, confirm};

/// Sync manifests from Git to the NICO server.
///
/// The server applies the Machines, clusters, configurations and encrypted Secrets in a directory of a Git
/// repository. Without a subcommand, this command fetches the repository now and prints the result.
///
/// Exit codes: 0 the latest commit is applied, 1 error or rejected commit, 3 waiting for a push, a confirmation or
/// `nico sync resume`.
#[derive(Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    target: Target,
}

/// The options that select a GitSync.
#[derive(Args)]
struct Target {
    /// Name of the GitSync object.
    #[arg(long, value_name = "NAME", default_value = DEFAULT_NAME)]
    name: String,
    /// Maximum time to wait for the result of a sync.
    #[arg(long, value_name = "DURATION", default_value = "2m", value_parser = duration)]
    timeout: Duration,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Args)]
struct Confirmed {
    /// Do not ask for confirmation.
    #[arg(long, short)]
    yes: bool,
    #[command(flatten)]
    target: Target,
}

#[derive(Subcommand)]
enum Command {
    /// Switch the sync on, or change its settings.
    ///
    /// Existing objects that are also in Git are taken over. Settings that you omit keep their value.
    Enable(Box<enable::Arguments>),
    /// Switch the sync off.
    ///
    /// No object is deleted. Clusters follow their branch by themselves again, without a signature check.
    Disable(Confirmed),
    /// Show the synced commit, errors, drift and pending confirmations.
    ///
    /// Has the same exit codes as `nico sync`.
    Status {
        #[command(flatten)]
        output: Output,
        #[command(flatten)]
        target: Target,
    },
    /// Stop applying commits and correcting drift.
    Pause(Target),
    /// Resume a paused sync.
    Resume(Target),
    /// Print the URL and the secret of the webhook.
    Webhook(Target),
    /// Print the age public key for which to encrypt Secrets with SOPS.
    Recipient(Target),
    /// Allow the pending commit to erase installed systems.
    Approve(Confirmed),
    /// Delete a configuration or Secret that was removed from Git.
    ///
    /// For a cluster, use `nico delete`. For a Machine, use `nico machines remove`.
    Prune {
        /// The object, as `nico sync status` lists it.
        #[arg(value_name = "KIND/NAME")]
        object: String,
        #[command(flatten)]
        confirmed: Confirmed,
    },
    /// Keep an object that was removed from Git, and stop syncing it.
    ///
    /// A cluster or configuration then follows its branch by itself.
    Release {
        /// The object, as `nico sync status` lists it.
        #[arg(value_name = "KIND/NAME")]
        object: String,
        #[command(flatten)]
        target: Target,
    },
}

pub(crate) async fn run(arguments: Arguments) -> anyhow::Result<ExitCode> {
    let text = match arguments.command {
        None => {
            let management = arguments.target.connection.open().await?;
            return arguments.target.sync_and_report(&management).await;
        }
        Some(Command::Enable(arguments)) => return enable::run(*arguments).await,
        Some(Command::Status { output, target }) => {
            let (management, sync) = target.open().await?;
            return report(&sync, &management.url, output.format);
        }
        Some(Command::Approve(confirmed)) => return approve(&confirmed).await,
        Some(Command::Resume(target)) => {
            return target.sync_and_report(&target.suspend(false).await?).await;
        }
        Some(Command::Pause(target)) => {
            target.suspend(true).await?;
            "Paused the sync. Rollouts in progress continue; stop them with `nico pause`."
                .to_owned()
        }
        Some(Command::Webhook(target)) => {
            let (management, sync) = target.open().await?;
            let token = nico_sync::webhook_token(&management.client, &sync).await?;
            let (url, namespace) = (management.url.trim_end_matches('/'), &management.namespace);
            format!(
                "URL:           {url}/hook/{namespace}/{}\nSecret:        {token}\nContent type:  application/json",
                sync.name_any()
            )
        }
        Some(Command::Recipient(target)) => {
            let (management, sync) = target.open().await?;
            nico_sync::recipients(&management.client, &sync)
                .await?
                .join(",")
        }
        Some(Command::Disable(confirmed)) => {
            let management = confirmed.target.connection.open_for_changes().await?;
            let sync = confirmed.target.get(&management).await?;
            confirmed.ask("Clusters will deploy every commit of their branch, and manifests will not be applied. Disable the sync?")?;
            nico_sync::disable(&management.client, &sync, confirmed.target.timeout).await?;
            "Disabled the sync. Its age key and webhook secret are kept for `nico sync enable`."
                .to_owned()
        }
        Some(Command::Prune { object, confirmed }) => {
            let management = confirmed.target.connection.open_for_changes().await?;
            let sync = confirmed.target.sync(&management).await?;
            let object = nico_sync::prunable(&sync, &object)?;
            let effect = match object.starts_with("Secret/") {
                true => "Objects that still refer to it will fail.",
                false => "Its machine will be switched to its onRemoveFlake, if it has one.",
            };
            confirmed.ask(&format!("Delete {object}? {effect}"))?;
            nico_sync::prune(&management.client, &sync, &object).await?;
            format!("Deleted {object}.")
        }
        Some(Command::Release { object, target }) => {
            let management = target.connection.open_for_changes().await?;
            nico_sync::release(
                &management.client,
                &target.sync(&management).await?,
                &object,
            )
            .await?;
            format!("Released {object}. It is no longer synced from Git.")
        }
    };
    Screen::new().say(&text)?;
    Ok(ExitCode::SUCCESS)
}

async fn approve(confirmed: &Confirmed) -> anyhow::Result<ExitCode> {
    let management = confirmed.target.connection.open_for_changes().await?;
    // No sync is started first, so that the approval is for the commit that the user has seen in the status.
    let sync = confirmed.target.get(&management).await?;
    let status = sync.status.clone().unwrap_or_default();
    ensure!(
        !status.pending_erasures.is_empty(),
        "no commit is waiting for approval"
    );
    Screen::new().say(&format!(
        "Commit {} installs NixOS on these machines. All data on the disks in their disk layouts will be erased:\n  {}",
        nico_cluster_plan::naming::short(&status.last_attempted_commit.unwrap_or_default()),
        status.pending_erasures.join("\n  ")
    ))?;
    confirmed.ask("Erase these machines?")?;
    nico_sync::approve(&management.client, &sync).await?;
    confirmed.target.sync_and_report(&management).await
}

impl Confirmed {
    fn ask(&self, question: &str) -> anyhow::Result<()> {
        ensure!(
            self.yes || confirm::is_meant(question)?,
            "canceled; nothing was changed"
        );
        Ok(())
    }
}

impl Target {
    async fn open(&self) -> anyhow::Result<(Management, GitSync)> {
        let management = self.connection.open().await?;
        let sync = self.get(&management).await?;
        Ok((management, sync))
    }

    async fn get(&self, management: &Management) -> anyhow::Result<GitSync> {
        Ok(nico_sync::get(&management.client, &management.namespace, &self.name).await?)
    }

    async fn sync(&self, management: &Management) -> anyhow::Result<GitSync> {
        Ok(nico_sync::sync_now(
            &management.client,
            &management.namespace,
            &self.name,
            self.timeout,
        )
        .await?)
    }

    async fn sync_and_report(&self, management: &Management) -> anyhow::Result<ExitCode> {
        report(&self.sync(management).await?, &management.url, Format::Text)
    }

    async fn suspend(&self, suspend: bool) -> anyhow::Result<Management> {
        let management = self.connection.open_for_changes().await?;
        let name = self.get(&management).await?.name_any();
        let patch = Patch::Merge(json!({"spec": {"suspend": suspend}}));
        api(&management)
            .patch(&name, &PatchParams::default(), &patch)
            .await?;
        Ok(management)
    }
}

fn api(management: &Management) -> Api<GitSync> {
    Api::namespaced(management.client.clone(), &management.namespace)
}

fn report(sync: &GitSync, api: &str, format: Format) -> anyhow::Result<ExitCode> {
    let (summary, spec) = (sync.summary(), &sync.spec);
    let mut lines = vec![format!("Git sync {}: {}", summary.name, summary.headline)];
    let signers = spec.verify.as_ref().map_or("", |_| ", signed commits only");
    lines.push(format!(
        "  source: {}, ref {}, path {}{signers}",
        spec.git_repo, spec.reference, spec.path
    ));
    lines.extend(summary.details.iter().map(|line| format!("  {line}")));
    lines.push(format!("API: {api}"));
    let document = json!({"api": api, "summary": summary, "spec": spec, "status": sync.status});
    format.print_with(&document, |screen| screen.say(&lines.join("\n")))?;
    Ok(match summary.severity {
        Severity::Ok => ExitCode::SUCCESS,
        Severity::Waiting | Severity::Warning => NOT_THERE_YET.into(),
        Severity::Error => ExitCode::FAILURE,
    })
}
