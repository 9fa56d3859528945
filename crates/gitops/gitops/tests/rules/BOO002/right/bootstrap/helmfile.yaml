releases:
  - name: app
    namespace: default
    chart: oci://registry.example/app
    version: 1.2.3
    values: ['{{ requiredEnv "ROOT_DIR" }}/app/values/app.yaml']
  - name: other
    namespace: default
    chart: oci://registry.example/other
    version: 2.0.0
    needs: [default/app]
