# A comment at the top.
text: |-
    é "quoted"
    second line
empty: ""
nothing: null
whole: -12
octal: 420
fraction: 1.5
round: 2
truth: true
untruth: false
looks_like_a_number: "007"
data:
    password: ENC[AES256_GCM,data:geDTPtKjow==,iv:0dQYXxIwudD7XwEuR9zbbKCEt6pnIzVK63VhqRieANw=,tag:YQl0vFjvEyyI/njZQI+9GQ==,type:str] #ENC[AES256_GCM,data:kYgFl3zmfGGyBSw6wzg6grmP2n2BkTUe3g==,iv:vg+7Q1UIoJS/phd0bES3fQl1XBdsJk7u+b08ei3y7NY=,tag:C/KEvyQsm5f6FcpUkDM4xw==,type:comment]
    list:
        - ENC[AES256_GCM,data:uh0zR1eC8YMjtC6B+TBuuuHbX8/p,iv:gR1c5NSs6z2vbwco7+krms9gHYSMsv0EksUChyYCgcw=,tag:Zs80IYHeshPNf6Jc7aRb2A==,type:comment]
        - ENC[AES256_GCM,data:7TAL,iv:gwdknavfh+G/i4mBAfTlOtsZLrsYOUEGEqVPT1BFnZk=,tag:bAtuiqGhls9L5s5j0QPS1Q==,type:str]
        - - ENC[AES256_GCM,data:Og==,iv:XB2uYuJIIsOZMwE9r4PMDrpkam+UbJM1bkyHWjhv3Ts=,tag:Ep1rYJ9618cOismGh04vjw==,type:int]
          - ENC[AES256_GCM,data:SClT2GE=,iv:/CkNAdhwyhKSY/C72Jz6U6iwDwbRKn0+wFDsgguryPc=,tag:Sl1hJ0tmXhIQbMVlYKTqnw==,type:bool]
        - name: ENC[AES256_GCM,data:P9QI9OU=,iv:6PeWfnO0fotqCp88R8H7Giqb6d2bKE3L9nknBYqdl2M=,tag:e+d88cfjLzKrHO7ZVNSLBQ==,type:str]
    none: []
