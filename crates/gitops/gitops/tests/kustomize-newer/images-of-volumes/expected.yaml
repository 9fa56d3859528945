apiVersion: v1
kind: Pod
metadata:
  name: a
spec:
  containers:
  - image: a
    name: a
  volumes:
  - image:
      reference: models:2
    name: models
