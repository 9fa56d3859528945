# Fields inside of a text of YAML.
resources: [objects.yaml]
replacements:
  - sourceValue: "8080"
    targets:
      - select: {kind: ConfigMap}
        fieldPaths: ["data.config\\.yaml.server.port", "data.config\\.yaml.labels.port"]
  - sourceValue: example.com
    targets:
      - select: {kind: ConfigMap}
        fieldPaths: ["data.config\\.yaml.hosts.[name=a].host", "data.config\\.yaml.quoted"]
      - select: {kind: ConfigMap}
        fieldPaths: ["data.small.made.host"]
        options: {create: true}
