//! Handles the forms of the web UI. A form that fails is shown again, with its input.

use std::net::IpAddr;
use std::sync::Arc;

use axum::Extension;
use axum::extract::{FromRequest, FromRequestParts, Path, RawForm, Request, State};
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::{IntoResponse, Redirect, Response};
use jiff::Timestamp;
use kube::api::PostParams;
use kube::{Api, ResourceExt};
use nico_api::etcd_backup::Trigger;
use nico_api::names::MachineName;
use nico_api::{EtcdBackup, GitSync, KubernetesCluster, git_sync, netboot};
use nico_cluster_plan::plan::rollback;
use nico_cluster_plan::plan::rollback::Proposal;
use nico_enrolment::edits::{self, Editable, edit};
use nico_enrolment::{Destination, Error, Fleet, kubeconfig};
use nico_runtime::causes::chain;
use nico_runtime::events::Events;

use super::components::path;
use super::draft::Draft;
use super::error::RequestError;
use super::session::Session;
use super::state::{WebUi, is_cached};
use super::{creation, removal, revisions, route};
use crate::audit::TARGET;

/// The reporting controller of the Events that the web UI publishes.
pub(super) const REPORTER: &str = "nico-page";

const INVITATION_SECONDS: u32 = 3600;

/// Makes `ssh` fail before it connects. Adding a host would otherwise fall back on the SSH keys of the user who
/// runs the server, which a web session must not be able to use.
const WITHOUT_OWN_SSH: [&str; 4] = ["-F", "/dev/null", "-oBatchMode=yes", "-oProxyCommand=false"];

/// A form that an administrator has submitted with a valid CSRF token.
pub(super) struct Submission {
    ui: Arc<WebUi>,
    session: Session,
    fields: Draft,
}

impl FromRequest<Arc<WebUi>> for Submission {
    type Rejection = Response;

    async fn from_request(request: Request, ui: &Arc<WebUi>) -> Result<Self, Response> {
        let (mut head, body) = request.into_parts();
        let session = Session::from_request_parts(&mut head, ui).await;
        let session = session.map_err(IntoResponse::into_response)?;
        let form = RawForm::from_request(Request::from_parts(head, body), ui).await;
        let RawForm(body) = form.map_err(IntoResponse::into_response)?;
        let fields = Draft::parse(&String::from_utf8_lossy(&body));
        let authorized = session.authorize_change(fields.field("csrf"));
        authorized.map_err(IntoResponse::into_response)?;
        Ok(Self {
            ui: ui.clone(),
            session,
            fields,
        })
    }
}

pub(super) async fn on_machine(
    Path((namespace, name)): Path<(String, String)>,
    form: Submission,
) -> Response {
    let result = form.change_machine(&namespace, &name).await;
    form.answer(
        &path("machines", &namespace, &name),
        &["reboot", "remove", "power-off", "power-cycle"],
        result,
    )
    .await
}

pub(super) async fn on_cluster(
    Path((namespace, name)): Path<(String, String)>,
    form: Submission,
) -> Response {
    let result = form.change_cluster(&namespace, &name).await;
    form.answer(
        &path("clusters", &namespace, &name),
        &["approve", "rollback", "end-rollback"],
        result,
    )
    .await
}

pub(super) async fn on_add(form: Submission) -> Response {
    let result = match form.fields.field("action") {
        "invite" => form.invite(INVITATION_SECONDS).await,
        "end-invitation" => form.invite(0).await,
        _ => form.add().await,
    };
    form.answer("/ui/add", &[], result).await
}

pub(super) async fn on_repository(form: Submission) -> Response {
    let result = match form.fields.field("action") {
        "download" => form.download_repository(),
        "push" => form.push_repository().await,
        _ => form.create_repository().await,
    };
    form.answer("/ui/repository", &[], result).await
}

pub(super) async fn on_access(Extension(address): Extension<IpAddr>, form: Submission) -> Response {
    let result = form.change_access(address).await;
    form.answer("/ui/access", &["revoke", "end"], result).await
}

pub(super) async fn on_sync(
    State(ui): State<Arc<WebUi>>,
    Path((namespace, name)): Path<(String, String)>,
    form: Submission,
) -> Result<Redirect, RequestError> {
    let syncs = ui.snapshot().await.syncs;
    syncs.get(&namespace, &name).ok_or(RequestError::NotFound)?;
    let api: Api<GitSync> = Api::namespaced(form.session.client(&ui), &namespace);
    edits::reconcile(&api, &name).await?;
    Ok(Redirect::to("/ui/"))
}

