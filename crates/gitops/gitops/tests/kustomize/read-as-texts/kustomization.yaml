# All annotations become texts; what is for tools alone is left out; the items of a list come last.
resources: [objects.yaml]
sortOptions: {order: fifo}
