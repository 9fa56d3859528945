outside:
  - Secret flux-system/tokens
