token: ENC[AES256_GCM,data:eA==,iv:eA==,tag:eA==,type:str]
sops:
  age:
    - recipient: age1one
      enc: x
  lastmodified: "2025-01-01T00:00:00Z"
  mac: ENC[AES256_GCM,data:eA==,iv:eA==,tag:eA==,type:str]
  version: 3.10.2
