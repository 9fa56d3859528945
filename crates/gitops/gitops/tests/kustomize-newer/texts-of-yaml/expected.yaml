apiVersion: v1
data:
  config.yaml: |-
    # The server of the page.
    server:
      port: 8080 # behind the proxy
    labels:
      port: "8080"
    hosts:
    - name: a
      host: example.com
    - name: b
      host: b
    quoted: 'example.com'
  small: |-
    there: true
    made:
      host: example.com
kind: ConfigMap
metadata:
  name: settings
