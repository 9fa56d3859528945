//! Personal kubeconfigs for a workload cluster.
//!
//! Kubernetes cannot revoke a certificate, so each person is a ServiceAccount, whose tokens end with it. The workload
//! cluster checks them itself, and needs no setting for that.

use std::time::Duration;

use k8s_openapi::api::core::v1::{Namespace, ServiceAccount};
use k8s_openapi::api::rbac::v1::{ClusterRole, ClusterRoleBinding};
use k8s_openapi::jiff::Timestamp;
use kube::api::{DeleteParams, ListParams, Patch, PatchParams, PostParams};
use kube::{Api, Client, Resource, ResourceExt};
use nico_api::KubernetesCluster;
use nico_api::labels::{KUBECONFIGS, USER_EXPIRES, USER_ROLE};
use nico_api::names::is_object_name;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::error::Error;

/// The namespace of the ServiceAccounts.
const NAMESPACE: &str = "nico-users";

/// The ClusterRole with the kinds outside namespaces that a viewer expects, and that `view` lacks.
const CLUSTER_VIEWER: &str = "nico-cluster-view";

/// Kubernetes issues no token for a shorter time.
const MIN_LIFETIME: Duration = Duration::from_mins(10);

/// Kubernetes issues no token for a longer time.
const MAX_LIFETIME: Duration = Duration::from_secs(1 << 32);

/// The longest name of a person, which leaves room for the name of a binding.
const MAX_NAME_LENGTH: usize = 63;

/// The permissions of a kubeconfig.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Everything.
    Admin,
    /// Reading, without Secrets.
    View,
}

impl Role {
    fn name(self) -> &'static str {
        match self {
            Self::Admin => "admin",
            Self::View => "view",
        }
    }

    fn cluster_roles(self) -> &'static [&'static str] {
        match self {
            Self::Admin => &["cluster-admin"],
            Self::View => &["view", CLUSTER_VIEWER],
        }
    }
}

/// A kubeconfig that was issued and not revoked.
#[derive(Clone, Debug, Serialize)]
pub struct User {
    /// The name of the person, device or program.
    pub name: String,
    /// `admin` or `view`.
    pub role: String,
    /// The time of its creation.
    pub created: Option<Timestamp>,
    /// The end of its token. `None` if its creation was interrupted, so that nobody has a token.
    pub expires: Option<Timestamp>,
}

impl User {
    fn of(account: &ServiceAccount) -> Self {
        let expires = account.annotations().get(USER_EXPIRES);
        Self {
            name: account.name_any(),
            role: account.labels().get(USER_ROLE).cloned().unwrap_or_default(),
            created: account.creation_timestamp().map(|time| time.0),
            expires: expires.and_then(|text| text.parse().ok()),
        }
    }

    /// Whether the kubeconfig works.
    pub fn is_valid(&self, now: Timestamp) -> bool {
        self.expires.is_some_and(|expires| now < expires)
    }
}

/// The people with a kubeconfig for one workload cluster.
pub struct Users {
    client: Client,
    accounts: Api<ServiceAccount>,
}

impl Users {
    /// `client` is an administrator of the workload cluster.
    pub fn new(client: Client) -> Self {
        let accounts = Api::namespaced(client.clone(), NAMESPACE);
        Self { client, accounts }
    }

    /// Returns all of them, also those whose kubeconfig has expired.
    ///
    /// # Errors
    /// If the request fails.
    pub async fn list(&self) -> Result<Vec<User>, Error> {
        let own = ListParams::default().labels(USER_ROLE);
        Ok(self
            .accounts
            .list(&own)
            .await?
            .iter()
            .map(User::of)
            .collect())
    }

    /// Records on the cluster's object which kubeconfigs exist, so that a restore of etcd revives no other.
    ///
    /// # Errors
    /// If a request fails.
    pub async fn record(
        &self,
        clusters: &Api<KubernetesCluster>,
        cluster: &str,
    ) -> Result<(), Error> {
        let mut written = None;
        // Another command may revoke one between the list and the write.
        loop {
            let accounts = self
                .accounts
                .list(&ListParams::default().labels(USER_ROLE))
                .await?;
            let pairs = accounts
                .iter()
                .map(|it| format!("{}={}", it.name_any(), it.uid().unwrap_or_default()));
            let text = Vec::from_iter(pairs).join(" ");
            if written.as_ref() == Some(&text) {
                return Ok(());
            }
            let patch = Patch::Merge(json!({"metadata": {"annotations": {KUBECONFIGS: text}}}));
            clusters
                .patch(cluster, &PatchParams::default(), &patch)
                .await?;
            written = Some(text);
        }
    }

