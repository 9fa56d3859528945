//! Gauges that are computed from the watch cache on each scrape.

use std::fmt::{self, Debug};
use std::sync::{Arc, PoisonError, RwLock};

use kube::ResourceExt;
use kube::core::DeserializeGuard;
use kube::runtime::reflector::Store;
use nico_api::kubernetes_cluster::{
    KubernetesClusterStatus, Phase, PlaneStatus,
    conditions::{BACKED_UP, ROLLING_OUT},
};
use nico_api::reason::BlockerClass;
use nico_api::reason::ClusterReason;
use nico_api::{KubernetesCluster, condition};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::{ConstGauge, Gauge};

/// Selects the status of one role from a cluster.
type PlaneOf = fn(&KubernetesCluster) -> Option<&PlaneStatus>;

/// The collector for these gauges.
#[derive(Clone, Default)]
pub(super) struct Clusters(Arc<RwLock<Option<Store<DeserializeGuard<KubernetesCluster>>>>>);

impl Clusters {
    /// Sets the watch cache to read from.
    pub(super) fn read_from(&self, store: Store<DeserializeGuard<KubernetesCluster>>) {
        *self.0.write().unwrap_or_else(PoisonError::into_inner) = Some(store);
    }
}

impl Debug for Clusters {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Clusters")
    }
}

impl Collector for Clusters {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), fmt::Error> {
        let store = self
            .0
            .read()
            .unwrap_or_else(PoisonError::into_inner)
            .clone();
        let Some(store) = store else {
            return Ok(());
        };
        let clusters = store.state();
        let namespace =
            |cluster: &DeserializeGuard<KubernetesCluster>| cluster.namespace().unwrap_or_default();

