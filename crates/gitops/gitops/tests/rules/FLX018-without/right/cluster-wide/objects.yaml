apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: leagues.example.com
spec:
  group: example.com
  scope: Cluster
  names: {kind: League, plural: leagues}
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
kind: League
metadata:
  name: first
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: app
rules: []
---
apiVersion: example.org/v1
kind: Unknown
metadata:
  name: app
