secretGenerator:
  - {name: of-base, literals: [a=b], options: {labels: {base: a}}}
