- op: add
  path: /spec/ports/-
  value: {port: 443, name: https}
- op: add
  path: /spec/ports/0
  value: {port: 81, name: first}
