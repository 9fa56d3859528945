# A component comes after the generators of its user.
components: [../component-with-generator]
configMapGenerator:
  - name: own
    literals: [a=b]
