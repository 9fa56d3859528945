apiVersion: kustomize.config.k8s.io/v1
kind: Kustomization
resources: [object.yaml]
