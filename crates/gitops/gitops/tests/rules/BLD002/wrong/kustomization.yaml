resources:
  - a.yaml
helmCharts:
  - name: X
