resources: [object.yaml]
images: [{name: a, tag: "1"}]
