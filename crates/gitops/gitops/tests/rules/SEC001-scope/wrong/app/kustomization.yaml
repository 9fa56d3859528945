resources: [first.sops.yaml, second.sops.yaml]
secretGenerator:
  - name: generated
    namespace: default
    envs: [app.sops.env]
    files: [key.json=key.sops.json]
