image:
  # No image is published yet. Set this to your own: see docs/getting-started/install.md.
  repository: ghcr.io/homystack/nico
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Replicas elect a leader with the Lease nico-operator. The others are on standby.
replicaCount: 1

# Limits the operator to these namespaces, which must exist. It then has no ClusterRole, and other releases can run
# beside it: see docs/guide/teams.md. Empty means all namespaces.
watchNamespaces: []

crds:
  # Install and upgrade the CRDs with the chart. Uninstalling the chart keeps them. Only one release may do this.
  install: true

# Adds NICO's kinds to Kubernetes' own roles. A release with `watchNamespaces` does so only if it installs the CRDs.
userRoles:
  # Whoever has `view`, `edit` or `admin` in a namespace may read them.
  view: true
  # Whoever has `edit` or `admin` may change them. Their flakes can then read every Secret that their operator can.
  edit: false

# A webhook that refuses values that can never work, and the deletion of a protected cluster.
admission:
  enabled: true
  # While the API server cannot reach the operator, `Fail` refuses such a deletion, and new gates and windows.
  # `Ignore` accepts them unchecked.
  failurePolicy: Fail
  port: 9443

# Environment variables listed in `nico operator --help`, such as `NIO_BUILD_ON: target`.
env: {}

# Boots machines from the network. The Pod then uses its node's network, so choose the node with `nodeSelector`.
netboot:
  # The node's interface in the machines' network. Empty turns network boot off.
  interface: ""
  # The namespace of the Machines that boot. Defaults to the release's namespace.
  namespace: ""

# Settings for nix.conf. The operator collects garbage daily; with these limits, Nix also does so during a build.
nixConfig:
  min-free: 5G
  max-free: 15G

# The first two volumes are caches and default to an emptyDir. `persistent` creates a PersistentVolumeClaim with that
# size and class, which avoids downloads after a restart but allows only one replica.
volumes:
  # The Nix store.
  store: {persistent: false, size: 50Gi, storageClass: ""}
  # Mirrors of Git repositories.
  mirrors: {persistent: false, size: 5Gi, storageClass: ""}
  # The etcd backups of clusters without `spec.backup.s3`. The nodes have the newest ones, and a persistent volume
  # has older ones too. Its claim is kept when the chart is uninstalled.
  backups: {persistent: false, size: 20Gi, storageClass: ""}

# Resources for the Prometheus Operator. Set the labels that your Prometheus selects.
serviceMonitor:
  enabled: false
  labels: {}
prometheusRule:
  enabled: false
  labels: {}
# A ConfigMap with dashboards for the Grafana sidecar.
dashboards:
  enabled: false
  labels: {grafana_dashboard: "1"}

# The operator runs up to one flake evaluation per core, as many as fit into the memory limit or else into the
# node's available memory. Each uses 0.8Gi to 2.2Gi.
resources:
  requests: {cpu: 100m, memory: 2Gi}

# An interrupted NixOS installation needs manual recovery, so the operator finishes it before exiting.
terminationGracePeriodSeconds: 3600

podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
# For example, to mount a CA certificate or the SSH key of a remote builder.
extraVolumes: []
extraVolumeMounts: []
