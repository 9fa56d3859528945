creation_rules:
  - path_regex: app/.*
    encrypted_regex: ^(data|stringData)$
    age: age1one
