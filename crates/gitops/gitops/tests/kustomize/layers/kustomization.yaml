# Each layer has a prefix of its own, and references follow through all of them.
resources: [middle]
namePrefix: outer-
configMapGenerator:
  - name: web-config
    behavior: merge
    literals: [LEVEL=outer]
