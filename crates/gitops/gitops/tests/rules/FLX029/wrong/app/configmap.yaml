apiVersion: v1
kind: ConfigMap
metadata:
  name: app
  namespace: default
data:
  config.yaml: |
    port: 80
      host: web
  lenient.yml: |
    a: !include other.yaml
    a: !secret token
  template.yaml: |
    {% for host in hosts %}
  notes.txt: "a: b: c"
