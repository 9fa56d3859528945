apiVersion: v1
kind: Secret
metadata:
  name: other
  namespace: default
stringData:
  token: ENC[AES256_GCM,data:eA==,iv:eA==,tag:eA==,type:str]
