apiVersion: kyverno.io/v1
kind: ClusterPolicy
metadata:
  name: all
spec: {}
