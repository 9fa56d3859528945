configMapGenerator:
  - name: dashboards
    namespace: default
    files: [dashboard.json]
