# Pods prefer or avoid nodes.
affinity: {}

# Annotations of the Deployment and of its Pods.
annotations: {}

# Arguments beside `run`.
extraArgs: []

# Name of this cluster. Clusters that share a Netmaker server need different names.
clusterName: ""

# Variables for what has no value of its own, in the form of a container's `env`.
extraEnv: []

# Volumes and mounts, in the form of a Pod's and a container's.
extraVolumes: []
extraVolumeMounts: []

fullnameOverride: ""

image:
  repository: ghcr.io/homystack/kaput-not
  # By default the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent

imagePullSecrets: []

# Labels of all objects.
labels: {}

leaderElection:
  # Without it replicaCount must be 1.
  enabled: true
  id: kaput-not

log:
  # text or json
  format: text
  # A filter as of RUST_LOG, such as info or debug.
  level: ""

mesh:
  # Time between two passes over everything.
  resyncPeriod: 10m
  # A label selector: only these Nodes count.
  nodeSelector: ""
  # Only these networks are looked at; all if empty.
  networks: []
  # Only in these ranges rules are written; all if empty.
  cidrs: []
  # How many of the rules one pass may delete, when there are more than ten.
  maxDeletes: 50%
  # Say what would be done, and write nothing.
  dryRun: false

metrics:
  port: 8080
  service:
    enabled: true
    annotations: {}
  serviceMonitor:
    # Needs the Prometheus operator.
    enabled: false
    interval: 30s
    labels: {}

nameOverride: ""

netmaker:
  # Address of Netmaker's API. There is no default: https://api.netmaker.example.com is refused.
  apiUrl: https://api.netmaker.example.com
  username: kaput-not
  password: REPLACE-WITH-ACTUAL-PASSWORD
  # An access token, in the place of username and password.
  token: ""
  # Name of a Secret that is there already, in the place of username, password and token. Its keys
  # are the variables: NETMAKER_USERNAME and NETMAKER_PASSWORD, or NETMAKER_TOKEN.
  existingSecret: ""
  # How long a request may take, with its answer.
  timeout: 30s
  ca:
    # Certificates in PEM that are trusted beside those of the system.
    pem: ""
    # Or the ConfigMap and the key that hold them.
    existingConfigMap: ""
    key: ca.crt

networkPolicy:
  enabled: false
  # Where the Kubernetes API and Netmaker may be reached, as a NetworkPolicy's egress rules. Empty:
  # everywhere.
  egress: []
  # Who may read metrics, as a NetworkPolicy's peers. Empty: everybody.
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
