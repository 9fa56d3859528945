apiVersion: v1
kind: ConfigMap
metadata: {name: app-one, labels: {tier: front}}
data: {k: v}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: app-two, labels: {tier: back, old: "1"}, annotations: {note: x}}
data: {k: v}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: third, namespace: other, labels: {tier: side}}
data: {k: v}
