secretGenerator:
  - name: other
    namespace: default
    envs: [app.sops.env]
