resources:
  requests: {memory: 64Mi}
