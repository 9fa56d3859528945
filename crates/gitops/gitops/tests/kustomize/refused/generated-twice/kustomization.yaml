resources: [object.yaml]
configMapGenerator: [{name: a, literals: [b=c]}]
