{{ .Values.priorityClassNames }}
