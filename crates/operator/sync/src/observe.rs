//! Reads the repository and the API, and checks a commit completely without changing anything.

use std::sync::Arc;

use k8s_openapi::api::core::v1::Secret;
use kube::{Client, ResourceExt};
use nico_api::GitSync;
use nico_api::git_sync::AcceptedCommit;
use nico_api::names::{CommitId, GitUrl};
use nico_api::reason::SyncReason;
use nico_api::references::LocalReference;
use nico_git::{Credentials, SigningKey};
use nico_sops::Keys;

use crate::admission::Rules;
use crate::controller::Settings;
use crate::dry_run::{self, DryRun};
use crate::flake_source::{self, Defaults};
use crate::object::{Key, Kind, Objects};
use crate::observed::{Checked, Observed};
use crate::repository::{Failure, LOOKUP_TIMEOUT, Snapshots, Source};
use crate::{client, erasure, manifests};

pub(crate) struct Observer {
    pub(crate) client: Client,
    pub(crate) settings: Settings,
    pub(crate) snapshots: Snapshots,
}

/// The validated spec of a GitSync, with the content of its Secrets.
struct Inputs {
    source: Source,
    credentials: Credentials,
    keys: Keys,
}

/// A commit, and the means to check that its reference still names it.
pub(crate) struct Head {
    url: GitUrl,
    reference: String,
    credentials: Credentials,
    commit: CommitId,
}

impl Head {
    pub(crate) async fn is_current(&self) -> bool {
        let lookup = nico_git::resolve(
            &self.url,
            flake_source::named(&self.reference),
            &self.credentials,
            LOOKUP_TIMEOUT,
        );
        lookup.await.is_ok_and(|it| it == self.commit)
    }
}

impl Observer {
    pub(crate) fn head(&self, observed: &Observed) -> Option<Head> {
        let inputs = self.inputs(&observed.sync, observed.live.as_ref()?).ok()?;
        Some(Head {
            url: inputs.source.url,
            reference: observed.sync.spec.reference.clone(),
            credentials: inputs.credentials,
            commit: observed.head.clone()?,
        })
    }

    pub(crate) async fn observe(&self, sync: GitSync) -> Observed {
        let mut observed = Observed {
            live: None,
            head: None,
            latest: Err(Failure::new(SyncReason::InvalidSpec, "")),
            fallback: None,
            sync,
        };
        observed.latest = self.check_latest(&mut observed).await;
        observed
    }

    /// Checks the latest commit. If it cannot be applied, also checks the one that was accepted before.
    async fn check_latest(&self, observed: &mut Observed) -> Result<Checked, Failure> {
        let sync = &observed.sync;
        let live = &*observed
            .live
            .insert(dry_run::list(&self.client, sync).await?);
        let inputs = self.inputs(sync, live)?;
        let (url, reference) = (&inputs.source.url, &sync.spec.reference);
        let name = flake_source::named(reference);
        let latest = match nico_git::resolve(url, name, &inputs.credentials, LOOKUP_TIMEOUT).await {
            Ok(head) => {
                self.check(sync, &inputs, live, observed.head.insert(head))
                    .await
            }
            Err(error) => Err(match Failure::from(error) {
                failure
                    if failure.reason == SyncReason::ReferenceNotFound
                        && accepted(sync).is_none() =>
                {
                    Failure::new(
                        SyncReason::WaitingForPush,
                        format!("waiting for the first push to {reference} at {url}"),
                    )
                }
                failure => failure,
            }),
        };
        let previous = accepted(sync).and_then(|it| it.commit.parse::<CommitId>().ok());
        let is_applicable = latest
            .as_ref()
            .is_ok_and(|it| it.unapproved_erasures(sync).is_empty());
        if let Some(previous) = previous
            .as_ref()
            .filter(|it| !is_applicable && Some(*it) != observed.head.as_ref())
        {
            observed.fallback = self.check(sync, &inputs, live, previous).await.ok();
        }
        let used = Vec::from_iter(observed.head.iter().chain(&previous));
        self.snapshots
            .retain(&sync.uid().unwrap_or_default(), &inputs.source, &used);
        latest
    }

