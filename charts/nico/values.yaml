image:
  repository: ghcr.io/homystack/nico
  # By default the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The replicas elect a leader by the Lease nico-operator; the others stand by.
replicaCount: 1

crds:
  # They are upgraded with the chart, and stay when it is uninstalled.
  install: true

# Variables of `nico operator --help`, such as `NIO_BUILD_ON: target`.
env: {}

# Lines of nix.conf. Without a limit, the store grows with every commit.
nixConfig:
  min-free: 5G
  max-free: 15G

# Both are caches, by default in an emptyDir. `persistent` makes a PersistentVolumeClaim of that size and class,
# which saves downloads after a restart, and allows only one replica.
volumes:
  # The Nix store.
  store: {persistent: false, size: 50Gi, storageClass: ""}
  # Mirrors of Git repositories.
  mirrors: {persistent: false, size: 5Gi, storageClass: ""}

# For the Prometheus Operator, with the labels by which your Prometheus selects them.
serviceMonitor:
  enabled: false
  labels: {}
prometheusRule:
  enabled: false
  labels: {}
# A ConfigMap for the sidecar of Grafana.
dashboards:
  enabled: false
  labels: {grafana_dashboard: "1"}

# Each evaluation of a flake may take NIO_EVAL_MEMORY (4Gi), and one runs on each core.
resources:
  requests: {cpu: 100m, memory: 2Gi}

# An installation from scratch that is cut off waits for a person, so the operator finishes it first.
terminationGracePeriodSeconds: 3600

podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
# For a certificate authority, or the key of a remote builder.
extraVolumes: []
extraVolumeMounts: []
