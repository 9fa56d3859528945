resources:
  - ../base
  - cronjob.yaml
configMapGenerator:
  - name: web-config
    files:
      - settings.toml
      - other.txt=settings.toml
      - binary.bin
    literals:
      - A=1
      - B="quoted <&>"
      - C=with=equals
  - name: from-env
    envs: [some.env]
  - name: plain
    literals: [X=y]
    options:
      disableNameSuffixHash: true
      labels: {own: label}
      immutable: true
secretGenerator:
  - name: web-secret
    literals: [password=hunter2]
  - name: tls
    type: kubernetes.io/tls
    files: [tls.crt=settings.toml]
generatorOptions:
  labels: {made: here}
  annotations: {note: generated}
