resources: [object.yaml]
replacements:
  - source: {kind: Service, name: a}
    targets: [{select: {kind: Service}, fieldPaths: [spec.ports.0.port]}]