    /// Creates a user, and returns the only copy of its token. The API server may shorten the lifetime.
    ///
    /// # Errors
    /// If an argument is invalid, the name has a kubeconfig that works, or a request fails.
    pub async fn create(
        &self,
        name: &str,
        role: Role,
        lifetime: Duration,
    ) -> Result<(User, String), Error> {
        check_name(name)?;
        if !(MIN_LIFETIME..=MAX_LIFETIME).contains(&lifetime) {
            let range = "Kubernetes issues tokens for at least 10 minutes, and at most 136 years";
            return Err(Error::Refused(format!("{range}; choose another --expires")));
        }
        let earlier = self.list().await?.into_iter().find(|it| it.name == name);
        if earlier.is_some_and(|user| user.is_valid(Timestamp::now())) {
            return Err(Error::Refused(format!(
                "{name} has a kubeconfig already; end it with --revoke {name}, or choose another name"
            )));
        }
        // The bindings of an expired kubeconfig may grant more than this one.
        self.delete(name).await?;
        self.apply::<Namespace>(NAMESPACE, json!({})).await?;
        let mut account = ServiceAccount::default();
        account.metadata.name = Some(name.to_owned());
        account.metadata.labels = Some([(USER_ROLE.to_owned(), role.name().to_owned())].into());
        account.automount_service_account_token = Some(false);
        let parameters = PostParams::default();
        self.accounts.create(&parameters, &account).await?;
        self.bind(name, role).await?;

        let request = json!({"spec": {"expirationSeconds": lifetime.as_secs()}});
        let answer: Value = (self.accounts)
            .create_subresource("token", name, &parameters, &request)
            .await?;
        let (token, expires) = (
            &answer["status"]["token"],
            &answer["status"]["expirationTimestamp"],
        );
        let token = token
            .as_str()
            .ok_or_else(|| Error::Refused("the API server has issued no token".to_owned()))?;
        let patch = Patch::Merge(json!({"metadata": {"annotations": {USER_EXPIRES: expires}}}));
        let account = (self.accounts.patch(name, &PatchParams::default(), &patch)).await?;
        Ok((User::of(&account), token.to_owned()))
    }

    /// Ends a user's kubeconfig.
    ///
    /// # Errors
    /// If there is no such user, or a request fails.
    pub async fn revoke(&self, name: &str) -> Result<User, Error> {
        check_name(name)?;
        let user = self.list().await?.into_iter().find(|it| it.name == name);
        let user = user.ok_or_else(|| {
            Error::Refused(format!("there is no kubeconfig named {name}; see --list"))
        })?;
        self.delete(name).await?;
        Ok(user)
    }

    /// The bindings go first, because API servers accept a token for some seconds after its account is gone.
    async fn delete(&self, name: &str) -> Result<(), Error> {
        let bindings = Api::<ClusterRoleBinding>::all(self.client.clone());
        let parameters = DeleteParams::default();
        for cluster_role in [Role::Admin, Role::View]
            .into_iter()
            .flat_map(Role::cluster_roles)
        {
            let binding = binding_name(name, cluster_role);
            unless_absent(bindings.delete(&binding, &parameters).await)?;
        }
        unless_absent(self.accounts.delete(name, &parameters).await)
    }

    async fn bind(&self, name: &str, role: Role) -> Result<(), Error> {
        if role == Role::View {
            let read = |group: &str, kinds: &[&str]| json!({"apiGroups": [group], "resources": kinds, "verbs": ["get", "list", "watch"]});
            let rules = [
                read("", &["nodes", "persistentvolumes"]),
                read("storage.k8s.io", &["storageclasses"]),
                read("apiextensions.k8s.io", &["customresourcedefinitions"]),
            ];
            self.apply::<ClusterRole>(CLUSTER_VIEWER, json!({"rules": rules}))
                .await?;
        }
        for cluster_role in role.cluster_roles() {
            let binding = json!({
                "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": cluster_role},
                "subjects": [{"kind": "ServiceAccount", "namespace": NAMESPACE, "name": name}],
            });
            self.apply::<ClusterRoleBinding>(&binding_name(name, cluster_role), binding)
                .await?;
        }
        Ok(())
    }

    async fn apply<K>(&self, name: &str, mut object: Value) -> Result<(), Error>
    where
        K: Resource<DynamicType = ()> + Clone + DeserializeOwned + std::fmt::Debug,
    {
        object["apiVersion"] = K::api_version(&()).into();
        object["kind"] = K::kind(&()).into();
        object["metadata"] = json!({"name": name});
        let (api, parameters) = (
            Api::<K>::all(self.client.clone()),
            PatchParams::apply("nico").force(),
        );
        api.patch(name, &parameters, &Patch::Apply(object)).await?;
        Ok(())
    }
}

fn binding_name(user: &str, cluster_role: &str) -> String {
    format!("{NAMESPACE}:{user}:{cluster_role}")
}

fn check_name(name: &str) -> Result<(), Error> {
    // Kubernetes creates the account `default` itself, and again after each deletion.
    if is_object_name(name) && name.len() <= MAX_NAME_LENGTH && name != "default" {
        return Ok(());
    }
    Err(Error::Refused(format!(
        "{name:?} is not a valid name; use up to {MAX_NAME_LENGTH} lower-case letters, digits, '-' and '.', and not \"default\""
    )))
}

fn unless_absent<T>(deleted: kube::Result<T>) -> Result<(), Error> {
    match deleted {
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(()),
        deleted => Ok(deleted.map(drop)?),
    }
}
