//! The user's side of network boot: invitations, the token of USB sticks, and machines that have booted again.

use std::time::Duration;

use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use kube::api::{DeleteParams, ObjectMeta, Patch, PatchParams};
use kube::runtime::wait::await_condition;
use kube::{Api, ResourceExt};
use nico_api::names::MachineName;
use nico_api::netboot::{NAME, Service, TOKEN, keys};
use nico_api::{Machine, labels};
use rand::distr::{Alphanumeric, SampleString};
use serde_json::json;
use tokio::time::timeout;

use super::{Fleet, acceptance};
use crate::edits::{self, LabelChanges};
use crate::error::Error;

/// The time in which a running operator answers, or one that has just started.
const OPERATOR_TIMEOUT: Duration = Duration::from_secs(5);

impl Fleet {
    /// Returns the state of the network boot service of the namespace.
    ///
    /// # Errors
    /// If network boot is off.
    pub async fn netboot(&self) -> Result<Service, Error> {
        self.await_netboot(|it| it.url.is_some()).await
    }

    /// Lets unknown machines boot from the network for a number of seconds. Zero ends an invitation.
    ///
    /// # Errors
    /// If network boot is off.
    pub async fn invite(&self, seconds: u32) -> Result<Service, Error> {
        self.netboot().await?;
        self.request_invitation(Some(seconds)).await?;
        let confirmed = self.await_netboot(|it| it.invite.is_none()).await;
        if confirmed.is_err() {
            // Otherwise the invitation would begin whenever network boot is next turned on.
            self.request_invitation(None).await?;
        }
        confirmed
    }

    /// Returns the token that lets a machine boot without an invitation. Its Secret is created on first use.
    ///
    /// # Errors
    /// If the Secret cannot be created or read.
    pub async fn stick_token(&self) -> Result<String, Error> {
        let secrets: Api<Secret> = Api::namespaced(self.client.clone(), &self.namespace);
        let secret = Secret {
            metadata: ObjectMeta {
                name: Some(NAME.to_owned()),
                ..ObjectMeta::default()
            },
            string_data: Some(
                [(
                    TOKEN.to_owned(),
                    Alphanumeric.sample_string(&mut rand::rng(), 32),
                )]
                .into(),
            ),
            ..Secret::default()
        };
        let secret = match secrets.create(&edits::post_params(), &secret).await {
            Err(kube::Error::Api(status)) if status.code == 409 => secrets.get(NAME).await?,
            created => created?,
        };
        let token = secret
            .data
            .and_then(|mut it| String::from_utf8(it.remove(TOKEN)?.0).ok());
        let token = token.filter(|it| {
            (1..=64).contains(&it.len()) && it.bytes().all(|it| it.is_ascii_alphanumeric())
        });
        token.ok_or_else(|| {
            Error::Refused(format!(
                "Secret {NAME} has no valid token; delete it, and try again"
            ))
        })
    }

    /// Returns the Machine `name` if `pending` is the same machine after another boot.
    pub(super) async fn earlier_boot(
        &self,
        pending: &Machine,
        name: Option<&MachineName>,
    ) -> Result<Option<Machine>, Error> {
        let Some(name) = name.filter(|_| pending.boot().is_some()) else {
            return Ok(None);
        };
        let named = self.machines().get_opt(name.as_str()).await?;
        Ok(named.filter(|it| acceptance::is_earlier_boot(it, pending)))
    }

    /// Gives `earlier` the address and host key of `pending`, and deletes `pending`.
    pub(super) async fn take_over(
        &self,
        pending: &Machine,
        earlier: &Machine,
        changes: &LabelChanges,
    ) -> Result<Machine, Error> {
        let api = self.machines();
        let change = |machine: &mut Machine| {
            machine.spec.ip_address.clone_from(&pending.spec.ip_address);
            machine
                .spec
                .ssh_host_keys
                .clone_from(&pending.spec.ssh_host_keys);
            let record = pending.annotations().get_key_value(labels::BOOT);
            machine
                .annotations_mut()
                .extend(record.map(|(name, value)| (name.clone(), value.clone())));
            machine.annotations_mut().remove(labels::MOVED);
            edits::relabel(machine, changes);
        };
        let changed = edits::edit(&api, &earlier.name_any(), change).await?;
        api.delete(&pending.name_any(), &DeleteParams::default())
            .await?;
        Ok(changed)
    }

    fn config_maps(&self) -> Api<ConfigMap> {
        Api::namespaced(self.client.clone(), &self.namespace)
    }

    async fn request_invitation(&self, seconds: Option<u32>) -> Result<(), Error> {
        let patch = Patch::Merge(json!({"data": {keys::INVITE: seconds.map(|it| it.to_string())}}));
        self.config_maps()
            .patch(NAME, &PatchParams::default(), &patch)
            .await?;
        Ok(())
    }

    async fn await_netboot(&self, holds: fn(&Service) -> bool) -> Result<Service, Error> {
        let holds = move |map: Option<&ConfigMap>| map.is_some_and(|it| holds(&Service::of(it)));
        // Unlike the watch, this reports a missing permission.
        let mut map = self.config_maps().get_opt(NAME).await?;
        if !holds(map.as_ref()) {
            let changed = timeout(
                OPERATOR_TIMEOUT,
                await_condition(self.config_maps(), NAME, holds),
            )
            .await;
            map = changed.ok().and_then(Result::ok).flatten();
        }
        map.as_ref().map(Service::of).ok_or_else(|| {
            Error::Refused(format!(
                "network boot is off for the namespace {}; start `nico server` with --netboot INTERFACE (on a node, in \
                 services.nico-server.extraArgs), or set netboot.interface in the operator's chart",
                self.namespace
            ))
        })
    }
}
