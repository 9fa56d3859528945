apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configMapGenerator:
  - name: of-component
    literals: [c=d]
patches:
  - target: {kind: ConfigMap}
    patch: |-
      - {op: add, path: /data/patched, value: "1"}
