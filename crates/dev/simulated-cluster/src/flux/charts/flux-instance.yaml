{{- $spec := pick .Values.instance "distribution" "components" "cluster" "kustomize" }}
{{- if .Values.instance.sync.url }}
{{- $sync := dict }}
{{- range list "kind" "interval" "url" "ref" "path" "name" "provider" "pullSecret" }}
{{- if get $.Values.instance.sync . }}
{{- $_ := set $sync . (get $.Values.instance.sync .) }}
{{- end }}
{{- end }}
{{- $_ := set $spec "sync" $sync }}
{{- end }}
apiVersion: fluxcd.controlplane.io/v1
kind: FluxInstance
metadata:
  name: {{ .Values.fullnameOverride }}
spec: {{ toJson $spec }}
