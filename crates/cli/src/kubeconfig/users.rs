//! The options of `nico kubeconfig` that create, list and revoke personal kubeconfigs.

use std::time::Duration;

use anyhow::Context;
use clap::{Args, ValueEnum};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::KubernetesCluster;
use nico_enrolment::users::{self, User, Users};
use nico_runtime::kubeconfig::CheckedKubeconfig;
use nico_terminal::text::printable;
use nico_terminal::tree::{self, Branch, Line, Span, Tone};
use serde::Serialize;

use super::Destination;
use crate::connection::{self, Management};
use crate::duration::lifetime;
use crate::format::Output;
use crate::output::Screen;

const DEFAULT_LIFETIME: Duration = Duration::from_hours(90 * 24);

/// The timeout for connecting to the workload cluster, and for each response.
const TIMEOUT: Duration = Duration::from_secs(15);

#[derive(Args)]
#[group(skip)]
pub(super) struct Arguments {
    /// Create a personal kubeconfig for this person, device or program.
    #[arg(long, value_name = "NAME", requires = "role", conflicts_with_all = ["list", "revoke"])]
    user: Option<String>,
    /// Permissions of the personal kubeconfig.
    #[arg(long, requires = "user")]
    role: Option<Role>,
    /// Time until the personal kubeconfig expires, such as 8h or 365d. At least 10m; defaults to 90d.
    #[arg(long, value_name = "DURATION", requires = "user", value_parser = lifetime)]
    expires: Option<Duration>,
    /// List the personal kubeconfigs.
    #[arg(long, conflicts_with_all = ["revoke", "file", "name", "force", "role", "expires"])]
    list: bool,
    /// Revoke a personal kubeconfig.
    #[arg(long, value_name = "NAME", conflicts_with_all = ["file", "name", "force", "role", "expires"])]
    revoke: Option<String>,
    #[command(flatten)]
    output: Output,
}

#[derive(Clone, Copy, ValueEnum)]
enum Role {
    /// Full access.
    Admin,
    /// Read-only access, without Secrets.
    View,
}

#[derive(Clone, Copy, Serialize)]
enum State {
    Valid,
    Expired,
}

#[derive(Serialize)]
struct Listed {
    state: State,
    #[serde(flatten)]
    user: User,
}

impl Arguments {
    pub(super) fn changes_something(&self) -> bool {
        self.user.is_some() || self.revoke.is_some()
    }

    pub(super) fn is_used(&self) -> bool {
        self.list || self.changes_something()
    }

    pub(super) async fn run(
        &self,
        management: &Management,
        cluster: &KubernetesCluster,
        admin: CheckedKubeconfig,
        destination: &Destination,
    ) -> anyhow::Result<()> {
        let mut config = admin
            .config()
            .await
            .context("cannot use the admin kubeconfig")?;
        (config.connect_timeout, config.read_timeout) = (Some(TIMEOUT), Some(TIMEOUT));
        let place = format!("cluster {} at {}", cluster.name_any(), config.cluster_url);
        let users = Users::new(connection::client(config)?);
        let record = async || users.record(&management.api(), &cluster.name_any()).await;
        if let Some(name) = &self.revoke {
            // A name that is gone already may still be in the record.
            let (revoked, recorded) = (users.revoke(name).await, record().await);
            let user = revoked.with_context(|| format!("cannot revoke a kubeconfig of {place}"))?;
            recorded.with_context(|| {
                format!("{name} is revoked, but a restore of etcd would revive it; run this command again")
            })?;
            let note = format!("revoked the kubeconfig of {name}");
            management.record(cluster, "UserRevoked", note).await;
            let caveat = match user.role.as_str() {
                "admin" => {
                    " An admin can create other credentials; if it was stolen, see docs/guide/kubeconfigs.md."
                }
                _ => "",
            };
            return Ok(Screen::new().say(&format!("Revoked {name}.{caveat}"))?);
        }
        let Some((name, role)) = self.user.as_ref().zip(self.role) else {
            let all = users.list().await;
            return self
                .print(all.with_context(|| format!("cannot list the kubeconfigs of {place}"))?);
        };
        let role = match role {
            Role::Admin => users::Role::Admin,
            Role::View => users::Role::View,
        };
        let created = users
            .create(name, role, self.expires.unwrap_or(DEFAULT_LIFETIME))
            .await;
        let (user, token) =
            created.with_context(|| format!("cannot create a kubeconfig for {place}"))?;
        let context = format!("{name}@{}", cluster.name_any());
        if let Err(error) = destination.deliver(&admin.with_token(&token).text(), &context) {
            // Nobody has the token, and its name would block the next attempt.
            users.revoke(name).await.ok();
            return Err(error);
        }
        if let Err(error) = record().await {
            Screen::remark(&format!(
                "A restore of etcd will revoke it, because it cannot be recorded: {error}"
            ));
        }
        let (role, expires) = (&user.role, user.expires.unwrap_or_default());
        let note =
            format!("created a kubeconfig for {name} with the role {role}, until {expires:.0}");
        management.record(cluster, "UserCreated", note).await;
        let summary = format!("It has the role {role}, and expires at {expires:.0}.");
        match destination.is_standard_output() {
            true => Screen::remark(&summary),
            false => Screen::new().say(&summary)?,
        }
        Ok(())
    }

    fn print(&self, users: Vec<User>) -> anyhow::Result<()> {
        let now = Timestamp::now();
        let listed = Vec::from_iter(users.into_iter().map(|user| Listed {
            state: if user.is_valid(now) {
                State::Valid
            } else {
                State::Expired
            },
            user,
        }));
        let titles = ["NAME", "ROLE", "STATE", "EXPIRES", "CREATED"];
        let rows = Vec::from_iter(listed.iter().map(row));
        self.output
            .format
            .print(&listed, |width| match rows.is_empty() {
                true => vec![Line(vec![Span::from(
                    "No personal kubeconfigs. Create one with --user NAME --role view.",
                )])],
                false => tree::set(&titles, &rows, width),
            })
    }
}

fn row(Listed { state, user }: &Listed) -> Branch {
    let time = |time: Option<Timestamp>| {
        Span::new(Tone::Plain, time.map_or_default(|it| format!("{it:.0}")))
    };
    Branch {
        name: Span::new(Tone::Plain, printable(&user.name)),
        cells: vec![
            Span::new(Tone::Plain, printable(&user.role)),
            match state {
                State::Valid => Span::new(Tone::Good, "Valid"),
                State::Expired => Span::new(Tone::Faint, "Expired"),
            },
            time(user.expires),
            time(user.created),
        ],
        ..Branch::default()
    }
}
