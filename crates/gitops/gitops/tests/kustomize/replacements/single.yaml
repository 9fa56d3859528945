source: {kind: ConfigMap, name: settings, fieldPath: data.flag}
targets:
  - select: {kind: Deployment}
    reject: [{name: web}]
    fieldPaths: [spec.paused]
