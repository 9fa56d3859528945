//! The `v1alpha1` document. A null is a field that is left out.

use serde_json::{Value as Json, json};

use super::input::{
    Cni, EXCLUDED_FROM_LOAD_BALANCERS, Input, audit_policy, host, pod_security, unless_empty,
};
use crate::role::{Component, Role};
use crate::secrets::{CertificateAuthority, Encryption, encode};

pub(super) fn document(input: &Input, role: Role) -> Json {
    let secrets = &input.secrets;
    let mut machine = json!({
        "type": role.machine_type(),
        "token": secrets.machine_token,
        "ca": authority(&secrets.os, role),
        "certSANs": input.machine_sans,
    });
    let mut cluster;
    if input.talos.is_from(14) {
        machine["features"] = json!({"diskQuotaSupport": true});
        cluster = json!({"token": secrets.bootstrap_token});
    } else {
        extend(&mut machine, machine_sections(input, role));
        cluster = cluster_sections(input, role);
    }
    if role == Role::ControlPlane {
        if !input.talos.is_from(14) {
            extend(&mut cluster, control_plane_sections(input));
        }
        cluster["etcd"] = json!({"ca": authority(&secrets.etcd, role)});
    }
    json!({"version": "v1alpha1", "debug": false, "persist": true, "machine": machine, "cluster": cluster})
}

fn extend(section: &mut Json, more: Json) {
    if let (Json::Object(fields), Json::Object(more)) = (section, more) {
        fields.extend(more);
    }
}

fn authority(authority: &CertificateAuthority, role: Role) -> Json {
    let key = match role {
        Role::ControlPlane => authority.key_pem(),
        Role::Worker => "",
    };
    json!({"crt": encode(authority.certificate_pem()), "key": encode(key)})
}

fn machine_sections(input: &Input, role: Role) -> Json {
    let talos = input.talos;
    let up_to_1_11 = (!talos.is_from(12)).then_some(true);
    let mirrors: Json = (input.registry_mirrors.iter())
        .map(|(registry, urls)| (registry.as_str(), json!({"endpoints": urls})))
        .collect();
    json!({
        "kubelet": {
            "image": input.image(Component::Kubelet),
            "defaultRuntimeSeccompProfileEnabled": true,
            "disableManifestsDirectory": true,
        },
        "network": (!talos.is_from(13)).then(|| json!({})),
        "install": {
            "disk": input.install_disk,
            "extraKernelArgs": unless_empty(&input.kernel_arguments),
            "image": input.installer_image,
            "wipe": false,
            "grubUseUKICmdline": input.flag_from(12),
        },
        "sysctls": (!input.sysctls.is_empty()).then_some(&input.sysctls),
        "registries": (!talos.is_from(12) && !input.registry_mirrors.is_empty()).then(|| json!({"mirrors": mirrors})),
        "features": {
            "rbac": up_to_1_11,
            "stableHostname": up_to_1_11,
            "apidCheckExtKeyUsage": up_to_1_11,
            "diskQuotaSupport": input.flag_from(5),
            "kubePrism": talos.is_from(6).then(|| json!({"enabled": true, "port": 7445})),
            "hostDNS": talos.is_from(7).then(|| json!({"enabled": true, "forwardKubeDNSToHost": input.flag_from(8)})),
        },
        "nodeLabels": (talos.is_from(8) && role == Role::ControlPlane).then(|| json!({EXCLUDED_FROM_LOAD_BALANCERS: ""})),
    })
}

fn cluster_sections(input: &Input, role: Role) -> Json {
    let secrets = &input.secrets;
    let is_control_plane = role == Role::ControlPlane;
    let [pods, services] = input.subnets();
    let cni = input.cni.as_ref().map(|cni| match cni {
        Cni::Flannel => json!({"name": "flannel"}),
        Cni::None => json!({"name": "none"}),
        Cni::Custom(urls) => json!({"name": "custom", "urls": unless_empty(urls)}),
    });
    json!({
        "id": secrets.cluster_id,
        "secret": secrets.cluster_secret,
        "controlPlane": {
            "endpoint": input.endpoint,
            "localAPIServerPort": input.local_api_server_port.filter(|_| is_control_plane),
        },
        "clusterName": (is_control_plane || input.talos.is_from(8)).then_some(&input.cluster_name),
        "network": {"cni": cni, "dnsDomain": input.dns_domain, "podSubnets": pods, "serviceSubnets": services},
        "token": secrets.bootstrap_token,
        "ca": authority(&secrets.kubernetes, role),
        "discovery": {
            "enabled": input.discovery,
            "registries": {"kubernetes": {"disabled": true}, "service": {}},
        },
    })
}

fn control_plane_sections(input: &Input) -> Json {
    let secrets = &input.secrets;
    let up_to_1_11 = (!input.talos.is_from(12)).then_some(true);
    let mut names = input.api_server_sans.clone();
    if up_to_1_11.is_some() {
        names.insert(0, host(&input.endpoint));
    }
    let (encryption, key) = match &secrets.encryption {
        Encryption::Secretbox(key) => ("secretboxEncryptionSecret", key),
        Encryption::AesCbc(key) => ("aescbcEncryptionSecret", key),
    };
    json!({
        encryption: key,
        "aggregatorCA": authority(&secrets.aggregator, Role::ControlPlane),
        "serviceAccount": {"key": encode(&secrets.service_account_key)},
        "apiServer": {
            "image": input.image(Component::ApiServer),
            "certSANs": unless_empty(&names),
            "disablePodSecurityPolicy": up_to_1_11,
            "admissionControl": [{"name": "PodSecurity", "configuration": pod_security()}],
            "auditPolicy": audit_policy(),
        },
        "controllerManager": {"image": input.image(Component::ControllerManager)},
        "proxy": {"image": input.image(Component::Proxy)},
        "scheduler": {"image": input.image(Component::Scheduler)},
        "allowSchedulingOnControlPlanes": input.allow_scheduling_on_control_planes.then_some(true),
    })
}
