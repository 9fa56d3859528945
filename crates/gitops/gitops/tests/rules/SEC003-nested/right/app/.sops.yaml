creation_rules:
  - path_regex: ^secret\.sops\.yaml$
    age: age1one
