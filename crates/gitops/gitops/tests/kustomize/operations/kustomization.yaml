# A JSON patch replaces a field that is not there, and copies it as null.
resources: [object.yaml]
patches:
  - target: {kind: Thing}
    patch: |
      - {op: replace, path: /spec/new, value: a}
      - {op: copy, from: /spec/nowhere, path: /spec/copied}
      - {op: test, path: /spec/nowhere, value: null}
      - {op: replace, path: /spec/list/-1, value: c}
      - {op: add, path: /spec/list/-1, value: d}
      - {op: move, from: /spec/old, path: /spec/moved}
replacements:
  - source: {kind: Thing}
    targets:
      - select: {kind: Thing}
        fieldPaths: [spec.nothing.more]
        options: {create: true}
