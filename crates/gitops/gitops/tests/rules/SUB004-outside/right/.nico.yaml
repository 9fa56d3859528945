outside:
  - ConfigMap flux-system/made-by-terraform
  - Namespace media
