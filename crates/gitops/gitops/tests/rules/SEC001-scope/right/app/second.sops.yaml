apiVersion: v1
kind: Secret
metadata:
  name: second
  namespace: default
type: Opaque
stringData:
  user: app
  token_secret: ENC[AES256_GCM,data:eA==,iv:eA==,tag:eA==,type:str]
sops:
  age:
    - recipient: age1one
      enc: |
        -----BEGIN AGE ENCRYPTED FILE-----
        -----END AGE ENCRYPTED FILE-----
  lastmodified: "2025-01-01T00:00:00Z"
  mac: ENC[AES256_GCM,data:eA==,iv:eA==,tag:eA==,type:str]
  encrypted_suffix: _secret
  version: 3.10.2
