apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: media
resources:
  - ./release.yaml
  - ./repository.yaml
  - ./namespace.yaml