    fn inputs(&self, sync: &GitSync, live: &Objects) -> Result<Inputs, Failure> {
        let invalid = |message: String| Failure::new(SyncReason::InvalidSpec, message);
        let spec = &sync.spec;
        if sync.namespace().is_some_and(|it| it.starts_with("kube-")) {
            return Err(invalid(
                "a system namespace contains the server's logins and cannot be synced; use another"
                    .to_owned(),
            ));
        }
        let url: GitUrl = spec
            .git_repo
            .parse()
            .map_err(|error| invalid(format!("gitRepo is invalid: {error}")))?;
        if url.is_file() && !self.settings.allow_file_urls {
            return Err(invalid(format!(
                "{url} is a file URL, which the server does not allow; use https or ssh, or start the server with \
                 NIO_ALLOW_FILE_URLS=true"
            )));
        }
        let signer = |(index, key): (usize, &String)| {
            SigningKey::parse(key).ok_or_else(|| {
                invalid(format!("verify.publicKeys[{index}] is neither an SSH public key nor an armored OpenPGP public key"))
            })
        };
        let signers = spec
            .verify
            .as_ref()
            .map(|it| it.public_keys.iter().enumerate().map(signer).collect());
        let missing = |message: String| Failure::new(SyncReason::SecretNotFound, message);
        let secret = |field: &str, reference: &LocalReference| {
            let secret = live.get(&Key::new(Kind::Secret, &reference.name)).cloned();
            secret
                .and_then(|it| serde_json::from_value::<Secret>(it).ok())
                .ok_or_else(|| {
                    missing(format!(
                        "Secret {} from {field} does not exist; create it or fix {field}",
                        reference.name
                    ))
                })
        };
        let credentials = match &spec.credentials_ref {
            Some(reference) => Credentials::from_secret(&secret("credentialsRef", reference)?)
                .map_err(|error| missing(error.to_string()))?,
            None => Credentials::Anonymous,
        };
        let keys = match &spec.decryption {
            Some(it) => Keys::from_text(&client::secrets::age_keys(&secret(
                "decryption.secretRef",
                &it.secret_ref,
            )?)),
            None => Keys::default(),
        };
        let source = Source {
            url,
            path: manifests::normalize(&spec.path),
            signers: signers.transpose()?,
        };
        Ok(Inputs {
            source,
            credentials,
            keys,
        })
    }

    async fn check(
        &self,
        sync: &GitSync,
        inputs: &Inputs,
        live: &Arc<Objects>,
        commit: &CommitId,
    ) -> Result<Checked, Failure> {
        let uid = sync.uid().unwrap_or_default();
        let snapshot = self
            .snapshots
            .get(&uid, &inputs.source, commit, &inputs.credentials)
            .await?;
        let files = &snapshot.files;
        if files.is_empty() && accepted(sync).is_none() {
            let (commit, path) = (commit.short(), &sync.spec.path);
            let message =
                format!("waiting for a push with manifests: commit {commit} has none in {path:?}");
            return Err(Failure::new(SyncReason::WaitingForPush, message));
        }
        // Git has no empty directories, so the removal of the last Machine also removes the directory.
        let inventory = sync.status.as_ref().map_or(&[][..], |it| &it.inventory);
        let is_last = inventory.len() <= 1 && inventory.iter().all(|it| it.starts_with("Machine/"));
        if files.is_empty() && !is_last {
            let error = format!(
                "{}: the directory is missing or has no manifests; if they have moved, run `nico sync enable --path DIRECTORY`; \
                 to remove all objects, keep an empty .yaml file there",
                sync.spec.path
            );
            return Err(Failure::invalid(commit, vec![error]));
        }
        let manifests = manifests::read(files, Some(&inputs.keys)).map_err(|errors| {
            Failure::invalid(commit, errors.iter().map(ToString::to_string).collect())
        })?;
        let repository = self.settings.default_git_repo.as_deref();
        let needs_default_branch = manifests.iter().any(|it| {
            Kind::parse(it.object["kind"].as_str().unwrap_or_default()).is_some_and(Kind::has_flake)
                && flake_source::needs_default_branch(&it.object["spec"], &sync.spec, repository)
        });
        let default_branch = match accepted(sync).filter(|it| it.commit == commit.as_str()) {
            Some(accepted) if accepted.default_branch.is_some() => accepted.default_branch.clone(),
            _ if needs_default_branch => {
                nico_git::default_branch(&inputs.source.url, &inputs.credentials, LOOKUP_TIMEOUT)
                    .await?
            }
            _ => None,
        };
        let defaults = Defaults {
            repository,
            branch: default_branch.as_deref(),
        };
        let rules = Rules {
            sync,
            live,
            commit,
            defaults,
        };
        let DryRun {
            inventory,
            changes,
            after,
        } = dry_run::run(&self.client, &rules, files, manifests).await?;
        Ok(Checked {
            accepted: AcceptedCommit {
                commit: commit.to_string(),
                source: source(sync),
                default_branch,
            },
            subject: snapshot.subject.clone(),
            inventory,
            erasures: if changes.is_empty() {
                Vec::new()
            } else {
                erasure::caused(live, &after)
            },
            changes,
            after,
        })
    }
}

fn source(sync: &GitSync) -> String {
    format!(
        "{} {} {}",
        sync.spec.git_repo, sync.spec.reference, sync.spec.path
    )
}

/// Returns the commit that was accepted for the current repository, reference and path.
fn accepted(sync: &GitSync) -> Option<&AcceptedCommit> {
    sync.status
        .as_ref()?
        .accepted
        .as_ref()
        .filter(|it| it.source == source(sync))
}