open_unencrypted:
    port: 80
    ratio: 0.25
    flag: true
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IG1sa2VtNzY4eDI1NTE5IDZqNmNualBT
            OEFOOGJXTHhDN3dCWjRsNHlzQTNscHFzMVRyMjFTSVI4Mm9QZXdKMjdCU1ZBRHg4
            c2pUSGlmV2x1cUNIU3Q0dkJ1azF6bmQyZDRqZmJuL0V3TDdiMTJSbzZvcG13M0ZR
            OGlMNTd1OTlwQjZWV0NMYlpuTFcyVW5VZjlFTXlBVWhtZGhJbmFBcFFBMnFDVEN4
            WGxHYXhUbTN3RUgxNlZva0lEUWtuSnppUFhjcEYrdGJ1VkF0SmcwWmhuMmVJQ2lX
            UzBicGFpcllmam8xNEFtTmI4VklIcCtqNzlGRmV2dndnaGsrSEh2L1p5Y3lZV1ZC
            dmhPRkZvbGlOcmI4bDZOSFRkZWFONDBqdE5kSFh6ODhMUlduN2ZQbExNcTdBQ21n
            WUxxZEtUbkF4cWhtNUpRUStwVlR3ODRSeWZjbGVMOC80bGh1RTNnVFdKNmkzYmJQ
            cENvbEVpcCtGUXNZWFBURWNrUkRhMVcvbTVSa25vRHpVZjVxTmpNSG1XWE1oVGN5
            Q0xFNU45elJIZktaRHFmSzdJNFRHVlhabjdub1U0U2dCUHdsanpTSUhzMytuY3d0
            d3NXbmdEaVpsWm1oUWRhUURydjRBTzlNdmJ3U3JuQVhadXNkbUJJSFhBUy83M09l
            QURHM0M3c2c3QzZmTm5JZkFoK2RMdTJMZ212U1pVS0dMcmlKNWlHNDU1dzlHbDdh
            emllbGpNOVkvQlM4d2lFT0UwYWZYOVNRTC82NGZpVGdMR0VnaXVucTJ1V3ZQeFFm
            WHphRzNOOExyVjkrWUxXUStUYVBXVGUwZFF5NVF1U0xZRUg0S1YzTCtKYXFDNVRX
            aU1zRDJJR04rNEFGSXpzRmNMRkU5dk9KRU9MQkdaUVNEeU1iZmF4cnVINHRhZm4w
            WmFCK0ZqZ0JTZ2xmbHhXdnJVUk5HM0FmSU1Famo3ZjdSUW5mYlE0Um1OUGREd0lm
            ak1GUUV0YU0vT21iSG15QWhydXJhajVvV0wyOHZHVFYwcWxoZFJNUkFFZjJZRGRq
            QzNkN1VpR1dQcE0vUGZmS2pPK25NdHhaNFFMM2pWeERXeWR6d0V6N3pKbDU0d2Zk
            QmRXUVd0SUpZWnpRdURTQ25BRTBuRG5oa29BbUJ6ZEEwYncyeHR6Zk1PdG5rMW9I
            NTBRbkVpRTFZRkVNMEpXVndCYlpRVm9sMU1CaGxxVkVGYlpIL3M4SmpWZDBlaldW
            UEIwbWh2SFZ3dHg2RDhEdWNnMDlBU2xjdndwSkNtb1NsQ2w1dFExd0h5MWNzbGZD
            bTU0KzZ1aXBSMkx1cGFZQ2NLbXB6RnJxbTZ2My9yL2xmMFlDWVhyc2ZFRURrYm1K
            b2lKVUVKSDIrRWMwWGc5MnBQWWFibzdwL2RlOE1UakJNbW9ZTUpsbSt6eDNQdzMw
            UzBxY1NjMFRVR3BDVkpXMThBU1ZGblVnQzU3QVhtRHA4Q3VGSnNzUTVaRW9rSFcx
            RXpPSE5HUjl5aExwcHc0ZFQzYXJKMHVEcTMyWWF5UTRUeTA3QmltODZBU2d6NllT
            aUYzdHlaY1ptRlpEYTdyMTFUN2YxK283a0IyU1MxK3dEcGVaWEE3ZmQya0xYdEov
            cEFiQTNpKytqYzBqRURJa3M2UnE5ZVlzWmNhR04yVFIwUTlHeWxGOWhmcUtHdURK
            NGNtUWdqOXA5dnNrL3RqazdKU1prYW5XTmJDRDY5OU8zV3UvZDBUb3JZSlFsTU1p
            NzRibHNxY2dQb2plU2FmZjZEc25Jd3VUK0djWFNscHY3dFpnOUVhSVdaRmprb2hC
            cTl0TVlqWWk2YTBCWmxCcmEvOXh1d05taFFtQkFXblNNYk51ZnZwSHVjMWkyNnVj
            SHlleUQzTGQvNnUrUXRZTjB5RW1IWjQxNUdicEJyc0g0Ry9zckNQeTZLZ052cDRn
            M01BQnhtYmNLUHpxQUxhRXhjUTQwdGVnSXp0TWtkVTZ0bC9aOGpzeFdvYzNNZwpT
            ZkpYWFVpaTBSVlFGa2Ixc2ZEcFZ4ZEU3N09pU2EvZ29qNHF1Qk90dUVjCi0tLSBq
            T2VmM3UvODZtZWcwRjliUVMrQW1UVk4vdk4zaks0UVJ2V1puT2pmbDg0Cv9waqop
            Eh4I/6xdAjt8oV2BG3s0OeIPF4x2Pv2HeCzYvB836snET2hEWude2GRIGp3ARGvj
            VL5HMy9r2v9cxJU=
            -----END AGE ENCRYPTED FILE-----
          recipient: age1pq17zcvhk7xxdlf8tlpsufqj4dkprc2dl6gnzjdy9sk7xsqj2cqxlrewaqv8wx640pu6s8dd4kpc2nxvzvn8d0cwcy3vakmgp6grzuh9vf648ptgdrtwfkfgqu7z3jehesh5yyt3fy6cw7l623lj7az08ec2rkqs7zhpgvzrrza5mtqkklxjm8gex82swurhfe6lhe3llj3ve32gfn9qer2l6qaqktyhm3e3edx9sfmnxs9arrux0c2wcms0fqa4yy5dq5tr7emlsmes0sesy9cj34utq40ql9h45335sj9jq94gy6g52cyk2p465f6j2mmw9ymjptqc5ufldtrgturq2k63huz90y7kq9wpwua45ugx4ker3d9n8jfhgshgz3tcsetyjr2delh0vw5u4zjhlxyyvyrqyn9ecnxtjflawzfccvhktc4uv9ydruedjmw0vnn6qm7gsw8fgh6e6g0hd07w404fcrjgrsr57je096sz7uzs2lh9rq9wy3g0dzhn4nnw4qh33e53pkzn5y5nmx84wh4wkuu6fq9a3pkw9upvfc5dk0cdzkkk9mz2hq8mzez8awxtwtrvctl8vchuervh63f3r2phdvjkjnv7uzgpf3dcm482vkqsm5tyv47cehur2ztdyzcge8934f0v04u2w2v6vzqqzeezllkjg38e8a5xyaq86a3dv3tvr02v4u8r8wvu7vrms4hnr55flmxx5mxvshn23feh9elyjfvepfj8c6hw545cj6l3kwzyyt6rxmx09kegv0p3gr9mnqh57fhu53zez6vx98w9sk4uqsaj9rq2cxn857lxmvzc332c325ykn5yejvgxzyevl2epnqs22ac6pylkkekldrft87936hqyt9d4zme4g29nx42r48jg5jfggr6jf5dm9s2p4dd2d34880w6gx5e7z6qyu4j2yd0d8gpflvvyl6xfnfc7qv6utkl9kqf78rycg8daevjl8khkpqrldu6p08xa6tvg98fg6rhnq9t966j44ffu8293y4wre3hpdrdpcmrx0fk46rmuq5h3q5h7gjsf29qxw3gpqgwmrq7a9thpyjg8dlskwkwnas0r5jvnn3xpfsq3vyfuveycrp9mxuyhx8fsj5sydlff93jxyc5xx2suyj6kkzenx63qdq6cgjcsfvtrfzmwqxwa97x09n7r52epgv2qge2vkkwx6p38tww28xl92swhcwj4rzve8z38syfrs09rt6uzjsacg5agyyexnl328lvyqpnnevprptt69frqquxdwk4nku68j8g7d59wztrz4duvxd5mh4hd8n44uv9g6zqzyyvphyycsgrj8t9eadyuuyk8y9j5d03jgvk9v4uzd9n33s77032aqh3psqdw2knr9y8gm5yzlunzfpwxxn3tn4w44wydaue7l0culvtqj8yhteaeqpxy7ks8tvpv6mw9xenvcchcg5j22kwqpm6rax2gf9ce33e349jdmt2fwqvgz9zvh32xnh2kcdr6p5y48z5299xfjjq5fdy6hscs7wae0g5a95agpl5dmgseasav0u3naq2qsuwdp6djynu4z0wrxsp9sy5wdsv2gvwdjgmeuy75pumymduypgwanj624z7lpxls3ljtkncapux22gqdvjvgg0ylewzscrcyqqfrhuf68jll43jdp54nnpydsny56zmzuhwu0nnf8njne0sj2fy6ef25g2m3hhwj8ud9v5p458xrhk6xzfxcasc0hgutguefm5452uvj685exgsjkevm79cx2959e7dqzqug4h9w4vek2l6pf0zkx2wepsuefgfpnhwtv78sdggzmnj4wq39sl2aszfgagqcrt0x7sfem9v340hxjhnkny85ryu6znppq3ekf5p8chuhvjthk45pctf94hszqhf40rhph3t9drgevwcah
    encrypted_regex: ^data$
    lastmodified: "2026-12-25T18:40:17Z"
    mac: ENC[AES256_GCM,data:VMDxci1YptFqYqivhQFLxK4sB24RiJNQF3e9DsSbkFORirrU0VsYUBjXh2F7VU4RtS0M/63Y8W3Z4E/5Ge6lGACY2QIDafYFukjiy5coUW8NtxIccrYXbEW3AyDlo3AcL/CxSaEgU3oOKMp94egZskaDQB/Xt+xpwUNHdyoOlCQ=,iv:QaePqLrsMs74t6ang4zt/kpSaB5V6PgtN5fFVDYey78=,tag:lo3hIARQoaIafvAD+xkzuA==,type:str]
    version: 3.13.1
