resources:
  - ../base
  - more.yaml
labels:
  - pairs: {plain: "yes"}
  - pairs: {templated: "1"}
    includeTemplates: true
  - pairs: {selected: "2"}
    includeSelectors: true
commonAnnotations: {team: media}
