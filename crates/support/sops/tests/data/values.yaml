# A comment at the top.
text: "é \"quoted\"\nsecond line"
empty: ""
nothing: null
whole: -12
octal: 0o644
fraction: 1.5
round: 2.0
truth: true
untruth: false
looks_like_a_number: "007"
data:
  password: hunter2 # A comment after a value.
  list:
    # A comment in a list.
    - one
    - [2, false]
    - name: three
  none: []
open_unencrypted:
  port: 0x50
  ratio: 0.25
  flag: true
---
second: document
