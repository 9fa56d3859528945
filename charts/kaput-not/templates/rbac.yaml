apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "kaput-not.fullname" . }}
  labels:
    {{- include "kaput-not.labels" . | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "kaput-not.fullname" . }}
  labels:
    {{- include "kaput-not.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ include "kaput-not.fullname" . }}
subjects:
  - kind: ServiceAccount
    name: {{ include "kaput-not.serviceAccountName" . }}
    namespace: {{ .Release.Namespace }}
---
# Events about Nodes are stored in the default namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "kaput-not.fullname" . }}-events
  namespace: default
  labels:
    {{- include "kaput-not.labels" . | nindent 4 }}
rules:
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "kaput-not.fullname" . }}-events
  namespace: default
  labels:
    {{- include "kaput-not.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "kaput-not.fullname" . }}-events
subjects:
  - kind: ServiceAccount
    name: {{ include "kaput-not.serviceAccountName" . }}
    namespace: {{ .Release.Namespace }}
{{- if .Values.leaderElection.enabled }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "kaput-not.fullname" . }}-lease
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "kaput-not.labels" . | nindent 4 }}
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [{{ .Values.leaderElection.id | quote }}]
    verbs: [get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "kaput-not.fullname" . }}-lease
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "kaput-not.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "kaput-not.fullname" . }}-lease
subjects:
  - kind: ServiceAccount
    name: {{ include "kaput-not.serviceAccountName" . }}
    namespace: {{ .Release.Namespace }}
{{- end }}
