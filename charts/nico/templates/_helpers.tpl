{{/* Names do not depend on the release: the operator watches all namespaces, so a cluster has only one. */}}
{{- define "nico.metadata" -}}
name: nico-operator
namespace: {{ .Release.Namespace | quote }}
labels:
  {{ include "nico.selector" . }}
  app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
{{- end }}

{{- define "nico.selector" -}}
app.kubernetes.io/name: nico-operator
{{- end }}

{{/* Helm would write a large number from a file as 5e+09. */}}
{{- define "nico.text" -}}
{{ kindIs "string" . | ternary . (toJson .) }}
{{- end }}
