apiVersion: v1
kind: ConfigMap
metadata:
  name: a
data:
  text: !!binary aGVsbG8=
large: 12345678901234567890