fn redirect(path: &str) -> Response {
    Redirect::to(path).into_response()
}

fn attachment(file: &str, media_type: &str, content: impl IntoResponse) -> Response {
    let file = format!("attachment; filename=\"{file}\"");
    let headers = [(CONTENT_TYPE, media_type), (CONTENT_DISPOSITION, &file)];
    (headers, content).into_response()
}

impl Submission {
    /// Shows the form again if it failed. It is at `base`, or below it for the actions in `confirmed`.
    async fn answer(
        &self,
        base: &str,
        confirmed: &[&str],
        result: Result<Response, RequestError>,
    ) -> Response {
        let path = match self.fields.field("action") {
            action if confirmed.contains(&action) => format!("{base}/{action}"),
            _ => base.to_owned(),
        };
        match result {
            Ok(response) => response,
            Err(error) => {
                route::show_again(&self.ui, &self.session, &path, &self.fields, error).await
            }
        }
    }

    async fn change_machine(&self, namespace: &str, name: &str) -> Result<Response, RequestError> {
        let Self {
            ui,
            session,
            fields,
        } = self;
        ui.snapshot()
            .await
            .machines
            .get(namespace, name)
            .ok_or(RequestError::NotFound)?;
        let fleet = open_fleet(ui, session, namespace).await?;
        let (api, labels) = (
            fleet.machines(),
            edits::parse_labels(fields.field("labels"))?,
        );
        let back = redirect(&path("machines", namespace, name));
        let (machine, reason, note) = match fields.field("action") {
            "accept" => {
                let new = fields.field("name").to_lowercase().parse::<MachineName>();
                let new = new.map_err(|error| Error::Refused(error.to_string()))?;
                fleet.accept(name, Some(&new), &labels).await?;
                ui.catch_up(|cache| {
                    cache
                        .machines
                        .get(namespace, name)
                        .is_none_or(|it| !it.is_pending())
                })
                .await;
                return Ok(redirect("/ui/"));
            }
            "blink" => return Ok(fleet.blink(name).await.map(|()| back)?),
            "label" => (
                edit(&api, name, |it| edits::relabel(it, &labels)).await?,
                "Labelled",
                format!("changed labels: {}", fields.field("labels")),
            ),
            action @ ("begin-maintenance" | "end-maintenance") => {
                let enable = action == "begin-maintenance";
                let machine = edits::set_maintenance(&api, name, enable).await?;
                (
                    machine,
                    "MaintenanceChanged",
                    format!("set maintenance to {enable}"),
                )
            }
            "trust" => {
                let fingerprint = fields.field("fingerprint");
                let machine = fleet.trust(name, fingerprint).await?;
                (
                    machine,
                    "HostKeyTrusted",
                    format!("trusted the host key {fingerprint}"),
                )
            }
            "reconcile" => (
                edits::reconcile(&api, name).await?,
                "ReconcileRequested",
                "requested a reconcile".to_owned(),
            ),
            "reboot" => {
                fields.confirm(name)?;
                let owned = name.to_owned();
                // A task, so that a blocked reboot is withdrawn even if the browser disconnects.
                let reboot = tokio::spawn(async move { fleet.reboot(&owned, false).await });
                reboot
                    .await
                    .map_err(|error| Error::Refused(chain(&error)))??;
                (
                    api.get(name).await?,
                    "RebootRequested",
                    "requested the reboot".to_owned(),
                )
            }
            action if action.starts_with("power-") => {
                return super::power::switch(fleet, name, fields)
                    .await
                    .map(|()| back);
            }
            "remove" => return self.remove(namespace, name).await,
            _ => return Err(RequestError::NotFound),
        };
        self.record(&machine, reason, &note).await;
        ui.catch_up(|cache| is_cached(&cache.machines, &machine))
            .await;
        Ok(back)
    }

    async fn remove(&self, namespace: &str, name: &str) -> Result<Response, RequestError> {
        let Self {
            ui,
            session,
            fields,
        } = self;
        fields.confirm(name)?;
        let plan = removal::plan(ui, session, namespace, name).await?;
        if (plan.premises().iter()).any(|(name, value)| fields.field(name) != value) {
            return Err(Error::Refused(format!(
                "nothing was changed: the cluster or the manifests of {name} have changed; confirm again"
            ))
            .into());
        }
        // A task, so that a browser that disconnects does not stop the removal after the push.
        let started = tokio::spawn(plan.start(ui.clone(), session.clone(), fields.clone())).await;
        started.map_err(|error| Error::Refused(chain(&error)))??;
        Ok(redirect("/ui/machines"))
    }

