resources: [objects.yaml]
namePrefix: x-
sortOptions: {order: legacy}
