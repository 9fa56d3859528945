namespace: hooks
namePrefix: pre-
resources: [objects.yaml]
