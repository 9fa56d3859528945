resources: [a.yml]
