resources: [object.yaml]
patches: [{patch: "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}, data: {$patch: remove}}"}]
