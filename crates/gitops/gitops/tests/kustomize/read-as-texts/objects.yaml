apiVersion: v1
kind: List
items:
  - {apiVersion: v1, kind: ConfigMap, metadata: {name: in-list}}
  - {apiVersion: v1, kind: ConfigMapList, items: [{apiVersion: v1, kind: ConfigMap, metadata: {name: in-list-of-list}}]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: numbers, annotations: {a: 1, b: true, c: null}, labels: {a: b}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: nothing, annotations: {}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: local, annotations: {config.kubernetes.io/local-config: "true"}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: not-local, annotations: {config.kubernetes.io/local-config: "false"}}
---
apiVersion: autoscaling/v1
kind: HorizontalPodAutoscaler
metadata: {name: twice}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: twice}
