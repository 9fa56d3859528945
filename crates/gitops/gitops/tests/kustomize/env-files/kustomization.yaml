# A line without a value has none; up to kustomize 5.7 it came from the environment of whoever builds.
configMapGenerator: [{name: a, envs: [some.env]}]
