# A JSON patch may add an annotation to an object that has none.
resources: [objects.yaml]
namePrefix: a-
patches:
  - target: {kind: ConfigMap}
    patch: |
      - {op: add, path: /metadata/annotations/c~1d, value: e}
  - target: {kind: Service}
    patch: |
      - {op: add, path: /spec/type, value: ClusterIP}
patchesJson6902:
  - target: {version: v1, kind: Secret, name: secret}
    patch: |
      - {op: add, path: /metadata/annotations/c, value: d}
