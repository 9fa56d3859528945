- source: {kind: Deployment, name: other}
  targets:
    - select: {kind: ConfigMap}
      fieldPaths: [data.name]
      options: {create: true}
- source: {kind: Deployment, name: other, fieldPath: spec.number}
  targets:
    - select: {kind: ConfigMap}
      fieldPaths: [data.text]
    - select: {kind: Deployment, name: web}
      fieldPaths: ["spec.list.[=second]", "spec.template.spec.containers.[name=b].args.0"]
