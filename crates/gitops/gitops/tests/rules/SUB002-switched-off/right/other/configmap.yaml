apiVersion: v1
kind: ConfigMap
metadata:
  name: other
  namespace: default
  labels: {kustomize.toolkit.fluxcd.io/substitute: disabled}
data:
  host: ${DOMAIN}
