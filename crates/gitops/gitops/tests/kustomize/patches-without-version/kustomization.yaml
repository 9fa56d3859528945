resources: [objects.yaml]
patches:
  - target: {kind: Deployment}
    patch: |
      kind: Any
      metadata: {name: any}
      spec:
        template:
          spec:
            containers:
              - {name: second, image: second:2}
