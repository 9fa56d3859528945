resources: [objects.yaml]
namePrefix: pre-
replacements:
  - path: more.yaml
  - path: single.yaml
  # A scalar keeps its type; what is made has that of the text.
  - source: {kind: ConfigMap, name: settings, fieldPath: data.port}
    targets:
      - select: {kind: Deployment, name: web}
        fieldPaths:
          - spec.replicas
          - spec.template.spec.containers.*.image
          - spec.template.spec.containers.[name=a.1].env.[name=PORT].value
          - spec.template.spec.containers.0.args.1
          - metadata.annotations.[example.org/port]
          - spec.made.here
        options: {create: true}
  - source:
      kind: ConfigMap
      name: settings
      fieldPath: data.host
      options: {delimiter: ".", index: 1}
    targets:
      - select: {group: apps, version: v1, kind: Deployment}
        reject: [{name: other}]
        fieldPaths: [spec.host]
        options: {delimiter: "/", index: 5}
      - select: {labelSelector: tier in (front)}
        fieldPaths: [spec.path]
        options: {delimiter: "/", index: -1}
      - select: {name: other}
        fieldPaths: [spec.host]
        options: {delimiter: "/", index: 1}
  # Whole mappings.
  - source: {kind: ConfigMap, name: settings, fieldPath: data}
    targets:
      - select: {name: web, kind: Deployment}
        fieldPaths: [spec.map]
        options: {create: true}
