apiVersion: v1
kind: ConfigMap
metadata:
  name: folded
  annotations:
    note: >-
      one
        two
data:
  dashes: -----END CERTIFICATE-----
  indented: &text >-
    one
      two
    three
  alias: *text
  literal: |-
    one
      two
    three
  paragraphs: >
    one

    two

      three
      four
  first-indented: >2
      one
    two

    three
  kept: >+
    one

  tail: |+
    one

---
apiVersion: v1
kind: ConfigMap
metadata: {name: patched}
data:
  text: >
    one
      two
