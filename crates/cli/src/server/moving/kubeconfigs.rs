//! The user's files during a move: the kubeconfigs for the server, and the key of its backups.

use std::fs;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Client, Config};
use nico_enrolment::kubeconfig::redirect;
use nico_files::write_private;
use nico_runtime::kubeconfig::CheckedKubeconfig;
use nico_runtime::server_status::MOVED_FILE;
use nico_server::access::AccessClient;
use nico_server::login::Role;
use nico_server::moving::RECOVERY_KEY_FILE;

use super::Arguments;
use crate::connection::{self, Management};
use crate::output::Screen;

const ADMIN_FILE: &str = "admin.kubeconfig";
/// The longest lifetime that the server allows.
const LIFETIME: Duration = Duration::from_hours(3650 * 24);

/// The kubeconfig with which the user reaches the server, wherever it runs.
pub(super) struct Credentials {
    /// A kubeconfig with one context.
    text: String,
    /// The data directory on this host.
    directory: PathBuf,
    /// The user's kubeconfigs outside that directory.
    files: Vec<PathBuf>,
}

impl Credentials {
    /// Finds the context that leads to `source`.
    pub(super) fn find(arguments: &Arguments, source: &Management) -> anyhow::Result<Self> {
        let (directory, files) = (
            arguments.data.path(),
            arguments.connection.kubeconfig_files(),
        );
        let of_file = |file: &PathBuf| {
            let mut all = Kubeconfig::read_from(file).ok()?;
            let is_source =
                |url: &String| url.trim_end_matches('/') == source.url.trim_end_matches('/');
            all.clusters
                .retain(|it| it.cluster.iter().flat_map(|it| &it.server).any(is_source));
            let cluster = &all.clusters.first()?.name;
            let contexts = all
                .contexts
                .iter()
                .filter(|it| it.context.iter().any(|it| it.cluster == *cluster));
            let context = contexts
                .max_by_key(|it| Some(&it.name) == all.current_context.as_ref())?
                .clone();
            all.auth_infos.retain(|it| {
                context
                    .context
                    .iter()
                    .any(|context| context.user.as_ref() == Some(&it.name))
            });
            (all.current_context, all.contexts) = (Some(context.name.clone()), vec![context]);
            serde_saphyr::to_string(&all).ok()
        };
        let local = [
            directory.join(ADMIN_FILE),
            super::super::searched_directory().join(ADMIN_FILE),
        ];
        let text = files.iter().chain(&local).find_map(of_file);
        let text = text.filter(|it| redirect(it, it, "").is_some());
        let text = text.context(
            "cannot move the server: use a kubeconfig that it has issued, with its CA inside",
        )?;
        Ok(Self {
            text,
            directory,
            files,
        })
    }

    /// Uses the kubeconfig in the data directory.
    pub(super) fn without_server(arguments: &Arguments) -> Option<Self> {
        let directory = arguments.data.path();
        Some(Self {
            text: fs::read_to_string(directory.join(ADMIN_FILE)).ok()?,
            files: arguments.connection.kubeconfig_files(),
            directory,
        })
    }

    /// Whether the data directory on this host is that of the server, or was before an earlier move.
    pub(super) fn is_local(&self) -> bool {
        let own = fs::read_to_string(self.directory.join(ADMIN_FILE));
        own.is_ok_and(|own| redirect(&own, &self.text, "").is_some())
    }

    /// Returns a client for the server at `url`.
    pub(super) async fn client(&self, url: &str) -> anyhow::Result<Client> {
        let kubeconfig = Kubeconfig::from_yaml(&self.at(url))?;
        connection::client(
            Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await?,
        )
    }

    fn at(&self, url: &str) -> String {
        redirect(&self.text, &self.text, url).unwrap_or_default()
    }

    /// Replaces the kubeconfig of an encrypted data directory, which works only on the server's host.
    pub(super) async fn make_portable(&mut self, source: &Management) -> anyhow::Result<()> {
        let is_encrypted = self.is_local() && self.directory.join("objects/key.age").exists();
        if is_encrypted {
            let name = format!("moved-{}", jiff::Timestamp::now().strftime("%Y%m%d-%H%M%S"));
            let access = AccessClient::new(source.client.clone(), &source.url);
            self.text = access
                .create(&name, Role::Admin, LIFETIME)
                .await?
                .kubeconfig;
            CheckedKubeconfig::parse(&self.text)
                .context("cannot use the kubeconfig that the server has issued")?;
        }
        Ok(())
    }

    pub(super) fn recovery_key(&self) -> PathBuf {
        self.directory.join(RECOVERY_KEY_FILE)
    }

    /// Stores the key without which the backups on the other nodes are of no use.
    pub(super) fn keep_recovery_key(&self, key: &str) -> anyhow::Result<()> {
        ensure!(
            self.is_local() || !self.directory.join(ADMIN_FILE).exists(),
            "{} belongs to another server; name a directory for the kubeconfig and the key of the backups with --data",
            self.directory.display()
        );
        fs::DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(&self.directory)?;
        write(&self.recovery_key(), key)
    }

    /// Makes the user's commands reach the server at `url`.
    pub(super) fn redirect(&self, url: &str) -> anyhow::Result<()> {
        redirect_all(&self.files, &self.text, url);
        // A directory with objects is that of the old server, which records its departure itself.
        if !self.directory.join("objects").exists() {
            write(&self.directory.join(MOVED_FILE), url)?;
        }
        write(&self.directory.join(ADMIN_FILE), &self.at(url))
    }
}

fn write(file: &Path, text: &str) -> anyhow::Result<()> {
    write_private(file, text.as_bytes()).with_context(|| format!("cannot write {}", file.display()))
}

/// Points every entry in `files` that has the CA of the kubeconfig `like` at `url`.
pub(in crate::server) fn redirect_all(files: &[PathBuf], like: &str, url: &str) {
    for file in files {
        let redirected = fs::read_to_string(file)
            .ok()
            .and_then(|it| redirect(&it, like, url));
        if let Some(Err(error)) = redirected.map(|text| write(file, &text)) {
            Screen::remark(&format!("warning: {error:#}; change its server to {url}"));
        }
    }
}
