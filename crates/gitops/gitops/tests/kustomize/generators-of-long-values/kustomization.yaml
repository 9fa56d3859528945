# Long values of Secrets stand in lines; what is true for all generators is true for each.
resources: [objects.yaml, ../generators-of-long-values/base]
namespace: put
generatorOptions:
  immutable: true
  labels: {all: a}
secretGenerator:
  - name: long
    literals: [value=01234567890123456789012345678901234567890123456789012345678901234567890]
  - {name: empty, options: {immutable: false, labels: {all: b, own: c}}}
  - name: of-base
    behavior: merge
    type: example.com/other
    literals: [b=c]
configMapGenerator:
  - {name: empty}
  - name: plain
    behavior: merge
    literals: [b=c]
  - name: other
    namespace: default
    behavior: replace
    literals: [b="'c'"]
    options: {annotations: {a: b}}
