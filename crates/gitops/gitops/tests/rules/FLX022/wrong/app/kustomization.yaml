apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - https://host.example/app/main/install.yaml
  - https://host.example/app/v1.2.3/install.yaml
