resources: [object.yaml, ../../component]
