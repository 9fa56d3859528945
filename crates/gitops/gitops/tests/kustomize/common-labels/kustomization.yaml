resources:
  - ../labels
commonLabels:
  app.kubernetes.io/part-of: shop
