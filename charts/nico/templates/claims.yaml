{{- range $name, $volume := .Values.volumes }}
{{- if $volume.persistent }}
{{- if gt (int $.Values.replicaCount) 1 }}
{{- fail (printf "volumes.%s.persistent needs replicaCount=1: replicas cannot share it" $name) }}
{{- end }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: nico-{{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  {{- if eq $name "backups" }}
  annotations: {helm.sh/resource-policy: keep}
  {{- end }}
spec:
  accessModes: [ReadWriteOnce]
  {{- with $volume.storageClass }}
  storageClassName: {{ . | quote }}
  {{- end }}
  resources:
    requests:
      storage: {{ $volume.size }}
{{- end }}
{{- end }}
