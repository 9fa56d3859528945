resources: [../base, thing.yaml]
labels:
  - pairs: {team: media}
    fields:
      - {path: spec/template/metadata/labels, kind: Deployment}
      - {path: spec/labels, kind: Thing, group: example.org, create: true}
      - {path: spec/missing, kind: Thing}
      - {path: spec/wrong, version: v9, create: true}
