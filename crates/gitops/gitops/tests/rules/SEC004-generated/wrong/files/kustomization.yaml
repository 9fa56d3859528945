secretGenerator:
  - name: generated
    namespace: default
    files: [values.yaml=values.sops.yaml]
