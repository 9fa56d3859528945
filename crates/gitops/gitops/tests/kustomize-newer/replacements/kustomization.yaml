# Values that are written here, targets by pattern, and fields inside of a text of JSON.
resources: [objects.yaml]
replacements:
  - sourceValue: example.com
    targets:
      - select: {kind: ConfigMap, name: one|t.*}
        fieldPaths: [data.host]
      - select: {kind: ConfigMap}
        reject: [{name: t.*}]
        fieldPaths: [data.small.host, "data.large.list.[name=a].host", data.large.number]
        options: {create: true}
