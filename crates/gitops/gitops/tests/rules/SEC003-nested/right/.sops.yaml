creation_rules:
  - age: age1other
