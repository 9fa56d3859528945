apiVersion: builtin
kind: HelmChartInflationGenerator
metadata:
  name: app
chart: app
