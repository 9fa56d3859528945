resources: [../label-fields]
patches:
  - target: {labelSelector: "team in (media, other), !tier"}
    patch: |-
      - {op: add, path: /metadata/annotations, value: {without: tier}}
  - target: {kind: Deployment, labelSelector: "tier notin (back),team"}
    patch: |-
      - {op: add, path: /metadata/annotations, value: {not: back}}
