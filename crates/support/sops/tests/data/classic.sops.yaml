#ENC[AES256_GCM,data:8pD8JyrBI4LJ2LJ9rwpMRhRrQfJWwA==,iv:3aBmqwb2aqqNTSs1dTLtDLJT6p+Png+zNe1YQUYW6Fo=,tag:9OqrgtJ1+/5apn6XhucVsA==,type:comment]
text: ENC[AES256_GCM,data:ROpaFOmNuMK/LU5w01OfJucdznXKuGg=,iv:TIMq9q7zgIrrup2m8ShDhxB6DdX1CHTyA9jF3RUV0X0=,tag:e6yg/zHT7Gp1q+7vRZrk5g==,type:str]
empty: ""
nothing: null
whole: ENC[AES256_GCM,data:+wBC,iv:LWu6nXyLxRclbCJm4GwhiZd5COSsVT532fcVstaCJSo=,tag:ygB1hnEN/02VVWulzK9cIw==,type:int]
octal: ENC[AES256_GCM,data:gPjE,iv:Wfp0PUwlAeh+cd3oNQBeTOr3aSwSY8mB9zWPKxLpzGg=,tag:CsKNkNbom1P4r3bwJVcN9A==,type:int]
fraction: ENC[AES256_GCM,data:cn0h,iv:PF+fcu/crO5PVujPeITlVseyfPGJaGLh2fIItJYUiCQ=,tag:v5gSjGbTyCtyJyNMZ6DP9A==,type:float]
round: ENC[AES256_GCM,data:JA==,iv:uo4l6wLNzktDXSxF351bXWNaNNCSCZ8dcRylbetyY14=,tag:Kntcf5XKjYlT6TgmyDBTEw==,type:float]
truth: ENC[AES256_GCM,data:rnm2VQ==,iv:UTDWNRjLJvxd/iOLEx8eNO53dZE5xsRCHRT/FproOkI=,tag:cookW8u8kvMFfEFTj559Sg==,type:bool]
untruth: ENC[AES256_GCM,data:zvagYcQ=,iv:M+fivT4oQYKHgNZ86eVQcEAmZro6dvgh/2Fh3DNWz7Y=,tag:ysEqG7ckggoUcL9KyGAgAw==,type:bool]
looks_like_a_number: ENC[AES256_GCM,data:1qp2,iv:mR0p0R3shr8IPOYGE97vmF8PrDFr1kqnC+jiFDWA/k4=,tag:XE7XOaQpfLTRNCyxMlejcw==,type:str]
data:
    password: ENC[AES256_GCM,data:pGI756AzZg==,iv:kj1Hyv3JyB+nG/Wv/P0AcDcBrXoeWwmaVjKERgYbkPE=,tag:HWQans66ZrFTzSqTIzHN9A==,type:str] #ENC[AES256_GCM,data:ZMMjUrNp/pjVnnvSYdhSZboyyxM/uUrAlA==,iv:uOGeeN1itWgJxsIL2ULKU+3TL75kUOA3ZmMISC+wEFU=,tag:zXR0XAmTeW9xAdxpL4LGfQ==,type:comment]
    list:
        - ENC[AES256_GCM,data:rm/WgtCZggp8A2V3eBCUrjpB3gYo,iv:1HPni+1j3diq9HqSMPpkeB2QlDoBZxc057XkbsYReU0=,tag:09mk3S7KIcDA+rjBemE/Wg==,type:comment]
        - ENC[AES256_GCM,data:AavH,iv:+xQznvPIEET1tZXBaM8sIPwqkBLnj/nL7gzyPY6jSS0=,tag:ExnrNhgoQ6YXJJugUR/jiA==,type:str]
        - - ENC[AES256_GCM,data:9A==,iv:KUafOiH7To3WyNs3NxvmvqXbHVU3gDmyXOfR4rDQgIg=,tag:ui4mPvfaSJNwFgrYwWrV4A==,type:int]
          - ENC[AES256_GCM,data:b3bZGAw=,iv:jVihAziz5KoRyZtkIIG7m3ToLSCRtqCbdMj9WxxGneE=,tag:2XyzG8gi/hdGQCCpCBR+GQ==,type:bool]
        - name: ENC[AES256_GCM,data:b5+FQBw=,iv:dOC5FvO0ZHlXUqkhT+6QcK2+KOS59OrtIXA4lSORbfs=,tag:1020zYBHf9q4pieKwHsfXw==,type:str]
    none: []
