//! Nodes as the servers of k3s keep them: their passwords, their members of etcd, and where the API is.
//!
//! After `pkg/nodepassword`, `pkg/etcd/member_controller.go` and `pkg/etcd/metadata_controller.go` of
//! k3s-io/k3s. Of all servers the one whose member leads etcd does the work.

use std::collections::HashSet;
use std::net::{IpAddr, SocketAddr};
use std::num::NonZeroU32;
use std::time::Duration;

use futures::future::join_all;
use http::StatusCode;
use k8s_openapi::api::core::v1::{Node, Secret};
use kube::api::{Api, ListParams, Patch, PatchParams, PostParams};
use kube::{Client, ResourceExt};
use ring::pbkdf2;
use serde_json::{Value, json};

use super::balancer::Balancer;
use super::etcd::{Gateway, Refused};
use super::kubelet::Registration;
use super::membership::{Member, Standing};
use super::{log, program};

/// How often the leader looks; k3s does every 15 s.
const PERIOD: Duration = Duration::from_secs(2);

/// Holds a Node until its member of etcd is gone.
const FINALIZER: &str = "wrangler.cattle.io/managed-etcd-controller";

const ETCD_ROLE: &str = "node-role.kubernetes.io/etcd";
const CONTROL_PLANE_ROLE: &str = "node-role.kubernetes.io/control-plane";

const VOTER: &str = "EtcdIsVoter";
const SUPERVISOR: &str = "k3s";

/// How a password is kept; k3s uses scrypt.
static ALGORITHM: pbkdf2::Algorithm = pbkdf2::PBKDF2_HMAC_SHA256;
const ROUNDS: NonZeroU32 = NonZeroU32::new(1000).expect("1000 is not zero");

/// Why a node does not get a certificate.
#[derive(Debug, thiserror::Error)]
pub(super) enum PasswordError {
    #[error("unable to verify password for node {0}: hash does not match")]
    Other(String),
    #[error("unable to verify password for node {node}: {source}")]
    Api { node: String, source: kube::Error },
}

impl PasswordError {
    pub(super) fn status(&self) -> StatusCode {
        match self {
            Self::Other(_) => StatusCode::FORBIDDEN,
            Self::Api { .. } => StatusCode::SERVICE_UNAVAILABLE,
        }
    }
}

/// The key of an annotation about the etcd member of a Node.
fn member_annotation(name: &str) -> String {
    format!("etcd.{}.cattle.io/{name}", program())
}

/// What a node adds to its Node. `member` is the name of the etcd member of a server.
pub(super) fn registration(node: &super::Node, member: Option<String>) -> Registration {
    let mut registration = Registration {
        provider_id: Some(format!("{}://{}", program(), node.name)),
        ..Registration::default()
    };
    if let Some(member) = member {
        let roles = [CONTROL_PLANE_ROLE, ETCD_ROLE];
        registration.labels = roles.map(|it| (it.to_owned(), "true".to_owned())).into();
        registration.annotations.extend([
            (member_annotation("node-name"), member),
            (member_annotation("node-address"), node.address.to_string()),
        ]);
    }
    registration
}

/// Checks the password of a node against the one with which its name first joined.
pub(super) async fn ensure_password(
    client: &Client,
    node: &str,
    password: &str,
) -> Result<(), PasswordError> {
    let api = |source| PasswordError::Api {
        node: node.to_owned(),
        source,
    };
    let secrets = Api::<Secret>::namespaced(client.clone(), "kube-system");
    let name = secret_name(node);
    let known = match secrets.get_opt(&name).await.map_err(api)? {
        Some(known) => known,
        None => {
            let secret = serde_json::from_value(json!({
                "metadata": {"name": name},
                "type": format!("{}.cattle.io/node-password", program()), "immutable": true,
                "stringData": {"hash": hash(node, password)},
            }));
            let secret = secret.map_err(kube::Error::SerdeError).map_err(api)?;
            match secrets.create(&PostParams::default(), &secret).await {
                Ok(_) => return Ok(()),
                Err(kube::Error::Api(answer)) if answer.code == 409 => {
                    secrets.get(&name).await.map_err(api)?
                }
                Err(error) => return Err(api(error)),
            }
        }
    };
    let known = known.data.unwrap_or_default().remove("hash");
    if known.is_some_and(|known| known.0 == hash(node, password).as_bytes()) {
        return Ok(());
    }
    Err(PasswordError::Other(node.to_owned()))
}

