apiVersion: example.com/v1alpha1
kind: Game
metadata:
  name: chess
  namespace: default
---
apiVersion: example.com/v1beta1
kind: Game
metadata:
  name: go
  namespace: default
---
apiVersion: notification.toolkit.fluxcd.io/v1beta1
kind: Alert
metadata:
  name: all
  namespace: default
---
apiVersion: source.toolkit.fluxcd.io/v1beta2
kind: GitRepository
metadata:
  name: app
  namespace: default
spec:
  interval: 1h
  ref:
    branch: main
  url: https://git.example/app
