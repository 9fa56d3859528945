resources:
  - ./release.yaml
  - ./repository.yaml