open_unencrypted:
    port: 80
    ratio: 0.25
    flag: true
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBwRyt0dEZvS2Z0MHF1RlQ4
            R2JQMWFWYXdwamNqVlllMzlhcE9RTXRTWndNCkdGR1hMbEVMTTZYVnhTYmJUUURN
            NDMrOCtoczBDU0thMFFZYmVlOTZDODAKLS0tIEc5T212SUFiaXQzaWpiMWJBNWVs
            eHIwbTJaWS9tK0VTRmlUUzViMUUzNmcKwOX5hoBUicAUJsRYYgDMjYb1vpEOijgt
            2Om9btiDWhikkkqIOGMesgIVDd1lnYA2Q+kr52tNquX3GiDTjoDf1Q==
            -----END AGE ENCRYPTED FILE-----
          recipient: age1gugp3ze6kysd2nqalrgpds0mz6slutjqfgh7dfpfxy9vhk76h36sxt6n9q
    lastmodified: "2026-12-25T18:40:17Z"
    mac: ENC[AES256_GCM,data:Y6vIneMFmxkU0F08DhA2PCen5qDbschd4qiTWrqwGxJoa4WTQPqBOAHKq8k+xwCd0wy5YfZFpFpRHLN872/Ky6upUlB2GYy2OgJbGfwAy0qh7Ni2KmzMjWxm1BNRcqLdlS4MsazYPAfc3TidaqbqTsjyquB/f3TgV4uXPZHy/lo=,iv:/84buwNrmQt+7JCdMvdkKDzLJ1bGufiORRlK4YE4jW0=,tag:CZqh2c05OtimJ4sCC9k0yw==,type:str]
    unencrypted_suffix: _unencrypted
    version: 3.13.1
---
second: ENC[AES256_GCM,data:9ptugtSl41A=,iv:b06SiOZv+L3COCFkFaNiz7eIKrGZWV8eLtt/T/WeoqA=,tag:rphRgS8+49kGvWQ8ufGedA==,type:str]
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBwRyt0dEZvS2Z0MHF1RlQ4
            R2JQMWFWYXdwamNqVlllMzlhcE9RTXRTWndNCkdGR1hMbEVMTTZYVnhTYmJUUURN
            NDMrOCtoczBDU0thMFFZYmVlOTZDODAKLS0tIEc5T212SUFiaXQzaWpiMWJBNWVs
            eHIwbTJaWS9tK0VTRmlUUzViMUUzNmcKwOX5hoBUicAUJsRYYgDMjYb1vpEOijgt
            2Om9btiDWhikkkqIOGMesgIVDd1lnYA2Q+kr52tNquX3GiDTjoDf1Q==
            -----END AGE ENCRYPTED FILE-----
          recipient: age1gugp3ze6kysd2nqalrgpds0mz6slutjqfgh7dfpfxy9vhk76h36sxt6n9q
    lastmodified: "2026-12-25T18:40:17Z"
    mac: ENC[AES256_GCM,data:Y6vIneMFmxkU0F08DhA2PCen5qDbschd4qiTWrqwGxJoa4WTQPqBOAHKq8k+xwCd0wy5YfZFpFpRHLN872/Ky6upUlB2GYy2OgJbGfwAy0qh7Ni2KmzMjWxm1BNRcqLdlS4MsazYPAfc3TidaqbqTsjyquB/f3TgV4uXPZHy/lo=,iv:/84buwNrmQt+7JCdMvdkKDzLJ1bGufiORRlK4YE4jW0=,tag:CZqh2c05OtimJ4sCC9k0yw==,type:str]
    unencrypted_suffix: _unencrypted
    version: 3.13.1
