resources: [folded.yaml, last.yaml]
patches:
  - target: {name: patched}
    patch: |-
      - op: add
        path: /data/folded
        value: >
          one
            two
      - op: add
        path: /data/last
        value: |
          one
          two
  - patch: |
      apiVersion: v1
      kind: ConfigMap
      metadata: {name: last}
      data:
        folded: >-
          one
            two
        merged: |
          one