---
second: document
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IG1sa2VtNzY4eDI1NTE5IDZqNmNualBT
            OEFOOGJXTHhDN3dCWjRsNHlzQTNscHFzMVRyMjFTSVI4Mm9QZXdKMjdCU1ZBRHg4
            c2pUSGlmV2x1cUNIU3Q0dkJ1azF6bmQyZDRqZmJuL0V3TDdiMTJSbzZvcG13M0ZR
            OGlMNTd1OTlwQjZWV0NMYlpuTFcyVW5VZjlFTXlBVWhtZGhJbmFBcFFBMnFDVEN4
            WGxHYXhUbTN3RUgxNlZva0lEUWtuSnppUFhjcEYrdGJ1VkF0SmcwWmhuMmVJQ2lX
            UzBicGFpcllmam8xNEFtTmI4VklIcCtqNzlGRmV2dndnaGsrSEh2L1p5Y3lZV1ZC
            dmhPRkZvbGlOcmI4bDZOSFRkZWFONDBqdE5kSFh6ODhMUlduN2ZQbExNcTdBQ21n
            WUxxZEtUbkF4cWhtNUpRUStwVlR3ODRSeWZjbGVMOC80bGh1RTNnVFdKNmkzYmJQ
            cENvbEVpcCtGUXNZWFBURWNrUkRhMVcvbTVSa25vRHpVZjVxTmpNSG1XWE1oVGN5
            Q0xFNU45elJIZktaRHFmSzdJNFRHVlhabjdub1U0U2dCUHdsanpTSUhzMytuY3d0
            d3NXbmdEaVpsWm1oUWRhUURydjRBTzlNdmJ3U3JuQVhadXNkbUJJSFhBUy83M09l
            QURHM0M3c2c3QzZmTm5JZkFoK2RMdTJMZ212U1pVS0dMcmlKNWlHNDU1dzlHbDdh
            emllbGpNOVkvQlM4d2lFT0UwYWZYOVNRTC82NGZpVGdMR0VnaXVucTJ1V3ZQeFFm
            WHphRzNOOExyVjkrWUxXUStUYVBXVGUwZFF5NVF1U0xZRUg0S1YzTCtKYXFDNVRX
            aU1zRDJJR04rNEFGSXpzRmNMRkU5dk9KRU9MQkdaUVNEeU1iZmF4cnVINHRhZm4w
            WmFCK0ZqZ0JTZ2xmbHhXdnJVUk5HM0FmSU1Famo3ZjdSUW5mYlE0Um1OUGREd0lm
            ak1GUUV0YU0vT21iSG15QWhydXJhajVvV0wyOHZHVFYwcWxoZFJNUkFFZjJZRGRq
            QzNkN1VpR1dQcE0vUGZmS2pPK25NdHhaNFFMM2pWeERXeWR6d0V6N3pKbDU0d2Zk
            QmRXUVd0SUpZWnpRdURTQ25BRTBuRG5oa29BbUJ6ZEEwYncyeHR6Zk1PdG5rMW9I
            NTBRbkVpRTFZRkVNMEpXVndCYlpRVm9sMU1CaGxxVkVGYlpIL3M4SmpWZDBlaldW
            UEIwbWh2SFZ3dHg2RDhEdWNnMDlBU2xjdndwSkNtb1NsQ2w1dFExd0h5MWNzbGZD
            bTU0KzZ1aXBSMkx1cGFZQ2NLbXB6RnJxbTZ2My9yL2xmMFlDWVhyc2ZFRURrYm1K
            b2lKVUVKSDIrRWMwWGc5MnBQWWFibzdwL2RlOE1UakJNbW9ZTUpsbSt6eDNQdzMw
            UzBxY1NjMFRVR3BDVkpXMThBU1ZGblVnQzU3QVhtRHA4Q3VGSnNzUTVaRW9rSFcx
            RXpPSE5HUjl5aExwcHc0ZFQzYXJKMHVEcTMyWWF5UTRUeTA3QmltODZBU2d6NllT
            aUYzdHlaY1ptRlpEYTdyMTFUN2YxK283a0IyU1MxK3dEcGVaWEE3ZmQya0xYdEov
            cEFiQTNpKytqYzBqRURJa3M2UnE5ZVlzWmNhR04yVFIwUTlHeWxGOWhmcUtHdURK
            NGNtUWdqOXA5dnNrL3RqazdKU1prYW5XTmJDRDY5OU8zV3UvZDBUb3JZSlFsTU1p
            NzRibHNxY2dQb2plU2FmZjZEc25Jd3VUK0djWFNscHY3dFpnOUVhSVdaRmprb2hC
            cTl0TVlqWWk2YTBCWmxCcmEvOXh1d05taFFtQkFXblNNYk51ZnZwSHVjMWkyNnVj
            SHlleUQzTGQvNnUrUXRZTjB5RW1IWjQxNUdicEJyc0g0Ry9zckNQeTZLZ052cDRn
            M01BQnhtYmNLUHpxQUxhRXhjUTQwdGVnSXp0TWtkVTZ0bC9aOGpzeFdvYzNNZwpT
            ZkpYWFVpaTBSVlFGa2Ixc2ZEcFZ4ZEU3N09pU2EvZ29qNHF1Qk90dUVjCi0tLSBq
            T2VmM3UvODZtZWcwRjliUVMrQW1UVk4vdk4zaks0UVJ2V1puT2pmbDg0Cv9waqop
            Eh4I/6xdAjt8oV2BG3s0OeIPF4x2Pv2HeCzYvB836snET2hEWude2GRIGp3ARGvj
            VL5HMy9r2v9cxJU=
            -----END AGE ENCRYPTED FILE-----
          recipient: age1pq17zcvhk7xxdlf8tlpsufqj4dkprc2dl6gnzjdy9sk7xsqj2cqxlrewaqv8wx640pu6s8dd4kpc2nxvzvn8d0cwcy3vakmgp6grzuh9vf648ptgdrtwfkfgqu7z3jehesh5yyt3fy6cw7l623lj7az08ec2rkqs7zhpgvzrrza5mtqkklxjm8gex82swurhfe6lhe3llj3ve32gfn9qer2l6qaqktyhm3e3edx9sfmnxs9arrux0c2wcms0fqa4yy5dq5tr7emlsmes0sesy9cj34utq40ql9h45335sj9jq94gy6g52cyk2p465f6j2mmw9ymjptqc5ufldtrgturq2k63huz90y7kq9wpwua45ugx4ker3d9n8jfhgshgz3tcsetyjr2delh0vw5u4zjhlxyyvyrqyn9ecnxtjflawzfccvhktc4uv9ydruedjmw0vnn6qm7gsw8fgh6e6g0hd07w404fcrjgrsr57je096sz7uzs2lh9rq9wy3g0dzhn4nnw4qh33e53pkzn5y5nmx84wh4wkuu6fq9a3pkw9upvfc5dk0cdzkkk9mz2hq8mzez8awxtwtrvctl8vchuervh63f3r2phdvjkjnv7uzgpf3dcm482vkqsm5tyv47cehur2ztdyzcge8934f0v04u2w2v6vzqqzeezllkjg38e8a5xyaq86a3dv3tvr02v4u8r8wvu7vrms4hnr55flmxx5mxvshn23feh9elyjfvepfj8c6hw545cj6l3kwzyyt6rxmx09kegv0p3gr9mnqh57fhu53zez6vx98w9sk4uqsaj9rq2cxn857lxmvzc332c325ykn5yejvgxzyevl2epnqs22ac6pylkkekldrft87936hqyt9d4zme4g29nx42r48jg5jfggr6jf5dm9s2p4dd2d34880w6gx5e7z6qyu4j2yd0d8gpflvvyl6xfnfc7qv6utkl9kqf78rycg8daevjl8khkpqrldu6p08xa6tvg98fg6rhnq9t966j44ffu8293y4wre3hpdrdpcmrx0fk46rmuq5h3q5h7gjsf29qxw3gpqgwmrq7a9thpyjg8dlskwkwnas0r5jvnn3xpfsq3vyfuveycrp9mxuyhx8fsj5sydlff93jxyc5xx2suyj6kkzenx63qdq6cgjcsfvtrfzmwqxwa97x09n7r52epgv2qge2vkkwx6p38tww28xl92swhcwj4rzve8z38syfrs09rt6uzjsacg5agyyexnl328lvyqpnnevprptt69frqquxdwk4nku68j8g7d59wztrz4duvxd5mh4hd8n44uv9g6zqzyyvphyycsgrj8t9eadyuuyk8y9j5d03jgvk9v4uzd9n33s77032aqh3psqdw2knr9y8gm5yzlunzfpwxxn3tn4w44wydaue7l0culvtqj8yhteaeqpxy7ks8tvpv6mw9xenvcchcg5j22kwqpm6rax2gf9ce33e349jdmt2fwqvgz9zvh32xnh2kcdr6p5y48z5299xfjjq5fdy6hscs7wae0g5a95agpl5dmgseasav0u3naq2qsuwdp6djynu4z0wrxsp9sy5wdsv2gvwdjgmeuy75pumymduypgwanj624z7lpxls3ljtkncapux22gqdvjvgg0ylewzscrcyqqfrhuf68jll43jdp54nnpydsny56zmzuhwu0nnf8njne0sj2fy6ef25g2m3hhwj8ud9v5p458xrhk6xzfxcasc0hgutguefm5452uvj685exgsjkevm79cx2959e7dqzqug4h9w4vek2l6pf0zkx2wepsuefgfpnhwtv78sdggzmnj4wq39sl2aszfgagqcrt0x7sfem9v340hxjhnkny85ryu6znppq3ekf5p8chuhvjthk45pctf94hszqhf40rhph3t9drgevwcah
    encrypted_regex: ^data$
    lastmodified: "2026-12-25T18:40:17Z"
    mac: ENC[AES256_GCM,data:VMDxci1YptFqYqivhQFLxK4sB24RiJNQF3e9DsSbkFORirrU0VsYUBjXh2F7VU4RtS0M/63Y8W3Z4E/5Ge6lGACY2QIDafYFukjiy5coUW8NtxIccrYXbEW3AyDlo3AcL/CxSaEgU3oOKMp94egZskaDQB/Xt+xpwUNHdyoOlCQ=,iv:QaePqLrsMs74t6ang4zt/kpSaB5V6PgtN5fFVDYey78=,tag:lo3hIARQoaIafvAD+xkzuA==,type:str]
    version: 3.13.1
