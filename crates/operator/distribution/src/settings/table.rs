//! The settings that act on the whole cluster.
//!
//! | Distribution | Sources |
//! |---|---|
//! | k3s 1.37 | `pkg/cli/cmds`; `CriticalControlArgs`, which a server compares when it joins but not when it restarts; `pkg/agent/config` |
//! | RKE2 1.36 | `pkg/cli/cmds`, which takes most flags from k3s. It always encrypts Secrets. |
//! | k0s 1.36 | the CRD of `ClusterConfig`, `pkg/config/cli.go`, `pkg/component/controller`, and its `workerconfig` |
//! | kubeadm | the counterparts in `ClusterConfiguration` |
//!
//! `unlisted.txt` has every other flag and field of these versions, with the reason why it can change node by node.

use crate::Distribution::{self, K0s, K3s, Kubeadm, Rke2};
use Class::{Critical, Irreversible, Safe};
use Source::{
    Addons, ApiServer, ApiServerFile, Charts, Datastore, Disabled, Enabled, Endpoints, Etcd, Field,
    Flag, FlannelBackend, List, Network, Switch,
};

pub(super) struct Setting {
    pub(super) of: &'static [Distribution],
    pub(super) source: Source,
    pub(super) name: &'static str,
    pub(super) default: &'static str,
    pub(super) class: Class,
    pub(super) restarts_workers: bool,
}

/// The place of a setting's value. A key in a configuration file of k3s or RKE2 counts as a flag.
#[derive(Clone, Copy)]
pub(super) enum Source {
    /// A flag whose last value counts.
    Flag,
    /// A boolean flag.
    Switch,
    /// A flag whose values add up.
    List,
    /// Such a list, whose default k3s derives from other flags.
    Network,
    /// Such a list of add-ons. Only a new entry counts.
    Disabled,
    /// A boolean flag that counts only when it is switched off.
    Enabled,
    /// The backend of Flannel, which other flags can replace.
    FlannelBackend,
    /// The Helm charts of k0s. Only a missing entry counts.
    Charts,
    /// A flag or a path with the location of an external datastore.
    Endpoints,
    /// A flag that is passed on to etcd.
    Etcd,
    /// A path in the configuration of k0s or kubeadm.
    Field,
    /// A flag that is passed on to the API server.
    ApiServer,
    /// The presence of such a flag. Its path may change with the Nix store.
    ApiServerFile,
    /// The kind of datastore that the flags of k3s or RKE2 select.
    Datastore,
    /// All of k0s's configuration that is not specific to a controller.
    Addons,
}

#[derive(Clone, Copy)]
pub(super) enum Class {
    /// Rolls out node by node.
    Safe,
    /// Needs an approval.
    Critical(Reason),
    /// Needs an approval, and is not rolled back.
    Irreversible(Reason),
}

#[derive(Clone, Copy)]
pub(super) struct Reason {
    pub(super) consequence: &'static str,
    pub(super) procedure: &'static str,
}

const NEW_CLUSTER: &str = "Create a new cluster with this setting, and move the workloads there.";

const K3S_ENCRYPTION: Class = Irreversible(Reason {
    consequence: "A server without the key cannot list Secrets once another one has encrypted any.",
    procedure: "To encrypt, first run `k3s secrets-encrypt enable` on one server, and rotate the keys after the rollout. \
        To stop, first disable the encryption and rewrite all Secrets. See \"Critical settings\" in the manual.",
});
const ENCRYPTION: Class = Irreversible(Reason {
    consequence: "An API server without the key cannot list what another one has encrypted.",
    procedure: "Add the flag with `identity` as the first provider, and put the key first in a second rollout. Remove \
        the flag only after all objects were rewritten with `identity` first.",
});
const PODS: Class = Critical(Reason {
    consequence: "Nodes keep their Pod ranges, and the controller manager exits if one is outside the new network.",
    procedure: "Only widen the network. For any other change, create a new cluster.",
});
const SERVICES: Class = Critical(Reason {
    consequence: "Services keep their addresses, while the API's certificate and the DNS address follow the new network.",
    procedure: "Add a ServiceCIDR object for more addresses. For any other change, create a new cluster.",
});
const FAMILIES: Class = Critical(Reason {
    consequence: "Nodes and Services keep the address families with which they were created.",
    procedure: NEW_CLUSTER,
});
const DNS: Class = Critical(Reason {
    consequence: "Running Pods keep the old DNS settings, and the DNS Service keeps its address.",
    procedure: "Plan for downtime. Recreate the DNS Service if its address changes, and restart all Pods afterwards.",
});
const NETWORK: Class = Critical(Reason {
    consequence: "Pods on updated nodes cannot reach those on the others.",
    procedure: "Plan for downtime, and add `pod-network` to `rollout.exemptFromHealthCheck`. Afterwards, remove what is \
        left of the old network, and reboot all nodes.",
});
const K0S_NETWORK: Class = Critical(Reason {
    consequence: "k0s refuses to replace the Pod network of a cluster.",
    procedure: NEW_CLUSTER,
});
const BALANCER: Class = Critical(Reason {
    consequence: "Controllers disagree about the address of the API until all are updated.",
    procedure: "Give workers and clients another address of the API first.",
});
const DATASTORE: Class = Irreversible(Reason {
    consequence: "The server leaves its datastore, and what it writes to the new one is not in the old one.",
    procedure: "k3s migrates only from SQLite to etcd, and not back: copy /var/lib/rancher/k3s/server first. For any \
        other change, create a new cluster.",
});
const EMPTY: Class = Critical(Reason {
    consequence: "The node no longer finds the cluster's data, and may serve an empty cluster.",
    procedure: "To move the data to another disk, mount that at the old path. For any other change, create a new cluster.",
});
const MEMBER: Class = Critical(Reason {
    consequence: "The server leaves or joins etcd without NICO's check of the quorum.",
    procedure: "Remove the machine from the cluster, and add it again with this setting.",
});
const ISSUER: Class = Critical(Reason {
    consequence: "An API server rejects the tokens of Pods whose issuer it does not list.",
    procedure: "List the new issuer after the old one, swap them in a second rollout, and remove the old one once all \
        Pods have restarted.",
});

