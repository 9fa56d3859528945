apiVersion: v1
kind: ConfigMap
metadata:
  name: app
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: games.example.com
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Game, plural: games}
  versions:
    - name: v1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          x-kubernetes-preserve-unknown-fields: true
---
apiVersion: example.com/v1
kind: Game
metadata:
  name: chess
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata:
  name: app
spec:
  interval: 1h
  ref:
    branch: main
  url: https://git.example/app
