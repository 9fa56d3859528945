namespace: media
resources:
  - ../base
components:
  - ../component
