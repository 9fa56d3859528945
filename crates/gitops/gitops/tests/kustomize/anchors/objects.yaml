apiVersion: v1
kind: ConfigMap
metadata: &metadata
  name: one
  labels: &labels {a: "1"}
data: &data
  folded: >-
    one
    two
  kept: |+
    text

  quoted: "tab\tand \u00e9"
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: two
  labels: {<<: {a: "1"}, b: "2"}
data:
  number: "0123"
  bool: "yes"
