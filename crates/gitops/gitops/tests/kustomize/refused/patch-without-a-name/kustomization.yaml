resources: [object.yaml]
patches: [{target: {kind: ConfigMap}, patch: "{apiVersion: v1, kind: ConfigMap, data: {c: d}}"}]
