apiVersion: example.org/v1
kind: Toy
metadata:
  name: ball
  namespace: default
