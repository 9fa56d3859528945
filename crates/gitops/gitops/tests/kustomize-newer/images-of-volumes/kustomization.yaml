resources: [pod.yaml]
images: [{name: models, newTag: "2"}]
