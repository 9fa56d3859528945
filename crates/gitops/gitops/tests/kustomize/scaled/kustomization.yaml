resources: [objects.yaml]
namePrefix: x-
replicas:
  - {name: web, count: 5}
  - {name: store, count: 0}
