resources: [objects.yaml]
namePrefix: x-
