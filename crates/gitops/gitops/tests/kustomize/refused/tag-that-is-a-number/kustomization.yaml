resources: [object.yaml]
images: [{name: a, newTag: 1.5}]
