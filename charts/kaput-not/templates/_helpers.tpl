{{- define "kaput-not.name" -}}
{{- default .Chart.Name .Values.nameOverride | trunc 63 | trimSuffix "-" }}
{{- end }}

{{- define "kaput-not.fullname" -}}
{{- if .Values.fullnameOverride }}
{{- .Values.fullnameOverride | trunc 63 | trimSuffix "-" }}
{{- else if contains (include "kaput-not.name" .) .Release.Name }}
{{- .Release.Name | trunc 63 | trimSuffix "-" }}
{{- else }}
{{- printf "%s-%s" .Release.Name (include "kaput-not.name" .) | trunc 63 | trimSuffix "-" }}
{{- end }}
{{- end }}

{{- define "kaput-not.selectorLabels" -}}
app.kubernetes.io/name: {{ include "kaput-not.name" . }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "kaput-not.labels" -}}
{{ include "kaput-not.selectorLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- with .Values.labels }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "kaput-not.serviceAccountName" -}}
{{- if .Values.serviceAccount.create }}
{{- default (include "kaput-not.fullname" .) .Values.serviceAccount.name }}
{{- else }}
{{- default "default" .Values.serviceAccount.name }}
{{- end }}
{{- end }}

{{- define "kaput-not.secretName" -}}
{{- default (include "kaput-not.fullname" .) .Values.netmaker.existingSecret }}
{{- end }}

{{- define "kaput-not.caConfigMap" -}}
{{- if .Values.netmaker.ca.existingConfigMap }}
{{- .Values.netmaker.ca.existingConfigMap }}
{{- else if .Values.netmaker.ca.pem }}
{{- printf "%s-ca" (include "kaput-not.fullname" .) }}
{{- end }}
{{- end }}

{{/* Rejects invalid values before anything is installed. */}}
{{- define "kaput-not.validate" -}}
{{- if or (not .Values.netmaker.apiUrl) (contains "netmaker.example.com" .Values.netmaker.apiUrl) }}
{{- fail "set netmaker.apiUrl to the address of your Netmaker API" }}
{{- end }}
{{- if not .Values.netmaker.existingSecret }}
{{- if not .Values.netmaker.token }}
{{- if or (not .Values.netmaker.password) (eq .Values.netmaker.password "REPLACE-WITH-ACTUAL-PASSWORD") }}
{{- fail "set netmaker.password, netmaker.token or netmaker.existingSecret" }}
{{- end }}
{{- if not .Values.netmaker.username }}
{{- fail "set netmaker.username, netmaker.token or netmaker.existingSecret" }}
{{- end }}
{{- end }}
{{- end }}
{{- if and (not .Values.leaderElection.enabled) (gt (int .Values.replicaCount) 1) }}
{{- fail "leaderElection.enabled=false needs replicaCount=1: multiple replicas would create duplicate rules" }}
{{- end }}
{{- if regexMatch "[[:space:]=]" .Values.clusterName }}
{{- fail "clusterName must not contain whitespace or \"=\"" }}
{{- end }}
{{- if and .Values.netmaker.ca.pem .Values.netmaker.ca.existingConfigMap }}
{{- fail "set one of netmaker.ca.pem and netmaker.ca.existingConfigMap" }}
{{- end }}
{{- if not .Values.image.repository }}
{{- fail "set image.repository to an image of kaput-not" }}
{{- end }}
{{- end }}
