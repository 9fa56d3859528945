resources:
  - ../base
patchesStrategicMerge:
  - scale.yaml
  - |-
    apiVersion: v1
    kind: Service
    metadata:
      name: web
    spec:
      type: LoadBalancer
patchesJson6902:
  - target: {group: apps, version: v1, kind: Deployment, name: web}
    patch: |-
      - op: replace
        path: /spec/replicas
        value: 5
