//! The documents that have a kind, in Talos' order. A null is a field that is left out.

use serde_json::{Value as Json, json};

use super::input::{
    CONTROL_PLANE, Cni, DISCOVERY_SERVICE, EXCLUDED_FROM_LOAD_BALANCERS, Input, audit_policy,
    pod_security, unless_empty,
};
use crate::role::{Component, Role};
use crate::secrets::{CertificateAuthority, Encryption};

#[derive(Default)]
struct Documents(Vec<Json>);

impl Documents {
    fn add(&mut self, kind: &str, fields: Json) {
        let mut document = json!({"apiVersion": "v1alpha1", "kind": kind});
        if let (Json::Object(document), Json::Object(fields)) = (&mut document, fields) {
            document.extend(fields);
        }
        self.0.push(document);
    }
}

pub(super) fn all(input: &Input, role: Role) -> Vec<Json> {
    let mut documents = Documents::default();
    if input.talos.is_from(14) {
        machine(&mut documents, input);
    }
    if input.talos.is_from(12) {
        for (registry, urls) in &input.registry_mirrors {
            let endpoints: Json = urls.iter().map(|url| json!({"url": url})).collect();
            documents.add(
                "RegistryMirrorConfig",
                json!({"name": registry, "endpoints": endpoints}),
            );
        }
        documents.add("HostnameConfig", json!({"auto": "stable"}));
    }
    if input.talos.is_from(14) {
        node(&mut documents, input, role);
        if role == Role::ControlPlane {
            api_access(&mut documents, input);
            workloads(&mut documents, input);
        }
    }
    documents.0
}

fn machine(documents: &mut Documents, input: &Input) {
    let secrets = &input.secrets;
    if input.discovery {
        documents.add(
            "DiscoveryServiceConfig",
            json!({"name": "default", "endpoint": DISCOVERY_SERVICE}),
        );
    }
    let identity =
        json!({"clusterID": secrets.cluster_id, "clusterSecret": secrets.cluster_secret});
    documents.add("DiscoveryIdentityConfig", identity);
    if let Some(disk) = &input.install_disk {
        let install = json!({
            "installer": {"image": input.installer_image},
            "provisioning": {"diskSelector": {"match": format!("disk.dev_path == {disk:?}")}, "wipe": false},
        });
        documents.add("UnattendedInstallConfig", install);
    }
    documents.add(
        "ResolverConfig",
        json!({"hostDNS": {"enabled": true, "forwardKubeDNSToHost": true}}),
    );
    if !input.sysctls.is_empty() {
        documents.add("SysctlConfig", json!({"params": input.sysctls}));
    }
    documents.add(
        "VolumeConfig",
        json!({"name": "EPHEMERAL", "mount": {"secure": true}}),
    );
    documents.add("FilesystemTrimConfig", json!({"interval": "168h0m0s"}));
    documents.add("SecurityProfileConfig", json!({"workloadIsolation": true}));
}

fn node(documents: &mut Documents, input: &Input, role: Role) {
    let is_control_plane = role == Role::ControlPlane;
    let is_tainted = is_control_plane && !input.allow_scheduling_on_control_planes;
    documents.add(
        "KubeClusterConfig",
        json!({"clusterName": input.cluster_name, "endpoint": input.endpoint}),
    );
    let node = json!({
        "nodeIP": {},
        "labels": is_control_plane.then(|| json!({CONTROL_PLANE: "", EXCLUDED_FROM_LOAD_BALANCERS: ""})),
        "taints": is_tainted.then(|| json!({CONTROL_PLANE: "NoSchedule"})),
    });
    documents.add("KubeNodeConfig", node);
    let image = input.image(Component::Kubelet);
    documents.add(
        "KubeletConfig",
        json!({"image": image, "config": {}, "defaultRuntimeSeccompProfileEnabled": true}),
    );
    let [pods, services] = input.subnets();
    let network =
        json!({"dnsDomain": input.dns_domain, "podSubnets": pods, "serviceSubnets": services});
    documents.add("KubeNetworkConfig", network);
    let authority = &input.secrets.kubernetes;
    documents.add(
        "KubeAPIServerCAConfig",
        match role {
            Role::ControlPlane => issuing(authority),
            Role::Worker => json!({"acceptedCAs": [authority.certificate_pem()]}),
        },
    );
    documents.add("KubePrismConfig", json!({"port": 7445}));
}

fn issuing(authority: &CertificateAuthority) -> Json {
    json!({"issuingCA": {"cert": authority.certificate_pem(), "key": authority.key_pem()}})
}

fn api_access(documents: &mut Documents, input: &Input) {
    let secrets = &input.secrets;
    documents.add("KubeAggregatorCAConfig", issuing(&secrets.aggregator));
    documents.add(
        "KubeAdmissionControlConfig",
        json!({"name": "PodSecurity", "configuration": pod_security()}),
    );
    documents.add(
        "KubeAuditPolicyConfig",
        json!({"configuration": audit_policy()}),
    );
    let probes = ["/livez", "/readyz", "/healthz"].map(|path| json!({"path": path}));
    let authentication = json!({"anonymous": {"conditions": probes, "enabled": true}, "jwt": []});
    documents.add(
        "KubeAuthenticationConfig",
        json!({"configuration": authentication}),
    );
    documents.add(
        "KubeAuthorizerConfig",
        json!({"name": "node", "type": "Node"}),
    );
    documents.add(
        "KubeAuthorizerConfig",
        json!({"name": "rbac", "type": "RBAC"}),
    );
    // The name of a key is stored with every Secret: these are the names of the old fields.
    let provider = match &secrets.encryption {
        Encryption::Secretbox(key) => {
            json!({"secretbox": {"keys": [{"name": "key2", "secret": key}]}})
        }
        Encryption::AesCbc(key) => json!({"aescbc": {"keys": [{"name": "key1", "secret": key}]}}),
    };
    let encryption = json!({"resources": [{"providers": [provider], "resources": ["secrets"]}]});
    documents.add("KubeEtcdEncryptionConfig", json!({"config": encryption}));
    let issuer = json!({"privateKey": secrets.service_account_key, "issuerURL": input.endpoint});
    documents.add("KubeServiceAccountConfig", json!({"issuer": issuer}));
}

fn workloads(documents: &mut Documents, input: &Input) {
    let api_server = json!({
        "image": input.image(Component::ApiServer),
        "apiPort": input.local_api_server_port,
        "certExtraSANs": unless_empty(&input.api_server_sans),
    });
    documents.add("KubeAPIServerConfig", api_server);
    documents.add(
        "KubeControllerManagerConfig",
        json!({"image": input.image(Component::ControllerManager)}),
    );
    for component in [Component::Scheduler, Component::Proxy] {
        documents.add(
            component.kind(),
            json!({"image": input.image(component), "config": {}}),
        );
    }
    if matches!(input.cni, None | Some(Cni::Flannel)) {
        documents.add(
            "KubeFlannelCNIConfig",
            json!({"backendType": "vxlan", "backendPort": 4789}),
        );
    }
    documents.add("KubeCoreDNSConfig", json!({"enabled": true}));
    if let Some(Cni::Custom(urls)) = &input.cni {
        for (index, url) in urls.iter().enumerate() {
            let suffix = if index == 0 {
                String::new()
            } else {
                format!("-{}", index + 1)
            };
            documents.add(
                "KubeExternalManifestConfig",
                json!({"name": format!("custom-cni{suffix}"), "url": url}),
            );
        }
    }
}
