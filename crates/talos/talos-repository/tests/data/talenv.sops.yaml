registryPassword: ENC[AES256_GCM,data:293Ozxzvxgbymrj6hehqpMM=,iv:QWKfiWqs6MB2VguKFNAoE/N8BojMv/8MBe4TxTjbMUM=,tag:LJ6mhLT4vXylX8x89a9b2g==,type:str]
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBZVll0ZTZGM2pIL2VGK09r
            SkYyTGpRa0N1RUJqVEQ2U0FEYWc1Y2pxNGx3CllUZGFSc1U1ZkxYWUtwaHFNUkQ2
            UHBHNStFWlU0VUZSQVBEakZtTC9SdVkKLS0tIHdJS042MFB4Zi9YV1l2OTh0N3Ez
            cmhTY2NFeVpiRHU5MjJjU1FXcVZlZ3MKsNNQkGmnad+KG1ufzGGPGKd+J6J8e++v
            qfaiQvbhpPL/aGx9x2YS0kN7E5PPWMUd5DNplmebS3CnEV7F118iHA==
            -----END AGE ENCRYPTED FILE-----
          recipient: age1gugp3ze6kysd2nqalrgpds0mz6slutjqfgh7dfpfxy9vhk76h36sxt6n9q
    lastmodified: "2026-12-25T18:40:21Z"
    mac: ENC[AES256_GCM,data:hKz4tVMEvsYfzUrIZ5aUDgMS61aqr1Ovd8Y0dY+4NisxALq+uvV7pmOTVxdcb9z5Cj3lbRxEk837RR1r6aYIiiooDKvhnt8p8ximzKseVmQFhCkrg9Ev46xIwZuYKQUvEWOFQdmEdgzXx+WHRNkDlK+mk/1RHkCpmP5j/xNL5ck=,iv:6qXlWqg6lg7LnkneLY85iwmH5ubX1O+/4RVvsM/iOSA=,tag:czBLXqJ/SbJ0/kbIAoAmgw==,type:str]
    mac_only_encrypted: true
    unencrypted_suffix: _unencrypted
    version: 3.13.1