const DELETION: Class = Critical(Reason {
    consequence: "The first server with this setting deletes the add-on's objects. Its CRDs take all their resources along, as \
        Traefik's do with IngressRoutes and Middlewares, and a rollback does not return them.",
    procedure: "Keep those resources in Git or export them, and apply them again once their replacement is installed.",
});
const PROFILE: Class = Critical(Reason {
    consequence: "With `cis`, the API refuses Pods that are not `restricted`, also those that replace evicted ones. Its \
        NetworkPolicies isolate `default` and `kube-system`, and stay after a rollback.",
    procedure: "First give each namespace the Pod security level and the NetworkPolicies that it needs.",
});
const RESET: Class = Irreversible(Reason {
    consequence: "The server removes all other members from its etcd, at every start.",
    procedure: "Use `nico etcd recover` or `nico etcd restore` instead.",
});
const PORT: Class = Critical(Reason {
    consequence: "Nodes, kubeconfigs and the virtual IP's check keep the old port.",
    procedure: "Put a load balancer on the other port instead, or create a new cluster.",
});

const ALL: &[Distribution] = &Distribution::ALL;
const RANCHER: &[Distribution] = &[K3s, Rke2];

#[rustfmt::skip]
pub(super) const TABLE: &[Setting] = &[
    servers(ALL, ApiServerFile, "encryption-provider-config", "unset", ENCRYPTION),
    servers(ALL, ApiServer, "etcd-prefix", "/registry", EMPTY),
    servers(ALL, ApiServer, "service-account-issuer", "the default", ISSUER),
    servers(ALL, ApiServer, "service-cluster-ip-range", "the default", SERVICES),
    servers(ALL, ApiServer, "etcd-servers", "the default", EMPTY),
    servers(ALL, Etcd, "etcd's data-dir", "the default", EMPTY),
    servers(ALL, Etcd, "etcd's wal-dir", "the default", EMPTY),
    servers(ALL, Etcd, "etcd's force-new-cluster", "false", RESET),

    servers(&[K3s], Switch, "secrets-encryption", "false", K3S_ENCRYPTION),
    servers(RANCHER, Datastore, "the datastore", "", DATASTORE),
    servers(RANCHER, Endpoints, "datastore-endpoint", "", DATASTORE),
    servers(RANCHER, Switch, "cluster-reset", "false", RESET),
    servers(&[K3s], Switch, "rootless", "false", EMPTY),
    servers(&[K3s], Flag, "data-dir", "/var/lib/rancher/k3s", EMPTY),
    servers(&[Rke2], Flag, "data-dir", "/var/lib/rancher/rke2", EMPTY),
    servers(RANCHER, Switch, "disable-etcd", "false", MEMBER),
    servers(RANCHER, Disabled, "disable", "", DELETION),
    servers(&[Rke2], List, "ingress-controller", "the default", DELETION),
    servers(&[Rke2], Flag, "cloud-provider-name", "unset", DELETION),
    servers(&[Rke2], Enabled, "enable-servicelb", "false", DELETION),
    servers(&[Rke2], Flag, "profile", "unset", PROFILE),
    servers(&[K3s], Flag, "https-listen-port", "6443", PORT),
    servers(&[K3s], Flag, "supervisor-port", "the API's", PORT),
    workers(RANCHER, Network, "cluster-cidr", "", PODS),
    workers(RANCHER, Network, "service-cidr", "", SERVICES),
    workers(RANCHER, Network, "cluster-dns", "", DNS),
    workers(RANCHER, Flag, "cluster-domain", "cluster.local", DNS),
    workers(&[K3s], FlannelBackend, "flannel-backend", "vxlan", NETWORK),
    workers(&[K3s], Switch, "flannel-external-ip", "false", NETWORK),
    servers(&[Rke2], List, "cni", "canal", NETWORK),
    workers(&[K3s], Switch, "flannel-ipv6-masq", "false", Safe),
    workers(&[K3s], Switch, "disable-network-policy", "false", Safe),
    workers(RANCHER, Switch, "disable-cloud-controller", "false", Safe),
    workers(RANCHER, Switch, "disable-kube-proxy", "false", Safe),
    workers(RANCHER, Flag, "egress-selector-mode", "agent", Safe),
    workers(RANCHER, Switch, "embedded-registry", "false", Safe),
    workers(RANCHER, Switch, "supervisor-metrics", "false", Safe),
    workers(RANCHER, Flag, "system-default-registry", "", Safe),

    servers(&[K0s], Field, "storage.type", "etcd", EMPTY),
    servers(&[K0s], Field, "storage.etcd.externalCluster.etcdPrefix", "unset", EMPTY),
    servers(&[K0s], Endpoints, "storage.etcd.externalCluster.endpoints", "", EMPTY),
    servers(&[K0s], Endpoints, "storage.kine.dataSource", "", EMPTY),
    servers(&[K0s], Field, "api.port", "6443", PORT),
    servers(&[K0s], Charts, "extensions.helm.charts", "", DELETION),
    servers(&[K0s], Field, "network.kubeProxy.disabled", "false", DELETION),
    servers(&[K0s], Flag, "data-dir", "/var/lib/k0s", EMPTY),
    servers(&[K0s], Switch, "single", "false", EMPTY),
    servers(&[K0s], Field, "network.podCIDR", "10.244.0.0/16", PODS),
    workers(&[K0s], Field, "network.serviceCIDR", "10.96.0.0/12", SERVICES),
    workers(&[K0s], Field, "network.clusterDomain", "cluster.local", DNS),
    workers(&[K0s], Field, "network.dualStack.enabled", "false", FAMILIES),
    servers(&[K0s], Field, "network.dualStack.IPv6podCIDR", "unset", PODS),
    servers(&[K0s], Field, "network.dualStack.IPv6serviceCIDR", "unset", SERVICES),
    servers(&[K0s], Field, "network.primaryAddressFamily", "the default", FAMILIES),
    servers(&[K0s], Field, "network.provider", "kuberouter", K0S_NETWORK),
    servers(&[K0s], Field, "network.calico.mode", "vxlan", NETWORK),
    servers(&[K0s], Field, "network.calico.overlay", "Always", NETWORK),
    servers(&[K0s], Field, "network.calico.vxlanPort", "4789", NETWORK),
    servers(&[K0s], Field, "network.calico.vxlanVNI", "4096", NETWORK),
    servers(&[K0s], Field, "network.controlPlaneLoadBalancing.enabled", "false", BALANCER),
    workers(&[K0s], Field, "workerProfiles", "[]", Safe),
    workers(&[K0s], Field, "featureGates", "[]", Safe),
    workers(&[K0s], Field, "images.pause", "", Safe),
    workers(&[K0s], Field, "konnectivity", "", Safe),
    workers(&[K0s], Field, "network.nodeLocalLoadBalancing", "", Safe),
    servers(&[K0s], List, "disable-components", "", Safe),
    servers(&[K0s], Addons, "the cluster-wide configuration", "", Safe),

    servers(&[Kubeadm], Field, "etcd.local.dataDir", "/var/lib/etcd", EMPTY),
    servers(&[Kubeadm], Field, "networking.podSubnet", "unset", PODS),
    servers(&[Kubeadm], Field, "networking.serviceSubnet", "10.96.0.0/12", SERVICES),
    servers(&[Kubeadm], Field, "networking.dnsDomain", "cluster.local", DNS),
];

/// Whether a flag is boolean, as far as that matters for a setting.
pub(super) fn is_switch(flag: &str) -> bool {
    let mut switches = TABLE
        .iter()
        .filter(|it| matches!(it.source, Switch | Enabled));
    flag == "cluster-init" || switches.any(|it| it.name == flag)
}

/// A setting that takes effect without a restart of the workers.
const fn servers(
    of: &'static [Distribution],
    source: Source,
    name: &'static str,
    default: &'static str,
    class: Class,
) -> Setting {
    Setting {
        of,
        source,
        name,
        default,
        class,
        restarts_workers: false,
    }
}

/// A setting that workers fetch from the control plane when they start.
const fn workers(
    of: &'static [Distribution],
    source: Source,
    name: &'static str,
    default: &'static str,
    class: Class,
) -> Setting {
    Setting {
        restarts_workers: true,
        ..servers(of, source, name, default, class)
    }
}
