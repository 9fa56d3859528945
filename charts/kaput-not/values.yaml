# Affinity rules for the Pods.
affinity: {}

# Annotations for the Deployment and its Pods.
annotations: {}

# Additional arguments for `kaput-not run`.
extraArgs: []

# Name of this cluster. Clusters that share a Netmaker server need different names.
clusterName: ""

# Additional environment variables, in the format of a container's `env`.
extraEnv: []

# Additional volumes and volume mounts.
extraVolumes: []
extraVolumeMounts: []

fullnameOverride: ""

image:
  # No image is published yet. Set this to your own: see docs/getting-started/install.md.
  repository: ghcr.io/homystack/kaput-not
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent

imagePullSecrets: []

# Labels for all objects.
labels: {}

leaderElection:
  # If disabled, replicaCount must be 1.
  enabled: true
  id: kaput-not

log:
  # text or json
  format: text
  # A RUST_LOG filter, such as info or debug.
  level: ""

mesh:
  # Interval between full reconciles.
  resyncPeriod: 10m
  # Manage only the Nodes that match this label selector.
  nodeSelector: ""
  # Manage only these Netmaker networks. Empty means all.
  networks: []
  # Write rules only for Pod CIDRs within these ranges. Empty means all.
  cidrs: []
  # The most rules that one reconcile may delete, when there are more than ten.
  maxDeletes: 50%
  # Log changes without applying them.
  dryRun: false

metrics:
  port: 8080
  service:
    enabled: true
    annotations: {}
  serviceMonitor:
    # Requires the Prometheus Operator.
    enabled: false
    interval: 30s
    labels: {}

nameOverride: ""

netmaker:
  # URL of the Netmaker API. Required: the chart rejects this placeholder.
  apiUrl: https://api.netmaker.example.com
  username: kaput-not
  password: REPLACE-WITH-ACTUAL-PASSWORD
  # An access token, instead of username and password.
  token: ""
  # An existing Secret, instead of username, password and token. It must have the keys
  # NETMAKER_USERNAME and NETMAKER_PASSWORD, or NETMAKER_TOKEN.
  existingSecret: ""
  # Timeout for each request, including its response.
  timeout: 30s
  ca:
    # PEM certificates to trust in addition to the system's.
    pem: ""
    # Alternatively, a ConfigMap and key that contain the certificates.
    existingConfigMap: ""
    key: ca.crt

networkPolicy:
  enabled: false
  # NetworkPolicy egress rules for the Kubernetes API and Netmaker. Empty allows all destinations.
  egress: []
  # NetworkPolicy peers that may read the metrics. Empty allows all sources.
  metricsFrom: []

nodeSelector: {}

podAnnotations: {}

podDisruptionBudget:
  enabled: true
  minAvailable: 1

podLabels: {}

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  seccompProfile:
    type: RuntimeDefault

priorityClassName: system-cluster-critical

probes:
  port: 8081
  liveness:
    initialDelaySeconds: 5
    periodSeconds: 20
    failureThreshold: 3
  readiness:
    periodSeconds: 5
    failureThreshold: 3

replicaCount: 2

resources:
  requests:
    cpu: 10m
    memory: 32Mi
  limits:
    cpu: 500m
    memory: 128Mi

securityContext:
  allowPrivilegeEscalation: false
  capabilities:
    drop: [ALL]
  readOnlyRootFilesystem: true

serviceAccount:
  create: true
  name: ""
  annotations: {}

strategy:
  type: RollingUpdate
  rollingUpdate:
    maxSurge: 1
    maxUnavailable: 1

tolerations:
  - key: node-role.kubernetes.io/control-plane
    operator: Exists
    effect: NoSchedule

topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: kubernetes.io/hostname
    whenUnsatisfiable: ScheduleAnyway
