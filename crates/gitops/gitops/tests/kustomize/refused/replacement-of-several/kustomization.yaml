resources: [object.yaml]
replacements:
  - source: {kind: Service, name: a, fieldPath: spec.ports.*.port}
    targets: [{select: {kind: Service}, fieldPaths: [spec.ports.0.targetPort], options: {create: true}}]
