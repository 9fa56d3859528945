clusters: [edge]
