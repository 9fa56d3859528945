resources:
  - ../base
  - crd.yaml
patches:
  - path: sidecar.yaml
  - path: ops.yaml
    target: {kind: Service}
  - target:
      kind: Dep.*
      name: w.b
      labelSelector: tier=front
    patch: |-
      - op: add
        path: /metadata/annotations
        value: {a~b/c: "1"}
      - op: replace
        path: /spec/template/spec/containers/0/image
        value: nginx:2
      - op: remove
        path: /spec/template/spec/initContainers
      - op: test
        path: /spec/replicas
        value: 1
      - op: copy
        from: /metadata/name
        path: /metadata/labels/name
      - op: move
        from: /metadata/labels/tier
        path: /metadata/labels/layer
  - patch: |-
      apiVersion: example.org/v1
      kind: Thing
      metadata:
        name: one
      spec:
        containers: [{name: b}]
        gone: null
        deep:
          $patch: replace
          only: this
  - target: {kind: Thing, name: two}
    patch: |-
      apiVersion: example.org/v1
      kind: Thing
      metadata: {name: any}
      $patch: delete
