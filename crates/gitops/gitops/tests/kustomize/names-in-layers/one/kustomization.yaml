resources: [objects.yaml]
namePrefix: one-
