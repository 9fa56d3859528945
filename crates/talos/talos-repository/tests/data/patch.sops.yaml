machine:
    env:
        #ENC[AES256_GCM,data:RHDhH8Jm2GNzndoMuRL375UvWiCFnYjg,iv:bo4qjWeEdrjh/1NTYzKMtWBDZP4netjFz82KXRFi014=,tag:/QVxthLpRY9oMweVthAK3A==,type:comment]
        TOKEN: ENC[AES256_GCM,data:01L5uEZGKOL+u6Mnx5Za1w==,iv:jhrRrpyZKCsJg5qniY6XqsSMRRGtdfNLV31QHay8MYg=,tag:660HN6EMt19TptOFv7qO+Q==,type:str]
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBEa1c5blhFVmg1RFdEQnVJ
            UGI0U3IwMXBhQm8zL1R3S3dmT05JRFkwVG5RClRqVml4djhUY1VBRlJ5NlhwVlFJ
            RTZZMmtkVWI1K2VGazRudVVPWnByd3MKLS0tIGltK0Y0OVhodDBIdGNPcXlDZzFF
            dTJRa0IwRnhOaDBkTllJenFOSkJERTQKpkg2TFVhls2Qwy4m+pHRAfeQjzzEElIm
            o2PmZHfwLGqrSm0LuTI03YL4sYM5IN/jSdtDLOKpwhEVOKBryevn0w==
            -----END AGE ENCRYPTED FILE-----
          recipient: age1gugp3ze6kysd2nqalrgpds0mz6slutjqfgh7dfpfxy9vhk76h36sxt6n9q
    lastmodified: "2026-12-25T18:40:21Z"
    mac: ENC[AES256_GCM,data:b1xDxLXTlzSfRm0aPoh0TwWIOqAATrwB3pq6TiHQIpcZluewxkQ8gNmdvk6u1HRd/1kgZie1EbvuEjG429bZ0nd7HhNR7e3UR1+Pa+O3sqxqQFuKt0Nl45yDqz8wWHNMAKA7tszeuohVvs0iTE7DMqveW7I9kX8JYeTnaKVRn7I=,iv:ZBJT6u98nXauJw82leOH7Xm0blsYzpZjyWlXcWE2klE=,tag:hcQ10ktbdvbKe251FWWiIQ==,type:str]
    mac_only_encrypted: true
    unencrypted_suffix: _unencrypted
    version: 3.13.1
