creation_rules:
  - path_regex: apps/.*\.sops\.yaml
    encrypted_regex: ^(data|stringData)$
    age: age1one
