//! Reads and deletes the objects that k0s keeps for each controller, also after it has left.

use kube::api::{ApiResource, DeleteParams, DynamicObject, ListParams, Preconditions};
use kube::core::GroupVersionKind;
use kube::{Api, Client, ResourceExt};
use nico_cluster_plan::observed::EtcdObject;

fn api(client: &Client, group: &str, version: &str, kind: &str) -> Api<DynamicObject> {
    let resource = ApiResource::from_gvk(&GroupVersionKind::gvk(group, version, kind));
    Api::all_with(client.clone(), &resource)
}

fn etcd_members(client: &Client) -> Api<DynamicObject> {
    api(client, "etcd.k0sproject.io", "v1beta1", "EtcdMember")
}

/// Lists the `EtcdMember` objects. The list is empty if the cluster does not have their CRD.
pub(super) async fn members(client: &Client) -> Result<Vec<DynamicObject>, kube::Error> {
    match etcd_members(client).list(&ListParams::default()).await {
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(vec![]),
        other => Ok(other?.items),
    }
}

/// The condition `Joined` of an `EtcdMember`. A controller creates the object only once its member
/// votes, so `False` means that the member has left, and never that it is still joining.
pub(super) fn has_joined(member: &DynamicObject) -> Option<bool> {
    let conditions = member.data.pointer("/status/conditions")?.as_array()?;
    let joined = conditions.iter().find(|it| it["type"] == "Joined")?;
    match joined["status"].as_str()? {
        "True" => Some(true),
        "False" => Some(false),
        _ => None,
    }
}

/// Summarizes an `EtcdMember`; `None` until it has the ID of its member.
pub(super) fn summary(member: &DynamicObject) -> Option<EtcdObject> {
    let id = member.data.pointer("/status/memberID")?.as_str()?;
    Some(EtcdObject {
        name: member.name_any(),
        uid: member.uid()?,
        member: id.parse().ok()?,
    })
}

/// Deletes a controller's `ControlNode`, for which Autopilot would wait, and then its `EtcdMember`.
/// Succeeds if they are already gone.
pub(crate) async fn delete_objects(
    client: &Client,
    name: &str,
    uid: &str,
) -> Result<(), kube::Error> {
    let control_nodes = api(client, "autopilot.k0sproject.io", "v1beta2", "ControlNode");
    let same_object = DeleteParams::default().preconditions(Preconditions {
        uid: Some(uid.to_owned()),
        resource_version: None,
    });
    for (api, parameters) in [
        (control_nodes, DeleteParams::default()),
        (etcd_members(client), same_object),
    ] {
        match api.delete(name, &parameters).await {
            Err(kube::Error::Api(status)) if matches!(status.code, 404 | 409) => {}
            other => drop(other?),
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn member(status: &Value) -> DynamicObject {
        let object = json!({"metadata": {"name": "cp-01", "uid": "uid"}, "status": status});
        serde_json::from_value(object).unwrap()
    }

    #[test]
    fn a_member_that_has_left_is_distinguished_from_one_without_a_status() {
        let joined = |status| json!({"conditions": [{"type": "Joined", "status": status}]});
        assert_eq!(has_joined(&member(&joined("True"))), Some(true));
        assert_eq!(has_joined(&member(&joined("False"))), Some(false));
        assert_eq!(has_joined(&member(&joined("Unknown"))), None);
        assert_eq!(has_joined(&member(&json!({}))), None);
    }

    #[test]
    fn an_object_without_a_member_id_is_never_considered_stale() {
        let id = |status| summary(&member(&status)).map(|it| it.member.0);
        assert_eq!(id(json!({"memberID": "b8e1"})), Some(0xb8e1));
        assert_eq!(id(json!({"memberID": ""})), None);
        assert_eq!(id(json!({})), None);
    }
}
