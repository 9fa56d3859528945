//! The scope of custom kinds whose definitions come with charts.

/// API groups whose kinds are namespaced, except for those named `Cluster…` or `…Class`.
const GROUPS: [&str; 20] = [
    "apps.emqx.io",
    "ceph.rook.io",
    "cert-manager.io",
    "dragonflydb.io",
    "external-secrets.io",
    "fluxcd.controlplane.io",
    "gateway.envoyproxy.io",
    "gateway.networking.k8s.io",
    "grafana.integreatly.org",
    "k8s.mariadb.com",
    "kafka.strimzi.io",
    "keda.sh",
    "metallb.io",
    "monitoring.coreos.com",
    "onepassword.com",
    "postgres-operator.crunchydata.com",
    "postgresql.cnpg.io",
    "rabbitmq.com",
    "traefik.io",
    "volsync.backube",
];

/// Whether a well-known custom kind is namespaced; none for other kinds.
pub(super) fn of_custom_kind(group: &str, kind: &str) -> Option<bool> {
    let is_global = kind != "Cluster" && kind.starts_with("Cluster") || kind.ends_with("Class");
    (GROUPS.contains(&group) || group.ends_with(".fluxcd.io")).then_some(!is_global)
}
