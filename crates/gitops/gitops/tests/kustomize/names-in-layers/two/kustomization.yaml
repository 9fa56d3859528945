resources: [objects.yaml]
namePrefix: two-
