# A label that was new at several places stays one: changing it for the object changes its selectors, too.
resources: [base]
patches:
  - target: {name: patched}
    patch: |
      - {op: add, path: /spec/replicas, value: 1}
  - patch: |
      apiVersion: v1
      kind: Service
      metadata: {name: removed, labels: {app: null}}
  - patch: |
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: none, annotations: {owner: two}}
labels:
  - pairs: {app: two}
