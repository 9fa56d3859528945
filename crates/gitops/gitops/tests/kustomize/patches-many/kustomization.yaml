# One patch for many objects, several patches in a file, patterns for names and labels.
resources: [objects.yaml]
patches:
  - target: {kind: ConfigMap, name: "app-.*"}
    patch: |-
      - {op: add, path: /data/all, value: "1"}
  - target: {kind: ConfigMap, labelSelector: "tier in (front, back),!old"}
    patch: |-
      - {op: add, path: /data/tiered, value: "1"}
  - target: {kind: ConfigMap, annotationSelector: "note=x"}
    patch: |-
      - {op: add, path: /data/noted, value: "1"}
  - target: {kind: ConfigMap, namespace: other}
    patch: |-
      apiVersion: v1
      kind: ConfigMap
      metadata: {name: ignored, labels: {patched: "yes"}}
  - path: several.yaml
