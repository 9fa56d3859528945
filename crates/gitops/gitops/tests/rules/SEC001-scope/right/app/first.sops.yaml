apiVersion: v1
kind: Secret
metadata:
  name: first
  namespace: default
type: Opaque
stringData:
  token: ENC[AES256_GCM,data:eA==,iv:eA==,tag:eA==,type:str]
sops:
  age:
    - recipient: age1one
      enc: |
        -----BEGIN AGE ENCRYPTED FILE-----
        -----END AGE ENCRYPTED FILE-----
  lastmodified: "2025-01-01T00:00:00Z"
  mac: ENC[AES256_GCM,data:eA==,iv:eA==,tag:eA==,type:str]
  unencrypted_regex: ^(apiVersion|kind|metadata|type)$
  version: 3.10.2
