Resources: [../base]
nameprefix: x-
configmapGenerator: [{Name: b, LITERALS: [Key=b]}]
CommonAnnotations: {Name: a}
