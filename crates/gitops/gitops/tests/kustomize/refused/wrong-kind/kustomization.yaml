kind: Kustomisation
resources: [object.yaml]
