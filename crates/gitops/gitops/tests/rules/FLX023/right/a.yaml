spec:
  targetNamespace: media
  interval: 1h
