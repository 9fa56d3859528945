apiVersion: v1
kind: ConfigMap
metadata:
  name: settings
data:
  small: |
    there: true
  config.yaml: |
    # The server of the page.
    server:
      port: 80 # behind the proxy
    labels:
      port: none
    hosts:
    - name: a
      host: a
    - name: b
      host: b
    quoted: 'a'
