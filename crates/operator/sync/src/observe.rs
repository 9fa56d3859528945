//! Reads the repository and the API, and checks a commit completely without changing anything.

use k8s_openapi::api::core::v1::Secret;
use kube::api::ListParams;
use kube::core::Status;
use kube::{Client, ResourceExt};
use nico_api::GitSync;
use nico_api::git_sync::AcceptedCommit;
use nico_api::names::{CommitId, GitUrl};
use nico_api::reason::SyncReason;
use nico_api::references::LocalReference;
use nico_git::{Credentials, SigningKey};
use nico_sops::Keys;
use serde_json::{Value, json};

use crate::admission::{Rules, Violation};
use crate::controller::Settings;
use crate::flake_source::{self, Defaults};
use crate::object::{self, Key, Kind, Objects};
use crate::observed::{Change, Checked, Observed};
use crate::repository::{Failure, LOOKUP_TIMEOUT, Snapshots, Source};
use crate::{client, erasure, execute, manifests, patch};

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

impl Observer {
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
        let live = &*observed.live.insert(self.list(sync).await?);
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

    async fn list(&self, sync: &GitSync) -> Result<Objects, Failure> {
        let mut objects = Objects::new();
        for kind in Kind::ALL {
            let api = kind.api(&self.client, &sync.namespace().unwrap_or_default());
            let list = api.list(&ListParams::default()).await;
            for object in list
                .map_err(|error| execute::failure(&format!("list the {kind:?} objects"), &error))?
            {
                objects.insert(
                    Key::new(kind, &object.name_any()),
                    essentials(kind, json!(object)),
                );
            }
        }
        Ok(objects)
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
        live: &Objects,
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
        let (desired, mut violations) = Rules {
            sync,
            live,
            commit,
            defaults,
        }
        .admit(manifests);

        let (namespace, mut changes, mut after) = (
            sync.namespace().unwrap_or_default(),
            Vec::new(),
            live.clone(),
        );
        for (key, desired) in &desired {
            let current = live.get(key);
            // An object that is being deleted is recreated once it is gone.
            let write = patch::write(key.kind, &desired.object, current)
                .filter(|_| !current.is_some_and(object::is_being_deleted));
            let Some(write) = write else { continue };
            match execute::write(&self.client, &namespace, key, &write, true).await {
                Ok(result) => {
                    let result = essentials(key.kind, json!(result));
                    let fields =
                        current.map(|current| patch::differences(current, &result, &write));
                    if fields.as_ref().is_none_or(|fields| !fields.is_empty()) {
                        changes.push(Change {
                            key: key.clone(),
                            write,
                            fields,
                        });
                        after.insert(key.clone(), result);
                    }
                }
                Err(kube::Error::Api(status)) if [400, 413, 422].contains(&status.code) => {
                    violations.extend(causes(key.kind, &status).into_iter().map(
                        |(field, problem)| Violation {
                            origin: desired.origin.clone(),
                            field,
                            message: format!("{key}: {problem}"),
                        },
                    ));
                }
                Err(error) => return Err(execute::failure(&format!("dry-run {key}"), &error)),
            }
        }
        if !violations.is_empty() {
            let located = violations
                .into_iter()
                .map(|it| (manifests::locate(files, &it.origin, &it.field), it.message));
            let mut errors = Vec::from_iter(located);
            errors.sort();
            let errors = errors
                .iter()
                .map(|(origin, message)| format!("{origin}: {message}"));
            return Err(Failure::invalid(commit, errors.collect()));
        }
        Ok(Checked {
            accepted: AcceptedCommit {
                commit: commit.to_string(),
                source: source(sync),
                default_branch,
            },
            subject: snapshot.subject.clone(),
            inventory: desired.into_keys().collect(),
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

/// Drops the large fields that a sync does not need, and adds the type, which the items of a list can lack.
fn essentials(kind: Kind, mut object: Value) -> Value {
    let resource = kind.resource();
    (object["apiVersion"], object["kind"]) = (resource.api_version.into(), resource.kind.into());
    for (parent, field) in [("metadata", "managedFields"), ("status", "nixFacterResult")] {
        if let Some(Value::Object(fields)) = object.get_mut(parent) {
            fields.shift_remove(field);
        }
    }
    object
}

/// Returns the path and the description of each field that the API server rejected. The server's messages quote
/// values, or even the whole patch, so they are not used for a Secret.
fn causes(kind: Kind, status: &Status) -> Vec<(String, String)> {
    let message = status
        .message
        .rsplit_once("strict decoding error")
        .map(|(_, rest)| rest.replace('\\', ""));
    let unknown = message
        .iter()
        .flat_map(|it| it.split("unknown field \"").skip(1));
    let unknown = unknown.filter_map(|rest| rest.split('"').next());
    let mut causes =
        Vec::from_iter(unknown.map(|field| (field.to_owned(), format!("unknown field {field}"))));
    if causes.is_empty() {
        // A cause without a field only says that further rules were skipped.
        let details = status.details.iter().flat_map(|it| &it.causes);
        let details = details.filter(|it| {
            !it.message
                .contains("some validation rules were not checked")
        });
        causes.extend(details.map(|cause| {
            let problem = match kind {
                Kind::Secret => format!("the API server rejects this field ({})", cause.reason),
                _ => cause.message.clone(),
            };
            (cause.field.clone(), format!("{}: {problem}", cause.field))
        }));
    }
    if causes.is_empty() {
        causes.push((
            String::new(),
            match kind {
                Kind::Secret => format!(
                    "the API server rejects it ({}); check the types of its fields",
                    status.reason
                ),
                _ => status.message.clone(),
            },
        ));
    }
    causes
}
