configMapGenerator: [{name: a, files: ["key="]}]
