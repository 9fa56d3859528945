resources: [objects.yaml]
labels:
  - pairs: {app: one}
    includeSelectors: true
commonAnnotations: {owner: one}