    async fn invite(&self, seconds: u32) -> Result<Response, RequestError> {
        let (namespace, services) = (
            self.fields.field("namespace"),
            self.ui.snapshot().await.netboot,
        );
        services
            .get(namespace, netboot::NAME)
            .ok_or(RequestError::NotFound)?;
        let fleet = open_fleet(&self.ui, &self.session, namespace).await?;
        let until = fleet.invite(seconds).await?.invited_until;
        self.ui
            .catch_up(|cache| {
                cache
                    .netboot_services()
                    .any(|it| it.1.invited_until == until)
            })
            .await;
        Ok(redirect("/ui/add"))
    }

    async fn add(&self) -> Result<Response, RequestError> {
        let destination = self.fields.field("address").parse::<Destination>();
        let destination = destination.map_err(|why| Error::Refused(why.to_owned()))?;
        let fleet = open_fleet(&self.ui, &self.session, "default").await?;
        if let Some(password) = self.fields.0.get("password").filter(|it| !it.is_empty()) {
            fleet
                .authorize_with_password(&destination, password)
                .await?;
        }
        let machine = match fleet
            .add(&destination, None, &WITHOUT_OWN_SSH.map(str::to_owned))
            .await
        {
            Err(Error::Program { .. }) => Err(Error::Refused(format!(
                "{} does not accept NICO's SSH key for root. Enter a password, run `nico machines add` in a terminal, \
                 which uses your own SSH access, or authorize this key on the host: {}",
                destination.host,
                fleet.public_key().await?
            ))),
            result => result,
        }?;
        self.ui
            .catch_up(|cache| is_cached(&cache.machines, &machine))
            .await;
        Ok(match machine.is_pending() {
            true => redirect("/ui/"),
            false => redirect(&path("machines", "default", &machine.name_any())),
        })
    }

    async fn create_repository(&self) -> Result<Response, RequestError> {
        let fleet = open_fleet(&self.ui, &self.session, creation::NAMESPACE).await?;
        creation::start(&self.ui, fleet, &self.fields).await?;
        Ok(redirect("/ui/repository"))
    }

    async fn push_repository(&self) -> Result<Response, RequestError> {
        creation::push(&self.ui, &self.session, &self.fields).await?;
        Ok(redirect("/ui/"))
    }

    fn download_repository(&self) -> Result<Response, RequestError> {
        let created = creation::result(&self.ui)?;
        let file = format!("{}.tar", creation::DIRECTORY);
        Ok(attachment(
            &file,
            "application/x-tar",
            created.archive.clone(),
        ))
    }

    async fn change_cluster(&self, namespace: &str, name: &str) -> Result<Response, RequestError> {
        let Self {
            ui,
            session,
            fields,
        } = self;
        let snapshot = ui.snapshot().await;
        let cached = snapshot
            .clusters
            .get(namespace, name)
            .ok_or(RequestError::NotFound)?;
        let api: Api<KubernetesCluster> = Api::namespaced(session.client(ui), namespace);
        let mut response = redirect(&path("clusters", namespace, name));
        let (cluster, reason, note) = match fields.field("action") {
            "pause" => (
                edits::set_paused(&api, name, true).await?,
                "Paused",
                "paused the cluster".to_owned(),
            ),
            "resume" => (
                edits::set_paused(&api, name, false).await?,
                "Resumed",
                "resumed the cluster".to_owned(),
            ),
            "reconcile" => {
                let cluster = edits::reconcile(&api, name).await?;
                let sync = git_sync::managed_by(&cluster.metadata);
                if let Some(sync) = sync.filter(|it| snapshot.syncs.get(namespace, it).is_some()) {
                    let syncs: Api<GitSync> = Api::namespaced(session.client(ui), namespace);
                    edits::reconcile(&syncs, sync).await?;
                }
                (
                    cluster,
                    "ReconcileRequested",
                    "requested a reconcile and a retry".to_owned(),
                )
            }
            "kubeconfig" => {
                let cluster = api.get(name).await?;
                let text = kubeconfig::fetch(&ui.client, &cluster).await?.text();
                response = attachment(&format!("{name}.kubeconfig"), "application/yaml", text);
                (
                    cluster,
                    "KubeconfigDownloaded",
                    "downloaded the kubeconfig".to_owned(),
                )
            }
            "backup" => {
                let backup = EtcdBackup::request(cached, Trigger::Manual, Timestamp::now());
                let backups: Api<EtcdBackup> = Api::namespaced(session.client(ui), namespace);
                match backups.create(&PostParams::default(), &backup).await {
                    // A second click in the same second.
                    Err(kube::Error::Api(status)) if status.code == 409 => {}
                    created => drop(created?),
                }
                response = redirect(&(path("clusters", namespace, name) + "/backups"));
                (
                    api.get(name).await?,
                    "BackupRequested",
                    "requested a backup of etcd".to_owned(),
                )
            }
            "approve" => super::approval::give(&api, name, fields).await?,
            "compare" => return Ok(revisions::compare(ui, cached).map(|()| response)?),
            "rollback" => {
                fields.confirm(name)?;
                let pin = propose_rollback(&api.get(name).await?, fields)?.rollback;
                if [&*pin.commit, &*pin.instead_of]
                    != [fields.field("commit"), fields.field("instead-of")]
                {
                    return Err(Error::Refused(format!(
                        "nothing was changed: {name} has another commit by now; confirm again"
                    ))
                    .into());
                }
                let cluster = edits::set_rollback(&api, name, Some(&pin)).await?;
                (
                    cluster,
                    "RollbackRequested",
                    format!("requested a rollback to {}", pin.commit),
                )
            }
            "end-rollback" => {
                fields.confirm(name)?;
                (
                    edits::set_rollback(&api, name, None).await?,
                    "RollbackCanceled",
                    "canceled the rollback".to_owned(),
                )
            }
            _ => return Err(RequestError::NotFound),
        };
        self.record(&cluster, reason, &note).await;
        ui.catch_up(|cache| is_cached(&cache.clusters, &cluster))
            .await;
        Ok(response)
    }

