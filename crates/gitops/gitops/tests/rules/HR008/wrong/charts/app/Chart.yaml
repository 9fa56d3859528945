apiVersion: v2
name: app
version: 1.0.0
dependencies:
  - name: redis
    version: 1.0.0
    repository: https://charts.example
