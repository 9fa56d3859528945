resources: [object.yaml]
sortOptions: {order: alphabet}