fn secret_name(node: &str) -> String {
    format!("{node}.node-password.{}", program())
}

fn hash(node: &str, password: &str) -> String {
    let mut digest = [0; 32];
    pbkdf2::derive(
        ALGORITHM,
        ROUNDS,
        node.as_bytes(),
        password.as_bytes(),
        &mut digest,
    );
    hex::encode(digest)
}

/// The addresses of all servers, as `host:port`.
pub(super) async fn servers(client: &Client) -> Result<Vec<String>, kube::Error> {
    let nodes = Api::<Node>::all(client.clone());
    let servers = nodes
        .list(&ListParams::default().labels(CONTROL_PLANE_ROLE))
        .await?;
    let address = |node: &Node| {
        let addresses = node.status.as_ref()?.addresses.as_ref()?;
        let internal = addresses.iter().find(|it| it.type_ == "InternalIP")?;
        let address = internal.address.parse::<IpAddr>().ok()?;
        Some(SocketAddr::new(address, 6443).to_string())
    };
    Ok(servers.iter().filter_map(address).collect())
}

/// Keeps Nodes and members of etcd in step, for ever.
pub(super) async fn manage(mut servers: Balancer, etcd: &Gateway) {
    let mut owned = HashSet::new();
    loop {
        tokio::time::sleep(PERIOD).await;
        if !etcd.status().await.is_ok_and(|status| status.is_leader()) {
            continue;
        }
        if let Err(error) = look(servers.client(), etcd, &mut owned).await {
            log::warn(format!("Failed to manage etcd members: {error}"));
            servers.next();
        }
    }
}