    async fn change_access(&self, address: IpAddr) -> Result<Response, RequestError> {
        let (name, user) = (self.fields.field("name"), self.session.user());
        self.fields.confirm(name)?;
        match self.fields.field("action") {
            "revoke" => {
                let (ui, token, name, user) = (
                    self.ui.clone(),
                    self.session.token.clone(),
                    name.to_owned(),
                    user.to_owned(),
                );
                // A task, so that a browser that disconnects leaves no revocation half done.
                let revoke = async move {
                    ui.access
                        .revoke_for_session(&token, &user, address, name)
                        .await
                };
                let revocation = tokio::spawn(revoke)
                    .await
                    .map_err(|error| Error::Refused(chain(&error)))?;
                if let Some(cause) = revocation.map_err(Error::Refused)?.unsaved {
                    let message = format!(
                        "the revocation is in effect, but a restart would undo it: {cause}"
                    );
                    return Err(Error::Refused(message).into());
                }
            }
            "end" => {
                let sessions = self.ui.sessions.list().await?;
                let ended = sessions
                    .iter()
                    .find(|it| it.id == name)
                    .ok_or(RequestError::NotFound)?;
                self.ui.sessions.end(ended).await;
                tracing::info!(target: TARGET, user, %address, session = name, "session ended");
            }
            _ => return Err(RequestError::NotFound),
        }
        Ok(redirect("/ui/access"))
    }

    /// Publishes an Event whose note starts with the session's user.
    async fn record(&self, object: &impl Editable, reason: &'static str, action: &str) {
        let events = Events::new(self.session.client(&self.ui), REPORTER);
        edits::record(
            &events,
            object,
            reason,
            format!("{} {action}", self.session.user()),
        )
        .await;
    }
}

/// Opens the machines of a namespace for the session's user.
pub(super) async fn open_fleet(
    ui: &WebUi,
    session: &Session,
    namespace: &str,
) -> Result<Fleet, Error> {
    let fleet = Fleet::open(session.client(ui), namespace, REPORTER).await?;
    Ok(fleet.on_behalf_of(session.user()))
}

/// Checks that a cluster can return to the commit in the field `to`, as `nico rollback` does. Changes nothing.
pub(super) fn propose_rollback(
    cluster: &KubernetesCluster,
    fields: &Draft,
) -> Result<Proposal, Error> {
    let refused =
        |why: String| Error::Refused(format!("cannot roll back {}: {why}", cluster.name_any()));
    if cluster.metadata.deletion_timestamp.is_some() {
        return Err(refused("it is being deleted".to_owned()));
    }
    let to = Some(fields.field("to")).filter(|it| !it.is_empty());
    let proposal = rollback::propose(cluster, to).map_err(refused)?;
    match proposal.danger(cluster) {
        Some(danger) => Err(refused(format!(
            "{danger}; push a fix instead, or back up etcd and run `nico rollback --allow-downgrade`"
        ))),
        None => Ok(proposal),
    }
}
