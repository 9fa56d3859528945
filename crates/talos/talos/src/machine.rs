//! Reads one configured node through its Talos API.

use std::collections::BTreeMap;

use nico_talos_api::resources::{Configuration, MachineStatus, MachineType};
use nico_talos_api::{Client, Error, ErrorKind};
use nico_talos_config::{Component, Role, Version};
use nico_talos_plan::cluster::{Etcd, EtcdView, Host, Member, STATIC_PODS};

/// A node, with what the decisions do not need.
#[derive(Clone, Debug)]
pub struct Reading {
    /// The node, without its drift.
    pub host: Host,
    /// The name of its Node in Kubernetes.
    pub node_name: String,
    /// The configuration in effect; `None` without the role `os:admin`.
    pub active: Option<Configuration>,
    /// The configuration of the next boot. Talos shows it only once something was applied in this boot.
    pub persistent: Option<Configuration>,
    /// The revisions of the static Pods' configurations, which their mirror Pods carry once they run.
    pub revisions: BTreeMap<Component, String>,
}

impl Reading {
    /// The configuration of the next boot, where that is another text than the active one.
    pub(crate) fn next_boot(&self) -> Option<&str> {
        let differs = self.persistent != self.active;
        self.persistent.as_deref().filter(|_| differs)
    }

    /// Whether a comparison with the repository would come out the same for both.
    pub(crate) fn is_configured_as(&self, other: &Self) -> bool {
        let (one, two) = (&self.host, &other.host);
        (one.version, &one.hostname, &one.components)
            == (two.version, &two.hostname, &two.components)
            && (&self.active, &self.persistent) == (&other.active, &other.persistent)
    }
}

/// Reads a node. The boot id is read first and last, so that all is of one boot.
///
/// # Errors
/// The reason, in words, if the node does not answer throughout.
pub async fn read(client: &Client, is_admin: bool) -> Result<Reading, String> {
    let boot_id = async || match is_admin {
        true => client.boot_id().await.map(Some).map_err(reason),
        false => Ok(None),
    };
    let before = boot_id().await?;
    let (version, role, status, extensions, hostname, node_name, system, security) =
        tokio::try_join!(
            client.version(),
            client.machine_type(),
            client.machine_status(),
            client.extensions(),
            optional(client.hostname()),
            optional(client.node_name()),
            client.system_information(),
            optional(client.security_state()),
        )
        .map_err(reason)?;
    let role = match role {
        MachineType::ControlPlane => Role::ControlPlane,
        MachineType::Worker => Role::Worker,
        MachineType::Unknown => return Err("it has not loaded its configuration yet".to_owned()),
    };
    let (etcd, components, revisions, (active, persistent)) = tokio::try_join!(
        etcd(client, role),
        components(client, role),
        revisions(client, role),
        configurations(client, is_admin),
    )
    .map_err(reason)?;
    if boot_id().await? != before {
        return Err("it has just rebooted".to_owned());
    }
    let hostname = hostname.map_or_default(|it| it.hostname);
    let hardware = system.map(|it| format!("{} {}", it.manufacturer, it.product_name));
    Ok(Reading {
        node_name: node_name.unwrap_or_else(|| hostname.clone()),
        host: Host {
            hostname,
            role,
            version: version.tag.parse().map_err(|error| format!("{error}"))?,
            schematic: extensions.schematic,
            extensions: extensions.installed.into_iter().map(|it| it.name).collect(),
            hardware: hardware.unwrap_or_default(),
            platform: version.platform,
            secure_boot: security.map(|it| it.secure_boot),
            boots_uki: security.is_some_and(|it| it.booted_with_uki),
            boot_id: before,
            stage: status.stage.to_string(),
            unmet: unmet(&status),
            etcd,
            components,
            drift: None,
        },
        active,
        persistent,
        revisions,
    })
}

/// The version in the tag of a component's image, whatever its variant and digest.
pub(crate) fn version_of(image: &str) -> Option<Version> {
    let (_, tag) = image.split('@').next()?.rsplit_once(':')?;
    let tag = tag.trim_end_matches("-fat").trim_end_matches("-slim");
    tag.parse().ok()
}

