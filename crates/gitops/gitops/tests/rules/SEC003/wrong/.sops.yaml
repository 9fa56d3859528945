creation_rules:
  - path_regex: app/.*\.sops\.yaml
    encrypted_regex: ^(data|stringData)$
    age: age1two
