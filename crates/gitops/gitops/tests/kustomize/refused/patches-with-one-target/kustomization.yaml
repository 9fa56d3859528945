resources: [object.yaml]
patches:
  - target: {kind: ConfigMap}
    patch: |
      {apiVersion: v1, kind: ConfigMap, metadata: {name: a}, data: {c: d}}
      ---
      {apiVersion: v1, kind: ConfigMap, metadata: {name: a}, data: {e: f}}
