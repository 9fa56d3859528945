apiVersion: v1
kind: ServiceAccount
metadata:
  name: flux-operator
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: flux-operator
  labels: {app.kubernetes.io/name: flux-operator}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: flux-operator}
  template:
    metadata:
      labels: {app.kubernetes.io/name: flux-operator}
    spec:
      serviceAccountName: flux-operator
      hostNetwork: {{ .Values.hostNetwork }}
      tolerations: {{ toJson .Values.tolerations }}
      containers:
        - name: manager
          image: registry.invalid/flux-operator:{{ .Chart.Version | replace "+" "_" }}
          env: {{ toJson .Values.extraEnvs }}
{{- if .Values.serviceMonitor.create }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: flux-operator
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: flux-operator}
  endpoints: [{targetPort: 8080}]
{{- end }}
{{- if .Values.installCRDs }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: fluxinstances.fluxcd.controlplane.io
spec:
  group: fluxcd.controlplane.io
  scope: Namespaced
  names: {kind: FluxInstance, plural: fluxinstances}
  versions:
    - name: v1
      served: true
      storage: true
      subresources: {status: {}}
      additionalPrinterColumns:
        - {name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status'}
        - {name: Status, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].message'}
      schema:
        openAPIV3Schema:
          type: object
          properties:
            metadata:
              type: object
              properties:
                name: {type: string, pattern: ^flux$}
            status: {type: object, x-kubernetes-preserve-unknown-fields: true}
            spec:
              type: object
              x-kubernetes-preserve-unknown-fields: true
              required: [distribution]
              properties:
                distribution:
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
                  required: [version, registry]
                  properties:
                    version: {type: string}
                    registry: {type: string}
                sync:
                  type: object
                  required: [kind, url, ref, path]
                  properties:
                    kind: {type: string, enum: [GitRepository, OCIRepository, Bucket]}
                    url: {type: string}
                    ref: {type: string}
                    path: {type: string}
                    interval: {type: string, default: 1m}
                    name: {type: string}
                    provider: {type: string}
                    pullSecret: {type: string}
{{- end }}
