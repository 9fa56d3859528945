{{ .Values.priorityClassName }}
{{ index .Values "controllers" }}
