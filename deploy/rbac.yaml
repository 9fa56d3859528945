# The minimal permissions of the operator. Its Lease and the pinned host keys are in the
# namespace nico-system; Machines, clusters and their Secrets can be in any namespace.
apiVersion: v1
kind: Namespace
metadata:
  name: nico-system
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: nico-operator
  namespace: nico-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: nico-operator
rules:
  - apiGroups: [nio.homystack.com]
    resources: [machines]
    verbs: [get, list, watch, patch]
  # A patch that creates the object needs both verbs.
  - apiGroups: [nio.homystack.com]
    resources: [nixosconfigurations, machineoperations]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [nico.homystack.com]
    resources: [kubernetesclusters]
    verbs: [get, list, watch, patch]
  - apiGroups: [nico.homystack.com]
    resources: [etcdbackups]
    verbs: [get, list, watch, create, delete]
  - apiGroups: [nico.homystack.com]
    resources: [etcdrestores]
    verbs: [get, list, watch, patch]
  - apiGroups: [nio.homystack.com]
    resources: [machines/status, nixosconfigurations/status, machineoperations/status]
    verbs: [patch]
  - apiGroups: [nico.homystack.com]
    resources: [kubernetesclusters/status, etcdbackups/status, etcdrestores/status]
    verbs: [patch]
  # Required to set owner references with blockOwnerDeletion.
  - apiGroups: [nico.homystack.com]
    resources: [kubernetesclusters/finalizers]
    verbs: [update]
  # A cluster that is deleted together with its namespace does not reset its hosts.
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [get]
  # SSH keys, Git credentials and additional files are read; join tokens, kubeconfigs, pinned
  # host keys and the key of backups are written.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
  # An object that is deleted together with its CRD resets no host.
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    resourceNames: [kubernetesclusters.nico.homystack.com, nixosconfigurations.nio.homystack.com]
    verbs: [get]
  # Detects an operator that holds a Lease in another namespace, and the namespaces that others have claimed.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: nico-operator
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: nico-operator
subjects:
  - kind: ServiceAccount
    name: nico-operator
    namespace: nico-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: nico-operator
  namespace: nico-system
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, create, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: nico-operator
  namespace: nico-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: nico-operator
subjects:
  - kind: ServiceAccount
    name: nico-operator
    namespace: nico-system
