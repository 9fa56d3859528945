apiVersion: example.org/v1
kind: Odd
metadata:
  name: &name odd
  labels: {app: *name}
spec:
  octal: 0755
  new: 0o17
  hex: 0xff
  float: 1.50
  exponent: 1e3
  yes: yes
  text: "1"
  date: 2024-01-01
  time: 12:30:45
  nothing: ~
  empty: ""
  folded: >-
    one
    two
  base: &base {a: 1, b: 2}
  merged:
    <<: *base
    b: 3
