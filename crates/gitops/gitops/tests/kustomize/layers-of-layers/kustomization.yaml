resources: [../layers]
nameSuffix: -last
commonAnnotations: {layer: last}
labels:
  - pairs: {layer: last}
    includeSelectors: true