fn unmet(status: &MachineStatus) -> Vec<String> {
    let conditions = status.unmet_conditions.iter();
    let mut unmet = Vec::from_iter(conditions.map(|it| format!("{}: {}", it.name, it.reason)));
    if unmet.is_empty() && !status.ready {
        unmet.push("Talos reports no reason".to_owned());
    }
    unmet
}

async fn etcd(client: &Client, role: Role) -> Result<Etcd, Error> {
    if role == Role::Worker {
        return Ok(Etcd::Absent);
    }
    let services = client.services().await?;
    let Some(service) = services.iter().find(|service| service.id == "etcd") else {
        return Ok(Etcd::Silent("it has not started".to_owned()));
    };
    Ok(match service.state.as_str() {
        "Preparing" => Etcd::Preparing,
        "Running" => member(client)
            .await
            .unwrap_or_else(|error| Etcd::Silent(error.message)),
        state => Etcd::Silent(format!("{state}: {}", service.message)),
    })
}

async fn member(client: &Client) -> Result<Etcd, Error> {
    let status = client.etcd_status().await?;
    if status.is_learner {
        // It answers nothing else; the other members list it.
        return Ok(Etcd::Silent("it is a learner".to_owned()));
    }
    let (members, alarms) = tokio::try_join!(client.etcd_members(), client.etcd_alarms())?;
    let members = members.into_iter().map(|member| Member {
        id: member.id,
        hostname: member.hostname,
        is_learner: member.is_learner,
    });
    let mut members = Vec::from_iter(members);
    members.sort();
    let name = |alarm| match alarm {
        1 => "NOSPACE",
        2 => "CORRUPT",
        _ => "of an unknown type",
    };
    let alarms = alarms.iter().filter(|it| it.alarm != 0);
    Ok(Etcd::Answers(EtcdView {
        id: status.member_id,
        leader: status.leader,
        term: status.raft_term,
        applied_index: status.raft_applied_index,
        members,
        alarms: alarms
            .map(|it| (it.member_id, name(it.alarm).to_owned()))
            .collect(),
    }))
}

async fn components(client: &Client, role: Role) -> Result<BTreeMap<Component, Version>, Error> {
    let mut images = vec![(Component::Kubelet, optional(client.kubelet_image()).await?)];
    if role == Role::ControlPlane
        && let Some(all) = optional(client.control_plane_images()).await?
    {
        let all = [all.api_server, all.controller_manager, all.scheduler];
        images.extend(STATIC_PODS.into_iter().zip(all));
    }
    let versions = images
        .into_iter()
        .filter_map(|(it, image)| Some((it, version_of(&image?)?)));
    Ok(versions.collect())
}

async fn revisions(client: &Client, role: Role) -> Result<BTreeMap<Component, String>, Error> {
    if role == Role::Worker {
        return Ok(BTreeMap::new());
    }
    let revisions = optional(client.control_plane_revisions()).await?;
    let revisions = STATIC_PODS.into_iter().zip(revisions.unwrap_or_default());
    Ok(revisions
        .filter_map(|(it, revision)| Some((it, revision?)))
        .collect())
}

async fn configurations(
    client: &Client,
    is_admin: bool,
) -> Result<(Option<Configuration>, Option<Configuration>), Error> {
    if !is_admin {
        return Ok((None, None));
    }
    let (active, persistent) = tokio::try_join!(
        client.active_configuration(),
        client.persistent_configuration()
    )?;
    Ok((Some(active), persistent))
}

/// A resource that a booting node does not have yet, or that the role may not see.
async fn optional<T>(call: impl Future<Output = Result<T, Error>>) -> Result<Option<T>, Error> {
    match call.await {
        Err(error)
            if matches!(
                error.kind,
                ErrorKind::NotFound | ErrorKind::PermissionDenied
            ) =>
        {
            Ok(None)
        }
        result => result.map(Some),
    }
}

fn reason(error: Error) -> String {
    match error.kind {
        ErrorKind::Unreachable => error.message,
        _ => error.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_version_of_an_image_is_its_tag() {
        for (image, expected) in [
            ("ghcr.io/siderolabs/kubelet:v1.35.2-fat", Some("1.35.2")),
            (
                "mirror.lan:5000/kube-apiserver:v1.35.2@sha256:00",
                Some("1.35.2"),
            ),
            ("mirror.lan:5000/kube-apiserver", None),
        ] {
            assert_eq!(version_of(image), expected.map(|it| it.parse().unwrap()));
        }
    }
}
