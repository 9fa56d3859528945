# Who has no namespace is in `default`; labels of a patch with a target are texts; indices may be negative.
resources: [objects.yaml]
patches:
  - target: {kind: ConfigMap, namespace: default}
    patch: |-
      apiVersion: v1
      kind: ConfigMap
      metadata: {name: any, labels: {a: null, c: d}}
      data: {found: "true"}
  - target: {kind: Namespace, namespace: _non_.*}
    patch: |-
      - {op: add, path: /metadata/labels, value: {found: "true"}}
  - target: {kind: Thing}
    patch: |-
      - {op: test, path: /spec, value: {list: [1, 2, 3]}}
      - {op: remove, path: /spec/list/-1}
      - {op: add, path: /spec/list/-1, value: 4}
  - target: {kind: ConfigMap, name: two}
    options: {allowNameChange: true, allowKindChange: true}
    patch: |-
      apiVersion: v2
      kind: Thing
      metadata: {name: renamed, namespace: ignored}
  - patch: '{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "one", "namespace": "default"}, "data": {"named": "true"}}'
