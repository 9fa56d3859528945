# For `promtool test rules`.
rule_files: [../../../charts/nico/files/alerts.yaml]
tests:
  - name: a rollout that goes on
    interval: 1m
    input_series:
      - {series: 'nico_operator_info', values: 1x120}
      - {series: 'nico_clusters_by_phase{phase="Failed"}', values: 0x120}
      - {series: 'nico_cluster_control_plane_nodes{status="total"}', values: 3x120}
      - {series: 'nico_cluster_control_plane_nodes{status="ready"}', values: 2x10 3x110}
      - {series: 'nico_cluster_worker_nodes{status="total"}', values: 9x120}
      - {series: 'nico_cluster_worker_nodes{status="ready"}', values: 8x40 9x80}
      - {series: 'nico_rollout_nodes{state="changing"}', values: 1x120}
      - {series: 'nico_rollout_nodes{state="updated"}', values: 0+1x120}
      - {series: 'nio_machines_total', values: 5x120}
      - {series: 'nio_machines_discoverable', values: 4x5 5x115}
      - {series: 'nico_certificate_expiry_timestamp_seconds', values: 31536000x120}
      - {series: 'nico_kubeconfig_expiry_timestamp_seconds', values: 31536000x120}
      - {series: 'nico_etcd_backup_failing', values: 1x10 0x110}
      - {series: 'nico_etcd_size_bytes', values: 79x120}
      - {series: 'nico_etcd_quota_bytes', values: 100x120}
    promql_expr_test:
      - expr: max by (alertname) (max_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 2h
        exp_samples: []
  - name: everything is wrong
    interval: 1m
    input_series:
      - {series: 'nico_clusters_by_phase{phase="Failed"}', values: 1x120}
      - {series: 'nico_cluster_control_plane_nodes{status="total"}', values: 3x120}
      - {series: 'nico_cluster_control_plane_nodes{status="ready"}', values: 2x120}
      - {series: 'nico_cluster_worker_nodes{status="total"}', values: 9x120}
      - {series: 'nico_cluster_worker_nodes{status="ready"}', values: 8x120}
      - {series: 'nico_rollout_nodes{state="changing"}', values: 1x120}
      - {series: 'nico_rollout_nodes{state="updated"}', values: 4x120}
      - {series: 'nio_machines_total', values: 5x120}
      - {series: 'nio_machines_discoverable', values: 4x120}
      - {series: 'nico_certificate_expiry_timestamp_seconds', values: 604800x120}
      - {series: 'nico_kubeconfig_expiry_timestamp_seconds', values: 604800x120}
      - {series: 'nico_etcd_backup_failing', values: 1x120}
      - {series: 'nico_support_end_timestamp_seconds', values: 2500000x120}
      - {series: 'nico_etcd_size_bytes', values: 80x120}
      - {series: 'nico_etcd_quota_bytes', values: 100x120}
    promql_expr_test:
      - expr: max by (alertname) (max_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 2h
        exp_samples:
          - {labels: '{alertname="NicoOperatorDown"}', value: 1}
          - {labels: '{alertname="NicoClusterFailed"}', value: 1}
          - {labels: '{alertname="NicoControlPlaneNotReady"}', value: 1}
          - {labels: '{alertname="NicoWorkersNotReady"}', value: 1}
          - {labels: '{alertname="NicoRolloutStalled"}', value: 1}
          - {labels: '{alertname="NicoMachinesUnreachable"}', value: 1}
          - {labels: '{alertname="NicoCertificateExpiring"}', value: 1}
          - {labels: '{alertname="NicoSupportEnding"}', value: 1}
          - {labels: '{alertname="NicoKubeconfigExpiring"}', value: 1}
          - {labels: '{alertname="NicoBackupFailing"}', value: 1}
          - {labels: '{alertname="NicoEtcdNearlyFull"}', value: 1}
  - name: a cluster that is stopped
    interval: 1m
    input_series:
      - {series: 'nico_operator_info', values: 1x120}
      - {series: 'nico_cluster_stopped_machines', values: 5x120}
      - {series: 'nico_cluster_control_plane_nodes{status="total"}', values: 3x120}
      - {series: 'nico_cluster_control_plane_nodes{status="ready"}', values: 0x120}
      - {series: 'nico_cluster_worker_nodes{status="total"}', values: 2x120}
      - {series: 'nico_cluster_worker_nodes{status="ready"}', values: 0x120}
      - {series: 'nico_rollout_nodes{state="changing"}', values: 1x120}
      - {series: 'nio_machines_total', values: 6x120}
      - {series: 'nio_machines_discoverable', values: 1x120}
    promql_expr_test:
      - expr: max by (alertname) (max_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 2h
        exp_samples: []
  - name: a reboot that nobody does
    interval: 4m
    input_series:
      - {series: 'nio_reboot_required{configuration="forgotten"}', values: 1x3000}
      - {series: 'nio_reboot_required{configuration="weekly"}', values: 1x2520 0x480}
    promql_expr_test:
      - expr: max by (configuration) (max_over_time(ALERTS{alertname="NicoRebootPending", alertstate="firing"}[9d]))
        eval_time: 8d1h
        exp_samples: [{labels: '{configuration="forgotten"}', value: 1}]
