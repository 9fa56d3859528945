apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - namespace.yaml
patches:
  - target: {kind: Deployment}
    patch: |-
      - {op: add, path: /metadata/labels/patched, value: "true"}