#[derive(Debug, thiserror::Error)]
enum ManageError {
    #[error(transparent)]
    Etcd(#[from] Refused),
    #[error(transparent)]
    Api(#[from] kube::Error),
}

async fn look(
    client: &Client,
    etcd: &Gateway,
    owned: &mut HashSet<String>,
) -> Result<(), ManageError> {
    let mut members = etcd.members().await?;
    for learner in members.iter_mut().filter(|member| member.is_learner) {
        if etcd.promote(learner).await.is_ok() {
            log::info(format!("Promoted learner {}", learner.name));
            learner.is_learner = false;
        }
    }
    let nodes = Api::<Node>::all(client.clone());
    let list = nodes.list(&ListParams::default()).await?;
    let handled = list.iter().map(async |node| {
        if node.metadata.deletion_timestamp.is_some() {
            return let_go(&nodes, etcd, &members, node).await;
        }
        if !node.finalizers().iter().any(|it| it == FINALIZER) {
            let finalizers = node.finalizers().iter().map(String::as_str);
            let finalizers: Vec<&str> = finalizers.chain([FINALIZER]).collect();
            set_finalizers(&nodes, node, &finalizers).await?;
        }
        if node.labels().contains_key(ETCD_ROLE) {
            tell_standing(&nodes, etcd, &members, node).await?;
        }
        Ok(())
    });
    for result in join_all(handled).await {
        result?;
    }
    for node in &list {
        let uid = node.uid().unwrap_or_default();
        if !owned.contains(&uid) && own_password(client, node, &uid).await? {
            owned.insert(uid);
        }
    }
    Ok(())
}

/// Removes the member of a Node that is being deleted, and then lets the Node go.
async fn let_go(
    nodes: &Api<Node>,
    etcd: &Gateway,
    members: &[Member],
    node: &Node,
) -> Result<(), ManageError> {
    let name = node.annotations().get(&member_annotation("node-name"));
    if let Some(member) = members.iter().find(|member| Some(&member.name) == name) {
        log::info(format!("Removing name={} from etcd", member.name));
        etcd.remove(member).await?;
    }
    let others = node.finalizers().iter().map(String::as_str);
    let others: Vec<&str> = others.filter(|it| *it != FINALIZER).collect();
    if others.len() < node.finalizers().len() {
        set_finalizers(nodes, node, &others).await?;
    }
    Ok(())
}

async fn set_finalizers(
    nodes: &Api<Node>,
    node: &Node,
    finalizers: &[&str],
) -> Result<(), ManageError> {
    let version = node.resource_version();
    let patch = json!({"metadata": {"finalizers": finalizers, "resourceVersion": version}});
    patch_if_there(nodes, &node.name_any(), &patch).await
}

/// Somebody else was faster, which the next look shows, or the object is gone.
async fn patch_if_there<K>(api: &Api<K>, name: &str, patch: &Value) -> Result<(), ManageError>
where
    K: Clone + std::fmt::Debug + serde::de::DeserializeOwned,
{
    match api
        .patch(name, &PatchParams::default(), &Patch::Merge(patch))
        .await
    {
        Ok(_) => Ok(()),
        Err(kube::Error::Api(answer)) if matches!(answer.code, 404 | 409) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// Writes the condition `EtcdIsVoter` where it is not what it should be.
async fn tell_standing(
    nodes: &Api<Node>,
    etcd: &Gateway,
    members: &[Member],
    node: &Node,
) -> Result<(), ManageError> {
    let name = node.annotations().get(&member_annotation("node-name"));
    let name = name.map(String::as_str);
    let member = members.iter().find(|member| Some(&*member.name) == name);
    let answers = match member.and_then(|member| member.client_urls.first()) {
        Some(url) => etcd.at(url)?.status().await.is_ok(),
        None => false,
    };
    let standing = Standing::of(members, name.unwrap_or_default(), answers);
    let (status, reason, message) = standing.condition();
    let conditions = node
        .status
        .iter()
        .flat_map(|it| it.conditions.iter().flatten());
    let is_told = conditions.into_iter().any(|condition| {
        condition.type_ == VOTER
            && condition.status == status
            && condition.reason.as_deref() == Some(reason)
    });
    if is_told {
        return Ok(());
    }
    let now = k8s_openapi::jiff::Timestamp::now().to_string();
    let patch = json!({
        "apiVersion": "v1", "kind": "Node", "metadata": {"name": node.name_any()},
        "status": {"conditions": [{
            "type": VOTER, "status": status, "reason": reason, "message": message,
            "lastHeartbeatTime": now, "lastTransitionTime": now,
        }]},
    });
    let ours = PatchParams::apply(SUPERVISOR).force();
    match nodes
        .patch_status(&node.name_any(), &ours, &Patch::Apply(patch))
        .await
    {
        Ok(_) => Ok(()),
        Err(kube::Error::Api(answer)) if answer.code == 404 => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// Has the password of a node go with its Node; tells whether there is one.
async fn own_password(client: &Client, node: &Node, uid: &str) -> Result<bool, ManageError> {
    let secrets = Api::<Secret>::namespaced(client.clone(), "kube-system");
    let name = secret_name(&node.name_any());
    if secrets.get_opt(&name).await?.is_none() {
        return Ok(false);
    }
    let owner = json!({"apiVersion": "v1", "kind": "Node", "name": node.name_any(), "uid": uid});
    let patch = json!({"metadata": {"ownerReferences": [owner]}});
    patch_if_there(&secrets, &name, &patch).await?;
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_server_has_the_roles_of_one_and_names_its_member() {
        let node = crate::k3s::Node {
            name: "cp-01".to_owned(),
            address: IpAddr::from([10, 77, 0, 11]),
            version: "v1.32.4+k3s1".to_owned(),
        };
        let server = registration(&node, Some("cp-01-0a1b2c3d".to_owned()));
        assert!(server.labels.keys().eq([CONTROL_PLANE_ROLE, ETCD_ROLE]));
        let member = &server.annotations["etcd.k3s.cattle.io/node-name"];
        assert_eq!(member, "cp-01-0a1b2c3d");
        assert!(registration(&node, None).labels.is_empty());
    }
}
