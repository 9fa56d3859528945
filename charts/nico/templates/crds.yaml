{{- if .Values.crds.install }}
{{- range $path, $_ := .Files.Glob "files/crds/*.yaml" }}
---
{{ $.Files.Get $path | replace "\nmetadata:\n" "\nmetadata:\n  annotations:\n    helm.sh/resource-policy: keep\n" }}
{{- else }}
{{- fail "files/crds is a symbolic link that was not followed: use the packed chart, or set crds.install=false" }}
{{- end }}
{{- end }}
