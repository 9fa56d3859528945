# Each target gets what the ones before it have made of the source.
resources: [objects.yaml]
replacements:
  - source: {kind: ConfigMap, name: first, fieldPath: data.host}
    targets:
      - select: {kind: ConfigMap, name: first}
        fieldPaths: [data.host, data.copy]
        options: {delimiter: ".", index: 0}
      - select: {kind: ConfigMap, name: second}
        fieldPaths: [data.host]
