# Kustomizations and JSON patches are read after YAML 1.1, where yes and on are true; objects are not.
resources: [objects.yaml]
labels:
  - pairs: {a: "yes"}
    includeSelectors: yes
patches:
  - target: {kind: Thing}
    patch: |
      - {op: add, path: /spec/on, value: on}
      - {op: add, path: /spec/n, value: n}
      - {op: add, path: /spec/quoted, value: "on"}
      - {op: add, path: /spec/day, value: 2024-02-29}
      - {op: add, path: /spec/8080, value: {8081: a}}
  - target: {kind: Thing}
    path: patch.yaml
  - patch: |
      apiVersion: example.com/v1
      kind: Thing
      metadata: {name: thing}
      spec: {text: on}
