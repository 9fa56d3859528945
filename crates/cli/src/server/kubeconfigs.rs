//! `nico server kubeconfig`: creates, lists and revokes the kubeconfigs of the NICO server.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, bail};
use clap::{Subcommand, ValueEnum};
use k8s_openapi::jiff::Timestamp;
use nico_files::write_private;
use nico_server::access::{AccessClient, Issued, Revocation, State};
use nico_server::login;
use nico_terminal::tree::{self, Branch, Span, Tone};
use serde::Serialize;

use crate::connection::{Connection, Management};
use crate::duration::lifetime;
use crate::format::Output;
use crate::output::Screen;

#[derive(Subcommand)]
pub(super) enum Command {
    /// Create a named kubeconfig with a role and an expiry.
    ///
    /// Prints the kubeconfig. The server keeps no copy of its private key.
    Create {
        /// Name of the person, device or program. It appears in the audit log.
        name: String,
        /// Permissions of the kubeconfig.
        #[arg(long)]
        role: Role,
        /// Time until the kubeconfig expires, such as 8h or 365d.
        #[arg(long, value_name = "DURATION", default_value = "90d", value_parser = lifetime)]
        expires: Duration,
        /// Write the kubeconfig to this new file, which only you can read.
        #[arg(long, value_name = "FILE")]
        file: Option<PathBuf>,
        #[command(flatten)]
        connection: Connection,
    },
    /// List all kubeconfigs, including expired and revoked ones.
    List {
        #[command(flatten)]
        output: Output,
        #[command(flatten)]
        connection: Connection,
    },
    /// Revoke a kubeconfig immediately.
    ///
    /// Its open watches and its web UI sessions end too. If its role is `admin`, all sessions end. The name `admin`
    /// revokes every copy of the server's `admin.kubeconfig`, and the server writes a new one.
    Revoke {
        /// Name of the kubeconfig.
        name: String,
        /// Also revoke the kubeconfigs that were created with this one, and all ServiceAccount tokens. Use this if
        /// the kubeconfig may have been stolen.
        #[arg(long)]
        cascade: bool,
        #[command(flatten)]
        connection: Connection,
    },
}

#[derive(Clone, Copy, ValueEnum)]
pub(super) enum Role {
    /// Full access, including Secrets, backups and other kubeconfigs.
    Admin,
    /// Read-only access, without Secrets.
    View,
}

#[derive(Serialize)]
struct Listed<'a> {
    state: State,
    #[serde(flatten)]
    issued: &'a Issued,
}

pub(super) fn access(Management { client, url, .. }: Management) -> AccessClient {
    AccessClient::new(client, &url)
}

pub(super) async fn run(command: &Command) -> anyhow::Result<()> {
    match command {
        Command::Create {
            name,
            role,
            expires,
            file,
            connection,
        } => {
            let role = match role {
                Role::Admin => login::Role::Admin,
                Role::View => login::Role::View,
            };
            if let Some(file) = file.as_ref().filter(|file| file.exists()) {
                bail!(
                    "cannot write {}: it exists; choose another --file",
                    file.display()
                );
            }
            let access = access(connection.open_for_changes().await?);
            let created = access.create(name, role, *expires).await;
            let created =
                created.with_context(|| format!("cannot create the kubeconfig {name:?}"))?;
            let Some(file) = file else {
                return Ok(Screen::new().write(&created.kubeconfig)?);
            };
            write_private(file, created.kubeconfig.as_bytes()).with_context(|| {
                format!(
                    "cannot write {}; run `nico server kubeconfig revoke {name}`, and create it again",
                    file.display()
                )
            })?;
            Ok(Screen::new().say(&format!(
                "Wrote the kubeconfig {name} with the role {} to {}. It expires at {:.0}.",
                role.as_str(),
                file.display(),
                created.issued.expires.unwrap_or_default()
            ))?)
        }
        Command::List { output, connection } => {
            let all = access(connection.open().await?).list().await;
            let (all, now) = (
                all.context("cannot list the kubeconfigs")?,
                Timestamp::now(),
            );
            let listed = all.iter().map(|issued| Listed {
                state: issued.state(now),
                issued,
            });
            let listed: Vec<_> = listed.collect();
            let titles = ["NAME", "ROLE", "STATE", "EXPIRES", "CREATED", "CREATED BY"];
            let rows: Vec<_> = listed.iter().map(row).collect();
            output
                .format
                .print(&listed, |width| tree::set(&titles, &rows, width))
        }
        Command::Revoke {
            name,
            cascade,
            connection,
        } => {
            let access = access(connection.open_for_changes().await?);
            let revocation = access.revoke(name, *cascade).await;
            let revocation =
                revocation.with_context(|| format!("cannot revoke the kubeconfig {name:?}"))?;
            Screen::new().say(&describe(&revocation, *cascade))?;
            match revocation.unsaved {
                Some(cause) => bail!(
                    "cannot store the revocation: {cause}; it is in effect, but do not restart the server until \
                     `nico status` shows that it can write again"
                ),
                None => Ok(()),
            }
        }
    }
}

fn row(Listed { state, issued }: &Listed<'_>) -> Branch {
    let time = |time: Timestamp| format!("{time:.0}");
    Branch {
        name: Span::from(&*issued.name),
        cells: vec![
            issued.role.as_str().into(),
            match state {
                State::Valid => Span::new(Tone::Good, "Valid"),
                State::Expired => Span::new(Tone::Faint, "Expired"),
                State::Revoked => Span::new(Tone::Faint, "Revoked"),
            },
            issued
                .expires
                .map(time)
                .as_deref()
                .unwrap_or("never")
                .into(),
            Span::new(Tone::Plain, time(issued.created)),
            issued.created_by.as_deref().unwrap_or("the server").into(),
        ],
        ..Branch::default()
    }
}

fn describe(revocation: &Revocation, cascade: bool) -> String {
    let mut lines = vec![format!("Revoked {}.", revocation.revoked.join(", "))];
    if cascade {
        lines.push("Revoked all ServiceAccount tokens.".to_owned());
    }
    if revocation.logins > 0 {
        lines.push(format!(
            "Web UI sessions and login links ended: {}.",
            revocation.logins
        ));
    }
    if revocation.replaced {
        lines.push(
            "The server has written a new admin.kubeconfig to its data directory.".to_owned(),
        );
    }
    if !revocation.remaining.is_empty() {
        let names = revocation.remaining.join(", ");
        lines.push(format!("Created with it and still valid: {names}."));
    }
    if revocation.admin {
        lines.push("An admin kubeconfig can read every Secret. If it was stolen, follow docs/guide/access.md.".to_owned());
    }
    lines.join("\n")
}
