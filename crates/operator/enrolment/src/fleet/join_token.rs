//! Rotates the join token of a k3s or RKE2 cluster.
//!
//! The distribution encrypts its bootstrap data with the token, so it has to generate the new one. A host whose token
//! differs from the Secret shows a rotation that was interrupted, which is then completed.

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::api::{Patch, PatchParams};
use kube::{Api, ResourceExt};
use nico_api::kubernetes_cluster::conditions::READY;
use nico_api::reason::BlockerReason;
use nico_api::{KubernetesCluster, Machine, condition};
use nico_cluster_plan::naming;
use nico_cluster_plan::plan::configuration::JOIN_TOKEN;
use nico_cluster_plan::secrets::{PREVIOUS_TOKEN, RESTORED_TOKEN};
use nico_distribution::{Distribution, TokenId, script};
use serde_json::json;

use super::Fleet;
use crate::edits;
use crate::error::Error;

/// A rotation that has been checked. It has no `Debug`, because it contains secrets.
pub struct TokenRotation {
    secret: Secret,
    /// The control plane node that generates the token.
    server: Machine,
    /// The token of an earlier rotation that has not reached the Secret.
    generated: Option<String>,
}

impl TokenRotation {
    /// Whether the cluster already has a new token, which only has to be stored.
    pub fn is_resumed(&self) -> bool {
        self.generated.is_some()
    }

    /// Whether the Secret has a token that was replaced once, and that a restore has brought back.
    pub fn is_restored(&self) -> bool {
        let token = |key| {
            Some(TokenId::of(
                str::from_utf8(&self.secret.data.as_ref()?.get(key)?.0).ok()?,
            ))
        };
        token(RESTORED_TOKEN) == token(JOIN_TOKEN)
    }

    /// Returns the tool that applies the Secret from a file, and so would restore the old token.
    pub fn applied_by(&self) -> Option<String> {
        edits::secret_applied_by(&self.secret)
    }
}

impl Fleet {
    /// Checks that the token of a cluster can be rotated. Changes nothing.
    ///
    /// # Errors
    /// If the distribution has no token, a control plane node is unreachable, or the cluster is being changed.
    pub async fn plan_token_rotation(
        &self,
        cluster: &KubernetesCluster,
    ) -> Result<TokenRotation, Error> {
        let (name, status) = (
            cluster.name_any(),
            cluster.status.clone().unwrap_or_default(),
        );
        let refused =
            |why: &str| Error::Refused(format!("cannot rotate the join token of {name}: {why}"));
        match status.distribution.as_deref().and_then(Distribution::parse) {
            Some(Distribution::K3s | Distribution::Rke2) => {}
            Some(other) => {
                return Err(refused(&format!(
                    "{other} joins each node with its own credentials, which expire after 15 minutes"
                )));
            }
            None => return Err(refused("NICO does not know its distribution")),
        }
        let secret_name = naming::join_token(&name);
        let secret = self.secrets().get_opt(&secret_name).await?;
        let stored = secret
            .as_ref()
            .and_then(|it| it.data.as_ref()?.get(JOIN_TOKEN));
        let stored = stored.map(|it| String::from_utf8_lossy(&it.0).into_owned());
        let (Some(secret), Some(stored)) = (secret, stored) else {
            return Err(refused(&format!(
                "its token is not in Secret {secret_name}"
            )));
        };
        let mut servers = Vec::new();
        for name in &status.selected_control_plane_machines {
            let machine = self.machines().get(name).await?;
            servers.push((self.token_on(&machine).await?, machine));
        }
        let stored = stored.trim().rsplit("::server:").next().unwrap_or_default();
        let differing = Vec::from_iter(
            servers
                .iter()
                .map(|it| &it.0)
                .filter(|it| *it != stored)
                .cloned(),
        );
        let is_settled = condition::is_true(&status.conditions, READY)
            && status.observed_generation == cluster.metadata.generation
            && (status.blockers.iter())
                .all(|it| it.reason == BlockerReason::OutsideWindow.as_str());
        // Only the server that was asked has a new token. Several differ while a new Secret is rolled out.
        let generated = match &differing[..] {
            _ if cluster.is_paused() => {
                return Err(refused(
                    "it is paused, so the new token would not be rolled out",
                ));
            }
            _ if !is_settled => {
                return Err(refused(
                    "it is not Ready, or a change is in progress; see `nico status`",
                ));
            }
            [] => None,
            [generated] => Some(generated.clone()),
            _ => {
                return Err(refused(&format!(
                    "its control plane nodes do not have the token in Secret {secret_name}"
                )));
            }
        };
        let (_, server) = servers
            .into_iter()
            .next()
            .ok_or_else(|| refused("it has no control plane node"))?;
        Ok(TokenRotation {
            secret,
            server,
            generated,
        })
    }

    /// Lets the cluster generate a new token, and returns it.
    ///
    /// # Errors
    /// If the command fails on the host.
    pub async fn rotate_token(&self, rotation: &TokenRotation) -> Result<String, Error> {
        if let Some(generated) = &rotation.generated {
            return Ok(generated.clone());
        }
        self.run(&rotation.server, &script::restore::rotate_token())
            .await?;
        self.token_on(&rotation.server).await
    }

    /// Writes a new token to the cluster's Secret, which starts its rollout.
    ///
    /// # Errors
    /// If the Secret has changed since the rotation was planned.
    pub async fn store_token(&self, rotation: TokenRotation, token: &str) -> Result<(), Error> {
        let mut secret = rotation.secret;
        let data = secret.data.get_or_insert_default();
        let previous = data.insert(JOIN_TOKEN.to_owned(), ByteString(token.into()));
        data.extend(previous.map(|it| (PREVIOUS_TOKEN.to_owned(), it)));
        let patch = json!({"metadata": {"resourceVersion": secret.resource_version()}, "data": secret.data});
        let parameters = PatchParams {
            field_manager: edits::post_params().field_manager,
            ..PatchParams::default()
        };
        self.secrets()
            .patch(&secret.name_any(), &parameters, &Patch::Merge(patch))
            .await?;
        Ok(())
    }

    async fn token_on(&self, machine: &Machine) -> Result<String, Error> {
        let output = self.run(machine, &script::restore::read_token()).await?;
        let token = nico_distribution::token(&output).map(str::to_owned);
        token.ok_or_else(|| {
            Error::Refused(format!(
                "cannot find the join token on {}",
                machine.name_any()
            ))
        })
    }

    fn secrets(&self) -> Api<Secret> {
        Api::namespaced(self.client.clone(), &self.namespace)
    }
}
