groups:
  - name: nico
    rules:
      - alert: NicoOperatorDown
        expr: absent(nico_operator_info)
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus cannot scrape the NICO operator. Workload clusters keep running, but are not reconciled while it is down."
      - alert: NicoClusterFailed
        expr: max by (namespace) (nico_clusters_by_phase{phase="Failed"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A cluster has failed and needs manual intervention. See `nico status -n {{ $labels.namespace }}`."
      - alert: NicoControlPlaneNotReady
        expr: >-
          max by (namespace, cluster) (nico_cluster_control_plane_nodes{status="total"})
          - max by (namespace, cluster) (nico_cluster_control_plane_nodes{status="ready"}) > 0
          unless max by (namespace, cluster) (nico_cluster_stopped_machines) > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} control plane node(s) of {{ $labels.namespace }}/{{ $labels.cluster }} are not ready."
      - alert: NicoWorkersNotReady
        expr: >-
          max by (namespace, cluster) (nico_cluster_worker_nodes{status="total"})
          - max by (namespace, cluster) (nico_cluster_worker_nodes{status="ready"}) > 0
          unless max by (namespace, cluster) (nico_cluster_stopped_machines) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} worker(s) of {{ $labels.namespace }}/{{ $labels.cluster }} are not ready."
      - alert: NicoRolloutStalled
        expr: >-
          max by (namespace, cluster) (nico_rollout_nodes{state="changing"}) > 0
          unless max by (namespace, cluster) (changes(nico_rollout_nodes{state="updated"}[30m])) > 0
          unless max by (namespace, cluster) (nico_cluster_stopped_machines) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "A rollout is stalled. See `nico plan -n {{ $labels.namespace }} {{ $labels.cluster }}`."
      - alert: NicoMachinesUnreachable
        expr: >-
          max by (namespace) (nio_machines_total - nio_machines_discoverable) > 0
          unless sum by (namespace) (max by (namespace, cluster) (nico_cluster_stopped_machines))
          >= max by (namespace) (nio_machines_total - nio_machines_discoverable)
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Machines are unreachable. See `nico machines --not-ready -n {{ $labels.namespace }}`."
      - alert: NicoBackupFailing
        expr: max by (namespace, cluster) (nico_etcd_backup_failing) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The etcd backups of {{ $labels.namespace }}/{{ $labels.cluster }} fail or are overdue. See `nico etcd backups`."
      - alert: NicoEtcdNearlyFull
        expr: max by (namespace, cluster) (nico_etcd_size_bytes / nico_etcd_quota_bytes) >= 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The etcd of {{ $labels.namespace }}/{{ $labels.cluster }} is nearly full. Run `nico etcd defrag`."
      - alert: NicoRebootPending
        # A weekly maintenance window opens within this time.
        expr: max by (namespace, configuration) (nio_reboot_required) == 1
        for: 8d
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.configuration }} has needed a reboot for over a week. See `nico status`."
      - alert: NicoCertificateExpiring
        expr: max by (namespace, cluster) (nico_certificate_expiry_timestamp_seconds) - time() < 14 * 86400
        for: 1h
        labels: {severity: critical}
        annotations:
          summary: "A certificate of {{ $labels.namespace }}/{{ $labels.cluster }} expires within 14 days. See `nico status`."
      - alert: NicoSupportEnding
        expr: max by (namespace, cluster, software) (nico_support_end_timestamp_seconds) - time() < 30 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.software }} of {{ $labels.namespace }}/{{ $labels.cluster }} needs an update. See `nico status`."
      - alert: NicoKubeconfigExpiring
        expr: max by (namespace, cluster) (nico_kubeconfig_expiry_timestamp_seconds) - time() < 14 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The kubeconfig of {{ $labels.namespace }}/{{ $labels.cluster }} expires within 14 days."
