apiVersion: v1
kind: ConfigMap
metadata:
  name: cluster-settings
  namespace: flux-system
data:
  REGION: north
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata:
  name: here
  namespace: default
spec:
  interval: 5m
  ref:
    branch: main
  url: https://git.example/here.git
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: hosts
  namespace: default
data:
  note: nothing
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata:
  name: internal
spec:
  controller: example.com/internal
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata:
  name: external
spec:
  controller: example.com/external