        let totals: Family<Vec<(String, String)>, Gauge> = Family::default();
        let phases: Family<Vec<(String, String)>, Gauge> = Family::default();
        for cluster in &clusters {
            let labels = label("namespace", &namespace(cluster));
            totals.get_or_create(&vec![labels.clone()]).inc();
            if let Some(phase) = phase(cluster) {
                let phase_labels = vec![labels, label("phase", &format!("{phase:?}"))];
                phases.get_or_create(&phase_labels).inc();
            }
        }
        encode(
            &mut encoder,
            "nico_clusters_total",
            "Number of clusters",
            &totals,
        )?;
        encode(
            &mut encoder,
            "nico_clusters_by_phase",
            "Number of clusters in each phase",
            &phases,
        )?;
        let planes: [(&str, &str, PlaneOf); 2] = [
            (
                "nico_cluster_control_plane_nodes",
                "Number of control plane nodes in a cluster",
                |cluster| cluster.status.as_ref()?.control_plane.as_ref(),
            ),
            (
                "nico_cluster_worker_nodes",
                "Number of workers in a cluster",
                |cluster| cluster.status.as_ref()?.data_plane.as_ref(),
            ),
        ];
        for (name, help, plane) in planes {
            let nodes: Family<Vec<(String, String)>, Gauge> = Family::default();
            for cluster in &clusters {
                let Some(plane) = cluster.0.as_ref().ok().and_then(plane) else {
                    continue;
                };
                for (status, count) in [("ready", plane.ready), ("total", plane.total)] {
                    let labels = vec![
                        label("namespace", &namespace(cluster)),
                        label("cluster", &cluster.name_any()),
                        label("status", status),
                    ];
                    nodes.get_or_create(&labels).set(i64::from(count));
                }
            }
            encode(&mut encoder, name, help, &nodes)?;
        }
        let nodes: Family<Vec<(String, String)>, Gauge> = Family::default();
        for cluster in &clusters {
            let status = cluster.0.as_ref().ok().and_then(|it| it.status.as_ref());
            for (state, count) in status.map_or_default(rollout_nodes) {
                let labels = vec![
                    label("namespace", &namespace(cluster)),
                    label("cluster", &cluster.name_any()),
                    label("state", state),
                ];
                nodes.get_or_create(&labels).set(i64::from(count));
            }
        }
        encode(
            &mut encoder,
            "nico_rollout_nodes",
            "Number of nodes in the current or most recent rollout, by state",
            &nodes,
        )?;
        let blockers: Family<Vec<(String, String)>, Gauge> = Family::default();
        let classes: Family<Vec<(String, String)>, Gauge> = Family::default();
        let members: Family<Vec<(String, String)>, Gauge> = Family::default();
        let sizes: Family<Vec<(String, String)>, Gauge> = Family::default();
        let quotas: Family<Vec<(String, String)>, Gauge> = Family::default();
        let expiries: Family<Vec<(String, String)>, Gauge> = Family::default();
        let support: Family<Vec<(String, String)>, Gauge> = Family::default();
        let stopped: Family<Vec<(String, String)>, Gauge> = Family::default();
        let providers: Family<Vec<(String, String)>, Gauge> = Family::default();
        let backup_times: Family<Vec<(String, String)>, Gauge> = Family::default();
        let backup_problems: Family<Vec<(String, String)>, Gauge> = Family::default();
        for cluster in &clusters {
            let Some(status) = cluster.0.as_ref().ok().and_then(|it| it.status.as_ref()) else {
                continue;
            };
            let labels = |more: &[(&str, &str)]| {
                let (namespace, name) = (namespace(cluster), cluster.name_any());
                let own = [
                    ("namespace", namespace.as_str()),
                    ("cluster", name.as_str()),
                ];
                Vec::from_iter(
                    own.iter()
                        .chain(more)
                        .map(|(name, value)| label(name, value)),
                )
            };
            let machines = status.applied_machines.len().try_into().unwrap_or_default();
            stopped
                .get_or_create(&labels(&[]))
                .set(if status.phase == Some(Phase::Stopped) {
                    machines
                } else {
                    0
                });
            for provider in cluster.0.iter().flat_map(|it| &it.spec.notifications) {
                providers
                    .get_or_create(&labels(&[("provider", &provider.name)]))
                    .set(status.failing_providers.contains_key(&provider.name).into());
            }
            if let Some(first) = &status.certificate {
                expiries
                    .get_or_create(&labels(&[]))
                    .set(first.not_after.0.as_second());
            }
            for it in &status.support {
                let labels = labels(&[("software", &format!("{:?}", it.software))]);
                support.get_or_create(&labels).set(it.ends_at.0.as_second());
            }
            if let Some(last) = &status.last_backup {
                backup_times
                    .get_or_create(&labels(&[]))
                    .set(last.time.0.as_second());
            }
            if let Some(backed_up) = condition::find(&status.conditions, BACKED_UP) {
                backup_problems
                    .get_or_create(&labels(&[]))
                    .set(i64::from(backed_up.status == "False"));
            }
            for blocker in &status.blockers {
                let class = format!("{:?}", BlockerClass::of(&blocker.reason));
                classes.get_or_create(&labels(&[("class", &class)])).inc();
                let change = format!("{:?}", blocker.change);
                let labels = labels(&[("change", &change), ("reason", &blocker.reason)]);
                blockers.get_or_create(&labels).inc();
            }
            if let Some((size, quota)) = status
                .etcd
                .as_ref()
                .and_then(|it| it.size_bytes.zip(it.quota_bytes))
            {
                sizes.get_or_create(&labels(&[])).set(size);
                quotas.get_or_create(&labels(&[])).set(quota);
            }
            for member in status.etcd.iter().flat_map(|etcd| &etcd.members) {
                members.get_or_create(&labels(&[("status", "total")])).inc();
                let healthy = members.get_or_create(&labels(&[("status", "healthy")]));
                healthy.inc_by(i64::from(member.healthy));
            }
        }
        let help = "Number of blockers that delay changes to a cluster";
        encode(&mut encoder, "nico_cluster_blockers", help, &blockers)?;
        encode(
            &mut encoder,
            "nico_cluster_blockers_by_class",
            help,
            &classes,
        )?;
        let help = "Number of machines of a cluster that a user has stopped";
        encode(
            &mut encoder,
            "nico_cluster_stopped_machines",
            help,
            &stopped,
        )?;
        let help = "Whether notifications do not reach a provider";
        encode(
            &mut encoder,
            "nico_notification_provider_failing",
            help,
            &providers,
        )?;
        let help = "Number of etcd members in a cluster";
        encode(&mut encoder, "nico_cluster_etcd_members", help, &members)?;
        let help = "Size of the database of a cluster's fullest etcd member";
        encode(&mut encoder, "nico_etcd_size_bytes", help, &sizes)?;
        let help = "Size at which a cluster's fullest etcd member refuses writes";
        encode(&mut encoder, "nico_etcd_quota_bytes", help, &quotas)?;
        let help = "Time of the last successful backup of a cluster's etcd";
        encode(
            &mut encoder,
            "nico_etcd_backup_timestamp_seconds",
            help,
            &backup_times,
        )?;
        let help = "Whether the last backup of a cluster's etcd has failed or is overdue";
        encode(
            &mut encoder,
            "nico_etcd_backup_failing",
            help,
            &backup_problems,
        )?;
        let help = "Expiry of the first certificate of a cluster's nodes, as Unix time";
        encode(
            &mut encoder,
            "nico_certificate_expiry_timestamp_seconds",
            help,
            &expiries,
        )?;
        let help = "End of support for the software of a cluster, as Unix time";
        encode(
            &mut encoder,
            "nico_support_end_timestamp_seconds",
            help,
            &support,
        )?;
        let version = ConstGauge::new(1_i64);
        let mut info = encoder.encode_descriptor(
            "nico_operator_info",
            "Version of the operator",
            None,
            version.metric_type(),
        )?;
        let labels = [("version", env!("CARGO_PKG_VERSION"))];
        version.encode(info.encode_family(&labels)?)
    }
}

