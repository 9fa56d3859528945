resources:
  - ../generators
namePrefix: merged-
configMapGenerator:
  - name: web-config
    behavior: merge
    literals: [A=2, D=4]
  - name: from-env
    behavior: replace
    literals: [ONLY=this]
