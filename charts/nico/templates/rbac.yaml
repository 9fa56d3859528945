apiVersion: v1
kind: ServiceAccount
metadata:
  name: nico-operator
  namespace: {{ .Release.Namespace | quote }}
{{- range include "nico.namespaces" . | fromJsonArray }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: nico-managed
  namespace: {{ . | quote }}
rules:
  {{- include "nico.rules" $ | nindent 2 }}
  # The operator claims the namespace with a Lease. RBAC cannot limit `create` to a name.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [nico-namespace]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: nico-managed
  namespace: {{ . | quote }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: nico-managed
subjects:
  - kind: ServiceAccount
    name: nico-operator
    namespace: {{ $.Release.Namespace | quote }}
{{- else }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: nico-operator
rules:
  {{- include "nico.rules" . | nindent 2 }}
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
    namespace: {{ .Release.Namespace | quote }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: nico-operator
  namespace: {{ .Release.Namespace | quote }}
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, create, update]
  {{- if .Values.watchNamespaces }}
  # The pinned host keys, the operator's identity and the webhook's certificate.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, list, watch, create, patch]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: nico-operator
  namespace: {{ .Release.Namespace | quote }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: nico-operator
subjects:
  - kind: ServiceAccount
    name: nico-operator
    namespace: {{ .Release.Namespace | quote }}
