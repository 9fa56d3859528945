resources: [../../base]
namePrefix: middle-
nameSuffix: -m
configMapGenerator:
  - name: web-config
    literals: [LEVEL=middle, KEPT=yes]