fn encode(
    encoder: &mut DescriptorEncoder<'_>,
    name: &str,
    help: &str,
    family: &Family<Vec<(String, String)>, Gauge>,
) -> Result<(), fmt::Error> {
    let metric = encoder.encode_descriptor(name, help, None, family.metric_type())?;
    family.encode(metric)
}

fn label(name: &str, value: &str) -> (String, String) {
    (name.to_owned(), value.to_owned())
}

fn phase(cluster: &DeserializeGuard<KubernetesCluster>) -> Option<Phase> {
    cluster.0.as_ref().ok()?.status.as_ref()?.phase
}

/// Counts the nodes of a rollout by state. The counts add up to the total.
fn rollout_nodes(status: &KubernetesClusterStatus) -> Vec<(&'static str, i32)> {
    let Some(rollout) = &status.rollout else {
        return vec![];
    };
    let in_progress = i32::try_from(rollout.current.len()).unwrap_or(i32::MAX);
    let is_failed = condition::find(&status.conditions, ROLLING_OUT)
        .is_some_and(|rolling| rolling.reason == ClusterReason::NodeFailed.as_str());
    // A rollout stops at the first failed node, which counts as failed even after its rollback.
    let (changing, failed) = match is_failed {
        true => (0, in_progress.max(1)),
        false => (in_progress, 0),
    };
    vec![
        ("updated", rollout.updated),
        ("changing", changing),
        ("failed", failed),
        (
            "waiting",
            rollout.total - rollout.updated - changing - failed,
        ),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use nico_api::condition::ConditionStatus;
    use nico_api::kubernetes_cluster::RolloutStatus;

    fn status(reason: &str, updated: i32, current: &[&str]) -> KubernetesClusterStatus {
        let mut status = KubernetesClusterStatus {
            rollout: Some(RolloutStatus {
                updated,
                total: 5,
                current: current.iter().map(|name| (*name).to_owned()).collect(),
                ..RolloutStatus::default()
            }),
            ..KubernetesClusterStatus::default()
        };
        let now = crate::fixtures::at(0);
        condition::set(
            &mut status.conditions,
            ROLLING_OUT,
            ConditionStatus::True,
            reason,
            "",
            None,
            now,
        );
        status
    }

    #[test]
    fn the_states_of_a_rollout_add_up_to_all_nodes() {
        let counts = |status| rollout_nodes(&status).into_iter().map(|(_, count)| count);
        for (status, expected) in [
            (status("Updating", 2, &["w-01"]), [2, 1, 0, 2]),
            (status("Finished", 5, &[]), [5, 0, 0, 0]),
            (status("NodeFailed", 1, &["w-02"]), [1, 0, 1, 3]),
            (status("NodeFailed", 1, &[]), [1, 0, 1, 3]),
        ] {
            let counts: Vec<i32> = counts(status).collect();
            assert_eq!(counts, expected);
        }
        assert_eq!(rollout_nodes(&KubernetesClusterStatus::default()), []);
    }
}
