configMapGenerator: [{name: ports, literals: [8080=default/web]}]
