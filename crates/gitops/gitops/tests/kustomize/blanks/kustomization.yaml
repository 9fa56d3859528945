# Fields without a value go with a merge; those that say null, and those inside of other lists, stay.
resources: [objects.yaml]
patches:
  - patch: |
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: merged, labels: {a: b}}
  - patch: |
      apiVersion: example.com/v1
      kind: Thing
      metadata: {name: custom}
      spec: {more: 1}
  - target: {kind: Thing, name: twice}
    patch: |
      - {op: add, path: /spec/more, value: 1}
  - target: {kind: Thing, name: twice}
    patch: |
      apiVersion: example.com/v1
      kind: Thing
      metadata: {name: twice}
      spec: {again: 1}
